//! A few bare Rafts, whose network, disks and timers the drill controls.
//!
//! A cluster's invariants forbid wrong messages. But a missing message looks like a lost one there,
//! and a needless one like a retry. Here each step has to have exactly the effects that are due.

mod batches;
mod driver;
mod duties;
mod events;
mod flow;
#[doc(hidden)]
pub mod group_rules;
mod node;
mod plain_log;

use driver::Disk;
use node::Node;
use plain_log::PlainLog;
use quorate_drill::{Breach, Checked};
use quorate_raft::{
    Body, Configuration, Effect, Event, IoId, LogIndex, MembershipChange, Message, NodeId, Options,
    Restored, TimerKind,
};

use quorate_drill::Component;
use quorate_drill::Drill;
use quorate_drill::verdict::same;

/// The drills of `quorate-raft`.
pub const COMPONENT: Component = Component {
    name: "raft",
    invariant: "RaftDuties",
    statement: "after each event Raft writes, sends, answers and times all that is due, and \
        nothing else",
    run,
};

const STEPS: u32 = 250;
/// Enough deliveries and writes for an election among three.
const MAX_EXCHANGE: u64 = 24;
const EVENTS_OF_COPY: u32 = 30;
/// Older messages are lost, so that a member that was cut off needs more than their delivery.
const MAX_MESSAGES: usize = 24;

type Action = fn(&mut Cluster, &mut Drill, usize) -> Checked;

const ACTIONS: [(u64, Action); 9] = [
    (12, Cluster::exchange),
    (16, Cluster::local_event),
    (6, Cluster::disturb_message),
    (2, Cluster::fire_timer),
    (2, Cluster::elect),
    (1, Cluster::cut_off),
    (1, Cluster::restart),
    (2, Cluster::try_copy),
    (2, Cluster::try_batch),
];

struct Cluster {
    /// A member's id is its position.
    ids: Vec<NodeId>,
    nodes: Vec<Node>,
    /// Each with the write that it still waits for.
    messages: Vec<(Message, Option<IoId>)>,
    cut_off: Option<NodeId>,
}

fn run(drill: &mut Drill) -> Checked {
    let mut cluster = Cluster::new(drill)?;
    let actions = ACTIONS.map(|(weight, action)| (weight * drill.within(1..=3), action));
    while drill.next_step(STEPS) {
        let leaders = cluster.nodes.iter().map(|it| &it.duties).filter(|it| it.leads());
        let leader = drill.any(leaders).map(|it| it.id);
        let anybody = drill.pick(&cluster.ids);
        let member = leader.filter(|_| !drill.one_in(3)).unwrap_or(anybody).0 as usize;
        match leader {
            None if drill.one_in(4) => cluster.elect(drill, member)?,
            _ => drill.weighted(&actions)(&mut cluster, drill, member)?,
        }
    }
    Ok(())
}

fn draw_options(drill: &mut Drill, lease_reads: bool) -> Options {
    if !lease_reads && drill.one_in(3) {
        return Options::default();
    }
    Options {
        max_entries_per_message: drill.pick(&[1, 2, 3, 100]),
        max_bytes_per_message: drill.pick(&[0, 4, 7, 1000]),
        max_inflight_messages: drill.pick(&[1, 2, 4, 100]),
        max_inflight_bytes: drill.pick(&[0, 5, 10, 1000]),
        max_uncommitted_bytes: drill.pick(&[6, 20, 1000]),
        priority: drill.within(0..=2) as u32,
        lease_reads,
    }
}

impl Cluster {
    fn new(drill: &mut Drill) -> Result<Cluster, Breach> {
        let machines = drill.weighted(&[(3, 2), (8, 3), (6, 4), (4, 5), (1, 11)]);
        let ids = Vec::from_iter((0..machines).map(NodeId));
        let founders = &ids[drill.within(0..=1) as usize..];
        let listed = || founders.iter().rev().chain(founders).copied();
        let has_founding_entry = !drill.one_in(5);
        let lease_reads = drill.one_in(2);
        let mut nodes = Vec::new();
        for &id in &ids {
            let options = draw_options(drill, lease_reads);
            drill.note(|| format!("{id} has {options:?}"));
            let mut state = Restored::joiner(id, options.clone());
            if !has_founding_entry {
                state.snapshot.configuration = Configuration::of_voters(listed());
                same("founders", &state.snapshot.configuration.voters[..], founders)?;
            } else if founders.contains(&id) {
                state = Restored::founder(id, MembershipChange::found(listed()), 1, options);
            }
            let mut log = PlainLog::after(&state.snapshot);
            if let Some(founding) = state.log.meta(LogIndex(1)) {
                log.put(1, founding, Some(&state.changes[0].1));
            }
            let disk = Disk { log, hard: state.hard_state, doubtful: 0 };
            nodes.push(Node::start(drill, id, state.options, disk)?);
        }
        Ok(Cluster { ids, nodes, messages: Vec::new(), cut_off: None })
    }

    fn step(&mut self, drill: &mut Drill, member: usize, event: Event) -> Checked {
        if let Event::Persisted(id) = event {
            for (message, awaited) in &mut self.messages {
                awaited.take_if(|it| message.from == self.ids[member] && *it <= id);
            }
        }
        for effect in self.nodes[member].step(drill, event)? {
            if let Effect::Send { message, after } = effect {
                self.messages.push((message, after));
            }
        }
        self.messages.drain(..self.messages.len().saturating_sub(MAX_MESSAGES));
        Ok(())
    }

    /// Delivers messages in order, and completes writes.
    fn exchange(&mut self, drill: &mut Drill, _: usize) -> Checked {
        for _ in 0..drill.within(1..=MAX_EXCHANGE) {
            let ready = self.messages.iter().position(|(it, awaited)| {
                awaited.is_none() && self.cut_off.is_none_or(|id| id != it.from && id != it.to)
            });
            if let Some(position) = ready.filter(|_| !drill.one_in(5)) {
                let (message, _) = self.messages.remove(position);
                self.step(drill, message.to.0 as usize, Event::Message(message))?;
                continue;
            }
            let nodes = self.nodes.iter().enumerate();
            let writes =
                nodes.flat_map(|(at, it)| it.driver.writes.iter().map(move |it| (at, it.id)));
            match drill.any(writes) {
                Some((member, id)) => self.step(drill, member, Event::Persisted(id))?,
                None if ready.is_none() => break,
                None => {}
            }
        }
        Ok(())
    }

    /// Loses a message, duplicates it, or lets it overtake others.
    fn disturb_message(&mut self, drill: &mut Drill, _: usize) -> Checked {
        let sent = (0..self.messages.len()).filter(|at| self.messages[*at].1.is_none());
        let Some(position) = drill.any(sent) else { return Ok(()) };
        let (message, _) = self.messages.remove(position);
        let delivered = drill.one_in(2);
        if drill.one_in(3) {
            self.messages.push((message.clone(), None));
        }
        if let Message { from, to, body: Body::Snapshot(_), .. } = message {
            self.step(drill, from.0 as usize, Event::SnapshotReport { to, delivered })?;
        }
        if delivered {
            self.step(drill, message.to.0 as usize, Event::Message(message))?;
        }
        Ok(())
    }

    fn local_event(&mut self, drill: &mut Drill, member: usize) -> Checked {
        let event = events::local(drill, &self.nodes[member], &self.ids);
        self.step(drill, member, event)
    }

    fn fire_timer(&mut self, drill: &mut Drill, member: usize) -> Checked {
        let timer = drill.pick(&[TimerKind::Election, TimerKind::Jitter, TimerKind::Heartbeat]);
        self.step(drill, member, Event::Timer(timer))
    }

    /// Lets an election timeout pass everywhere, and one member's jitter.
    fn elect(&mut self, drill: &mut Drill, member: usize) -> Checked {
        for member in 0..self.nodes.len() {
            self.step(drill, member, Event::Timer(TimerKind::Election))?;
        }
        self.step(drill, member, Event::Timer(TimerKind::Jitter))?;
        self.exchange(drill, member)?;
        self.exchange(drill, member)
    }

    fn cut_off(&mut self, drill: &mut Drill, _: usize) -> Checked {
        self.cut_off = self.cut_off.xor(Some(drill.pick(&self.ids)));
        Ok(())
    }

    /// Only one member's disk is ever damaged, so that the others can elect a leader.
    fn restart(&mut self, drill: &mut Drill, _: usize) -> Checked {
        let id = drill.pick(&self.ids);
        self.messages.retain(|(message, awaited)| message.from != id || awaited.is_none());
        let with_damage = id == NodeId(2) && drill.one_in(2);
        self.nodes[id.0 as usize].restart(drill, with_damage)
    }

    fn try_copy(&mut self, drill: &mut Drill, member: usize) -> Checked {
        drill.note(|| format!("a copy of {member} gets invented events:"));
        let mut copy = self.nodes[member].clone();
        for _ in 0..EVENTS_OF_COPY {
            if !copy.duties.leads() && drill.one_in(20) {
                let with_damage = drill.one_in(3);
                copy.restart(drill, with_damage)?;
            }
            let event = events::invented(drill, &copy, &self.ids);
            copy.step(drill, event)?;
        }
        drill.note(|| "the copy is dropped".to_owned());
        Ok(())
    }

    fn try_batch(&mut self, drill: &mut Drill, member: usize) -> Checked {
        batches::compare(drill, self.nodes[member].clone(), &self.ids)?;
        drill.note(|| "the copy is dropped".to_owned());
        Ok(())
    }
}
