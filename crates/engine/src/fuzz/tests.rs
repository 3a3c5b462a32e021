use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};

use insta::assert_snapshot;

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
    assert_eq!((found.seed, found.failure.kind), (1, FailureKind::Invariant));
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

/// The message with which seed 1 fails, in two parts. The second names files in Cargo's target
/// folder, which is in another place on each machine.
fn report_of_seed_1<S: System<Violation: Display>>(fuzz: &Fuzz<S>) -> (String, String) {
    let run = AssertUnwindSafe(|| test_runner::run_from(fuzz, Seed(1), 1, None));
    let said = catch_unwind(run).expect_err("it fails");
    let said = said.downcast_ref::<String>().expect("it says how");
    let (report, files) = said.split_at(said.find("\npage ").expect("it names its files"));
    (report.to_owned(), files.to_owned())
}

#[test]
fn the_report_of_a_broken_invariant_has_the_steps_that_led_to_it() {
    let (report, _) = report_of_seed_1(&Fuzz::of(|| Counter { syncs: false }));
    assert_snapshot!(report, @"
    seed 1 fails, with 0 of its 3 faults: 1 was said, and 0 is durable
      expected: the system's invariants hold after every step (Invariant)
      in scenario fuzz::tests::the_report_of_a_broken_invariant_has_the_steps_that_led_to_it, seed 1, at 0.010026996 s, step 2

    Shrunk in 2 runs: it still fails with no faults.

    What happened:
        0.000000 s  n0 starts, and creates count
        0.010000 s  n0 handles timer 0, and writes count
        0.010026 s  n0 has written count without a sync
    ");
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
        (reader(Flaw::None), 0, "there were no runs"),
        (reader(Flaw::None).within(Duration::ZERO), 50, "there were no runs"),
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
        campaign::find_failure(test, Seed(1), 20, None).0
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
    let subject = &reader(Flaw::None);
    let summary = |seeds| {
        let test = campaign_adapter::Test { subject, name: "test", is_test: true };
        campaign::find_failure(test, Seed(1), seeds, None).0.summary()
    };
    assert_snapshot!(summary(20), @"
    20 runs, 0 of them repeated; 1,332 steps; 1,220 of 1,220 operations answered
    faults that took effect: clock_drift 6, clock_jump 8, crash 24, power_loss 17
    ");
    assert!(summary(1).starts_with("1 run, "), "{}", summary(1));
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
    let (report, files) = report_of_seed_1(&reader(Flaw::AnswersWrongly));
    assert_snapshot!(report, @r#"
    seed 1 fails, with 0 of its 3 faults: a read of key x gave 7, which nobody had written
      expected: the clients' history is one that a single, correct store may give (linearizability)
      in scenario fuzz::tests::an_invalid_history_is_explained_as_the_command_explains_its_file, seed 1, judged at 3.000 s, step 63
      client 1 read 7 from "x", but it can only have been null: nobody had begun to write 7 by then

    Shrunk in 2 runs: it still fails with no faults.

    What happened:
        0.000000 s  client 1 gets “7” for its “read x”
        3.000000 s  history.jsonl is invalid:

      Line 3: client 1 read 7 from "x", but it can only have been null.
      Nobody had begun to write 7 by then.

        line  time  client
      ✗ 2–3   0 ns  1       read 7

      guarantee:  linearizability
      valid for:  1 event, before line 3, at 0 ns
    "#);
    let file = files.lines().find_map(|line| line.strip_prefix("history  ")).expect("it is named");
    let checked = crate::judge::Judge::new().file(file).expect("it is a history").to_string();
    let (_, explanation) = checked.split_once('\n').expect("it is explained");
    let (explanation, _) = explanation.split_once("outcomes:").expect("they come last");
    assert!(report.contains(explanation.trim_end()), "{explanation}");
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
    let (report, _) = report_of_seed_1(&at(Consistency::SERIALIZABLE));
    assert_snapshot!(report, @"
    seed 1 fails, with 0 of its 3 faults: two transactions each missed a write of the other (G2-item)
      expected: the clients' history is one that a single, correct store may give (serializable)
      in scenario fuzz::tests::a_seed_is_judged_and_explained_at_the_chosen_level, seed 1, judged at 3.000 s, step 63
      G2-item: Each of T1 and T2 has to come before the other

    Shrunk in 2 runs: it still fails with no faults.

    What happened:
        0.000000 s  n1 starts
        3.000000 s  n1 handles timer 0 [61 times]
        3.000000 s  history.jsonl is invalid:

      G2-item: Each of T1 and T2 has to come before the other.

        T1  [[:r 1 nil] [:w 2 5]]
            client 0, line 2–4
        T2  [[:r 2 nil] [:w 1 6]]
            client 1, line 3–5

        T1 ─rw→ T2  T1 read nil from key 1, which T2 overwrote with 6.
        T2 ─rw→ T1  T2 read nil from key 2, which T1 overwrote with 5.

      level:      serializable, violated by G2-item
      strongest:  strong-snapshot-isolation
    ");
}
