use quorate_history::{
    ClientId, History, Model, OperationId, Recorder, RegisterOp, RegisterResult, Time, Value,
};
use serde_json::json;

use super::causal_links::CausalLinks;
use crate::trace::{
    DiskAction, DiskOperation, DiskOutcome, Entity, Kind, Output, SendOutcome, Sent, TraceEvent,
};
use crate::{Finding, TracedRun};

/// Builds a trace without a simulated world, with one event per millisecond.
struct Script {
    events: Vec<TraceEvent>,
    recorder: Recorder,
}

impl Script {
    fn new(nodes: u32) -> Script {
        let recorder = Recorder::new(Model::Register, serde_json::Map::new());
        let mut script = Script { events: Vec::new(), recorder };
        for node in 0..nodes {
            script.step(node, Kind::Boot { incarnation: 1, name: None });
        }
        script
    }

    fn now(&self) -> u64 {
        self.events.len() as u64 * 1_000_000
    }

    fn step(&mut self, node: u32, kind: Kind) -> &mut TraceEvent {
        let event = TraceEvent::of_node(self.now(), self.events.len() as u64, node, kind);
        self.events.push(event);
        self.events.last_mut().expect("it was just added")
    }

    fn fault(&mut self, fault: serde_json::Value, text: &str) {
        let kind = Kind::Fault { fault, text: text.to_owned() };
        self.events.push(TraceEvent::of_world(self.now(), kind));
    }

    /// Lets the last step send a message, and returns the step in which it arrives.
    fn send(&mut self, to: u32, text: &str) -> &mut TraceEvent {
        let number = self.events.len() as u64;
        let last = self.events.last_mut().expect("there is a step");
        last.sent.push(Sent::new(to, number, SendOutcome::Sent, text));
        let from = last.node.expect("it is a step");
        self.step(to, Kind::message(from, number))
    }

    fn ping(&mut self, from: u32, to: u32, times: usize) {
        for _ in 0..times {
            self.step(from, Kind::Timer { timer: 0, name: None });
            self.send(to, "ping");
            self.send(from, "pong");
        }
    }

    /// A client, which is node 2, asks node 0; `serve` completes the server's step.
    fn ask(
        &mut self,
        op: RegisterOp,
        result: RegisterResult,
        serve: impl FnOnce(&mut TraceEvent),
    ) -> OperationId {
        let id = self.recorder.invoke(Time(self.now()), ClientId(7), op);
        self.step(2, Kind::Operation { id: id.0 });
        serve(self.send(0, "request"));
        self.recorder.ok(Time(self.now()), id, result);
        self.send(2, "reply");
        id
    }

    fn explain(self, finding: Finding) -> Vec<String> {
        let history: History = self.recorder.into_history();
        let run = TracedRun::new("test", &history, &self.events, Some(finding));
        run.write_page(&mut Vec::new()).expect("there is space");
        let mut steps = run.explain().steps;
        steps.retain(|step| step.rank < 15);
        assert!(steps.is_sorted_by_key(|step| step.position), "{steps:#?}");
        steps.into_iter().map(|step| step.text).collect()
    }
}

#[track_caller]
fn assert_in_order(response: &[String], expected: &[&str]) {
    let mut rest = response.iter();
    for text in expected {
        assert!(rest.any(|line| line == text), "{text:?} is missing or too early in {response:#?}");
    }
}

#[test]
fn a_lost_length_undoes_only_the_operation_that_has_set_it() {
    for (operation, is_undone) in [
        (DiskOperation::rename("log.new", "log"), false),
        (DiskOperation::set_len("log", 0), false),
        (DiskOperation::set_len("log", 17), true),
    ] {
        let mut script = Script::new(1);
        script.step(0, Kind::Unknown).disk.push(operation);
        let lost = DiskOperation::set_len("log", 17).with_outcome(DiskOutcome::Lost);
        script.step(0, Kind::PowerLoss).disk.push(lost);
        let history = script.recorder.into_history();
        assert_eq!(CausalLinks::new(&script.events, &history).undone.contains_key(&1), is_undone);
    }
}

#[test]
fn a_lost_write_leads_to_the_missing_sync_among_thousands_of_events() {
    let mut script = Script::new(3);
    let mut write = |number: u64, syncs: bool| {
        let (key, value) =
            (format!("key{}", number % 50).as_str().into(), Value::Integer(number as i64));
        script.ping(0, 1, 2);
        script.ask(RegisterOp::Write { key, value }, RegisterResult::Write {}, |step| {
            step.disk.push(DiskOperation::write("data/log", number * 10, 10));
            step.disk.extend(syncs.then(|| DiskOperation::new(DiskAction::Sync, "data/log")));
        })
    };
    for number in 0..500 {
        write(number, true);
    }
    let lost = write(500, false);
    script.ping(0, 1, 300);
    script.fault(json!({ "kind": "power_loss", "nodes": [0] }), "cut the power of n0");
    let dropped = DiskOperation::write("data/log", 5_000, 10).with_outcome(DiskOutcome::Lost);
    script.step(0, Kind::PowerLoss).disk.push(dropped);
    let start = script.step(0, Kind::Boot { incarnation: 2, name: None });
    start.output.push(Output::Stderr("loaded 500 records\u{1b}[2J".to_owned()));
    script.ping(0, 1, 300);
    let stale = RegisterResult::Read { value: Some(Value::Integer(450)) };
    let read = script.ask(RegisterOp::Read { key: "key0".into() }, stale, |_| {});
    script.ping(0, 1, 300);
    let finding = Finding::of_violation("linearizability", "a read is stale", None);
    let response = script.explain(Finding { operations: vec![lost, read], ..finding });
    assert_in_order(
        &response,
        &[
            "n0 gets “request” from client 7, writes log (not synced before the power loss), and \
             answers client 7's “write key0 = 500” with “reply”",
            "n0 loses power, and loses 10 unsynced bytes of log",
            "n0 starts again, and prints “loaded 500 records\u{fffd}[2J”",
            "client 7 gets “450” from n0 for its “read key0”",
        ],
    );
    assert!(
        response.iter().filter(|line| line.contains("“p")).count() <= 2,
        "pings are routine: {response:#?}"
    );
}

#[test]
fn the_numbers_of_a_violation_lead_to_the_steps_that_changed_them() {
    let mut script = Script::new(3);
    let mut grant = |lock: u64, to: u32, holder: u32| {
        script.ping(1, 2, 10);
        script.step(to, Kind::Timer { timer: 1, name: Some("retry".to_owned()) });
        script.send(0, &format!("want lock {lock}")).state = Some(json!({ "holder": holder }));
        script.send(to, &format!("take lock {lock}")).state = Some(json!({ "lock": lock }));
    };
    (0..200).for_each(|lock| grant(lock, 1 + lock as u32 % 2, 1 + lock as u32 % 2));
    grant(40, 2, 1);
    let at = script.events.last().map(|event| event.time);
    let response =
        script.explain(Finding::of_violation("Exclusion", "n1 and n2 both hold lock 40", at));
    assert_in_order(
        &response,
        &[
            "n1 gets “take lock 40” from n0, and changes lock from 38 to 40",
            "n0 gets “want lock 40” from n2, changes holder from 2 to 1, and sends “take lock 40” to n2",
            "n2 gets “take lock 40” from n0, and changes lock from 199 to 40",
        ],
    );
}

/// The positions of the steps that explain a failure about entry 40. `words` words each note and
/// the failure.
fn steps_about_an_entry(words: fn(u64) -> String) -> Vec<usize> {
    let mut script = Script::new(3);
    for entry in 0..100 {
        script.ping(1, 2, 10);
        let about = vec![Entity::topic("append"), Entity::Entries(entry, entry)];
        script.step(0, Kind::Run).note(words(entry), about);
    }
    let last = script.events.last_mut().expect("there are steps");
    last.failure = vec![Entity::topic("LogMatching"), Entity::Node(0), Entity::Entries(40, 40)];
    let finding = Finding::of_violation("LogMatching", &words(40), Some(last.time));
    let history = script.recorder.into_history();
    let steps = TracedRun::new("test", &history, &script.events, Some(finding)).explain().steps;
    let is_shown = |text: &String| steps.iter().any(|step| step.text.ends_with(text));
    assert!(is_shown(&words(40)), "{steps:#?}");
    steps.iter().map(|step| step.position).collect()
}

#[test]
fn the_entities_of_notes_and_failures_choose_the_steps_whatever_their_words_are() {
    let plain = steps_about_an_entry(|entry| format!("appends entry {entry}"));
    assert_eq!(
        steps_about_an_entry(|entry| format!("takes {} in", "x".repeat(entry as usize))),
        plain
    );
}

#[test]
fn a_run_without_progress_shows_the_fault_and_what_repeats() {
    let mut script = Script::new(3);
    script.ping(0, 1, 50);
    script.fault(json!({ "kind": "partition", "groups": [[0], [2]] }), "partition n0 | n2");
    let offer = Sent::new(2, 0, SendOutcome::Blocked, "offer of the state");
    script.step(0, Kind::Run).sent.push(offer);
    for _ in 0..100 {
        script.ping(0, 1, 3);
        script.step(2, Kind::Timer { timer: 0, name: Some("retry".to_owned()) });
        script.send(0, "where is the state?");
    }
    let at = Some(script.now());
    let response = script.explain(Finding::of_violation("Liveness", "n2 has not caught up", at));
    assert_in_order(
        &response,
        &[
            "fault: partition n0 | n2; it drops “offer of the state” from n0 to n2",
            "n2 handles its retry timer, and sends “where is the state?” to n0 [100 times]",
            "n0 gets “where is the state?” from n2, and sends nothing [100 times]",
        ],
    );
}

#[test]
fn a_trace_that_contradicts_itself_is_explained_all_the_same() {
    let mut script = Script::new(1);
    script.step(9, Kind::message(5, 77)).cause = Some(u64::MAX);
    let huge = DiskOperation::write("", u64::MAX, u64::MAX).with_outcome(DiskOutcome::Damaged);
    script.step(u32::MAX, Kind::Disk { token: 1 }).disk.push(huge);
    script.step(0, Kind::Unknown).sent.push(Sent::new(4, 0, SendOutcome::Lost, json!([{}])));
    script.events[1].time = u64::MAX;
    let finding = Finding::of_violation("Any", "entries 0 to 18446744073709551615 é", None);
    assert!(!script.explain(Finding { operations: vec![OperationId(3)], ..finding }).is_empty());
}

/// What a node prints before it ends, and the one step that shows it.
const STACK_TRACES: [(&str, &str); 8] = [
    (
        "panic: no entry\n\ngoroutine 1 [running]:\nmain.step(0x1)\n\t/src/log.go:7 +0x1d\n\
         created by main.main\n\t/src/main.go:3 +0x2\nexit status 2",
        "“panic: no entry” at /src/log.go:7",
    ),
    (
        "FATAL\tno entry\ngo.uber.org/zap.(*Logger).Fatal\n\t/go/go.uber.org/zap/logger.go:1\n\
         main.step\n\t/src/log.go:7",
        "“FATAL no entry” at /src/log.go:7",
    ),
    (
        "Exception in thread \"main\" a.Failed: no entry\n\tat a.Log.read(Log.java:7)\n\
         Caused by: java.io.EOFException: torn\n\tat a.In.read(In.java:2)\n\t... 1 more",
        "“Exception in thread \"main\" a.Failed: no entry” at a.Log.read(Log.java:7), caused by \
         “java.io.EOFException: torn”",
    ),
    (
        "Traceback (most recent call last):\n  File \"s.py\", line 2, in get\n    log[7]\n\
         KeyError: 7\n\nDuring handling of the above exception, another exception occurred:\n\n\
         Traceback (most recent call last):\n  File \"s.py\", line 9, in <module>\n    get()\n  \
         File \"s.py\", line 4, in get\n    raise Torn()\nTorn: no entry",
        "“Torn: no entry” at File \"s.py\", line 4, in get, caused by “KeyError: 7”",
    ),
    (
        "09:00:01 ERROR Traceback (most recent call last):\n\
         09:00:01 ERROR   File \"s.py\", line 2, in get\n09:00:02 ERROR     log[7]\n\
         09:00:02 ERROR Torn: no entry\n09:00:02 ERROR",
        "“Torn: no entry” at File \"s.py\", line 2, in get",
    ),
    (
        "thread 'main' panicked at src/log.rs:7:5:\nno entry\nstack backtrace:\n   0: log::read\n\
         \x20            at ./src/log.rs:7:5\nnote: Some details are omitted",
        "“thread 'main' panicked at src/log.rs:7:5: no entry”",
    ),
    (
        "thread 'main' (7) panicked at src/log.rs:7:5:\nno entry\nnote: run with `RUST_BACKTRACE=1`",
        "“thread 'main' (7) panicked at src/log.rs:7:5: no entry”",
    ),
    (
        "/s.js:7\n  throw new Error(why);\n  ^\n\nError: no entry\n    at read (/s.js:7:9)\n    \
         at node:internal/main:1:2 {\n  code: 'E'\n}\n\nNode.js v18.0.0",
        "“Error: no entry” at read (/s.js:7:9)",
    ),
];

#[test]
fn a_stack_trace_is_one_step_with_its_error() {
    for (printed, expected) in STACK_TRACES {
        let mut script = Script::new(2);
        for line in ["loading"].into_iter().chain(printed.lines()) {
            script.step(0, Kind::Run).output.push(Output::Stderr(line.to_owned()));
            script.ping(1, 1, 1);
        }
        script.step(0, Kind::Halt).error = Some("exit code 1".to_owned());
        let response =
            script.explain(Finding::of_violation("Ended", "n0 has ended: no entry", None));
        let mut prints =
            response.iter().filter(|it| it.contains("prints") && !it.contains("loading"));
        let expected = format!("n0 prints a stack trace: {expected}");
        assert_eq!((prints.next(), prints.next()), (Some(&expected), None), "{response:#?}");
    }
}
