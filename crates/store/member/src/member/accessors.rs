//! Accessors for drivers, invariants and traces.

use quorate_mvcc::{Damage, LeaseId, Manifest, Store, Ttl, Watches};
use quorate_raft::{LogIndex, NodeId, ProtocolView, Raft};
use quorate_wal::Rot;

use super::Member;
use crate::api::damage_counters::Health;
use crate::api::members::{KnownMember, Version};
use crate::api::work_counters::Activity;
use crate::codec::conf_change;
use crate::consensus::log_journal::Entry;
use crate::features::disk_stall::successors;
use crate::state::cluster_metadata::ClusterState;
use crate::time::Time;

impl Member {
    /// While the member is in doubt: the end of the log that it may have lost, as
    /// [`Raft::doubt`](quorate_raft::Raft::doubt) has it.
    #[must_use]
    pub fn doubt(&self) -> Option<(quorate_raft::Term, LogIndex)> {
        self.core.consensus.raft.doubt()
    }

    /// The state of consensus, for invariants and traces.
    #[must_use]
    #[inline(always)]
    pub fn view(&self) -> ProtocolView<'_> {
        self.core.consensus.raft.view()
    }

    /// The consensus core, for the tie to the proof.
    #[doc(hidden)]
    #[must_use]
    pub fn raft(&self) -> &Raft {
        &self.core.consensus.raft
    }

    /// One entry of the log, in memory.
    #[must_use]
    pub fn entry(&self, index: LogIndex) -> Option<&Entry> {
        self.core.consensus.journal.get(index)
    }

    /// The first entry that changed since the last call (at first: since the start), so that an
    /// observer need not look at the whole log after each input.
    pub fn take_changed_from(&mut self) -> Option<LogIndex> {
        self.core.consensus.journal.take_changed_from()
    }

    /// The store reflects all entries up to here.
    #[must_use]
    pub fn applied(&self) -> LogIndex {
        self.core.state.applied
    }

    /// The replicated state: the keys.
    #[must_use]
    pub fn store(&self) -> &Store {
        &self.core.state.store
    }

    /// The replicated state beside the keys.
    #[must_use]
    pub fn cluster_state(&self) -> &ClusterState {
        &self.core.state.cluster
    }

    /// The version that all members speak, once it is decided.
    #[must_use]
    pub fn cluster_version(&self) -> Option<Version> {
        self.core.state.cluster.version()
    }

    /// A member that this one has added as the only voter, while the change is not committed. The
    /// commit may need the new vote, but the change is durable here and no other leader can undo
    /// it.
    #[must_use]
    pub fn newcomer(&self) -> Option<KnownMember> {
        let view = self.view();
        self.joining().filter(|_| view.membership.at(view.commit).1.voters == [view.id])
    }

    /// The member that the log's last change adds, while that change is on the disk and not
    /// committed. The quorum that commits it may need the new member.
    #[must_use]
    pub fn joining(&self) -> Option<KnownMember> {
        let view = self.view();
        let index = view.membership.current_index();
        let is_pending = view.commit < index && index <= view.durable_index;
        let entry = self.entry(index).filter(|_| is_pending)?;
        conf_change::context(&entry.payload).joining
    }

    /// Whether the list of members has this one's name and addresses as they are now.
    #[must_use]
    pub fn is_published(&self) -> bool {
        crate::features::membership::announce_attributes::is_published(&self.core)
    }

    /// How many writes are pending.
    #[must_use]
    pub fn proposals(&self) -> usize {
        self.requests.proposals.len()
    }

    /// How many requests and forwarded lease queries are pending, without the renewals of peers.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.requests.waiting() + self.leases.waiting()
    }

    /// Whether one of these is the read by which the member learns from time to time that it is up to
    /// date, and no other read waits.
    #[doc(hidden)]
    #[must_use]
    pub fn has_only_periodic_read(&self) -> bool {
        self.requests.reads.has_only_periodic()
    }

    /// Whether the member's read lease is valid at `now` on its own clock.
    #[must_use]
    pub fn holds_lease(&self, now: Time) -> bool {
        let (view, read_lease) = (self.view(), &self.core.consensus.read_lease);
        let round = self.elapsed.clone().at(now).ok().and_then(|now| read_lease.at(now));
        self.core.config.raft.lease_reads
            && self.core.consensus.leads()
            && !view.lease_forfeited
            && round.is_some_and(|round| round.term == view.term)
    }

    /// The time that a lease still has, which only the leader knows.
    #[must_use]
    pub fn lease_time_left(&self, id: LeaseId) -> Option<Ttl> {
        self.leases.time_left(&self.core, id)
    }

    /// Whether the member serves clients from its own state (see [`Member`]).
    #[must_use]
    pub fn is_caught_up(&self) -> bool {
        self.core.state.is_caught_up()
    }

    /// Whether the member learns the tokens of the logins that it applies at `now` on its own clock. It
    /// does not while they may be old.
    #[must_use]
    pub fn learns_tokens(&self, now: Time) -> bool {
        let (Ok(now) | Err(now)) = self.elapsed.clone().at(now);
        self.requests.token_freshness.learns_tokens(&self.core.config, now)
    }

    /// The bytes that wait for the disk, not counting the store's write buffer.
    #[must_use]
    pub fn unwritten_bytes(&self) -> u64 {
        self.core.unwritten_bytes()
    }

    /// Whether a batch of disk operations is in flight.
    #[must_use]
    pub fn is_writing(&self) -> bool {
        self.core.consensus.journal.is_writing()
    }

    /// Whether the batch in flight has taken several election timeouts, and far longer than usual.
    /// The store's own queue, and a deferred read, count only while the member makes no progress.
    #[must_use]
    pub fn is_disk_stalled(&self) -> bool {
        self.disk_stall.is_stalled()
    }

    /// If this member leads, the voter that can take over soonest.
    #[must_use]
    pub fn successor(&self) -> Option<NodeId> {
        successors(&self.view()).first().map(|(id, _)| *id)
    }

    /// The size that counts against the quota: the [readable history](Store::taken_bytes), the leases,
    /// the users and roles, and the list of members. The same state takes at least as much in etcd.
    #[must_use]
    pub fn taken_bytes(&self) -> u64 {
        self.core.state.taken_bytes()
    }

    /// Whether the store exceeds its quota.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.core.is_full()
    }

    /// All watches, for observers.
    #[must_use]
    pub fn watches(&self) -> &Watches {
        &self.watches.watches
    }

    /// The damage to the store that is not repaired yet.
    pub fn damage(&self) -> impl Iterator<Item = &Damage> {
        self.maintenance.damage()
    }

    /// The last damage that was found in the log, repaired or not.
    #[must_use]
    pub fn log_damage(&self) -> Option<&Rot> {
        self.log_repair.damage()
    }

    /// How often its store, log and snapshots were damaged, and repaired.
    #[must_use]
    pub fn health(&self) -> Health {
        let Health { logs_damaged, logs_renewed, snapshots_rewritten, .. } =
            self.log_repair.health();
        Health {
            fetched: self.snapshots.fetched,
            logs_damaged,
            logs_renewed,
            logs_pieced_together: self.repair_from_peers.repairs,
            snapshots_rewritten,
            ..self.maintenance.health()
        }
    }

    /// Counts of the member's work since its start.
    #[must_use]
    pub fn activity(&self) -> Activity {
        self.activity
    }

    /// Whether the member is fetching or installing a peer's snapshot.
    #[must_use]
    pub fn is_receiving_snapshot(&self) -> bool {
        self.snapshots.is_receiving()
    }

    /// The manifests of all snapshots whose segments have to stay.
    #[doc(hidden)]
    #[must_use]
    pub fn manifests(&self) -> Vec<&Manifest> {
        self.snapshots.manifests()
    }
}
