//! A copy of one member, which gets invented events and whose messages go nowhere.
//!
//! Real peers bring a member into some states only after several rare faults. Invented messages, such
//! as peers with other histories would send, make many conditions meet in a few steps.

use quorate_drill_kit::verdict::same;
use quorate_drill_kit::{Checked, Drill};
use quorate_raft::{
    Body, Change, Configuration, MembershipChange, Message, NodeId, Raft, RaftEvent, ReadId,
    TimerKind,
};

use crate::cluster::Cluster;
use crate::harness::Node;
use crate::promises::Promises;
use crate::setting::Setting;
use crate::{batches, events, phrases};

/// More timeouts than any promise allows.
const FEW_REPEATS: u64 = 5;
/// More than a byte counts, and than the default window holds.
const MAX_REPEATS: u64 = 300;

pub(crate) struct StandIn {
    node: Node,
    promises: Promises,
    /// The peer that most events are about.
    partner: NodeId,
}

impl StandIn {
    pub(crate) fn new(drill: &mut Drill, cluster: &Cluster, at: usize) -> Option<StandIn> {
        let node = Some(&cluster.nodes[at]).filter(|node| node.is_up())?.clone();
        let promises = cluster.promises[at].clone()?;
        drill.note(|| format!("n{} is copied", node.id));
        Some(StandIn { partner: events::peer(drill, &node, &cluster.setting), node, promises })
    }

    pub(crate) fn step(&mut self, drill: &mut Drill, setting: &Setting) -> Checked {
        match drill.below(100) {
            0..=2 => batches::compare(drill, self.node.clone(), setting),
            3 | 4 => self.repeat(drill, setting),
            5..=8 if !self.node.leads() => self.restart(drill, setting),
            9..=22 if self.node.writes.len() + self.node.completions.len() > 0 => {
                let report = self.node.sync(drill.pick(&[1, 2, usize::MAX]))?;
                report.map_or(Ok(()), |report| self.tell(drill, &report))
            }
            _ => {
                let event = self.draw_event(drill, setting);
                let transfer = self.node.raft().view().transfer;
                self.tell(drill, &event)?;
                // The end of a transfer must not bring the lease back.
                match self.node.confirmed {
                    Some(round) if transfer != self.node.raft().view().transfer => {
                        let id = ReadId(drill.next_u64());
                        self.tell(drill, &RaftEvent::LeaseRead { id, round })
                    }
                    _ => Ok(()),
                }
            }
        }
    }

    fn draw_event(&self, drill: &mut Drill, setting: &Setting) -> RaftEvent {
        let node = &self.node;
        let from = if !drill.one_in(3) { self.partner } else { events::peer(drill, node, setting) };
        let has_timed_out = node.timer(TimerKind::Election).is_none();
        match (node.leads(), drill.below(25)) {
            (true, 0) | (false, 0..=4) if !has_timed_out => RaftEvent::Timer(TimerKind::Election),
            (true, 1 | 2) if node.log.group().auto_leave => RaftEvent::Transfer { to: from },
            (true, 1..=9) | (false, 5 | 6) => events::local(drill, node, setting, from),
            (true, 10) => RaftEvent::SnapshotReport { to: from, delivered: drill.one_in(2) },
            (true, 11..=22) => events::of_follower(drill, node, &self.promises, from),
            (true, 23) if drill.one_in(2) => {
                let kind = if drill.one_in(3) { Change::Remove } else { Change::AddLearner };
                RaftEvent::ProposeChange {
                    change: MembershipChange::single(kind(node.id)),
                    size: 0,
                }
            }
            (true, 23) if drill.one_in(2) => events::of_leader(drill, node, setting),
            (false, 0..=7) => RaftEvent::Timer(TimerKind::Jitter),
            (false, 8..=12) => events::of_leader(drill, node, setting),
            _ => events::of_election(drill, node, from),
        }
    }

    fn tell(&mut self, drill: &mut Drill, event: &RaftEvent) -> Checked {
        drill.note(|| format!("the copy {}", phrases::event(event)));
        self.handle(drill, event)
    }

    fn handle(&mut self, drill: &mut Drill, event: &RaftEvent) -> Checked {
        // A candidate's requests leave, and can be answered, only once its vote is on the disk.
        if let RaftEvent::Message(Message { body: Body::RequestVoteReply { .. }, .. }) = event {
            self.node.sync(usize::MAX)?;
        }
        self.node.outbox.clear();
        let effects = self.promises.step(drill, &mut self.node, event);
        effects.map(drop).map_err(|breach| phrases::locate(breach, &self.node, event))
    }

    /// Steady load: a few events recur, so that queues fill and deadlines have to hold.
    fn repeat(&mut self, drill: &mut Drill, setting: &Setting) -> Checked {
        let leads = self.node.leads();
        let mut cycle = vec![self.draw_event(drill, setting)];
        let mut times = FEW_REPEATS;
        if !leads {
            cycle.extend([TimerKind::Election, TimerKind::Jitter].map(RaftEvent::Timer));
        } else if drill.one_in(4) {
            times = drill.magnitude(FEW_REPEATS..=MAX_REPEATS);
        } else {
            cycle.extend(self.node.raft().view().transfer.map(|to| RaftEvent::Transfer { to }));
            cycle.push(events::of_follower(drill, &self.node, &self.promises, self.partner));
            cycle.push(RaftEvent::Timer(drill.pick(&[TimerKind::Election, TimerKind::Heartbeat])));
        }
        for event in &cycle {
            drill.note(|| format!("in each of {times} turns the copy {}", phrases::event(event)));
        }
        for _ in 0..times {
            for event in &mut cycle {
                if let RaftEvent::Read(id) | RaftEvent::LeaseRead { id, .. } = event {
                    *id = ReadId(drill.next_u64());
                }
                if self.node.leads() == leads {
                    self.handle(drill, event)?;
                }
            }
        }
        Ok(())
    }

    fn restart(&mut self, drill: &mut Drill, setting: &Setting) -> Checked {
        let node = &mut self.node;
        let with_damage = drill.one_in(3);
        events::crash(drill, node, setting, with_damage)?;
        drill.note(|| format!("the copy restarts {}", phrases::disk(&node.disk)));
        check_impossible_start(drill, node)?;
        node.start()?;
        node.drain()?;
        self.promises = Promises::new(node);
        check_haste(node)
    }
}

/// A single voter need not wait after a start, unless another member may hold a lease.
fn check_haste(node: &Node) -> Checked {
    let is_alone =
        |it: &Configuration| it.voters.iter().chain(&it.outgoing).all(|id| *id == node.id);
    let group = node.log.group();
    let was_alone = node.log.groups_since(node.raft().commit().0).all(is_alone);
    let hastens = node.raft().may_stand_at_start();
    if !is_alone(group) || (node.options.lease_reads && !was_alone) {
        same("may-stand-at-start", hastens, false)?;
    } else if was_alone && group.voters.len() + group.outgoing.len() == 1 && !node.abstains() {
        same("may-stand-at-start", hastens, true)?;
    }
    Ok(())
}

/// A state that is just beyond what the protocol can have written has to be refused.
fn check_impossible_start(drill: &mut Drill, node: &Node) -> Checked {
    let mut state = node.disk.restored(node.id, node.options.clone());
    let beyond = state.log.last_index().next();
    match drill.below(4) {
        0 => state.hard_state.commit = beyond,
        1 => state.snapshot.index.0 += 1,
        2 => state.snapshot.term.0 += 1,
        _ => {
            let taken = state.changes.last().map_or(state.snapshot.index, |(index, _)| *index);
            let change = MembershipChange::found([NodeId(drill.next_u64())]);
            state.changes.push((drill.pick(&[taken, beyond]), change));
        }
    }
    ensure!(Raft::new(state).is_err(), "impossible-start", "an impossible state is not refused");
    Ok(())
}
