//! `quorate crash`: a campaign with a run for each fault at each point of one command.

mod args;
mod conclusion;
pub(super) mod failure;
mod reporter;

use std::cell::Cell;
use std::path::Path;

use quorate_base::counts::plural;
use quorate_base::{Error, files};
use quorate_cli_core::campaign::{self, CampaignArgs, CampaignFindings, Extras, junit};
use quorate_cli_core::commands::sweep_page;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Output;
use quorate_cli_core::progress::Progress;
use quorate_engine::campaign::subject::Subject as _;
use quorate_engine::campaign::{Record, Report};
use quorate_run_crash::{Settings, Sweep};

pub(crate) use self::args::CrashArgs;
use self::reporter::CrashReporter;
use super::doctor::warn_of_host;

/// The page of the last sweep in an output folder.
const SWEEP_PAGE: &str = "sweep.html";

pub(crate) fn run(args: &CrashArgs, output: &Output) -> Result<Exit, Error> {
    quorate_run_core::secret_files::read_for_command(&args.command);
    junit::recording_errors(args.junit.as_deref(), &args.command.join(" "), || {
        let options = args.campaign(output)?;
        let settings = args.settings(&options)?;
        let resumed = options.resumed_record()?;
        let sweep = find_points(args, &settings, &options, resumed.as_ref(), output)?;
        if let Some((path, record)) = options.resume.as_ref().zip(resumed) {
            check_unchanged(path, &record, &sweep)?;
        }
        run_campaign(args, &sweep, &settings, &options, output)
    })
}

fn find_points(
    args: &CrashArgs,
    settings: &Settings,
    options: &CampaignArgs,
    resumed: Option<&Record>,
    output: &Output,
) -> Result<Sweep, Error> {
    quorate_run_core::check_machine()?;
    warn_of_host(output);
    let mut cluster = quorate_run_crash::cluster_of(settings)?;
    for path in super::output_folder::written_paths(options) {
        cluster = cluster.without_listing(&path);
    }
    args.known_failures.apply(&mut cluster, resumed)?;
    output.message("running the command without a fault; your files stay as they are");
    let progress = Progress::new(None);
    progress.update(0, "looking for the command's points");
    Sweep::of(cluster)
}

/// A seed stands for the same point and fault only for as long as the command does the same.
fn check_unchanged(resumed: &Path, record: &Record, sweep: &Sweep) -> Result<(), Error> {
    if record.report.scenarios.iter().all(|it| it.digest == sweep.cluster().digest()) {
        return Ok(());
    }
    let what = format!("{}: this campaign had other options or points", resumed.display());
    Err(Error::with_remedy(what, "give its command and options again, or begin a new sweep"))
}

fn run_campaign(
    args: &CrashArgs,
    sweep: &Sweep,
    settings: &Settings,
    options: &CampaignArgs,
    output: &Output,
) -> Result<Exit, Error> {
    let runs = sweep.pairs().len() as u64;
    if runs > 0 {
        let points = plural(sweep.points().len() as u64, "point");
        output.message(format_args!("trying {points}, in {}", plural(runs, "run")));
    }
    let page = options.out.join(SWEEP_PAGE);
    let findings = &CampaignFindings::default();
    let reporter = CrashReporter { sweep, settings, findings, page: &page, paint: output.paint() };
    let own_exit = Cell::new(Exit::Success);
    let conclude = |report: &Report| {
        let conclusion = reporter.conclusion(report);
        own_exit.set(conclusion.exit());
        let assurance = conclusion.shown_assurance();
        write_page(
            &page,
            &sweep_page(&conclusion.grid(), &assurance, &report.failures, &options.out),
        )
    };
    let repeated = args.repeated();
    let extras = Extras {
        repeated: &repeated,
        today: Some(&settings.today.to_string()),
        show: &conclude,
        findings: Some(findings),
        assurance: &|report| reporter.conclusion(report).shown_assurance(),
        ..Default::default()
    };
    let names = vec![sweep.cluster().name().to_owned()];
    let find = |_: &str, _: &Path, _: Option<&Record>| Ok(sweep.cluster().clone());
    let options = args::limited_to(runs, options);
    let exit = campaign::run_with(names, runs, &find, &options, extras, Some(&reporter), output)?;
    Ok(exit.and(own_exit.get()))
}

fn write_page(file: &Path, html: &str) -> Result<(), Error> {
    files::write(file, html.as_bytes()).map_err(|error| {
        let what = format!("{}: cannot write this file: {error}", file.display());
        Error::with_remedy(what, "name another directory with --out")
    })
}
