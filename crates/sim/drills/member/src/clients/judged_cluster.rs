//! Members under the drill's faults, with all checks after each of their steps.
//!
//! Messages, disks and long work take no time unless a fault holds them. So once no fault is left,
//! no client may wait at all, except for a retry after a loss, an election or a repair.

use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::require;
use quorate_member::{Input, LeaseMessage, LeaseRequest, PeerMessage, Request, Timer};
use quorate_mvcc::LeaseId;
use quorate_oracle::etcd_model::{Kind, Route};
use quorate_raft::LogIndex;

use super::answers::Call;
use super::calls::Calls;
use super::facts::{ClientDrillStep, Facts, TICK};
use super::lease_times::LeaseTimes;
use super::streams::Streams;
use crate::harness::{
    Cluster, CommittedLog, Judged, Record, SECOND, State, Traffic, describe, node_of,
};

/// Time for many elections, retries and repairs.
const MAX_RECOVERY: u64 = 60 * SECOND;

pub(super) struct JudgedCluster {
    pub(super) cluster: Cluster,
    pub(super) log: CommittedLog,
    pub(super) judges: Vec<Judges>,
    pub(super) faults: Vec<(usize, Fault)>,
    step_limit: u64,
    /// The ids that clients give their leases.
    pub(super) lease_ids: Vec<LeaseId>,
    /// The member whose store the drill has damaged.
    pub(super) rotten: Option<usize>,
    /// The last time at which something has happened that takes a retry.
    disturbed_at: u64,
    resumed_at: u64,
}

#[derive(Default)]
pub(super) struct Judges {
    pub(super) calls: Calls,
    pub(super) streams: Streams,
    leases: LeaseTimes,
    pub(super) state: State,
    /// The member has caught up with this entry, and lacks the tokens up to it.
    pub(super) caught_up_at: LogIndex,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Fault {
    HeldDisk,
    HeldWork,
    Delay(Traffic),
    Loss(Traffic),
}

impl JudgedCluster {
    pub(super) fn new(
        mut cluster: Cluster,
        step_limit: u64,
        lease_ids: Vec<LeaseId>,
    ) -> JudgedCluster {
        cluster.intervals.heartbeat = 2 * TICK;
        cluster.intervals.upkeep = TICK;
        cluster.intervals.housekeeping = TICK;
        JudgedCluster {
            judges: cluster.nodes.iter().map(|_| Judges::default()).collect(),
            cluster,
            log: CommittedLog::new(),
            faults: Vec::new(),
            step_limit,
            rotten: None,
            disturbed_at: 0,
            resumed_at: 0,
            lease_ids,
        }
    }

    pub(super) fn restart(&mut self, node: usize) -> Checked {
        self.cluster.restart(node);
        self.cluster.with_member(node, |member, _| {
            member.set_step_limit(self.step_limit);
            // Clients are to find the damage.
            member.set_scrub_interval(None);
        });
        let mut calls = std::mem::take(&mut self.judges[node].calls);
        calls.open.clear();
        self.judges[node] = Judges { calls, ..Judges::default() };
        self.judge()
    }

    /// Fires a timer early, if it runs.
    pub(super) fn fire_early(&mut self, node: usize, timer: Timer) -> Checked {
        if self.cluster.nodes[node].timers.contains_key(&timer) {
            self.cluster.fire(node, timer);
        }
        self.judge()
    }

    /// All members stand still, and their timers fire late.
    pub(super) fn pause(&mut self, duration: u64) {
        self.cluster.now += duration;
        self.resumed_at = self.cluster.now;
        self.disturbed_at = self.cluster.now;
    }

    /// Ends all faults, and waits until no retry is left.
    pub(super) fn recover(&mut self) -> Checked {
        self.faults.clear();
        let deadline = self.cluster.now + MAX_RECOVERY;
        self.settle()?;
        while !self.is_at_rest() {
            require(self.cluster.now < deadline, "no-recovery", || {
                "the members do not come to rest".to_owned()
            })?;
            self.advance(TICK)?;
        }
        Ok(())
    }

    fn transmit(&mut self, message: PeerMessage) {
        if !self
            .faults
            .iter()
            .any(|(node, fault)| matches!(fault, Fault::Loss(it) if it.includes(*node, &message)))
        {
            return self.cluster.deliver(message);
        }
        self.disturbed_at = self.cluster.now;
        if let PeerMessage::Propose { from: follower, .. }
        | PeerMessage::Refuse { to: follower, .. } = message
        {
            let Judges { calls, state, .. } = &mut self.judges[node_of(follower)];
            calls.open.values_mut().for_each(|call| call.lost_in = Some(state.term));
        }
    }

    fn follow_log(&mut self, node: usize) -> Checked {
        let known = self.log.entries.len();
        self.log.follow(self.cluster.member(node));
        self.log.entries[known..].iter().try_for_each(|entry| {
            let is_sent = entry
                .asked
                .is_none_or(|id| self.judges[node_of(id)].calls.take_unlogged(&entry.request));
            require(is_sent, "unsent-entry", || {
                format!(
                    "a write takes effect twice, or after its refusal\n{}",
                    describe(&entry.request)
                )
            })?;
            let Request::Lease(LeaseRequest::Revoke(revoke)) = &entry.request else {
                return Ok(());
            };
            let mut promises = self.judges.iter().flat_map(|it| &it.calls.promises);
            let is_early =
                promises.any(|(expiry, until)| expiry == revoke && self.cluster.now < *until);
            require(!is_early || entry.outcome.is_err(), "renewal-broken", || {
                "a lease expires within its TTL after a confirmed renewal".to_owned()
            })
        })
    }

    /// Whether consensus has done its part, and there has been time for each retry.
    fn is_at_rest(&self) -> bool {
        let retry = self.cluster.nodes[0].config.read_retry_ns + TICK;
        if !self.faults.is_empty() || self.cluster.now <= self.disturbed_at + retry {
            return false;
        }
        let mut members = self.judges.iter().map(|judges| &judges.state);
        let Some(leader) = members.clone().find(|it| it.leads && it.transfer.is_none()) else {
            return false;
        };
        members.all(|it| it.leader == leader.leader && it.commit == leader.last)
    }
}

impl Judged for JudgedCluster {
    fn cluster(&mut self) -> &mut Cluster {
        &mut self.cluster
    }

    fn check_step(&mut self, record: &Record) -> Checked {
        self.follow_log(record.node)?;
        let facts = Facts {
            resumed_at: self.resumed_at,
            step_limit: self.step_limit,
            has_rot: self.rotten == Some(record.node),
            log: &self.log,
        };
        let judges = &mut self.judges[record.node];
        let step = ClientDrillStep::new(&self.cluster, record, &mut judges.state, facts);
        if calls_for_retry(&step) {
            self.disturbed_at = step.now;
        }
        if !step.before.is_caught_up {
            judges.caught_up_at = step.after.applied;
        }
        judges.calls.check(&step)?;
        judges.leases.check(&step)?;
        judges.streams.check(&step)
    }

    fn check_settled(&self) -> Checked {
        if !self.is_at_rest() {
            return Ok(());
        }
        let has_alarm = !self.log.model.present().alarms.is_empty();
        for (node, Judges { calls, streams, state, .. }) in self.judges.iter().enumerate() {
            let may_wait = |call: &Call| match call.route {
                Route::Log => call.may_be_skipped || call.lost_in == Some(state.term),
                // The alarm refuses the entry that a renewal needs if its lease has a checkpoint.
                Route::Lessor => has_alarm && Kind::of(&call.request) == Kind::LeaseKeepAlive,
                // A later transfer may have taken its place.
                route => route == Route::Consensus,
            };
            for call in calls.open.values() {
                require(may_wait(call), "waits-without-cause", || {
                    format!("n{node} has no cause to leave a request unanswered\n{call}")
                })?;
            }
            let queued = state.waiting + state.renewals_under_way;
            let is_done = state.applied == state.commit && queued == calls.open.len();
            require(is_done, "work-left", || {
                format!("n{node} is idle with entries or requests in its queues")
            })?;
            require(!streams.lag(&self.log.model), "watch-lags", || {
                format!("n{node} has no cause to let a watch lag")
            })?;
        }
        Ok(())
    }

    fn take_free_step(&mut self) -> bool {
        let JudgedCluster { cluster, faults, .. } = self;
        let nodes = 0..cluster.nodes.len();
        let free = |fault| {
            let faults = &*faults;
            nodes.clone().filter(move |node| !faults.contains(&(*node, fault)))
        };
        if let Some(node) = free(Fault::HeldDisk).find(|node| cluster.nodes[*node].is_writing()) {
            cluster.complete_batch(node);
            return true;
        }
        let is_delayed = |message: &PeerMessage| {
            faults.iter().any(
                |(node, fault)| matches!(fault, Fault::Delay(it) if it.includes(*node, message)),
            )
        };
        let position = cluster.messages.iter().position(|message| !is_delayed(message));
        if let Some(message) = position.and_then(|position| cluster.messages.remove(position)) {
            self.transmit(message);
            return true;
        }
        for node in free(Fault::HeldWork) {
            let timer = if cluster.member(node).has_pending_work() {
                Timer::Compaction
            } else {
                Timer::Watches
            };
            if cluster.nodes[node].timers.contains_key(&timer) {
                cluster.fire(node, timer);
                return true;
            }
        }
        false
    }

    fn take_timed_step(&mut self, deadline: u64) -> bool {
        for (index, node) in self.cluster.nodes.iter_mut().enumerate() {
            let is_held = self.faults.contains(&(index, Fault::HeldWork));
            node.held_timers =
                if is_held { vec![Timer::Compaction, Timer::Watches] } else { Vec::new() };
        }
        // An input just before a lease's end shows an expiry that is early by less than a tick.
        let judges = self.judges.iter().enumerate();
        let ends = judges.flat_map(|(node, it)| it.leases.last_moments().map(move |at| (at, node)));
        let end = ends.filter(|(at, _)| (self.cluster.now + 1..deadline).contains(at)).min();
        let Some((at, node)) = end else { return self.cluster.fire_next_timer(deadline) };
        if !self.cluster.fire_next_timer(at) {
            self.cluster.fire(node, Timer::Watches);
        }
        true
    }
}

fn calls_for_retry(step: &ClientDrillStep<'_>) -> bool {
    let has_alarm = || !step.facts.log.model.present().alarms.is_empty();
    let is_turned_away = match step.received() {
        // It may wait until the alarm ends, and is repeated all that time.
        Some(PeerMessage::Lease { message: LeaseMessage::Ask { renews: true, .. }, .. })
            if has_alarm() =>
        {
            false
        }
        Some(PeerMessage::Refuse { .. }) => true,
        Some(PeerMessage::Lease { .. }) => step.before.waiting >= step.config.max_waiting_requests,
        _ => false,
    };
    let repairs = step.facts.has_rot && (step.before.knows_damage || step.after.knows_damage);
    let disarms = step.applied().iter().any(|entry| Kind::of(&entry.request) == Kind::AlarmDisarm);
    is_turned_away || disarms || repairs || step.changes_leadership() || gives_a_query_up(step)
}

/// Whether a leader drops a peer's query at its deadline. That of the peer has then passed too, but
/// the peer notices it only at its next tick.
fn gives_a_query_up(step: &ClientDrillStep<'_>) -> bool {
    let queued = |state: &State| state.waiting + state.renewals_under_way;
    matches!(step.input, Some(Input::Timer(Timer::Housekeeping)))
        && step.before.leads
        && queued(&step.before) > queued(step.after) + step.replies().count()
}
