//! The campaign of a test: one subject, which may borrow, until its first failure.

use std::io::{self, Write as _};
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use std::{process, thread};

use quorate_base::counts::plural;
use quorate_base::user_text::printable;

use super::main_loop::Campaign;
use super::subject::Subject;
use super::{
    Batch, CampaignOptions, Failed, Finding, Found, Report, ScenarioReport, Searches, Shard,
};
use crate::Seed;

/// The progress is printed each time this many seconds have passed.
const PROGRESS_INTERVAL_S: u64 = 30;
/// Rust's exit code for a test that has failed.
const TEST_FAILED: i32 = 101;

/// Runs seeds on all processors until one fails, and begins none after `within`. A hanging run ends
/// the process with a message: its thread may borrow from the caller, and cannot be abandoned.
///
/// # Panics
/// If a schedule cannot be run.
#[expect(clippy::disallowed_methods, reason = "only the campaign starts threads")]
pub fn find_failure<S: Subject>(
    subject: S,
    from: Seed,
    seeds: u64,
    within: Option<Duration>,
) -> (Report, Option<Found<S::Schedule>>) {
    let options = CampaignOptions {
        batches: vec![Batch { scenario: Arc::new(subject), seeds }],
        from,
        shard: Shard::WHOLE,
        jobs: thread::available_parallelism().unwrap_or(NonZeroUsize::MIN),
        time_limit: within,
        max_failures: NonZeroUsize::MIN,
    };
    let mut report = Report::empty(&options);
    let mut found = None;
    let mut due = PROGRESS_INTERVAL_S;
    let mut observer = |report: &mut Report, failed| {
        if let Some(Failed::Anew(anew)) = failed {
            found = Some(anew);
        }
        if report.wall_ns / 1_000_000_000 >= due {
            let ScenarioReport { name, runs, .. } = &report.scenarios[0];
            say(&format!("{name}: {} of {}, {due} s", runs.seeds, plural(seeds, "run")));
            due += PROGRESS_INTERVAL_S;
        }
    };
    thread::scope(|scope| {
        let searches = Searches::default();
        let stop = AtomicBool::new(false);
        let mut campaign = Campaign::begin(&options, &mut report, &searches, &stop, &mut observer);
        campaign.run(&|work| drop(scope.spawn(work))).unwrap_or_else(|error| panic!("{error}"));
        if campaign.has_hung {
            exit_after_hang(&report);
        }
    });
    (report, found)
}

fn exit_after_hang(report: &Report) -> ! {
    for finding @ Finding { scenario, seed, violation, .. } in &report.failures {
        let failure = finding.failure();
        let what = format!("{}\n  {}", failure.headline(), failure.expectation());
        say(&format!("{scenario}: seed {seed} fails with {violation}: {what}"));
    }
    say("a run hangs, so this process ends");
    process::exit(TEST_FAILED)
}

/// Prints past the test harness, which shows captured output only when the test ends.
fn say(line: &str) {
    let _ = writeln!(io::stderr(), "{}", printable(line));
}
