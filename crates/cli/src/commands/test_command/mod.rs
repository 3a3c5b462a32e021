//! `quorate test`: a campaign of the programs that a test command runs.

mod anchor;
mod args;
mod causes;
mod caveats;
mod choice_args;
mod conclusion;
mod diagnosis_file;
pub(super) mod failure_text;
mod reporter;
mod selection;
pub(super) mod single_failure;
mod source_excerpts;
mod summary_table;
mod verify;

use std::cell::Cell;
use std::num::NonZeroUsize;
use std::path::Path;

use quorate_base::Error;
use quorate_base::counts::plural;
use quorate_cli_core::campaign::{self, CampaignArgs, Extras};
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Output;
use quorate_cli_core::progress::Progress;
use quorate_engine::campaign::subject::Subject as _;
use quorate_engine::campaign::{Record, Report};
use quorate_run_core::Cluster;
use quorate_run_test::{
    CampaignSettings, NativeRun, Request, Target, Today, cluster_of, findings_of_profile,
    findings_of_selection, no_tests, prepare, survey,
};

use self::args::DEFAULT_RUNS;
pub(crate) use self::args::TestArgs;
use self::conclusion::Circumstances;
use self::reporter::TestReporter;
use self::selection::Chosen;
use super::doctor::warn_of_host;

/// `--failed` looks for a failure of each of its tests, but of no more than these.
const MAX_WANTED_FAILURES: usize = 10;

pub(crate) fn run(args: &TestArgs, output: &Output) -> Result<Exit, Error> {
    quorate_run_core::secret_files::read_for_command(&args.command);
    if let Some(failure) = &args.verify {
        return verify::run(failure, args, output);
    }
    let command = args.command.join(" ");
    let options = args.campaign();
    args.selection.refuse_as_output(options.junit.as_deref())?;
    // Our own file may lie in a folder that this reads.
    let request = args.selection.request();
    options.recording_errors(&command, output, || run_campaign(args, request?.as_ref(), output))
}

fn run_campaign(
    args: &TestArgs,
    request: Option<&Request>,
    output: &Output,
) -> Result<Exit, Error> {
    let mut options = options_of(args, output)?;
    if request.is_some_and(Request::is_empty) {
        return Chosen::default().conclude_without_runs(&args.selection, &options, output);
    }
    // It comes before the build, whose files it might replace or remove.
    let native = args.native.then(|| run_natively(args, output)).transpose()?;
    let today =
        options.merge.is_empty().then(|| args.choices.today(&options, output)).transpose()?;
    let circumstances = Circumstances { native, has_own_time_limit: args.has_time_limit() };
    let (clusters, chosen) = match today {
        Some(today) => clusters(args, request, &options, today, output)?,
        None => (Vec::new(), None),
    };
    if let Some(chosen) = chosen.as_ref().filter(|_| clusters.is_empty()) {
        return chosen.conclude_without_runs(&args.selection, &options, output);
    }
    if args.selection.is_of_failures() && !args.has_limit_of_failures() && options.resume.is_none()
    {
        let tests = chosen.as_ref().map_or(0, Chosen::tests);
        options.max_failures = NonZeroUsize::new(tests.clamp(1, MAX_WANTED_FAILURES));
    }
    let find = |name: &str, _: &Path, _: Option<&Record>| {
        clusters.iter().find(|it| it.name() == name).cloned().ok_or_else(|| {
            let what = format!("the command runs no program '{name}', which the campaign has");
            Error::with_remedy(what, "give the campaign's own command, or begin a new one")
        })
    };
    let reporter = TestReporter::new(output.paint(), &options, circumstances);
    let missing_tests = chosen.map(Chosen::into_unrun).unwrap_or_default();
    for cluster in &clusters {
        let mut findings = findings_of_selection(cluster);
        findings.missing_tests.clone_from(&missing_tests);
        reporter.findings.add(cluster.name(), findings);
    }
    let own_exit = Cell::new(Exit::Success);
    let conclude = |report: &Report| {
        if reporter.cannot_run(report) {
            own_exit.set(Exit::Error);
        } else {
            own_exit.set(reporter.conclusion(report).exit());
        }
        Ok(())
    };
    let names = clusters.iter().map(|it| it.name().to_owned()).collect();
    let repeated = args.repeated();
    let today = today.map(String::from);
    let extras = Extras {
        repeated: &repeated,
        today: today.as_deref(),
        show: &conclude,
        findings: Some(&reporter.findings),
        complete: &|_| {
            clusters
                .iter()
                .for_each(|it| reporter.findings.add(it.name(), findings_of_profile(it)));
        },
        assurance: &|report| reporter.conclusion(report).assurance(),
        pool: &args.coverage.pool,
        lcov_file: args.coverage.lcov.as_deref(),
        ..Default::default()
    };
    let exit =
        campaign::run_with(names, DEFAULT_RUNS, &find, &options, extras, Some(&reporter), output)?;
    Ok(exit.and(own_exit.get()))
}

/// A test runner finds its tests by listing folders. An empty one has none, and was made for `--out`.
fn options_of(args: &TestArgs, output: &Output) -> Result<CampaignArgs, Error> {
    let mut options = args.campaign();
    options.merge.iter_mut().for_each(super::output_folder::enter_results);
    let of_git = [".gitignore", ".gitkeep"].map(|name| options.out.join(name));
    let beside = Vec::from_iter(of_git.into_iter().chain(args.coverage.lcov.clone()));
    let has_entries = options.out.read_dir().is_ok_and(|mut entries| entries.next().is_some());
    let is_plain = options.merge.is_empty() && options.shared.is_none();
    match is_plain && (has_entries || options.resume.is_some()) {
        true => super::output_folder::keep_apart(options, &beside, output),
        false => Ok(options),
    }
}

fn run_natively(args: &TestArgs, output: &Output) -> Result<NativeRun, Error> {
    let settings = args.settings()?;
    let progress = Progress::new(None);
    announce("running the command natively, as a control", &progress, output);
    NativeRun::of(&args.command, &settings.environment)
}

/// Says what happens now, and keeps showing it for as long as it takes.
fn announce(activity: &str, progress: &Progress, output: &Output) {
    progress.suspend(|| output.message(activity));
    progress.update(0, activity.to_owned());
}

/// Builds the tests, and returns a cluster for each program that has any, or any that `request` chooses.
fn clusters(
    args: &TestArgs,
    request: Option<&Request>,
    options: &CampaignArgs,
    today: Today,
    output: &Output,
) -> Result<(Vec<Cluster>, Option<Chosen>), Error> {
    quorate_run_core::check_machine()?;
    warn_of_host(output);
    let settings = args.settings()?;
    let record = options.resume.as_deref().map(Record::find).transpose()?;
    let out = record.as_deref().and_then(Path::parent).unwrap_or(&options.out);
    // Shards continue each other's runs, so their programs need the same paths.
    let out = options.shared.as_deref().unwrap_or(out);
    let progress = Progress::new(None);
    progress.update(0, "looking for the test runner");
    let say = |activity: &str| announce(activity, &progress, output);
    let campaign = CampaignSettings {
        command: Some(args.command.clone()),
        today,
        margin: Some(args.margin()),
        left_out: args.left_out(),
    };
    let machine_of = |target: &Target| {
        let cluster = cluster_of(target, &settings, &campaign).without_listing(out);
        let files = options.junit.iter().chain(&args.coverage.lcov);
        files.fold(cluster, |cluster, file| cluster.without_listing(file))
    };
    let mut targets = prepare(&args.command, &settings.environment, out, &say)?;
    let mut chosen = None;
    if let Some(request) = request {
        let selection = request.select(targets, &|target| {
            progress.update(0, format!("listing the tests of {}", target.name));
            machine_of(target)
        });
        chosen = Some(Chosen::of(&selection));
        targets = selection.targets;
    }
    let resumed = options.resumed_record()?;
    let mut programs = Vec::new();
    for target in targets {
        let mut cluster = machine_of(&target);
        args.known_failures.apply(&mut cluster, resumed.as_ref())?;
        programs.push((target, cluster));
    }
    let clusters = survey(&programs, &|target| {
        progress.update(0, format!("looking at the tests of {}", target.name));
    });
    drop(progress);
    if let Some(chosen) = &mut chosen {
        chosen.keep_only_in(&clusters);
        chosen.announce(&args.selection, output);
    }
    if clusters.is_empty() {
        return chosen.map(|it| (clusters, Some(it))).ok_or_else(|| no_tests(&args.command));
    }
    let programs = plural(clusters.len() as u64, "test program");
    output.message(format_args!(
        "running {programs}; the first runs are slower, because they look for shared memory"
    ));
    Ok((clusters, chosen))
}
