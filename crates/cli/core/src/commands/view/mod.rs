//! `quorate view`: draws a history or a simulated run as a page that opens from disk.

mod assurance_section;
mod calls_section;
mod campaign_page;
mod coverage_section;
mod figures_section;
pub(super) mod html;
mod plots;
pub(super) mod sweep_page;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::campaign::coverage::Covered;
use crate::campaign::grid::Grid;
use crate::campaign::lcov;
use crate::exit_codes::Exit;
use crate::flag_value_parsers::{parse_address, parse_duration};
use crate::interrupt::Interrupt;
use crate::output::Output;
use clap::Args;
use quorate_base::Error;
use quorate_base::program_name::quorate;
use quorate_base::user_text::shell_path;
use quorate_engine::campaign::Record;
use quorate_history::WorkloadKind;
use quorate_judge::{Consistency, Judge, input};

use crate::commands::history_args::{FormatName, workload_parser};
use crate::commands::render_history::{OutputKind, RunFiles, draw_as, write};

const EXAMPLES: &str = "\
Examples:
  quorate view out/swarm-42                       a failing seed, with each member's state
  quorate view out                                a whole campaign
  quorate view before --beside after              the measurements of two campaigns
  quorate view store/latest/history.edn           what Jepsen wrote, as page.html
  quorate view history.jsonl --out failure.html";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ViewArgs {
    /// A history in any format that 'quorate check' reads, or the folder of a simulated run or of a
    /// campaign
    #[arg(value_name = "FILE|DIR")]
    run: PathBuf,
    /// Plot the measurements of this campaign of 'quorate sim' too; may be repeated
    #[arg(long, value_name = "DIR", conflicts_with_all = ["serve", "kind"])]
    beside: Vec<PathBuf>,
    /// The format of the history [default: recognized by its content]
    #[arg(long, value_enum, value_name = "FORMAT")]
    #[arg(help_heading = "If a history is not recognized")]
    input_format: Option<FormatName>,
    /// The consistency level to check, as for 'quorate check'
    #[arg(long, value_name = "LEVEL", conflicts_with = "serve")]
    consistency: Option<Consistency>,
    /// The workload of a Jepsen test [default: recognized by its operations]
    #[arg(long, value_name = "MODEL", value_parser = workload_parser())]
    #[arg(help_heading = "If a history is not recognized")]
    model: Option<WorkloadKind>,
    /// Of a long run of 'quorate sim', show the steps up to this time in full [default: its failure,
    /// or its beginning]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    #[arg(conflicts_with_all = ["serve", "kind", "beside"])]
    at: Option<Duration>,
    /// The kind of output
    #[arg(long = "as", value_enum, value_name = "KIND", default_value = "page")]
    kind: OutputKind,
    /// The file to write to [default: page.html, trace.json, sequence.mmd or lcov.info]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Like 'quorate steer', but listen at this address [default: a free port of this machine]
    #[arg(long, value_name = "ADDRESS", num_args = 0..=1, default_missing_value = "127.0.0.1:0",
          value_parser = parse_address)]
    serve: Option<SocketAddr>,
}

/// Serves a run of the store's simulator, which this crate does not know.
pub type StepThrough = fn(&Path, SocketAddr, &Output) -> Result<Exit, Error>;

/// The folder of a run, if the path names one of the run's files.
fn folder_of(named: &Path) -> &Path {
    let is_of_run =
        ["repro.toml", "trace.jsonl", "index.html"].iter().any(|name| named.ends_with(name));
    let folder =
        named.parent().filter(|folder| is_of_run && folder.join("history.jsonl").is_file());
    folder.unwrap_or(named)
}

/// The error for a folder without a run or a campaign. It suggests a history below, if there is
/// one.
fn nothing_to_show(folder: &Path) -> Error {
    let advice = "run a campaign first; a single run that passes saves nothing";
    if !folder.exists() {
        let what = format!("there is no file or folder {}", folder.display());
        let remedy = format!("check the path for a typo, or {advice}");
        return Error::with_remedy(what, remedy);
    }
    let what = format!("{}: this folder holds neither a campaign nor a run", folder.display());
    let remedy = match input::history_below(folder) {
        Some(file) => format!("name a file in it, as in: {} view {}", quorate(), shell_path(file)),
        None => advice.to_owned(),
    };
    Error::with_remedy(what, remedy)
}

fn lcov_of(record: &Record, file: &Path) -> Result<String, Error> {
    let covered = Covered::of(record.searches.values());
    if covered.files.is_empty() {
        let what = format!("{}: this campaign has measured no source file", file.display());
        return Err(Error::with_remedy(
            what,
            "docs/guides/campaigns.md#coverage says what that needs",
        ));
    }
    Ok(lcov::format(&covered))
}

fn measured_campaign(folder: &Path) -> Result<Record, Error> {
    let record = Record::read(&Record::find(folder)?)?;
    if record.subject() != "sim" || record.findings.is_empty() {
        let what = format!("{}: this campaign has no measurements to compare", folder.display());
        return Err(Error::with_remedy(what, format!("run one with: {} sim --out DIR", quorate())));
    }
    Ok(record)
}

fn page_beside(record: &Record, args: &ViewArgs, from: &Path) -> Result<String, Error> {
    let others: Vec<Record> =
        args.beside.iter().map(|it| measured_campaign(it)).collect::<Result<_, _>>()?;
    let label = |folder: &PathBuf| (!others.is_empty()).then(|| folder.display().to_string());
    let labels = [&args.run].into_iter().chain(&args.beside).map(label);
    let all = Vec::from_iter(labels.zip([record].into_iter().chain(&others)));
    Ok(campaign_page::page(record, &all, from))
}

pub(crate) fn run(
    args: &ViewArgs,
    step_through: StepThrough,
    output: &Output,
) -> Result<Exit, Error> {
    let run = folder_of(&args.run);
    if let Some(address) = args.serve {
        return step_through(run, address, output);
    }
    let usual = match args.kind {
        OutputKind::Page => "page.html",
        OutputKind::Perfetto => "trace.json",
        OutputKind::Mermaid => "sequence.mmd",
        OutputKind::Lcov => "lcov.info",
    };
    let out = args.out.as_deref().unwrap_or(Path::new(usual));
    let history = run.join("history.jsonl");
    if !args.beside.is_empty() {
        measured_campaign(run)?;
    }
    if !history.is_file()
        && run.is_dir()
        && let Ok(file) = Record::find(run)
    {
        let record = Record::read(&file)?;
        let from = out.parent().unwrap_or(Path::new(""));
        let text = match (args.kind, Grid::of_record(&record)) {
            (OutputKind::Lcov, _) => lcov_of(&record, &file)?,
            (_, Some(grid)) => {
                sweep_page::page(&grid, &record.assurance, &record.report.failures, from)
            }
            (_, None) => page_beside(&record, args, from)?,
        };
        write(&file, out, text.as_bytes(), output)?;
        return Ok(Exit::Success);
    }
    let is_bare = run.is_dir() && !history.is_file() && !input::is_report(run);
    if is_bare || !run.exists() && run != Path::new("-") {
        return Err(nothing_to_show(run));
    }
    let file = if history.is_file() { &history } else { run };
    let mut run = RunFiles::beside(file)?;
    run.shown_time = args.at.map(|time| time.as_nanos() as u64);
    let interrupt = Interrupt::listen()?;
    let judge = Judge::new()
        .format(args.input_format.map(Into::into))
        .workload(args.model)
        .consistency(args.consistency)
        .interrupt(interrupt.flag());
    let judgement = match run.trace.is_empty() || args.consistency.is_some() {
        true => Some(judge.file(file)?),
        // A shrunk run may have no operation left, and its violation is known.
        false if run.title.is_some() => None,
        // Another program has written this trace.
        false => judge.file(file).ok(),
    };
    draw_as(args.kind, file, run, args.input_format, judgement.as_ref(), out, output)?;
    Ok(Exit::Success)
}
