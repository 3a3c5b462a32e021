//! The members of a drill, with their network and their clock. Every event is judged.

use std::collections::VecDeque;

use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_raft::{AppendOutcome, Body, Effect, Message, NodeId, RaftEvent, TimerKind};

use crate::group_rules::is_quorum;
use crate::harness::{Node, Safety};
use crate::phrases;
use crate::promises::Promises;
use crate::setting::Setting;

/// The election timeout. No clock drifts, so a lease is as long.
pub(crate) const ELECTION_MS: u64 = 1_000;
/// The largest burst of a drill needs a tenth of these messages.
const MAX_DELIVERIES: u64 = 50_000;

/// Methods name a member by its position.
pub(crate) struct Cluster {
    pub(crate) setting: Setting,
    pub(crate) nodes: Vec<Node>,
    /// None for a driver that takes events in batches, where no effect has a single cause.
    pub(crate) promises: Vec<Option<Promises>>,
    pub(crate) safety: Safety,
    pub(crate) network: VecDeque<Message>,
    /// Messages that are delayed until a step picks them.
    pub(crate) strays: Vec<Message>,
    /// These members hear each other, and no others.
    pub(crate) cut_off: Vec<NodeId>,
    /// A member whose writes do not complete.
    pub(crate) stalled: Option<usize>,
    /// What the transports have yet to report of snapshots.
    pub(crate) reports: Vec<(usize, RaftEvent)>,
    pub(crate) costs: Costs,
}

#[derive(Default)]
pub(crate) struct Costs {
    pub(crate) messages: u64,
    pub(crate) entries: u64,
    pub(crate) refusals: u64,
    pub(crate) snapshots: u64,
    pub(crate) writes: u64,
    pub(crate) answered_reads: u64,
}

impl Cluster {
    pub(crate) fn new(
        drill: &mut Drill,
        setting: Setting,
        nodes: Vec<Node>,
    ) -> Result<Cluster, Breach> {
        let mut cluster = Cluster {
            promises: vec![None; nodes.len()],
            safety: Safety::new(&setting.origin, ELECTION_MS),
            setting,
            nodes,
            network: VecDeque::new(),
            strays: Vec::new(),
            cut_off: Vec::new(),
            stalled: None,
            reports: Vec::new(),
            costs: Costs::default(),
        };
        (0..cluster.nodes.len()).try_for_each(|at| cluster.start(drill, at))?;
        Ok(cluster)
    }

    pub(crate) fn position(&self, id: NodeId) -> usize {
        self.nodes.iter().position(|node| node.id == id).expect("every member has a machine")
    }

    /// The leader of the latest term that has one.
    pub(crate) fn leader(&self) -> Option<usize> {
        let leaders = (0..self.nodes.len()).filter(|at| self.nodes[*at].leads());
        leaders.max_by_key(|at| self.nodes[*at].raft().term())
    }

    /// Whether each group in any log has a quorum of such members.
    pub(crate) fn can_elect(&self, counts: impl Fn(&Node) -> bool) -> bool {
        let mut groups = self.nodes.iter().flat_map(|node| node.log.groups_since(node.log.base));
        let counts = |id| counts(&self.nodes[self.position(id)]);
        groups.all(|group| group.voters.is_empty() || is_quorum(group, &counts))
    }

    pub(crate) fn start(&mut self, drill: &mut Drill, at: usize) -> Checked {
        self.nodes[at].start()?;
        self.promises[at] = (!drill.one_in(8)).then(|| Promises::new(&self.nodes[at]));
        self.drain(at)
    }

    pub(crate) fn step(&mut self, drill: &mut Drill, at: usize, event: &RaftEvent) -> Checked {
        if !self.nodes[at].is_up() {
            return Ok(());
        }
        self.handle(drill, at, event).map_err(|it| phrases::locate(it, &self.nodes[at], event))
    }

    fn handle(&mut self, drill: &mut Drill, at: usize, event: &RaftEvent) -> Checked {
        match *event {
            RaftEvent::Read(id) | RaftEvent::LeaseRead { id, .. } => self.safety.read_began(id),
            RaftEvent::Compact { .. } => self.drain(at)?,
            _ => {}
        }
        let node = &mut self.nodes[at];
        let effects = match &mut self.promises[at] {
            Some(promises) => promises.step(drill, node, event)?,
            None => {
                node.handle(event.clone())?;
                if drill.one_in(3) { node.drain()? } else { Vec::new() }
            }
        };
        self.take_in(at, &effects)
    }

    pub(crate) fn drain(&mut self, at: usize) -> Checked {
        let effects = self.nodes[at].drain()?;
        self.take_in(at, &effects)
    }

    /// Judges a member that has changed, and takes its messages.
    pub(crate) fn take_in(&mut self, at: usize, effects: &[Effect]) -> Checked {
        self.safety.check(&self.nodes, at)?;
        for effect in effects {
            match *effect {
                Effect::ReadReady { id, index } => {
                    self.safety.check_read(id, index)?;
                    self.costs.answered_reads += 1;
                }
                Effect::Persist { .. } => self.costs.writes += 1,
                _ => {}
            }
        }
        for message in std::mem::take(&mut self.nodes[at].outbox) {
            self.costs.messages += 1;
            match &message.body {
                Body::Append { entries, .. } => self.costs.entries += entries.len() as u64,
                Body::AppendReply(AppendOutcome::Rejected { .. }) => self.costs.refusals += 1,
                Body::Snapshot(_) => self.costs.snapshots += 1,
                _ => {}
            }
            self.network.push_back(message);
        }
        Ok(())
    }

    pub(crate) fn now(&self) -> u64 {
        self.nodes[0].clock
    }

    pub(crate) fn wait_until(&mut self, drill: &mut Drill, time: u64) {
        self.nodes.iter_mut().for_each(|node| node.clock = node.clock.max(time));
        drill.set_time(time * 1_000_000);
    }

    /// Fires a timer if it runs. Any timer may be late, but leases forbid an early election timeout.
    pub(crate) fn fire(&mut self, drill: &mut Drill, at: usize, timer: TimerKind) -> Checked {
        let Some(since) = self.nodes[at].timer(timer) else { return Ok(()) };
        if timer == TimerKind::Election {
            self.wait_until(drill, since + ELECTION_MS);
        }
        self.step(drill, at, &RaftEvent::Timer(timer))
    }

    /// Lets the election timeouts of all that do not lead pass, and then one member's jitter.
    pub(crate) fn campaign(&mut self, drill: &mut Drill, candidate: usize) -> Checked {
        for at in 0..self.nodes.len() {
            if !self.nodes[at].leads() {
                self.fire(drill, at, TimerKind::Election)?;
            }
        }
        self.drain(candidate)?;
        self.fire(drill, candidate, TimerKind::Jitter)
    }

    /// A message arrives or goes astray. The sender of a snapshot will learn which.
    pub(crate) fn transmit(
        &mut self,
        drill: &mut Drill,
        message: Message,
        delivered: bool,
    ) -> Checked {
        if let Message { from, to, body: Body::Snapshot(_), .. } = message {
            self.reports.push((self.position(from), RaftEvent::SnapshotReport { to, delivered }));
        }
        if !delivered {
            self.strays.push(message);
            return Ok(());
        }
        self.step(drill, self.position(message.to), &RaftEvent::Message(message))
    }

    /// Delivers up to so many messages, and completes writes whenever the network is empty.
    pub(crate) fn exchange(&mut self, drill: &mut Drill, messages: u64, in_order: bool) -> Checked {
        for _ in 0..messages {
            while self.network.is_empty() {
                if !self.finish_local_work(drill)? {
                    return Ok(());
                }
            }
            let next = if in_order { 0 } else { drill.below(self.network.len() as u64) as usize };
            let message = self.network.remove(next).expect("the network has a message");
            let arrives =
                self.cut_off.contains(&message.from) == self.cut_off.contains(&message.to);
            self.transmit(drill, message, arrives)?;
        }
        ensure!(messages < MAX_DELIVERIES, "never-rests", "messages cause each other without end");
        Ok(())
    }

    /// Does all that needs no timer.
    pub(crate) fn settle(&mut self, drill: &mut Drill) -> Checked {
        self.exchange(drill, MAX_DELIVERIES, true)
    }

    /// Returns whether there was any.
    fn finish_local_work(&mut self, drill: &mut Drill) -> Result<bool, Breach> {
        let mut has_worked = false;
        for at in 0..self.nodes.len() {
            let node = &mut self.nodes[at];
            if node.is_up() && !node.is_drained {
                self.drain(at)?;
                has_worked = true;
            } else if self.stalled != Some(at)
                && let Some(event) = node.sync(usize::MAX)?
            {
                self.step(drill, at, &event)?;
                has_worked = true;
            }
        }
        // A transport needs a timeout to learn that the network is split.
        if !has_worked
            && self.cut_off.is_empty()
            && let Some((at, report)) = self.reports.pop()
        {
            self.step(drill, at, &report)?;
            has_worked = true;
        }
        Ok(has_worked)
    }
}
