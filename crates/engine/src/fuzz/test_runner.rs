//! Runs a campaign inside a test: chooses the first seed, prints the results, and fails the test.
#![expect(
    clippy::disallowed_methods,
    reason = "a test talks to a person, and asks its environment which seed to begin with"
)]

use std::hash::{BuildHasher as _, RandomState};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{env, thread};

use quorate_base::counts::plural;
use quorate_base::files;
use quorate_base::units::{self, Syntax};
use quorate_base::user_text::printable;

use super::campaign_adapter::{Test, TestPlan};
use super::{Found, Subject};
use crate::campaign::subject::{RunFor, Schedule as _, Shrink as _, Subject as _};
use crate::campaign::{self, Program, Report, ShrinkLimits};
use crate::{Seed, document};

/// Runs this many seeds on all processors, and begins none after `within`. Prints what they did.
///
/// # Panics
/// If a seed fails: with the failure, the fewest faults that show it, and the command that replays
/// it. And if the seeds [prove nothing](Report::proves_nothing).
#[track_caller]
pub fn run(subject: &impl Subject, seeds: u64, within: Option<Duration>) {
    run_from(subject, first_seed(), seeds, within);
}

#[track_caller]
pub(super) fn run_from(subject: &impl Subject, first: Seed, seeds: u64, within: Option<Duration>) {
    let (program, name) = (program(), thread::current().name().map(str::to_owned));
    // The harness names a test's thread after the test.
    let name = name.filter(|name| name != "main");
    let test = Test { subject, name: name.as_ref().unwrap_or(&program.1), is_test: name.is_some() };
    let mut out = program.0.join("fuzz").join(&program.1);
    let mut limits = shrink_time().map_or(test.limits().shrink, ShrinkLimits::of_time);
    let found = if let Some(file) = env::var("QUORATE_REPLAY").ok().filter(|it| !it.is_empty()) {
        (out, limits) = (out.join("replayed"), ShrinkLimits { reruns: 1, ..limits });
        replay(test, &file)
    } else {
        say(
            test,
            &format!(
                "{} from seed {first} on; QUORATE_SEED={first} runs the same again",
                plural(seeds, "run")
            ),
        );
        let (report, found) = campaign::find_failure(test, first, seeds, within);
        if found.is_none() {
            assert!(!report.proves_nothing(), "{}\n{}", report.summary(), ADVICE);
            say(test, &report.summary());
        }
        if let Some(campaign::Found { schedule, failure }) = &found {
            say(test, &format!("shrinking seed {}: {}", schedule.seed, failure.headline()));
        }
        found
    };
    let Some(found) = found else { return };
    let (seed, had) = (found.schedule.seed, found.schedule.faults().len());
    let text = match campaign::investigate_failure(&found, &out, limits, &Program::default()) {
        Ok(report) if report.failure.is_nondeterminism() => format!("seed {seed} fails: {report}"),
        Ok(report) => {
            let left = report.schedule.faults().len();
            format!("seed {seed} fails, with {left} of its {had} faults: {report}")
        }
        Err(error) => format!("seed {seed} fails: {}\n{}: {error}", found.heading(), out.display()),
    };
    panic!("{}", printable(&text));
}

const ADVICE: &str = "This test proves nothing. Servers have to start, and clients have to get \
    answers in the last third of a run, which `lasting` makes longer. Histories are decided sooner \
    if written values differ, and if few operations have an unknown outcome.";

/// Finds the first seed that fails, and shrinks it. The same seeds give the same answer, at any
/// number of processors. If none fails and they have tested too little, it prints why.
#[must_use]
pub fn find(
    subject: &impl Subject,
    first: u64,
    seeds: u64,
    within: Option<Duration>,
) -> Option<Found> {
    let thread = thread::current();
    let test = Test { subject, name: thread.name().unwrap_or("fuzz"), is_test: false };
    let (report, found) = campaign::find_failure(test, Seed(first), seeds, within);
    if found.is_none() && !Report::shortcomings(&report).is_empty() {
        say(test, &report.summary());
    }
    let campaign::Found { schedule, failure } = found?;
    let shrunk = campaign::shrink_schedule(&*schedule, &failure, test.limits().shrink).ok()?;
    Some(Found {
        seed: schedule.seed.0,
        faults: schedule.faults().len(),
        plan: shrunk.schedule.plan.clone(),
        failure: shrunk.failure,
        refuting: shrunk.outcome.refuting,
    })
}

/// Runs the plan in a file, and returns its failure.
pub(super) fn replay<'a>(test: Test<'a>, file: &str) -> Option<campaign::Found<TestPlan<'a>>> {
    let text = files::read(Path::new(file)).unwrap_or_else(|error| panic!("{file}: {error}"));
    let plan: super::Plan = document::read(file, &text).unwrap_or_else(|error| panic!("{error}"));
    let schedule = Arc::new(TestPlan { test, seed: plan.noise_seed, plan });
    let failure = schedule.run(RunFor::Verdict).ok().and_then(|outcome| outcome.failure);
    if failure.is_none() {
        say(test, &format!("{file}: no violation"));
    }
    failure.map(|failure| campaign::Found::new(schedule, failure))
}

/// Prints past the test harness, which would hide the output of a passing test.
fn say(test: Test<'_>, text: &str) {
    // A closed stdout is not an error.
    let _ = writeln!(io::stdout(), "{}: {}", test.name, printable(text));
}

/// The seed in `QUORATE_SEED`, or a fresh one if that variable is missing, empty or `random`.
fn first_seed() -> Seed {
    match env::var("QUORATE_SEED").unwrap_or_default().as_str() {
        "" | "random" => Seed(RandomState::new().hash_one("quorate") >> 16),
        text => text.parse().unwrap_or_else(|error| panic!("QUORATE_SEED: {error}")),
    }
}

/// The time in `QUORATE_SHRINK_FOR`.
fn shrink_time() -> Option<Duration> {
    let text = env::var("QUORATE_SHRINK_FOR").ok().filter(|text| !text.is_empty())?;
    let time = units::parse_duration(&text, Syntax::Lenient);
    assert!(time.is_some(), "QUORATE_SHRINK_FOR: '{text}' is not a duration, such as 30s or 5m");
    time
}

/// Cargo's target folder, and this program's name without the hash that cargo adds for tests.
fn program() -> (PathBuf, String) {
    let program = env::current_exe().unwrap_or_default();
    // Cargo marks its target folder with this file.
    let target = program.ancestors().find(|folder| folder.join("CACHEDIR.TAG").is_file());
    let name = program.file_stem().unwrap_or_default().to_string_lossy();
    let name = name.rsplit_once('-').filter(|(_, hash)| hash.len() == 16).map_or(&*name, |it| it.0);
    (target.map_or_else(env::temp_dir, Path::to_owned), name.to_owned())
}
