//! A system that is not quorate's, in quorate's world: a register with a primary and a backup, and
//! the mistake that such pairs make. `docs/reference/libraries.md` explains its parts.
//!
//! ```sh
//! cargo run --release -p quorate-engine --example primary_backup
//! ```
#![expect(clippy::print_stdout, reason = "it talks to a person")]

use quorate_engine::fuzz::{FaultKind, Fuzz};
use quorate_engine::history::{
    ClientId, Model, OperationId, Recorder, RegisterOp, RegisterResult, Value,
};
use quorate_engine::{Input, Io, Nanos, NoStart, NodeId, System, TimerId};

const PRIMARY: NodeId = NodeId(0);
const BACKUP: NodeId = NodeId(1);
const NEXT: TimerId = TimerId(0);
const TIMEOUT: TimerId = TimerId(1);

/// What the nodes say to each other.
#[derive(Clone, Debug)]
enum Message {
    Read(OperationId),
    Write(OperationId, i64),
    /// The primary to the backup: this is the value now.
    Copy(i64),
    Answer(OperationId, i64),
}

enum Node {
    /// The primary, or the backup. Its value is in memory.
    Server { value: i64 },
    /// Asks one server, and turns to the other when that does not answer.
    Client { server: NodeId, open: Option<OperationId>, asked: i64 },
}

/// All that the nodes do, and what their clients saw.
struct PrimaryBackup {
    seen: Recorder,
}

impl System for PrimaryBackup {
    type Node = Node;
    type Message = Message;
    type Violation = String;

    fn boot(&mut self, io: &mut Io<'_, Message>) -> Result<Node, NoStart> {
        if io.node() <= BACKUP {
            return Ok(Node::Server { value: 0 });
        }
        io.set_timer(NEXT, Nanos::ZERO);
        Ok(Node::Client { server: PRIMARY, open: None, asked: 0 })
    }

    fn handle(&mut self, node: &mut Node, input: Input<Message>, io: &mut Io<'_, Message>) {
        let now = io.recorded_at();
        match (node, input) {
            (Node::Server { value }, Input::Message { from, message }) => match message {
                Message::Read(id) => io.send(from, Message::Answer(id, *value)),
                Message::Write(id, new) => {
                    *value = new;
                    if io.node() == PRIMARY {
                        io.send(BACKUP, Message::Copy(new));
                    }
                    // The mistake: the backup may never hear of it.
                    io.send(from, Message::Answer(id, new));
                }
                Message::Copy(new) => *value = new,
                Message::Answer(..) => unreachable!("servers ask nobody"),
            },
            (Node::Client { server, open, asked }, Input::Timer(NEXT)) => {
                *asked += 1;
                let (me, key) = (ClientId(u64::from(io.node().0)), "x".into());
                let value = i64::from(io.node().0) * 1_000 + *asked;
                let (id, message) = if *asked % 2 == 0 {
                    let id = self.seen.invoke(now, me, RegisterOp::Read { key });
                    (id, Message::Read(id))
                } else {
                    let written = RegisterOp::Write { key, value: Value::Integer(value) };
                    let id = self.seen.invoke(now, me, written);
                    (id, Message::Write(id, value))
                };
                *open = Some(id);
                io.send(*server, message);
                io.set_timer(TIMEOUT, Nanos::from_millis(50));
            }
            (Node::Client { server, open, .. }, Input::Timer(_)) => {
                let id = open.take().expect("it waits for an answer");
                self.seen.info(now, id, "no answer");
                *server = if *server == PRIMARY { BACKUP } else { PRIMARY };
                io.set_timer(NEXT, Nanos::ZERO);
            }
            (Node::Client { open, asked, .. }, Input::Message { message, .. }) => {
                let Message::Answer(id, value) = message else {
                    unreachable!("clients hear answers")
                };
                if open.take_if(|open| *open == id).is_some() {
                    let read = Some(if value == 0 { Value::Null } else { Value::Integer(value) });
                    let is_read = *asked % 2 == 0;
                    let read = RegisterResult::Read { value: read };
                    self.seen.ok(now, id, if is_read { read } else { RegisterResult::Write {} });
                    io.cancel_timer(TIMEOUT);
                    io.set_timer(NEXT, Nanos::from_millis(10));
                }
            }
            (_, Input::Timer(_) | Input::Disk { .. }) => unreachable!("servers have neither"),
        }
    }
}

/// Two servers, and three clients whose history is judged.
fn fuzz() -> Fuzz<PrimaryBackup> {
    let recorder = || Recorder::new(Model::Register, Default::default());
    Fuzz::of(move || PrimaryBackup { seen: recorder() })
        .servers(2)
        .clients(3)
        .time_unit(Nanos::from_millis(50))
        .without_disks()
        // The value is in memory, so nobody expects it to survive crashes.
        .without(FaultKind::Crash)
        .judging(|system| system.seen.into_history())
}

fn main() {
    // In a test: `fuzz().run(1_000)`, which says more.
    let found = fuzz().find(1, 1_000).expect("the mistake shows in one seed of a thousand");
    println!("seed {}: {}", found.seed, found.failure);
    println!("{} of {} faults are enough:", found.plan.faults.len(), found.faults);
    found.plan.faults.iter().for_each(|fault| println!("  {fault}"));
}

#[test]
fn one_fault_is_enough_to_see_the_mistake() {
    let found = fuzz().find(1, 1_000).expect("it is there");
    assert_eq!(found.failure.violation, "linearizability", "{found:?}");
    assert_eq!(found.plan.faults.len(), 1, "{found:?}");
    assert_eq!(fuzz().find(found.seed, 1).expect("the same again").plan, found.plan);
}
