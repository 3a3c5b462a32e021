//! Logs the events of a member for operators, and tracks whether it is ready.
//!
//! It compares the member's state after each event or batch of requests, and logs a line for each
//! change. It decides nothing, and logs little: frequent events are only counted.

use std::time::Duration;

use quorate_member::calls::Readiness;
use quorate_member::{Alarm, AlarmKind, Health, Member};
use quorate_raft::{LogIndex, NodeId, Role, Term};
use quorate_wal::UNKNOWN_LAST_INDEX;
use tokio::sync::watch;
use tokio::time::Instant;
use tracing::{info, warn};

use crate::member_registry::MemberRegistry;
use crate::metrics::Metrics;

/// The minimum time between two log lines about damage, since there may be much of it.
const DAMAGE_LOG_INTERVAL: Duration = Duration::from_secs(5);

/// Watches one member.
#[derive(Debug)]
pub(crate) struct EventLogger {
    names: MemberRegistry,
    metrics: Metrics,
    /// After this time, the observer logs why the member is not ready.
    not_ready_log_delay: Duration,
    /// Why the member is not ready, and since when; the time is `None` once that was logged.
    not_ready: (NotReadyReason, Option<Instant>),
    /// Becomes true once the member serves clients.
    pub(crate) ready: watch::Sender<bool>,
    /// What clients are admitted by.
    pub(crate) readiness: watch::Sender<Readiness>,
    leadership: Leadership,
    snapshot: LogIndex,
    applied: LogIndex,
    abstains: bool,
    is_disk_stalled: bool,
    is_handing_over: bool,
    health: Health,
    damage_logged: Option<Instant>,
    alarms: Vec<Alarm>,
}

/// The leader that a member knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Leadership {
    Nobody,
    Itself(Term),
    Other(NodeId, Term),
}

/// What a member that is not ready waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NotReadyReason {
    /// A leader, whose election needs a quorum of the voters.
    Leader { quorum: usize, voters: usize },
    /// The leader's confirmation of how far the member has to catch up, or the entries up to there.
    Entries { leader: NodeId },
    /// The confirmation of its followers, if the member leads.
    Followers,
}

impl NotReadyReason {
    fn of(member: &Member) -> NotReadyReason {
        let view = member.view();
        match view.leader {
            Some(leader) if leader == view.id => NotReadyReason::Followers,
            Some(leader) => NotReadyReason::Entries { leader },
            None => {
                let voters = view.configuration.voters.len();
                NotReadyReason::Leader { quorum: voters / 2 + 1, voters }
            }
        }
    }
}

fn waits_for_peer(member: &Member) -> bool {
    let log = member.view().log;
    (log.last_term(), log.last_index()) < member.raft().least_electable_log()
}

/// Says why a member in doubt may keep its cluster from electing a leader, and what to do then.
fn log_doubt(member: &Member) {
    let needed = match member.doubt() {
        Some((term, LogIndex(UNKNOWN_LAST_INDEX))) => {
            format!("an entry of a later term than {term}")
        }
        Some((term, index)) => format!("entry {index} of term {term}, or an entry of a later term"),
        None => return,
    };
    warn!(
        "not ready: has no leader, and has lost entries that may have been committed; so it votes \
         only for a member that has {needed}. It asks its peers for their intact entries. \
         Start the members that are down, and keep the files that end in .damaged. If all run and \
         none is elected, the members cannot tell whether a write is lost. To accept that, start \
         the member with the longest intact log with --force-new-cluster; if no log is intact, \
         run 'quorate restore' with a backup, or with the data directory that has most entries"
    );
}

impl EventLogger {
    pub(crate) fn new(
        member: &Member,
        names: MemberRegistry,
        election_timeout: Duration,
        metrics: Metrics,
    ) -> EventLogger {
        let view = member.view();
        EventLogger {
            names,
            metrics,
            not_ready_log_delay: 2 * election_timeout,
            not_ready: (NotReadyReason::of(member), Some(Instant::now())),
            ready: watch::Sender::new(false),
            readiness: watch::Sender::default(),
            leadership: Leadership::Nobody,
            snapshot: view.snapshot.index,
            applied: member.applied(),
            abstains: view.abstains,
            is_disk_stalled: false,
            is_handing_over: false,
            health: Health::default(),
            damage_logged: None,
            alarms: Vec::new(),
        }
    }

    pub(crate) fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// Compares the member with its last state, and logs the changes.
    pub(crate) fn observe(&mut self, member: &Member, now: Instant) {
        self.log_stalled_disk(member);
        self.log_leader(member);
        self.log_vote(member);
        let readiness = member.readiness();
        if readiness != *self.readiness.borrow() {
            self.readiness.send_replace(readiness);
        }
        self.log_readiness(member, now);
        self.log_snapshot(member);
        self.log_recovered_log(member);
        self.log_damage_changes(member, now);
        self.log_alarms(member);
    }

    fn log_stalled_disk(&mut self, member: &Member) {
        let is_stalled = member.is_disk_stalled();
        match (std::mem::replace(&mut self.is_disk_stalled, is_stalled), is_stalled) {
            (false, true) => warn!(
                "its disk does not answer: a write or a read has taken several election timeouts, \
                 and the member fails its health checks until that is done"
            ),
            (true, false) => info!("its disk answers again"),
            _ => {}
        }
        let successor = member.view().transfer.filter(|_| is_stalled);
        if !std::mem::replace(&mut self.is_handing_over, successor.is_some())
            && let Some(successor) = successor
        {
            warn!(
                "hands the leadership over to {}, whose disk answers",
                self.names.name(successor)
            );
        }
    }

    fn log_alarms(&mut self, member: &Member) {
        let active = member.cluster_state().alarms();
        if active.list(None).eq(self.alarms.iter().copied()) {
            return;
        }
        let active: Vec<Alarm> = active.list(None).collect();
        for Alarm { member, kind } in active.iter().filter(|alarm| !self.alarms.contains(alarm)) {
            let whose = self.names.name(*member);
            match kind {
                AlarmKind::NoSpace => warn!(
                    "{whose} has raised the alarm NOSPACE: writes that need space are refused \
                     until somebody has deleted keys, and run etcdctl's 'compact', 'defrag' and \
                     'alarm disarm'"
                ),
                AlarmKind::Corrupt => warn!(
                    "the alarm CORRUPT is active for {whose}: its store differs from the others', \
                     and the cluster refuses requests for keys and leases until the alarm is ended"
                ),
            }
        }
        for Alarm { member, .. } in self.alarms.iter().filter(|alarm| !active.contains(alarm)) {
            info!("the alarm of {} is ended", self.names.name(*member));
        }
        self.alarms = active;
    }

    fn log_leader(&mut self, member: &Member) {
        let view = member.view();
        let leadership = match view.leader {
            _ if view.role == Role::Leader => Leadership::Itself(view.term),
            Some(leader) if !view.leader_silent => Leadership::Other(leader, view.term),
            _ => Leadership::Nobody,
        };
        if leadership == self.leadership {
            return;
        }
        match leadership {
            Leadership::Itself(term) => info!("leads the cluster in term {term}"),
            Leadership::Other(leader, term) => {
                info!("follows {} in term {term}", self.names.name(leader));
            }
            Leadership::Nobody => warn!("has no leader any more"),
        }
        if leadership != Leadership::Nobody {
            self.metrics.leader_changed();
        }
        self.leadership = leadership;
    }

    fn log_vote(&mut self, member: &Member) {
        let is_learner = member.readiness().is_learner;
        if is_learner != self.readiness.borrow().is_learner {
            match is_learner {
                true => info!("is a learner: it has no vote until somebody promotes it"),
                false => info!("is a voting member"),
            }
        }
    }

    fn log_readiness(&mut self, member: &Member, now: Instant) {
        if *self.ready.borrow() {
            return;
        }
        if member.is_caught_up() && member.is_published() {
            self.ready.send_replace(true);
            return;
        }
        let reason = NotReadyReason::of(member);
        if reason != self.not_ready.0 {
            self.not_ready = (reason, Some(now));
        }
        if self.not_ready.1.is_none_or(|since| now.duration_since(since) < self.not_ready_log_delay)
        {
            return;
        }
        match reason {
            NotReadyReason::Leader { .. } if member.doubt().is_some() => log_doubt(member),
            NotReadyReason::Leader { .. } if waits_for_peer(member) => warn!(
                "not ready: lacks entries that a peer has, up to entry {}, and votes only for a \
                 member that has them",
                member.raft().least_electable_log().1
            ),
            // A member that joins learns the voters from its leader.
            NotReadyReason::Leader { voters: 0, .. } => info!(
                "not ready: waits for its cluster's leader, which has to reach this member at the \
                 peer URLs with which it was added"
            ),
            NotReadyReason::Leader { quorum, voters } => info!(
                "not ready: waits for a leader, for which {quorum} of {voters} voting members have \
                 to run and to reach each other"
            ),
            NotReadyReason::Entries { leader } => {
                info!("not ready: catches up with {}", self.names.name(leader));
            }
            NotReadyReason::Followers => {
                info!("not ready: waits for a majority to confirm that it leads")
            }
        }
        self.not_ready.1 = None;
    }

    fn log_snapshot(&mut self, member: &Member) {
        let index = member.view().snapshot.index;
        if index > self.snapshot {
            // A snapshot beyond the applied index can only have come from another member.
            if index > self.applied {
                self.metrics.snapshot_received();
                info!("received a snapshot, as of entry {index}");
            } else {
                self.metrics.snapshot_taken();
                info!("took a snapshot, as of entry {index}");
            }
            self.snapshot = index;
        }
        self.applied = member.applied();
    }

    fn log_recovered_log(&mut self, member: &Member) {
        let abstains = member.view().abstains;
        if self.abstains && !abstains {
            info!("has recovered its lost log entries, and is out of doubt");
        }
        self.abstains = abstains;
    }

    fn log_damage_changes(&mut self, member: &Member, now: Instant) {
        // A completed scrub is not logged.
        let health = Health { scrubs: 0, ..member.health() };
        let too_soon = self
            .damage_logged
            .is_some_and(|logged| now.duration_since(logged) < DAMAGE_LOG_INTERVAL);
        if health == self.health || too_soon {
            return;
        }
        let (found, repaired) =
            (health.found - self.health.found, health.repaired - self.health.repaired);
        let left = member.damage().count();
        match member.damage().last() {
            _ if found == 0 => {}
            None => warn!("found damage in {} of the store, and repaired it", places(found)),
            Some(last) if left == 1 => {
                warn!("found damage in the store: {last}; {}", repair_source(member));
            }
            Some(last) => warn!(
                "found damage in the store; {} are not repaired yet, the last of them: {last}; {}",
                places(left as u64),
                repair_source(member)
            ),
        }
        if repaired > 0 && left > 0 {
            info!("repaired {} of the store; {left} to go", places(repaired));
        } else if repaired > 0 && found == 0 {
            info!("repaired {} of the store: all that was damaged", places(repaired));
        }
        if health.fetched > self.health.fetched {
            info!("took over another member's store, since its own could not be repaired");
        }
        if health.logs_damaged > self.health.logs_damaged
            && let Some(damage) = member.log_damage()
        {
            warn!("found damage in the log: {damage}; takes new snapshots to replace that part");
        }
        if health.logs_pieced_together > self.health.logs_pieced_together {
            info!(
                "pieced its log together up to entry {}, from the intact entries of all members",
                member.view().log.last_index()
            );
        }
        if health.logs_renewed > self.health.logs_renewed {
            info!("the log is sound again: the damaged entries are no longer needed");
        }
        let rewritten = health.snapshots_rewritten - self.health.snapshots_rewritten;
        if rewritten > 0 {
            warn!("found damage in the files of snapshots, {rewritten} times, and wrote them anew");
        }
        if health.snapshots_replaced > self.health.snapshots_replaced {
            warn!(
                "found damage in files that only a snapshot needs; another one is taken without \
                 them"
            );
        }
        (self.health, self.damage_logged) = (health, Some(now));
    }
}

fn places(count: u64) -> String {
    match count {
        1 => "one place".to_owned(),
        count => format!("{count} places"),
    }
}

fn repair_source(member: &Member) -> &'static str {
    if member.has_peers() {
        "requests a copy from the other members"
    } else {
        "searches the log and the older snapshot for a copy"
    }
}
