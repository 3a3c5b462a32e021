//! `quorate test --verify`: builds the tests anew, and looks for a stored failure in them.

mod answer;

use std::path::{Path, PathBuf};

use quorate_base::counts::plural;
use quorate_base::stopwatch::Stopwatch;
use quorate_base::user_text::{shell_path, shell_word};
use quorate_base::{Cancellation, Error};
use quorate_cli_core::build_info;
use quorate_cli_core::campaign::CampaignArgs;
use quorate_cli_core::commands::replay::{cannot_write, repro_file};
use quorate_cli_core::commands::shrink::Description;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::interrupt::Interrupt;
use quorate_cli_core::output::Output;
use quorate_cli_core::progress::Progress;
use quorate_engine::campaign::subject::Subject as _;
use quorate_engine::campaign::{Found, ShrinkLimits, investigate_failure, repro};
use quorate_engine::{Nanos, Seed};
use quorate_run_core::archive::is_archive;
use quorate_run_core::{Cluster, Plan};
use quorate_run_test::{
    CampaignSettings, Observed, Settings, Verification, cluster_of, delay_of_shrunk, least_delay,
    new_name, prepare,
};

use self::answer::{Margins, Results};
use super::args::TestArgs;
use super::caveats::add_caveats;
use super::diagnosis_file::Diagnosis;
use super::single_failure;

/// What still fails is written here, below `--out`, so that it replaces no failure of a campaign.
const FOLDER: &str = "verified";
/// A test that none of so many runs has reached is taken to be deleted or skipped.
const MAX_RUNS_WITHOUT_TEST: u64 = 3;

pub(super) fn run(failure: &Path, args: &TestArgs, output: &Output) -> Result<Exit, Error> {
    if is_archive(failure) {
        let what = format!("{} is an archive, which lacks the failure's cause", failure.display());
        return Err(Error::with_remedy(what, "give the folder of the failure"));
    }
    let file = repro_file(failure);
    let (stored, _) = repro::load::<Plan>(&file)?;
    let settings = Settings::of(&stored).ok_or_else(|| {
        let what = format!("{} is no failure of 'quorate test'", failure.display());
        Error::with_remedy(what, "try it on the new build with 'quorate replay'")
    })?;
    let mut diagnosis = Diagnosis::read_beside(&file)?;
    let options = super::options_of(args, output)?;
    let command = command_of(&stored, failure, args)?;
    let programs = build(&command, &settings, args, &options.out, output)?;

    let interrupt = Interrupt::listen()?;
    let mut results = interrupt.cancelling(|| search(&stored, &diagnosis, &programs, &options))?;
    // Without the old tests, only a command of the user's says that its one test is meant.
    let can_tell_new_name = !diagnosis.known_tests.is_empty() || !args.command.is_empty();
    if let Some(test) = diagnosis.test.as_ref().filter(|_| !results.has_run() && can_tell_new_name)
    {
        let known = &diagnosis.known_tests;
        diagnosis.new_name = interrupt.cancelling(|| new_name(&stored, test, known, &programs));
    }
    if diagnosis.new_name.is_some() {
        results = interrupt.cancelling(|| search(&stored, &diagnosis, &programs, &options))?;
    }
    if let Some(same) = &results.same {
        results.margins = interrupt.cancelling(|| margins(&stored, &diagnosis, &same.schedule));
    }
    let found = results.same.as_ref().or(results.other.as_ref());
    let report =
        found.map(|it| interrupt.cancelling(|| write(it, &programs[0], &options))).transpose()?;
    if output.is_json() {
        output.json(&results.to_json(&diagnosis, report.map(|it| it.json)));
    } else {
        report.inspect(|it| output.data(format_args!("{}\n\n", it.text)));
        output.data(results.to_text(&diagnosis, output.paint()));
    }
    Ok(results.exit())
}

fn command_of(stored: &Plan, failure: &Path, args: &TestArgs) -> Result<Vec<String>, Error> {
    let mut command = args.command.clone();
    if command.is_empty() {
        let (words, folder) = quorate_run_test::command_of(stored)
            .filter(|it| !it.0.is_empty())
            .ok_or_else(|| {
                let what = format!("{} does not have its command", failure.display());
                Error::with_remedy(what, "give the command after --")
            })?;
        require_folder(folder)?;
        command = words.to_vec();
    }
    // Only with this flag does unittest name the tests that pass.
    if command.windows(2).any(|words| words == ["-m", "unittest"]) {
        command.push("-v".to_owned());
    }
    Ok(command)
}

fn require_folder(folder: PathBuf) -> Result<(), Error> {
    let folder = folder.canonicalize().unwrap_or(folder);
    if std::env::current_dir().is_ok_and(|here| here == folder) {
        return Ok(());
    }
    let what = format!("the failure's command was given in {}", shell_path(&folder));
    Err(Error::with_remedy(what, "go there, or give a command for this folder after --"))
}

fn build(
    command: &[String],
    settings: &Settings,
    args: &TestArgs,
    out: &Path,
    output: &Output,
) -> Result<Vec<Cluster>, Error> {
    quorate_run_core::check_machine()?;
    let campaign = CampaignSettings { command: Some(command.to_vec()), ..Default::default() };
    let line = Vec::from_iter(command.iter().map(shell_word)).join(" ");
    output.message(format_args!("verifying with: {line}"));
    let mut programs = Vec::new();
    for target in prepare(command, &settings.environment, out, &|text| output.message(text))? {
        let mut program = cluster_of(&target, settings, &campaign).without_listing(out);
        args.known_failures.apply(&mut program, None)?;
        programs.push(program);
    }
    Ok(programs)
}

/// It goes on after another failure, which says nothing of the stored one.
fn search(
    stored: &Plan,
    diagnosis: &Diagnosis,
    programs: &[Cluster],
    options: &CampaignArgs,
) -> Result<Results, Error> {
    let progress = Progress::new(None);
    progress.update(0, "profiling the new build");
    let mut results =
        Results { is_edited: diagnosis.is_edited(stored.directory()), ..Results::default() };
    let from = options.from.unwrap_or(Seed(1));
    let Some(mut verification) = Verification::new(stored, diagnosis.aim(), programs, from) else {
        return Ok(results);
    };
    let watch = Stopwatch::start();
    while options.seeds.is_none_or(|it| results.runs < it.get()) && results.same.is_none() {
        let observed = verification.run_next();
        if Cancellation::current().is_due() {
            results.is_cut_short = true;
            return Ok(results);
        }
        count(&mut results, observed?, diagnosis);
        progress.update(results.runs, plural(results.runs, "run"));
        if !results.has_run() && results.runs == MAX_RUNS_WITHOUT_TEST {
            return Ok(results);
        } else if watch.is_over(options.time_limit) {
            break;
        }
    }
    results.is_cut_short = !verification.has_tried_cause();
    add_caveats(&mut results.assurance, verification.findings(), results.passed);
    Ok(results)
}

/// `None` unless the stored plan was shrunk, which it was if it has causes, and either needs a delay.
fn margins(stored: &Plan, diagnosis: &Diagnosis, failing: &Plan) -> Option<Margins> {
    if diagnosis.causes.is_empty() {
        return None;
    }
    let margins = Margins { before: delay_of_shrunk(stored), after: least_delay(failing)? };
    (margins.before.max(margins.after) > Nanos::ZERO).then_some(margins)
}

fn count(results: &mut Results, observed: Observed, diagnosis: &Diagnosis) {
    results.runs += 1;
    match observed {
        Observed::Passed => results.passed += 1,
        Observed::Failed { plan, failure, signature, is_beyond_margin } => {
            if diagnosis.is_same(&failure, &signature, plan.directory()) {
                results.same = Some(Found::new(plan, *failure));
            } else if !is_beyond_margin {
                results.other.get_or_insert(Found::new(plan, *failure));
            } else if diagnosis.present_place(plan.directory()).is_none() {
                results.has_unclear_failure = true;
            }
        }
        _ => {}
    }
}

/// Shrinks, saves and explains what has failed, as a campaign would.
fn write(
    found: &Found<Plan>,
    program: &Cluster,
    options: &CampaignArgs,
) -> Result<Description, Error> {
    let progress = Progress::new(None);
    progress.update(0, "shrinking a failure");
    let mut limits = options.shrink_for.map_or(program.limits().shrink, ShrinkLimits::of_time);
    if options.no_shrink {
        limits.reruns = 1;
    }
    let out = options.out.join(FOLDER);
    let written = investigate_failure(found, &out, limits, &build_info::current());
    let written =
        written.map_err(|error| error.downcast().unwrap_or_else(|it| cannot_write(&out, &it)))?;
    Ok(single_failure::describe(&written, options.shrink_for))
}
