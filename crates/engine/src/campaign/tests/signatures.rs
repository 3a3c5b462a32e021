//! Failures are grouped and shrunk by their signatures, whatever their messages say.

use std::collections::BTreeSet;

use quorate_history::{
    ClientId, History, Model, Recorder, RegisterOp, RegisterResult, Time, Value,
};
use quorate_judge::Judge;
use serde::{Deserialize, Serialize};

use super::*;
use crate::{Fault, Nanos, NodeId, ScheduledFault, WorldTime, panics};

const SEEDS: u64 = 12;

/// A register with three bugs. Each needs the crash of one node, and an earlier one hides a later.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct Register {
    /// Whether each run replaces its failure's message by other words.
    rewords: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Run<const GROUPS_BY_KIND: bool> {
    register: Register,
    seed: Seed,
    faults: Vec<ScheduledFault>,
}

impl Subject for Register {
    type Schedule = Run<false>;

    fn name(&self) -> &str {
        "register"
    }

    fn schedule(&self, seed: Seed) -> Run<false> {
        Run::new(*self, seed)
    }
}

impl<const GROUPS_BY_KIND: bool> Run<GROUPS_BY_KIND> {
    /// The seed decides which of the bugs shows first.
    fn new(register: Register, seed: Seed) -> Self {
        let crash = |node| {
            let fault = Fault::Crash { node: NodeId(node), down_for: Nanos::from_secs(1) };
            ScheduledFault { at: WorldTime::ZERO, on: None, fault }
        };
        Run { register, seed, faults: (seed.0 as u32 % 3..5).map(crash).collect() }
    }

    fn crashed(&self) -> Vec<NodeId> {
        self.faults.iter().flat_map(|it| it.fault.nodes()).collect()
    }

    /// A word without digits that differs from seed to seed, and from candidate to candidate.
    fn word(&self) -> String {
        "x".repeat(self.seed.0 as usize) + &"y".repeat(self.faults.len())
    }
}

impl<const GROUPS_BY_KIND: bool> Schedule for Run<GROUPS_BY_KIND> {
    fn run(self: &Arc<Self>, _: RunFor<'_, Self>) -> Result<Outcome, Error> {
        let mut outcome = Outcome::default();
        let last = 2 + self.faults.len() as i64;
        let read = match self.crashed().first() {
            Some(NodeId(0)) => last - 1,
            Some(NodeId(1)) => last + 1,
            Some(NodeId(2)) => {
                let panic = panics::catch_with_place(|| panic!("{} is gone", self.word()));
                outcome.set_failure(panic.err().map(Failure::of_caught_panic));
                last
            }
            _ => last,
        };
        outcome.judge(history(&self.word(), 1..=last, read), WorldTime::ZERO);
        if let Some(failure) = outcome.failure.as_mut().filter(|_| self.register.rewords) {
            // The messages of one bug now differ, and those of different bugs may be equal.
            failure.message = "y".repeat(self.seed.0 as usize / 3 + self.faults.len());
        }
        Ok(outcome)
    }

    fn group(failure: &Failure) -> Option<String> {
        GROUPS_BY_KIND.then(|| format!("{:?}", failure.kind))
    }
}

impl<const GROUPS_BY_KIND: bool> Store for Run<GROUPS_BY_KIND> {
    const SUBJECT: &'static str = "register";

    fn origin(&self) -> (&str, Seed) {
        ("register", self.seed)
    }

    fn to_text(&self, expected: &Expected) -> String {
        repro::encode(self, expected)
    }
}

impl<const GROUPS_BY_KIND: bool> Shrink for Run<GROUPS_BY_KIND> {
    fn faults(&self) -> &[ScheduledFault] {
        &self.faults
    }

    fn faults_mut(&mut self) -> &mut Vec<ScheduledFault> {
        &mut self.faults
    }
}

impl<const GROUPS_BY_KIND: bool> Describe for Run<GROUPS_BY_KIND> {}

/// One client writes these values in turn, and then another reads.
fn history(key: &str, written: impl IntoIterator<Item = i64>, read: i64) -> History {
    let mut recorder = Recorder::new(Model::Register, serde_json::Map::new());
    let writes = written.into_iter().map(|value| {
        let write = RegisterOp::Write { key: key.into(), value: Value::Integer(value) };
        (ClientId(1), write, RegisterResult::Write {})
    });
    let answer = RegisterResult::Read { value: Some(Value::Integer(read)) };
    let read = (ClientId(2), RegisterOp::Read { key: key.into() }, answer);
    for ((client, op, result), time) in writes.chain([read]).zip((0..).step_by(10)) {
        let id = recorder.invoke(Time(time), client, op);
        recorder.ok(Time(time + 5), id, result);
    }
    recorder.into_history()
}

/// Each failure of a campaign: its signature, and the seeds of its runs.
fn groups(register: Register) -> Vec<(String, Vec<u64>)> {
    let options = CampaignOptions {
        batches: vec![Batch { scenario: Arc::new(register), seeds: SEEDS }],
        from: Seed(0),
        shard: Shard::WHOLE,
        jobs: NonZeroUsize::MIN,
        time_limit: None,
        max_failures: NonZeroUsize::MAX,
    };
    let mut report = Report::empty(&options);
    let stop = AtomicBool::new(false);
    options.resume(&mut report, &Searches::default(), &stop, &mut |_, _| {}).unwrap();
    let group = |it: &Finding| (it.signature.clone(), it.runs().map(|(_, seed)| seed.0).collect());
    report.failures.iter().map(group).collect()
}

fn shrunk<const GROUPS_BY_KIND: bool>(run: Run<GROUPS_BY_KIND>) -> Vec<NodeId> {
    let failure = Arc::new(run.clone()).run(RunFor::Verdict).unwrap().failure.unwrap();
    shrink_schedule(&run, &failure, ShrinkLimits::default()).unwrap().schedule.crashed()
}

fn signature_of(history: &History) -> String {
    Failure::of_history(history).expect("it is invalid").0.signature().to_string()
}

#[test]
fn a_campaign_groups_failures_by_anomaly_and_place_whatever_their_messages_say() {
    let plain = groups(Register { rewords: false });
    let [stale, garbage, panic] = &plain[..] else { panic!("{plain:?}") };
    assert_eq!(*stale, ("linearizability: NoOrder".to_owned(), vec![0, 3, 6, 9]));
    assert_eq!(*garbage, ("linearizability: GarbageRead".to_owned(), vec![1, 4, 7, 10]));
    assert!(panic.0.starts_with(&format!("Panic: {}:", file!())), "{panic:?}");
    assert_eq!(groups(Register { rewords: true }), plain);
}

#[test]
fn shrinking_keeps_the_bug_whatever_its_message_says() {
    for rewords in [false, true] {
        for bug in 0..3 {
            let run = Run::<false>::new(Register { rewords }, Seed(bug));
            assert_eq!(shrunk(run), [NodeId(bug as u32)], "rewords: {rewords}");
        }
    }
}

#[test]
fn a_schedules_own_signature_has_the_last_word() {
    let group = |seed| {
        let run = Arc::new(Run::<true>::new(Register { rewords: false }, Seed(seed)));
        run.run(RunFor::Verdict).unwrap().group(Run::<true>::group)
    };
    assert_eq!([0, 1, 2].map(|seed| group(seed).unwrap()), ["History", "History", "Panic"]);
}

#[test]
fn a_failure_that_a_subject_puts_in_place_of_ours_has_its_own_signature() {
    let mut outcome = Outcome::default();
    outcome.judge(history("k", 1..=2, 1), WorldTime::ZERO);
    outcome.failure = Some(Failure::of_invariant("the total is 7".to_owned()));
    assert_eq!(outcome.signature().unwrap().to_string(), "Invariant: the total is #");
}

#[test]
fn a_stale_read_has_one_signature_whether_a_contradiction_or_a_search_shows_it() {
    // A value that is written twice leaves the history to the search.
    let histories = [history("a", [1, 2], 1), history("b", [1, 1, 2, 2], 1)];
    assert_eq!(BTreeSet::from_iter(histories.iter().map(signature_of)).len(), 1);
}

#[test]
fn the_headline_names_the_write_that_the_judges_explanation_names() {
    // The checker's contradiction may name any write after the stale value, the judge the last.
    let history = history("k", 1..=9, 1);
    let (failure, _) = Failure::of_history(&history).expect("it is invalid");
    assert_eq!(
        failure.message,
        "a read of key k gave 1, but 9 had been written\n  \
         client 2 read 1 from \"k\", but it can only have been 9: client 1 had written 9 before, \
         and nobody wrote 1 after that"
    );
    let report = Judge::new().history(&history).expect("it has no options").to_string();
    assert!(report.contains("had written 9 before"), "{report}");
}
