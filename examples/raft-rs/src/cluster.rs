//! The cluster and its clients in a world: a schedule lived through, and judged.

use std::fmt;
use std::hash::Hasher as _;

use protobuf::Message as _;
use quorate_history::{Model, Recorder};
use quorate_sim::consensus::{Consensus, Role, Violation};
use quorate_sim::engine::campaign::{Failure, FailureKind, Outcome, RunOptions};
use quorate_sim::engine::{
    DigestHasher, Input, Io, Nanos, NoStart, NodeId, Step, System, View, World, WorldTime,
};
use raft::eraftpb;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::Mistake;
use crate::client::Client;
use crate::member::Member;
use crate::schedule::{CLIENTS, FAULTS_END, Operation, Schedule};

/// After the faults it has so long to become whole again, and to answer what is still asked.
const RECOVERY: Nanos = Nanos::from_secs(4);

/// What the nodes send each other.
#[derive(Clone, Debug)]
pub(crate) enum Message {
    Raft(Box<eraftpb::Message>),
    /// A client's request, by its number.
    Ask {
        request: u32,
        what: Request,
    },
    Answer {
        request: u32,
        answer: Answer,
    },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Request {
    Read { key: String },
    Write { key: String, value: i64 },
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Read { key } => write!(f, "read {key}"),
            Request::Write { key, value } => write!(f, "write {value} to {key}"),
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) enum Answer {
    Written,
    Value(Option<i64>),
    NoLeader,
}

struct Cluster {
    members: u32,
    /// The operations of each client, which takes them when it starts.
    plans: Vec<Vec<Operation>>,
    mistake: Option<Mistake>,
    seen: Recorder,
    consensus: Consensus,
}

enum Node {
    Member(Box<Member>),
    Client(Client),
}

/// Lives through a schedule. The same one gives the same outcome, always.
pub(crate) fn run(schedule: &Schedule, options: RunOptions) -> Result<Outcome, String> {
    let members = schedule.world.nodes.iter().filter(|node| node.has_disk).count();
    let of_client = |client| {
        let all = schedule.operations.iter();
        all.filter(|operation| operation.client == client).cloned().collect()
    };
    let cluster = Cluster {
        members: members as u32,
        plans: (0..CLIENTS).map(of_client).collect(),
        mistake: schedule.mistake,
        seen: Recorder::new(Model::Register, serde_json::Map::new()),
        consensus: Consensus::new(members),
    };
    let mut world = schedule.world.build(cluster, options.trace)?;
    let faults_end = WorldTime::ZERO + schedule.world.fault_time;
    let name = |Violation { invariant, message }| {
        Failure::new(FailureKind::Invariant, invariant, "Raft's invariants hold", message)
    };
    let failure = Failure::of_phase(&mut world, name, |world: &mut World<Cluster>| {
        world.run_until(faults_end)?;
        world.heal_all();
        world.run_until(WorldTime::ZERO + FAULTS_END + RECOVERY)?;
        let statement = "the cluster recovers once the faults are over";
        let late = |missing| Failure::new(FailureKind::Liveness, "Liveness", statement, missing);
        Ok(whole(&world.view()).err().map(late))
    });
    let mut outcome = Outcome::of_world(&mut world, failure);
    outcome.judge(world.into_system().seen.into_history(), faults_end);
    Ok(outcome)
}

/// Whether the members have got over everything: somebody leads, and all hold the same.
fn whole(view: &View<'_, Cluster>) -> Result<(), String> {
    let members: Vec<(NodeId, &Member)> = view
        .running()
        .filter_map(|(node, state)| match state {
            Node::Member(member) => Some((node, &**member)),
            Node::Client(_) => None,
        })
        .collect();
    if !members.iter().any(|(_, member)| member.seen().state.role == Role::Leader) {
        return Err("nobody leads".into());
    }
    let (first, member) = members[0];
    match members.iter().find(|(_, other)| other.store() != member.store()) {
        Some((other, _)) => Err(format!("{first} and {other} still differ")),
        None => Ok(()),
    }
}

impl System for Cluster {
    type Node = Node;
    type Message = Message;
    type Violation = Violation;

    fn boot(&mut self, io: &mut Io<'_, Message>) -> Result<Node, NoStart> {
        match io.node().0.checked_sub(self.members) {
            None => Member::boot(self.members, self.mistake, io).map(|m| Node::Member(Box::new(m))),
            Some(client) => {
                let plan = std::mem::take(&mut self.plans[client as usize]);
                Ok(Node::Client(Client::boot(plan, io)))
            }
        }
    }

    fn handle(&mut self, node: &mut Node, input: Input<Message>, io: &mut Io<'_, Message>) {
        match node {
            Node::Member(member) => member.handle(input, io),
            Node::Client(client) => client.handle(input, &mut self.seen, io),
        }
    }

    fn observe(&mut self, step: &Step, view: &View<'_, Cluster>) -> Result<(), Violation> {
        match view.node(step.node) {
            Some(Node::Member(member)) => self.consensus.observe(step.node, &member.seen()),
            Some(Node::Client(_)) => Ok(()),
            None => {
                self.consensus.down(step.node);
                Ok(())
            }
        }
    }

    fn message_digest(&self, message: &Message) -> u64 {
        let mut digest = DigestHasher::new();
        match message {
            Message::Raft(message) => {
                digest.write(&message.write_to_bytes().expect("memory takes everything"));
            }
            Message::Ask { request, .. } => digest.write_u32(*request),
            Message::Answer { request, answer } => {
                digest.write_u32(*request);
                digest.write(format!("{answer:?}").as_bytes());
            }
        }
        digest.finish()
    }

    fn describe_message(&self, message: &Message) -> Value {
        match message {
            Message::Raft(m) => {
                let mut said = format!("{:?} of term {}", m.msg_type, m.term);
                if let (Some(first), Some(last)) = (m.entries.first(), m.entries.last()) {
                    said += &format!(", entries {} to {}", first.index, last.index);
                }
                if m.reject {
                    said += ", refusing";
                }
                said.into()
            }
            Message::Ask { request, what } => format!("request {request}, {what}").into(),
            Message::Answer { request, answer } => format!("answer {request}, {answer:?}").into(),
        }
    }

    fn describe_node(&self, node: &Node) -> Value {
        match node {
            Node::Member(member) => {
                let state = member.seen().state;
                json!(format!(
                    "{:?} of term {}, {} committed",
                    state.role, state.ballot.term, state.commit
                ))
            }
            Node::Client(_) => Value::Null,
        }
    }
}
