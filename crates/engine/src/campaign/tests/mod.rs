//! Campaigns of a subject that has no world. quorate-sim's tests cover threads, shards and records.

pub(super) mod searches;
mod signatures;

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use std::{process, thread};

use quorate_base::{Cancellation, Error, files};
use serde::{Deserialize, Serialize};

use super::subject::{Describe, Guide, RunFor, Schedule, Shrink, Store, Subject};
use super::*;
use crate::trace::{Kind, TraceEvent};
use crate::{Fault, Nanos, NodeId, ScheduledFault, Seed, WorldTime};

static IS_IN_SLOW_RUN: AtomicBool = AtomicBool::new(false);

/// What seed 3 does; the others pass.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
enum Toy {
    Passes,
    FailsByFault,
    /// Which failure it has depends on the faults that are left.
    FailsInTwoWays,
    /// Only a cancellation ends a run with less than three faults, or a traced one.
    FailsSlowly,
    Varies,
    CannotRun,
    Hangs,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct ToyRun {
    scenario: String,
    seed: Seed,
    does: Toy,
    faults: Vec<ScheduledFault>,
}

impl Subject for Toy {
    type Schedule = ToyRun;

    fn name(&self) -> &str {
        "toy"
    }

    fn schedule(&self, seed: Seed) -> ToyRun {
        let crash = |node| {
            let fault = Fault::Crash { node: NodeId(node), down_for: Nanos::from_secs(1) };
            ScheduledFault { at: WorldTime::ZERO, on: None, fault }
        };
        let does = if seed == Seed(3) { *self } else { Toy::Passes };
        ToyRun { scenario: "toy".to_owned(), seed, does, faults: (0..5).map(crash).collect() }
    }

    fn limits(&self) -> Limits {
        let hang_after = Duration::from_secs(if *self == Toy::Hangs { 2 } else { 600 });
        Limits { hang_after, ..Limits::default() }
    }
}

impl Schedule for ToyRun {
    fn run(self: &Arc<Self>, purpose: RunFor<'_, Self>) -> Result<Outcome, Error> {
        static RUNS: AtomicU64 = AtomicU64::new(0);
        let exited =
            Failure::new(FailureKind::Panic, "NodeExited", "no node ends", "n2".to_owned());
        let mut outcome = Outcome::default();
        outcome.files.push(("nodes/output.log".to_owned(), b"bye".to_vec()));
        outcome.trace.push(TraceEvent::of_node(0, 0, 0, Kind::Run));
        match self.does {
            Toy::Passes => {}
            Toy::FailsByFault => {
                let strikes = self.faults.iter().any(|it| it.fault.nodes() == [NodeId(2)]);
                outcome.failure = strikes.then_some(exited);
            }
            Toy::FailsInTwoWays => {
                let how = if self.faults.len() < 2 { "twice of" } else { "nothing of" };
                let message = format!("operation {} was told {how} a key", self.faults.len());
                outcome.failure = Some(Failure::new(FailureKind::History, "watches", "", message));
            }
            Toy::FailsSlowly if self.faults.len() < 3 || purpose.options().trace => {
                IS_IN_SLOW_RUN.store(!self.faults.is_empty(), Ordering::Relaxed);
                while !self.faults.is_empty() && !Cancellation::current().is_due() {
                    thread::yield_now();
                }
                return Err(Error::new("it was cancelled"));
            }
            Toy::FailsSlowly => outcome.failure = Some(exited),
            Toy::Varies => {
                let run = RUNS.fetch_add(1, Ordering::Relaxed);
                outcome.trace_hash.mix(run);
                outcome.trace.push(TraceEvent::of_node(7_000, 1, 4, Kind::Run));
                outcome.trace[1].state = Some(run.into());
                outcome.failure = Some(exited);
            }
            Toy::CannotRun => return Err(Error::new("there is no program 'toy'; install it")),
            Toy::Hangs => loop {
                thread::park();
            },
        }
        Ok(outcome)
    }
}

impl Store for ToyRun {
    const SUBJECT: &'static str = "toy";
    const NAMED_FILES: &'static [(&'static str, &'static str)] = &[("output", "nodes/output.log")];

    fn origin(&self) -> (&str, Seed) {
        (&self.scenario, self.seed)
    }

    fn to_text(&self, expected: &Expected) -> String {
        repro::encode(self, expected)
    }
}

impl Shrink for ToyRun {
    fn faults(&self) -> &[ScheduledFault] {
        &self.faults
    }

    fn faults_mut(&mut self) -> &mut Vec<ScheduledFault> {
        &mut self.faults
    }
}

impl Describe for ToyRun {}

fn campaign(toy: Toy) -> (Report, Result<(), String>) {
    let options = CampaignOptions {
        batches: vec![Batch { scenario: Arc::new(toy), seeds: 2_000 }],
        from: Seed(1),
        shard: Shard::WHOLE,
        jobs: NonZeroUsize::new(2).expect("it is not zero"),
        time_limit: None,
        max_failures: NonZeroUsize::MAX,
    };
    let mut report = Report::empty(&options);
    let stop = AtomicBool::new(false);
    let ran = options.resume(&mut report, &Searches::default(), &stop, &mut |_, _| {});
    (report, ran.map_err(|error| error.to_string()))
}

fn investigated(toy: Toy, out: &tempfile::TempDir) -> Investigation<ToyRun> {
    let found = find_failure(toy, Seed(1), 100, None).1.expect("seed 3 fails");
    investigate_failure(&found, out.path(), ShrinkLimits::default(), &Program::default()).unwrap()
}

#[test]
fn about_one_passing_run_in_twenty_is_run_twice() {
    let compared = campaign(Toy::Passes).0.total().compared;
    assert!((60..=140).contains(&compared), "{compared}");
}

#[test]
fn a_failure_of_the_subjects_own_kind_is_shrunk_and_leaves_its_files() {
    let out = tempfile::tempdir().unwrap();
    let report = investigated(Toy::FailsByFault, &out);
    assert_eq!(report.schedule.describe(), ["at 0.000 s: crash n2 for 1 ms"]);
    let output = out.path().join("toy-3/nodes/output.log");
    assert_eq!(files::read(&output).unwrap(), "bye");
    let text = report.to_string().replace(&report.program.to_string(), "[COMMIT]");
    let text = text.replace(&report.replay_command(), "[COMMAND]");
    insta::assert_snapshot!(text.replace(&out.path().display().to_string(), "out"), @"
    n2
      expected: no node ends (NodeExited)
      in scenario toy, seed 3, at 0.000 s, step 0

    Shrunk in 8 runs: it still fails with 1 of the 5 faults.
      at 0.000 s: crash n2 for 1 ms

    What happened:
        0.000000 s  n0 runs

    The run passes without “at 0.000 s: crash n2 for 1 ms” (saved in passing/).

    page     out/toy-3/index.html
    repro    out/toy-3/repro.toml
    output   out/toy-3/nodes/output.log
    replay   [COMMAND]
    commit   [COMMIT]
    ");
    let (schedule, expected) = repro::load::<ToyRun>(&report.artifacts.repro).unwrap();
    assert_eq!((&schedule, expected.violation.as_deref()), (&*report.schedule, Some("NodeExited")));
    assert_eq!(repro::Head::read(&report.artifacts.repro).unwrap().subject, "toy");
}

#[test]
fn shrinking_does_not_turn_one_anomaly_into_another() {
    let report = investigated(Toy::FailsInTwoWays, &tempfile::tempdir().unwrap());
    assert_eq!(report.failure.message, "operation 2 was told nothing of a key");
}

#[test]
fn a_cancellation_ends_shrinking_with_the_best_schedule_even_if_its_trace_takes_too_long() {
    let out = tempfile::tempdir().unwrap();
    let stop = Cancellation::when(|| IS_IN_SLOW_RUN.load(Ordering::Relaxed));
    let report = stop.scope(|| investigated(Toy::FailsSlowly, &out));
    let (schedule, expected) = repro::load::<ToyRun>(&report.artifacts.repro).unwrap();
    assert!((3..=5).contains(&schedule.faults.len()) && schedule == *report.schedule);
    assert_eq!(expected.violation.as_deref(), Some("NodeExited"));
    assert!(report.to_string().contains("no time was left for a trace"), "{report}");
}

#[test]
fn runs_that_differ_are_named_by_their_first_different_event_and_no_fault_is_blamed() {
    let report = investigated(Toy::Varies, &tempfile::tempdir().unwrap());
    assert!(report.failure.is_nondeterminism());
    let text = report.to_string();
    for part in ["the event 'run' of n4 at 0.000007", "'state' is ", "NodeExited", "HashMap"] {
        assert!(text.contains(part), "{part} in {text}");
    }
    assert!(!text.contains("crash"), "{text}");
}

#[test]
fn a_schedule_that_cannot_be_run_ends_the_campaign_and_is_not_counted() {
    let (report, ran) = campaign(Toy::CannotRun);
    assert_eq!(ran, Err("toy, seed 3: there is no program 'toy'; install it".to_owned()));
    assert_eq!((report.total().seeds, report.failed(), report.ended), (2, 0, Ended::Stopped));
}

#[test]
fn a_run_that_hangs_is_reported_and_left_behind() {
    let (report, ran) = campaign(Toy::Hangs);
    assert_eq!((ran, report.ended), (Ok(()), Ended::Stopped));
    assert_eq!((report.failures[0].seed, &report.failures[0].violation[..]), (Seed(3), "Hang"));
}

#[test]
fn the_schedule_of_a_hang_is_saved_without_another_run() {
    let out = tempfile::tempdir().unwrap();
    let hang = Failure::of_stuck_step(Duration::from_secs(5));
    let found = Found::new(Arc::new(Toy::Hangs.schedule(Seed(3))), hang);
    let limits = ShrinkLimits::default();
    let saved = investigate_failure(&found, out.path(), limits, &Program::default()).unwrap();
    let (schedule, expected) = repro::load::<ToyRun>(&saved.artifacts.repro).unwrap();
    assert_eq!((&schedule, expected.violation.as_deref()), (&*found.schedule, Some("Hang")));
    let report = saved.to_string();
    assert!(report.contains(&saved.replay_command()) && !report.contains("index.html"), "{report}");
}

/// The test runs itself once more, since the process has to end.
#[test]
#[expect(clippy::disallowed_methods, reason = "the test tells itself to hang")]
fn a_borrowed_subject_that_hangs_ends_the_process_with_its_seed() {
    const TO_HANG: &str = "QUORATE_TEST_HANGS";
    if std::env::var(TO_HANG).is_ok() {
        find_failure(Toy::Hangs, Seed(1), 100, None);
    }
    let mut again = process::Command::new(std::env::current_exe().unwrap());
    let ended = again.arg("a_borrowed_subject_that_hangs").env(TO_HANG, "1").output().unwrap();
    let said = String::from_utf8_lossy(&ended.stderr);
    assert!(ended.status.code() == Some(101) && said.contains("seed 3 fails with Hang"), "{said}");
}
