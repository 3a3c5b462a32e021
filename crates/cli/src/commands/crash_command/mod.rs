//! `quorate crash`: a campaign with a run for each fault at each point of one command.

mod args;
mod conclusion;
mod output_folder;
mod reporter;

use std::cell::Cell;
use std::path::Path;

use quorate_cli_core::campaign::grid::{Grid, Row};
use quorate_cli_core::campaign::{self, CampaignArgs, Extras, junit};
use quorate_cli_core::commands::sweep_page;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::flag_value_parsers::plural;
use quorate_cli_core::output::Output;
use quorate_cli_core::progress::Progress;
use quorate_engine::campaign::subject::Subject as _;
use quorate_engine::campaign::{Record, Report};
use quorate_engine::files;
use quorate_history::Error;
use quorate_run::Cluster;
use quorate_run::crash_command::{Settings, Sweep};

pub(crate) use self::args::CrashArgs;
use self::conclusion::Conclusion;
use self::reporter::CrashReporter;
use super::doctor::warn_of_host;

pub(crate) fn run(args: &CrashArgs, output: &Output) -> Result<Exit, Error> {
    junit::recording_errors(args.junit.as_deref(), &args.command.join(" "), || {
        let options = args.campaign(output)?;
        let settings = args.settings(&options)?;
        let sweep = find_points(args, &settings, &options, output)?;
        if let Some(path) = &options.resume {
            check_same_points(path, &sweep, &settings)?;
        }
        run_campaign(args, &sweep, &settings, &options, output)
    })
}

fn find_points(
    args: &CrashArgs,
    settings: &Settings,
    options: &CampaignArgs,
    output: &Output,
) -> Result<Sweep, Error> {
    const ACTIVITY: &str = "running the command without a fault; your files stay as they are";
    quorate_run::try_check_machine()?;
    warn_of_host(output);
    let mut cluster = Cluster::of_crash(settings)?;
    for path in output_folder::written_paths(options) {
        cluster = cluster.without_listing(&path);
    }
    args.known_failures.apply(&mut cluster, options.resume.as_deref())?;
    output.message(ACTIVITY);
    let progress = Progress::new(None);
    progress.update(0, "looking for the command's points");
    Sweep::of(cluster)
}

/// A seed stands for a point and a fault only for as long as the command does the same.
fn check_same_points(resumed: &Path, sweep: &Sweep, settings: &Settings) -> Result<(), Error> {
    let record = Record::read(&Record::find(resumed)?)?;
    let now = Conclusion::new(sweep, settings, &record.report).grid();
    if Grid::of_record(&record).is_some_and(|then| planned(&then.rows) == planned(&now.rows)) {
        return Ok(());
    }
    let what = format!("{}: this campaign had other points or faults", resumed.display());
    Err(Error::with_remedy(what, "give its command and options again, or begin a new sweep"))
}

/// The point and the fault of each run.
fn planned(rows: &[Row]) -> Vec<(&str, &str)> {
    rows.iter().flat_map(|row| row.runs.iter().map(|run| (&*row.point, &*run.fault))).collect()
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
    let page = options.out.join(output_folder::PAGE);
    let reporter = CrashReporter { sweep, settings, page: &page, paint: output.paint() };
    let own_exit = Cell::new(Exit::Success);
    let conclude = |report: &Report| {
        let conclusion = Conclusion::new(sweep, settings, report);
        own_exit.set(conclusion.exit());
        write_page(&page, &sweep_page(&conclusion.grid(), &report.failures, &options.out))
    };
    let repeated = args.repeated();
    let extras = Extras { repeated: &repeated, show: &conclude, ..Default::default() };
    let names = vec![sweep.cluster().name().to_owned()];
    let find = |_: &str, _: &Path| Ok(sweep.cluster().clone());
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
