use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};

use super::*;
use crate::history::{ClientId, Model, Recorder, RegisterOp, RegisterResult, Value};
use crate::{Input, Io, NoStart, NodeId, Step, TimerId, View};
use quorate_vfs::{Disk as _, DiskOp, DiskPath, ReadDisk as _};

/// A counter on a disk. Without a sync it reports numbers that a loss of power takes back.
struct Counter {
    syncs: bool,
}

struct Node {
    count: u64,
}

const FILE: &str = "count";

impl System for Counter {
    type Node = Node;
    type Message = ();
    type Violation = String;

    fn boot(&mut self, io: &mut Io<'_, ()>) -> Result<Node, NoStart> {
        let file = DiskPath::new(FILE).expect("a name");
        let disk = io.disk();
        if disk.len(&file).is_err() {
            disk.create(&file).expect("it is new");
            disk.sync_dir(&DiskPath::root()).expect("it is there");
        }
        // A crash may have come between a write and its sync.
        disk.sync(&file).expect("it is there");
        let count = disk.len(&file).expect("it is there");
        io.set_timer(TimerId(0), Nanos::from_millis(10));
        Ok(Node { count })
    }

    fn handle(&mut self, node: &mut Node, input: Input<()>, io: &mut Io<'_, ()>) {
        match input {
            Input::Timer(_) => {
                let file = DiskPath::new(FILE).expect("a name");
                let write =
                    DiskOp::Write { file: file.clone(), offset: node.count, data: "x".into() };
                let sync = self.syncs.then_some(DiskOp::Sync { file });
                io.submit(0, std::iter::once(write).chain(sync).collect());
            }
            _ => {
                node.count += 1;
                io.set_timer(TimerId(0), Nanos::from_millis(10));
            }
        }
    }

    fn observe(&mut self, step: &Step, view: &View<'_, Self>) -> Result<(), String> {
        let written = view
            .disk(NodeId(0))
            .map_or(0, |disk| disk.durable_end(&DiskPath::new(FILE).expect("a name")));
        let said = view.node(step.node).map_or(0, |node| node.count);
        if written >= said {
            Ok(())
        } else {
            Err(format!("{said} was said, and {written} is durable"))
        }
    }
}

#[test]
fn a_sound_system_passes_and_a_missing_sync_is_found_without_any_fault() {
    assert!(Fuzz::of(|| Counter { syncs: true }).find(1, 50).is_none());
    let found = Fuzz::of(|| Counter { syncs: false }).find(1, 50).expect("it is found");
    assert_eq!((found.seed, found.failure.kind), (1, Kind::Invariant));
    assert_eq!(found.plan.faults, [], "it needs none");
}

#[test]
fn the_same_seed_does_the_same_and_faults_end_in_time() {
    let fuzz = Fuzz::of(|| Counter { syncs: true }).servers(3);
    for seed in 0..500 {
        let plan = fuzz.plan(seed);
        assert_eq!(plan, fuzz.plan(seed));
        for fault in &plan.faults {
            let ends = fault.at + fault.fault.duration().unwrap_or(Nanos::ZERO);
            assert!(ends <= WorldTime::from_millis(2_001), "{fault}");
        }
        let text = toml::to_string(&plan).expect("it is data");
        assert_eq!(toml::from_str::<Plan>(&text).expect("it reads back"), plan);
    }
}

#[test]
fn a_plan_with_a_mistyped_field_is_refused() {
    let fault = "at_ns = 1\nkind = \"crash\"\nnode = 0\n";
    let error = toml::from_str::<Plan>(&format!("noise_seed = \"1\"\n[[faults]]\n{fault}"));
    let error = error.expect_err("it would replay without its faults").to_string();
    assert!(error.contains("unknown field `faults`"), "{error}");
}

/// [`Fuzz::run`], from the seed of our own tests instead of a fresh one.
fn run_seeds<S: System<Violation: Display>>(fuzz: &Fuzz<S>, seeds: u64) {
    test_runner::run_from(fuzz, Seed(quorate_testing::seed()), seeds, fuzz.within);
}

/// The message with which a test would fail.
fn complaint<S: System<Violation: Display>>(fuzz: &Fuzz<S>, seeds: u64) -> String {
    let said = catch_unwind(AssertUnwindSafe(|| run_seeds(fuzz, seeds))).expect_err("it fails");
    said.downcast_ref::<String>().expect("it says how").clone()
}

#[test]
fn a_failure_names_its_test_and_the_saved_plan_fails_again() {
    let fuzz = Fuzz::of(|| Counter { syncs: false });
    let said = complaint(&fuzz, 3);
    let (_, rest) = said.split_once("QUORATE_REPLAY=").expect("it says how");
    let (file, command) = rest.split_once(" cargo test").expect("and with what");
    let name = "a_failure_names_its_test_and_the_saved_plan_fails_again";
    assert!(
        file.contains(name) && command.contains(&format!("tests::{name} -- --exact")),
        "{said}"
    );
    let test = campaign_adapter::Test { subject: &fuzz, name, is_test: true };
    let failure = test_runner::replay(test, file).expect("it fails again").failure;
    assert!(said.contains(&failure.message), "{failure:?}");
}

/// A server, and a client that reads every 50 ms and makes up the answers.
struct Reader {
    flaw: Flaw,
    seen: Recorder,
}

#[derive(Clone, Copy, PartialEq)]
enum Flaw {
    None,
    NeverBoots,
    NeverAnswers,
    AnswersOnlyAtFirst,
    AnswersWrongly,
    /// Panics in the first run of each thread.
    OutlivesItsRun,
}

impl System for Reader {
    type Node = ();
    type Message = ();
    type Violation = String;

    fn boot(&mut self, io: &mut Io<'_, ()>) -> Result<(), NoStart> {
        thread_local!(static HAS_RUN: Cell<bool> = const { Cell::new(false) });
        match (io.node(), self.flaw) {
            (NodeId(0), Flaw::NeverBoots) => return Err(NoStart::Refused),
            (NodeId(0), Flaw::OutlivesItsRun) => assert!(HAS_RUN.replace(true), "a cold cache"),
            (NodeId(0), _) => {}
            _ => io.set_timer(TimerId(0), Nanos::ZERO),
        }
        Ok(())
    }

    fn handle(&mut self, (): &mut (), _: Input<()>, io: &mut Io<'_, ()>) {
        let now = io.recorded_at();
        let id = self.seen.invoke(now, ClientId(1), RegisterOp::Read { key: "x".into() });
        let read = |value| RegisterResult::Read { value: Some(value) };
        match self.flaw {
            Flaw::NeverAnswers => self.seen.info(now, id, "no answer"),
            Flaw::AnswersOnlyAtFirst if now.0 > 0 => self.seen.info(now, id, "no answer"),
            Flaw::AnswersWrongly => self.seen.ok(now, id, read(Value::Integer(7))),
            _ => self.seen.ok(now, id, read(Value::Null)),
        }
        io.set_timer(TimerId(0), Nanos::from_millis(50));
    }
}

fn reader(flaw: Flaw) -> Fuzz<Reader> {
    let seen = || Recorder::new(Model::Register, Default::default());
    Fuzz::of(move || Reader { flaw, seen: seen() }).clients(1).judging(|it| it.seen.into_history())
}

#[test]
fn a_campaign_that_tested_nothing_fails_and_says_why() {
    run_seeds(&reader(Flaw::None), 50);
    for (fuzz, seeds, why) in [
        (reader(Flaw::NeverBoots), 1, campaign::NO_SERVER),
        (reader(Flaw::NeverAnswers), 1, campaign::NO_ANSWER),
        (reader(Flaw::AnswersOnlyAtFirst), 100, campaign::NO_ANSWER),
        (reader(Flaw::None), 0, "no schedule was run"),
        (reader(Flaw::None).within(Duration::ZERO), 50, "no schedule was run"),
    ] {
        let said = complaint(&fuzz, seeds);
        assert!(said.contains(why) && said.contains("proves nothing"), "{said}");
    }
}

#[test]
fn undecided_histories_fail_a_campaign_only_if_most_are() {
    /// Every n-th seed stays undecided.
    struct Undecided(u64);
    impl Subject for Undecided {
        fn plan(&self, seed: u64) -> Plan {
            Plan { noise_seed: Seed(seed), faults: Vec::new() }
        }
        fn outcome(&self, plan: &Plan, _: RunOptions) -> campaign::Outcome {
            let failure = campaign::Failure::new(FailureKind::Undecided, "", "", String::new());
            let failure = plan.noise_seed.0.is_multiple_of(self.0).then_some(failure);
            campaign::Outcome { failure, ..Default::default() }
        }
    }
    let campaign = |every| {
        let test =
            campaign_adapter::Test { subject: &Undecided(every), name: "test", is_test: true };
        campaign::until_failure(test, Seed(1), 20, None).0
    };
    assert!(campaign(1).proves_nothing() && !campaign(10).proves_nothing());
    let summary = campaign(10).summary();
    assert!(
        summary.ends_with("warning: in 2 of 20 runs, the history stayed undecided"),
        "{summary}"
    );
}

#[test]
fn a_summary_counts_seeds_answers_and_faults() {
    let test = campaign_adapter::Test { subject: &reader(Flaw::None), name: "test", is_test: true };
    let summary = campaign::until_failure(test, Seed(1), 20, None).0.summary();
    for part in ["20 seeds", "1220 of 1220 operations answered", "took effect: ", "crash "] {
        assert!(summary.contains(part), "{part} in {summary}");
    }
    assert!(!summary.contains("warning"), "{summary}");
}

#[test]
fn a_failure_that_does_not_repeat_is_called_nondeterminism() {
    let said = complaint(&reader(Flaw::OutlivesItsRun), 5);
    for part in ["Nondeterminism", "the event 'boot' of n0", "a cold cache", "thread_local"] {
        assert!(said.contains(part), "{part} in {said}");
    }
    assert!(!said.contains(" faults"), "{said}");
}

#[test]
fn judges_add_to_each_other_in_any_order() {
    let message = |fuzz: Fuzz<Reader>| fuzz.find(1, 1).expect("it fails").failure.message;
    assert!(message(reader(Flaw::AnswersWrongly).judged_by(|_| Ok(()))).contains(" read 7 "));
    let refusing = || reader(Flaw::None).judged_by(|_| Err("mine".to_owned()));
    assert_eq!(message(refusing().judged_by(|_| Ok(()))), "mine");
    assert_eq!(message(refusing().judging(|it| it.seen.into_history())), "mine");
}

#[test]
fn disks_fail_only_for_a_system_that_allows_for_it() {
    let has = |fuzz: Fuzz<Reader>, kind: FaultKind| {
        (0..100).flat_map(|seed| fuzz.plan(seed).faults).any(|it| it.fault.kind() == kind.name())
    };
    for kind in FaultKind::DISK_FAILURES {
        assert!(
            !has(reader(Flaw::None), *kind) && has(reader(Flaw::None).with_failing_disks(), *kind)
        );
    }
    assert!(!has(reader(Flaw::None).without(FaultKind::Pause), FaultKind::Pause));
}

#[test]
fn an_invalid_history_is_explained_as_the_command_explains_its_file() {
    let said = complaint(&reader(Flaw::AnswersWrongly), 1);
    let file = said.lines().find_map(|line| line.strip_prefix("history  ")).expect("it is named");
    let checked = crate::judge::Judge::new().file(file).expect("it is a history").to_string();
    let (_, explanation) = checked.split_once('\n').expect("it is explained");
    assert!(explanation.contains("Line 3: client 1 read 7 from \"x\", but"), "{explanation}");
    assert!(said.contains(explanation), "{said}");
}

#[test]
fn a_seed_is_judged_and_explained_at_the_chosen_level() {
    let write_skew = "
        {:process 0, :type :invoke, :f :txn, :value [[:r 1 nil] [:w 2 5]]}
        {:process 1, :type :invoke, :f :txn, :value [[:r 2 nil] [:w 1 6]]}
        {:process 0, :type :ok, :f :txn, :value [[:r 1 nil] [:w 2 5]]}
        {:process 1, :type :ok, :f :txn, :value [[:r 2 nil] [:w 1 6]]}";
    let at = |level| {
        let history =
            |_| History::read_any(write_skew.as_bytes(), None, "skew").expect("it is one");
        reader(Flaw::None).judging(history).consistency(level)
    };
    assert!(at(Consistency::SNAPSHOT_ISOLATION).find(1, 1).is_none());
    let said = complaint(&at(Consistency::SERIALIZABLE), 1);
    for part in [
        " faults: G2-item: ",
        "may give (serializable)\n",
        "T1 ─rw→ T2",
        " serializable, violated by G2-item",
    ] {
        assert!(said.contains(part), "{part} in {said}");
    }
}
