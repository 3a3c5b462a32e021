//! A program that was written against the released traits of campaigns, with a glob import.
#![expect(deprecated, reason = "these are their tests")]

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use quorate_engine::campaign::*;
use quorate_engine::{Fault, Nanos, NodeId, ScheduledFault, Seed, WorldTime};
use quorate_history::Error;
use serde::{Deserialize, Serialize};

static CALLED: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());

fn note(method: &'static str) {
    CALLED.lock().expect("no test has panicked").insert(method);
}

/// From seed 3 on it fails if n2 crashes and a client asks for 7.
struct Toy;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct ToyRun {
    seed: Seed,
    requests: Vec<u8>,
    faults: Vec<ScheduledFault>,
}

impl Subject for Toy {
    type Schedule = ToyRun;

    fn name(&self) -> &str {
        "toy"
    }

    fn schedule(&self, seed: Seed) -> ToyRun {
        let faults = (0..5).map(|node| {
            let fault = Fault::Crash { node: NodeId(node), down_for: Nanos::from_secs(1) };
            ScheduledFault { at: WorldTime::ZERO, on: None, fault }
        });
        ToyRun { seed, requests: (0..10).collect(), faults: faults.collect() }
    }

    fn is_guided(&self) -> bool {
        true
    }

    fn fork(&self, _: &ToyRun, _: &Fork, seed: Seed) -> Option<ToyRun> {
        note("fork");
        Some(self.schedule(seed))
    }
}

impl Schedule for ToyRun {
    const SUBJECT: &'static str = "toy";
    const FILE: &'static str = "toy";

    fn origin(&self) -> (&str, Seed) {
        ("toy", self.seed)
    }

    fn run(self: &Arc<Self>, _: RunOptions) -> Result<Outcome, String> {
        let mut outcome = Outcome::default();
        let crashes = self.faults().iter().any(|it| it.fault.nodes() == [NodeId(2)]);
        if self.seed >= Seed(3) && crashes && self.requests.contains(&7) {
            // Each candidate has another message, so only the overridden signature lets it shrink.
            outcome.failure = Some(Failure::of_invariant("lost ".repeat(self.requests.len())));
        }
        Ok(outcome)
    }

    fn explore(self: &Arc<Self>, _: BTreeSet<u64>) -> Result<Outcome, String> {
        note("explore");
        self.run(RunOptions::default())
    }

    fn rerun(self: &Arc<Self>) -> Result<Outcome, String> {
        note("rerun");
        self.run(RunOptions::default())
    }

    fn run_candidate(self: &Arc<Self>, _: &Failure) -> Result<Outcome, String> {
        note("run_candidate");
        self.run(RunOptions::default())
    }

    fn run_in_job_process(
        self: &Arc<Self>,
        request: &RunRequest,
        _: usize,
    ) -> Option<Result<Counted, Error>> {
        note("run_in_job_process");
        Some(Runner::default().run(self, request.clone()))
    }

    fn run_until_error(self: &Arc<Self>) -> Option<Outcome> {
        Some(Outcome::default())
    }

    fn faults(&self) -> &[ScheduledFault] {
        &self.faults
    }

    fn faults_mut(&mut self) -> &mut Vec<ScheduledFault> {
        &mut self.faults
    }

    fn to_text(&self, expected: &Expected) -> String {
        repro::to_text(self, expected)
    }

    fn with_node_names(&self, text: &str) -> String {
        text.replace("n2", "the primary")
    }

    fn shrink(shrinker: &mut Shrinker<ToyRun>) {
        shrinker.remove_faults();
        shrinker.remove_from(|run| &mut run.requests);
    }

    fn signature(_: &Failure) -> String {
        "one bug".to_owned()
    }
}

#[test]
fn a_released_subject_is_searched_shrunk_and_saved_by_its_own_methods() {
    let (campaign, found) = until_failure(Toy, Seed(1), 20, None);
    assert_eq!(campaign.failures[0].signature, "one bug");
    let found = found.unwrap();
    assert!(found.to_string().contains("in scenario toy, seed 3"), "{found}");

    let out = tempfile::tempdir().unwrap();
    let report =
        investigate(&found, out.path(), ShrinkLimits::default(), &Program::default()).unwrap();
    assert_eq!(report.schedule.requests, [7]);
    assert_eq!(Size::of(&report.schedule).faults, 1);
    assert!(report.reruns > 2 && report.to_string().contains("crash the primary"), "{report}");
    assert_eq!(report.to_json()["name"], "toy-3");
    let (saved, _) = repro::read::<ToyRun>(&out.path().join("toy-3/toy.toml")).unwrap();
    assert_eq!(saved, *report.schedule);
    let expected = ["explore", "fork", "rerun", "run_candidate", "run_in_job_process"];
    assert_eq!(*CALLED.lock().unwrap(), expected.into());
}

#[test]
fn the_aborted_run_of_a_released_schedule_is_saved() {
    let out = tempfile::tempdir().unwrap();
    let schedule = Arc::new(Toy.schedule(Seed(1)));
    let error = write_aborted(Error::new("no disk"), &schedule, out.path(), &Program::default());
    assert!(error.what.contains("The run is saved in"), "{error}");
    let (saved, _) = repro::read::<ToyRun>(&out.path().join("toy.toml")).unwrap();
    assert_eq!(saved, *schedule);
}
