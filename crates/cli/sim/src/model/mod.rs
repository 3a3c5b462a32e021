//! `quorate model`: lists the models, searches one, or serves it to step through. The clock for
//! `--for` is here; the search reads none.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it limits and measures how long a search takes"
)]

pub(crate) mod counterexample;
mod format_1;
mod harm_search;
mod verdict_line;

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};
use std::num::{NonZeroU64, NonZeroUsize};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::Args;
use quorate_base::Error;
use quorate_base::counts::{count, plural};
use quorate_base::program_name::quorate;
use quorate_base::units::RoundedNanos;
use quorate_base::user_text::shell_path;
use quorate_base::wrapping::wrapped;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::flag_value_parsers::{
    parse_address, parse_count, parse_duration, parse_number, parse_seed,
};
use quorate_cli_core::interrupt::Interrupt;
use quorate_cli_core::output::{Output, Paint};
use quorate_cli_core::progress::Progress;
use quorate_engine::Seed;
use quorate_models::{
    Bounds, Checks, DefaultSearch, Expectation, Extent, ModelInfo, Outcome, Parameter,
    PropertyReport, Report, RunOptions, Sizes, Verdict, explore, registry, run_each,
};
use serde::Serialize;

use self::counterexample::{CounterexampleFile, name_of};
use self::verdict_line::format_sizes;
use crate::picture_file;

/// More states do not fit in the memory of many machines.
const DEFAULT_MAX_STATES: u64 = 10_000_000;

const SIZE: &str = "Size of the model";
const CHECKS: &str = "Checks";
/// The columns of the list of models.
const WIDTH: usize = 100;

const EXAMPLES: &str = "\
Examples:
  quorate model
  quorate model election --servers 5 --for 10m --jobs 2
  quorate model election --serve localhost:3000
  quorate model core-liveness --mistake skips-pre-vote --page no-leader.html
  quorate model core-rivals --elections 2 --out counterexample.toml";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ModelArgs {
    /// The model to search
    #[arg(value_name = "NAME")]
    pub(crate) name: Option<String>,
    /// Servers of the modelled cluster
    #[arg(long, value_name = "N", requires = "name", value_parser = parse_number::<u8>)]
    #[arg(help_heading = SIZE)]
    pub(crate) servers: Option<u8>,
    /// Terms in which members may hold elections
    #[arg(long, value_name = "N", requires = "name", value_parser = parse_number::<u8>)]
    #[arg(help_heading = SIZE)]
    pub(crate) terms: Option<u8>,
    /// How often members may stand for election
    #[arg(long, value_name = "N", requires = "name", value_parser = parse_number::<u8>)]
    #[arg(help_heading = SIZE)]
    pub(crate) elections: Option<u8>,
    /// Entries that a log may hold
    #[arg(long, value_name = "N", requires = "name", value_parser = parse_number::<u8>)]
    #[arg(help_heading = SIZE)]
    pub(crate) entries: Option<u8>,
    /// Crashes that a behaviour may contain
    #[arg(long, value_name = "N", requires = "name", value_parser = parse_number::<u8>)]
    #[arg(help_heading = SIZE)]
    pub(crate) crashes: Option<u8>,
    /// Snapshots that members may take
    #[arg(long, value_name = "N", requires = "name", value_parser = parse_number::<u8>)]
    #[arg(help_heading = SIZE)]
    pub(crate) snapshots: Option<u8>,
    /// Plant this mistake in the protocol, for the search to find
    #[arg(long, value_name = "NAME", requires = "name")]
    pub(crate) mistake: Option<String>,
    /// Check only for harm, such as a lost commit or two leaders, and not the rules of the design
    #[arg(long, value_name = "KIND", requires = "name", value_parser = ["harm"], help_heading = CHECKS)]
    pub(crate) only: Option<String>,
    /// Do not check the property of this name; may be repeated
    #[arg(long, value_name = "NAME", requires = "name", help_heading = CHECKS)]
    pub(crate) without: Vec<String>,
    /// Walk through the states at random from this seed, instead of searching them all, until ^C,
    /// --for or --states ends the walk
    #[arg(long, value_name = "S", value_parser = parse_seed, requires = "name")]
    pub(crate) walk: Option<Seed>,
    /// Stop after this time; the outcome is undecided if nothing was violated by then
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration, requires = "name")]
    pub(crate) time_limit: Option<Duration>,
    /// Stop after this many states, which also limits memory: a state takes 50 to 300 bytes, and up
    /// to 900 in the shipped core [default: 10000000; no limit for walks]
    #[arg(long, value_name = "N", requires = "name", value_parser = parse_count::<NonZeroU64>)]
    pub(crate) states: Option<NonZeroU64>,
    /// Threads to search with; only a single thread guarantees shortest counterexamples [default:
    /// 1]
    #[arg(long, short, value_name = "J", requires = "name", value_parser = parse_count::<NonZeroUsize>)]
    pub(crate) jobs: Option<NonZeroUsize>,
    /// Write the counterexample, if there is one, to this file; 'quorate replay' follows it again
    #[arg(long, value_name = "FILE", requires = "name")]
    pub(crate) out: Option<PathBuf>,
    /// Write the counterexample, if there is one, as a web page with the cluster after each step
    #[arg(long, value_name = "FILE", requires = "name")]
    pub(crate) page: Option<PathBuf>,
    /// Serve the model as a web page to step through, on HOST:PORT or a port of localhost
    /// [default: a free port of this machine]
    #[arg(
        long,
        value_name = "ADDRESS",
        num_args = 0..=1,
        default_missing_value = "127.0.0.1:0",
        value_parser = parse_address,
        requires = "name",
        conflicts_with_all = ["time_limit", "states", "jobs", "walk", "out", "page", "only", "without"]
    )]
    pub(crate) serve: Option<SocketAddr>,
}

/// Lists the models, searches one, or serves the Explorer.
pub(crate) fn run(args: &ModelArgs, output: &Output) -> Result<Exit, Error> {
    let Some(name) = &args.name else {
        list(output);
        return Ok(Exit::Success);
    };
    let sizes = [
        (Parameter::Servers, args.servers),
        (Parameter::Terms, args.terms),
        (Parameter::Elections, args.elections),
        (Parameter::Entries, args.entries),
        (Parameter::Crashes, args.crashes),
        (Parameter::Snapshots, args.snapshots),
    ];
    let given = |(parameter, size): (_, Option<u8>)| size.map(|size| (parameter, size));
    let mut options = RunOptions {
        sizes: sizes.into_iter().filter_map(given).collect(),
        mistake: args.mistake.clone(),
        only_harm: args.only.is_some(),
        without: args.without.clone(),
        walk: args.walk.map(|seed| seed.0),
        threads: args.jobs,
        state_limit: match args.states {
            Some(states) => Some(states.into()),
            // Walks do not remember visited states.
            None => args.walk.is_none().then_some(DEFAULT_MAX_STATES),
        },
        stop: None,
    };
    if let Some(address) = args.serve {
        // For port 0 the system picks a port, and the message has to name it.
        let bound = TcpListener::bind(address).and_then(|listener| listener.local_addr());
        let address = bound.unwrap_or(address);
        output.message(format_args!("exploring {name} at http://{address}; ^C ends it"));
        explore(name, &options, address).map_err(to_error)?;
        return Ok(Exit::Success);
    }
    let interrupt = Interrupt::listen()?;
    let start = Instant::now();
    let limit = args.time_limit.unwrap_or(Duration::MAX);
    let stopping = interrupt.clone();
    options.stop = Some(Arc::new(move || stopping.is_raised() || start.elapsed() >= limit));
    let progress = Progress::new(None);
    let doing = if options.walk.is_some() { "walking through" } else { "searching" };
    progress.update(0, format!("{doing} {name}"));
    let reports = run_each(name, &options).map_err(to_error)?;
    let report = Report::deciding(&reports);
    drop(progress);
    let took = RoundedNanos::from(start.elapsed());
    if output.is_json() {
        output.json(&ReportLine::new(&reports, took));
    } else {
        output.data(format_text(&reports, took, output.paint()));
        harm_search::report(report, &options, output).map_err(to_error)?;
    }
    if let (Some(mistake), Outcome::Sound) = (report.mistake, report.outcome()) {
        output.message(format_args!(
            "this size is too small to show the mistake; the default shows it: {} model {name} \
             --mistake {mistake}",
            quorate()
        ));
    }
    write_files(args, report, output)?;
    Ok(counterexample::exit_of(report.outcome()))
}

fn write_files(args: &ModelArgs, report: &Report, output: &Output) -> Result<(), Error> {
    let Some(trail) = CounterexampleFile::of(report) else {
        for file in args.out.iter().chain(&args.page) {
            let file = file.display();
            output.message(format_args!("no counterexample: nothing is written to {file}"));
        }
        return Ok(());
    };
    if let Some(file) = &args.out {
        trail.write(file)?;
        output.message(format_args!("to replay it: {} replay {}", quorate(), shell_path(file)));
    }
    match &args.page {
        Some(file) => trail.write_page(file, output)?,
        None => output.message(picture_file::HINT),
    }
    Ok(())
}

/// The messages of the crate `models` include their remedy.
fn to_error(error: quorate_models::Error) -> Error {
    Error::new(error.to_string())
}

fn list(output: &Output) {
    if output.is_json() {
        registry().iter().for_each(|model| output.json(&ModelLine::new(model)));
        return;
    }
    let paint = output.paint();
    for model in registry() {
        output.data(paint.bold(model.name));
        output.data(hanging("  ", model.summary));
        for (parameter, Bounds { default, min, max }) in model.sizes {
            let values = if min == max {
                format!("always {min}")
            } else {
                format!("{min} to {max}, default {default}")
            };
            output.data(format_args!("  --{parameter:<11}{values}"));
        }
        for (at, search) in model.default_searches().iter().enumerate() {
            let label = if at == 0 { "no size:" } else { "and then:" };
            output.data(format_args!("  {label:<13}{}", format_default_search(search)));
        }
        if !model.mistakes.is_empty() {
            output.data(hanging("  --mistake    ", &names(model).join(", ")));
        }
        output.data("\n");
    }
    output.message(format_args!("search one with: {} model NAME", quorate()));
}

fn format_default_search(search: &DefaultSearch) -> String {
    let extent = match search.extent {
        Extent::Whole => "all states".to_owned(),
        Extent::Walks(steps) => format!("{} random steps", count(steps)),
        _ => "some states".to_owned(),
    };
    format!("{extent} with {}", format_sizes(&search.sizes))
}

/// A text beside a label, with its further lines indented as far.
fn hanging(label: &str, text: &str) -> String {
    let line_break = format!("\n{}", " ".repeat(label.len()));
    label.to_owned() + &wrapped(text, WIDTH - label.len()).join(&line_break)
}

fn names(model: &ModelInfo) -> Vec<&'static str> {
    model.mistakes.iter().map(|mistake| mistake.name).collect()
}

#[derive(Serialize)]
struct ModelLine {
    model: &'static str,
    summary: &'static str,
    checks: &'static str,
    /// The bounds of each parameter.
    #[serde(flatten)]
    sizes: BTreeMap<String, BoundsLine>,
    mistakes: Vec<&'static str>,
}

#[derive(Serialize)]
struct BoundsLine {
    default: u8,
    min: u8,
    max: u8,
}

impl ModelLine {
    fn new(model: &ModelInfo) -> Self {
        let line = |(parameter, bounds): &(Parameter, Bounds)| {
            let Bounds { default, min, max } = *bounds;
            (parameter.to_string(), BoundsLine { default, min, max })
        };
        Self {
            model: model.name,
            summary: model.summary,
            checks: match model.checks {
                Checks::Safety => "safety",
                Checks::Liveness => "liveness",
            },
            sizes: model.sizes.iter().map(line).collect(),
            mistakes: names(model),
        }
    }
}

#[derive(Serialize)]
struct ReportLine<'a> {
    model: &'static str,
    /// The value of each parameter.
    #[serde(flatten)]
    sizes: BTreeMap<String, u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    mistake: Option<&'static str>,
    outcome: &'static str,
    complete: bool,
    states: u64,
    unique_states: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    walks: Option<u64>,
    depth: u64,
    duration_ns: u64,
    properties: Vec<PropertyLine<'a>>,
    searches: Vec<SearchLine>,
}

/// One of the searches of a run.
#[derive(Serialize)]
struct SearchLine {
    #[serde(flatten)]
    sizes: BTreeMap<String, u8>,
    outcome: &'static str,
    states: u64,
    unique_states: u64,
}

#[derive(Serialize)]
struct PropertyLine<'a> {
    name: &'static str,
    expectation: &'static str,
    verdict: &'static str,
    /// The path from an initial state to the violation, or to the example.
    #[serde(skip_serializing_if = "Option::is_none")]
    path: Option<Vec<&'a String>>,
}

impl<'a> ReportLine<'a> {
    fn new(reports: &'a [Report], took: RoundedNanos) -> Self {
        let report = Report::deciding(reports);
        let search = |report: &Report| SearchLine {
            sizes: by_name(&report.sizes),
            outcome: name_of(report.outcome()),
            states: report.states,
            unique_states: report.unique_states,
        };
        let property = |property: &'a PropertyReport| PropertyLine {
            name: property.name,
            expectation: expectation(property),
            verdict: verdict(property),
            path: path(property),
        };
        Self {
            model: report.model,
            sizes: by_name(&report.sizes),
            mistake: report.mistake,
            outcome: name_of(report.outcome()),
            complete: report.complete,
            states: report.states,
            unique_states: report.unique_states,
            walks: report.walks,
            depth: report.depth,
            duration_ns: took.0,
            properties: report.properties.iter().map(property).collect(),
            searches: reports.iter().map(search).collect(),
        }
    }
}

fn by_name(sizes: &Sizes) -> BTreeMap<String, u8> {
    sizes.iter().map(|(name, size)| (name.to_string(), *size)).collect()
}

const fn expectation(property: &PropertyReport) -> &'static str {
    match property.expectation {
        Expectation::Always => "always",
        Expectation::Sometimes => "sometimes",
    }
}

const fn verdict(property: &PropertyReport) -> &'static str {
    match property.verdict {
        Verdict::Holds => "holds",
        Verdict::Violated { .. } => "violated",
        Verdict::Reached { .. } => "reached",
        Verdict::Unreached => "unreached",
        Verdict::Undecided => "undecided",
    }
}

fn path(property: &PropertyReport) -> Option<Vec<&String>> {
    match &property.verdict {
        Verdict::Violated { counterexample: trail } | Verdict::Reached { example: trail } => {
            Some([&trail.start].into_iter().chain(&trail.steps).chain([&trail.end]).collect())
        }
        Verdict::Holds | Verdict::Unreached | Verdict::Undecided => None,
    }
}

fn format_text(reports: &[Report], took: RoundedNanos, paint: Paint) -> String {
    let report = Report::deciding(reports);
    let mut text = format!("{}: {}", paint.bold(report.model), format_sizes(&report.sizes));
    if let Some(mistake) = report.mistake {
        text += &format!(", with the mistake {}", paint.bold(mistake));
    }
    text += "\n\n";
    let width = report.properties.iter().map(|property| property.name.len()).max().unwrap_or(0);
    for property in &report.properties {
        let verdict = format_verdict(property, paint);
        text += &format!("  {:<9}  {:<width$}  {verdict}\n", expectation(property), property.name);
    }
    for property in &report.properties {
        if let Verdict::Violated { counterexample } = &property.verdict {
            text += &format!("\n{} is violated:\n", paint.bold_red(property.name));
            text += &counterexample::format_text(counterexample);
        }
    }
    text + "\n" + &verdict_line::format_text(reports, took, paint)
}

fn format_verdict(property: &PropertyReport, paint: Paint) -> String {
    match &property.verdict {
        Verdict::Holds => paint.green("holds"),
        Verdict::Violated { .. } => paint.bold_red("violated"),
        Verdict::Reached { example } => {
            let steps = plural(example.steps.len() as u64, "step");
            format!("{} in {steps}", paint.green("reached"))
        }
        Verdict::Unreached => {
            format!("{}: the model cannot reach such a state", paint.bold_red("never reached"))
        }
        Verdict::Undecided => paint.yellow("undecided"),
    }
}
