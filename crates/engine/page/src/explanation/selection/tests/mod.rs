mod deciding_writes;

use quorate_history::{Model, Recorder};
use serde_json::json;

use crate::trace::{
    Answer, DiskAction, DiskOperation, DiskOutcome, Entity, Exchange, Kind, Output, SendOutcome,
    Sent, TraceEvent,
};
use crate::{Explanation, Finding, TracedRun, Twin};

const NAMES: [&str; 5] = ["worker", "db", "bank", "check", "bystander"];
const WORKER: u32 = 0;
const DB: u32 = 1;
const BANK: u32 = 2;
const CHECK: u32 = 3;
const BYSTANDER: u32 = 4;
/// A terminal's report has room for at least so many steps.
const FEW_STEPS: usize = 12;

/// Builds a trace of machines, with one event per millisecond.
#[derive(Clone)]
struct Machines(Vec<TraceEvent>);

impl Machines {
    fn new() -> Machines {
        let mut first = TraceEvent::of_world(0, Kind::Note { text: "all are ready".to_owned() });
        first.names = NAMES.map(str::to_owned).into();
        Machines(vec![first])
    }

    fn step(&mut self, node: u32, kind: Kind) -> &mut TraceEvent {
        let step = self.0.len() as u64;
        self.0.push(TraceEvent::of_node(step * 1_000_000, step, node, kind));
        self.0.last_mut().unwrap()
    }

    fn print(&mut self, node: u32, line: &str) {
        self.step(node, Kind::Run).output.push(Output::Stdout(line.to_owned()));
    }

    fn ask(&mut self, from: u32, to: u32, request: &str, answer: &str) -> &mut Exchange {
        let first = self.0.len() as u64;
        for (sender, receiver) in [(from, to), (to, from)] {
            let mut packet = Sent::new(receiver, first, SendOutcome::Sent, "some bytes");
            packet.is_packet = true;
            self.step(sender, Kind::Run).sent.push(packet);
            self.step(receiver, Kind::message(sender, first));
        }
        let exchanges = &mut self.0[first as usize].exchanges;
        exchanges.push(Exchange {
            to,
            connection: u64::from(from * 10 + to),
            request: request.to_owned(),
            answer: Answer::Ok(answer.to_owned()),
            received_in: Some(first + 1),
            answered_in: Some(first + 2),
            completed_in: Some(first + 3),
            ..Exchange::default()
        });
        &mut exchanges[0]
    }

    fn charge(&mut self, order: u32) {
        self.ask(WORKER, DB, "SELECT id FROM orders LIMIT 1", &format!("({order})"));
        self.ask(WORKER, BANK, &format!("POST /charges order={order}"), "200");
    }

    fn serve(&mut self, orders: std::ops::Range<u32>) {
        for order in orders {
            self.charge(order);
            self.ask(WORKER, DB, &format!("UPDATE orders SET paid WHERE id = {order}"), "UPDATE 1");
        }
    }

    fn crash(&mut self, node: u32) {
        let fault = json!({ "kind": "crash", "node": node });
        self.step(node, Kind::Fault { fault, text: "crash".to_owned() }).node = None;
        self.step(node, Kind::Crash);
        self.step(node, Kind::Boot { incarnation: 2, name: None });
    }

    fn fail(mut self, message: &str, twin: Option<&Machines>) -> Explanation {
        self.ask(CHECK, DB, "SELECT total", "(0)");
        let last = self.step(CHECK, Kind::Run);
        last.error = Some("exit code 1".to_owned());
        last.failure = vec![Entity::text(message), Entity::Node(CHECK)];
        let history = Recorder::new(Model::Register, serde_json::Map::new()).into_history();
        let finding = Finding::of_violation("Check", message, None);
        let mut run = TracedRun::new("test", &history, &self.0, Some(finding));
        run.twin = twin.map(|twin| Twin { without: "crash", history: &history, events: &twin.0 });
        run.explain()
    }
}

#[track_caller]
fn assert_tells(explanation: &Explanation, expected: &[&str]) {
    let mut steps = explanation.steps.iter().filter(|step| step.rank < FEW_STEPS);
    for text in expected {
        assert!(steps.any(|step| step.text == *text), "{text:?} is missing in\n{explanation}");
    }
}

/// The worker crashes after it has charged order 1, whose number is in every `LIMIT 1` too.
fn double_charge() -> Machines {
    let mut run = Machines::new();
    run.serve(0..1);
    run.charge(1);
    run.crash(WORKER);
    run.print(BYSTANDER, "error: order 1 is none of my business");
    run.serve(1..300);
    run
}

const CHARGE: &str = "worker → bank: POST /charges order=1 → 200";

#[test]
fn a_retry_shows_both_requests_and_the_step_that_the_twin_took_between_them() {
    let mut twin = Machines::new();
    twin.serve(0..300);
    let explanation = double_charge().fail("order 1 was charged 2 times", Some(&twin));
    assert_tells(&explanation, &[CHARGE, "worker crashes", CHARGE]);
    let comparison = explanation.comparison.unwrap();
    let charges = explanation.steps.iter().filter(|step| step.text == CHARGE);
    let marks = charges.map(|step| comparison.only_failing.contains(&step.position));
    assert_eq!(Vec::from_iter(marks), [false, true]);
    assert!(
        comparison.only_failing.len() < 10,
        "the later orders are only delayed: {comparison:?}"
    );
    assert_eq!(comparison.instead[0].position, comparison.shared);
    assert_eq!(
        comparison.instead[0].text,
        "worker → db: UPDATE orders SET paid WHERE id = 1 → UPDATE 1"
    );
}

#[test]
fn without_a_twin_the_value_of_the_failure_picks_its_fault_among_many() {
    let mut run = double_charge();
    for order in 300..320 {
        run.crash(DB);
        run.serve(order..order + 1);
    }
    assert_tells(
        &run.fail("order 1 was charged 2 times", None),
        &[CHARGE, "worker crashes", CHARGE],
    );
}

#[test]
fn a_machine_from_which_no_message_leads_to_the_failure_is_left_out() {
    let mut run = double_charge();
    let tells_of_it =
        |run: Machines| run.fail("order 1 is wrong", None).to_string().contains("my business");
    assert!(!tells_of_it(run.clone()));
    run.ask(BYSTANDER, DB, "PING", "PONG");
    assert!(tells_of_it(run));
}

#[test]
fn a_lost_update_needs_neither_a_fault_nor_a_value_to_follow() {
    let mut run = Machines::new();
    for count in 0..90 {
        let connections = if count == 40 { 1..3 } else { 1..2 };
        for connection in connections.clone() {
            run.ask(WORKER, DB, "GET stock", &count.to_string()).connection = connection;
        }
        for connection in connections {
            run.ask(WORKER, DB, &format!("SET stock {}", count + 1), "OK").connection = connection;
        }
    }
    let steps = [
        "worker → db: GET stock → 40 [connection 1]",
        "worker → db: GET stock → 40 [connection 2]",
        "worker → db: SET stock 41 → OK [connection 1]",
        "worker → db: SET stock 41 → OK [connection 2]",
    ];
    assert_tells(&run.fail("an item is missing", None), &steps);
}

#[test]
fn a_loop_is_one_step_with_its_count() {
    let mut run = Machines::new();
    run.ask(WORKER, DB, "SETNX lock", "1");
    run.crash(WORKER);
    for _ in 0..50 {
        run.ask(WORKER, DB, "SETNX lock", "0");
    }
    let explanation = run.fail("nothing was sent", None);
    assert_tells(
        &explanation,
        &["worker → db: SETNX lock → 1", "worker → db: SETNX lock → 0 [50 times]"],
    );
    assert_eq!(explanation.to_string().matches("SETNX").count(), 2);
}

#[test]
fn operations_of_a_disk_that_follow_each_other_are_one_step() {
    let mut run = Machines::new();
    let rename = DiskOperation::rename("/var/db/new", "/var/db/state");
    let sync = DiskOperation::new(DiskAction::Sync, "/var/db/new");
    for operation in [DiskOperation::write("/var/db/new", 0, 9), sync, rename.clone()] {
        run.step(DB, Kind::Run).disk.push(operation);
    }
    run.serve(0..50);
    run.step(DB, Kind::PowerLoss).disk.push(rename.with_outcome(DiskOutcome::Lost));
    let step = "db writes and syncs db/new, and renames db/new to db/state (not synced before the \
        power loss)";
    assert_tells(&run.fail("the state is old", None), &[step]);
}
