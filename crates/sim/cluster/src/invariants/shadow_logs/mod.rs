//! The simulator's own copy of each member's log, in memory and on disk, and of the group in force.
//!
//! A log is stored as each entry's term and a chained hash, so comparing prefixes is cheap. It
//! includes the entries that a snapshot has replaced. The member is not asked what is durable: a
//! batch is durable once the disk has completed it and holds nothing unsynced.

mod disk_damage;
mod log_rot;
pub(super) mod update_checks;

use std::cell::Cell;
use std::hash::{Hash as _, Hasher as _};

pub(crate) use disk_damage::{Damage, QuorumDamage};
use quorate_engine::{Cause, DigestHasher, NodeId, Step};
use quorate_member::{ClusterState, EntryKind, Member};
use quorate_mvcc::{Revision, Store};
use quorate_oracle::consensus::quorum::{Group, Members};
use quorate_oracle::consensus::{Ballot, Entry, GroupId, Slot, common_prefix, slot_at};
use quorate_oracle::disk_layout::doubtful;
use quorate_raft::{
    Configuration, HardState, LogIndex, NodeId as RaftId, Progress, ProtocolView, Role, Snapshot,
    Term,
};
use quorate_vfs::MemDisk;

use crate::check_exceptions::Exceptions;
use crate::invariants::{Breach, Checked};
use crate::nodes::{Activity, MemberNode, to_node};

/// The index of the entry with the initial configuration. Each founder writes it locally, and it is
/// committed by definition.
pub(crate) const FOUNDING_INDEX: LogIndex = LogIndex(1);

/// A group, and the index of the entry that put it in force.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct GroupInForce {
    pub(crate) since: LogIndex,
    pub(crate) group: Group,
}

/// Every group that was ever in force at any member.
#[derive(Debug, Default)]
pub(crate) struct Groups(Vec<GroupInForce>);

/// The simulator's own copy of a member's log, in memory and on disk.
#[derive(Clone, Debug, Default)]
pub(crate) struct ShadowMember {
    pub(crate) node: NodeId,
    pub(crate) running: bool,
    /// The log in memory; empty while the member is down.
    pub(crate) log: Vec<Slot>,
    /// The log on disk.
    pub(crate) durable: Vec<Slot>,
    pub(crate) durable_hard: HardState,
    /// The state in memory; the last known one while the member is down.
    pub(crate) state: State,
    /// The batch that the disk has not completed.
    pending_batch: Option<PendingBatch>,
    /// The position of the first entry that changed since the last batch was submitted.
    unsubmitted: Option<usize>,
    pub(crate) damage: Option<Damage>,
    /// The disk has ever been damaged, repaired or not.
    pub(crate) was_damaged: bool,
    /// The machine has replaced another one with the same id.
    pub(crate) was_replaced: bool,
    /// A snapshot file has ever been damaged, repaired or not.
    pub(crate) had_damaged_snapshots: bool,
    /// The same for the log.
    pub(crate) had_damaged_log: bool,
    /// The same for the store.
    pub(crate) had_damaged_store: bool,
    /// The last snapshot that waited to be loaded while the store was damaged.
    pub(crate) endangered_snapshot: Option<LogIndex>,
    /// The durable log before each loss to damage, until the member has recovered.
    pub(crate) lost: Vec<Vec<Slot>>,
    /// The highest entry that the member may ever have had and lost.
    pub(crate) doubtful: LogIndex,
    /// A term and an index beyond which it has no cause to doubt, by the faults and its writes alone.
    pub(crate) may_have_lost: (Term, LogIndex),
}

/// The part of a member's protocol state that the invariants compare before and after a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct State {
    pub(crate) term: Term,
    pub(crate) vote: Option<RaftId>,
    pub(crate) role: Role,
    pub(crate) commit: LogIndex,
    pub(crate) applied: LogIndex,
    /// The last index that is compacted out of the log.
    pub(crate) base: LogIndex,
    pub(crate) last_index: LogIndex,
    /// The index of the latest snapshot.
    pub(crate) snapshot: LogIndex,
    /// The member is in doubt, since its disk may have lost acknowledged entries.
    pub(crate) abstains: bool,
    pub(crate) is_caught_up: bool,
    /// How often the member has fetched a peer's store since it started.
    pub(crate) fetched: u64,
}

/// The part of a member's store that the invariants look at in each step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct StoreState {
    /// A digest over all changes, in their order.
    pub(crate) digest: u64,
    pub(crate) revision: Revision,
    pub(crate) compacted: Revision,
}

/// The changes that a batch will put on the disk.
#[derive(Clone, Debug)]
struct PendingBatch {
    token: u64,
    /// Position of the first entry that it replaces, and the entries from there on.
    entries: Option<(usize, Vec<Slot>)>,
    hard: HardState,
}

/// The state that a member recovered from its disk.
#[derive(Debug)]
pub(crate) struct Recovered {
    pub(crate) log: Vec<Slot>,
    pub(crate) hard: HardState,
    /// The last index that a snapshot covers.
    pub(crate) base: LogIndex,
    pub(crate) abstains: bool,
    /// The highest index that the log marks as possibly lost.
    pub(crate) doubtful: LogIndex,
}

/// The changes that a step made to one member.
#[derive(Debug)]
pub(crate) struct Change<'a> {
    pub(crate) member: usize,
    pub(crate) before: State,
    pub(crate) after: State,
    /// The group in force according to the shadow's log.
    pub(crate) group_before: GroupId,
    pub(crate) group: GroupId,
    /// The group in force according to the member.
    pub(crate) configuration: &'a Configuration,
    pub(crate) snapshot: &'a Snapshot,
    /// The progress of its followers, if it leads.
    pub(crate) progress: &'a [Progress],
    pub(crate) activity: &'a Activity,
    pub(crate) store: StoreState,
    /// The replicated state beside the keys.
    pub(crate) cluster: &'a ClusterState,
    /// The first entry that changed.
    pub(crate) first_changed: Option<LogIndex>,
    /// Whether the member started in this step.
    pub(crate) booted: bool,
}

/// The copies of all members' logs, and what is committed.
#[derive(Debug, Default)]
pub(crate) struct ShadowCluster {
    pub(crate) members: Vec<ShadowMember>,
    pub(crate) groups: Groups,
    /// The log that was ever committed, by any member.
    pub(crate) committed: Vec<Slot>,
    /// The group whose quorum committed the last of these entries.
    pub(crate) committed_by: GroupId,
    /// The highest index that any response has reflected.
    pub(crate) acknowledged: LogIndex,
    /// For each member, the highest index that it may have held before its machine was replaced.
    pub(crate) forgotten: Vec<LogIndex>,
    /// Elections won so far.
    pub(crate) elections: u64,
    pub(crate) quorum_damage: Cell<QuorumDamage>,
    pub(crate) exceptions: Exceptions,
}

impl Default for State {
    fn default() -> State {
        State {
            term: Term(0),
            vote: None,
            role: Role::Follower,
            commit: LogIndex::ZERO,
            applied: LogIndex::ZERO,
            base: LogIndex::ZERO,
            last_index: LogIndex::ZERO,
            snapshot: LogIndex::ZERO,
            abstains: false,
            is_caught_up: false,
            fetched: 0,
        }
    }
}

impl State {
    fn of(member: &Member) -> State {
        let view = member.view();
        State {
            term: view.term,
            vote: view.vote,
            role: view.role,
            commit: view.commit,
            applied: member.applied(),
            base: view.log.base(),
            last_index: view.log.last_index(),
            snapshot: view.snapshot.index,
            abstains: view.abstains,
            is_caught_up: member.is_caught_up(),
            fetched: member.health().fetched,
        }
    }
}

/// The term and the vote of a hard state.
pub(crate) fn ballot(hard: HardState) -> Ballot {
    Ballot { term: hard.term, vote: hard.vote.map(to_node) }
}

impl StoreState {
    pub(crate) fn of(store: &Store) -> StoreState {
        StoreState {
            digest: store.digest(),
            revision: store.revision(),
            compacted: store.compact_revision(),
        }
    }
}

impl Change<'_> {
    /// The group whose quorum decided the commit index. An uncommitted change that the member
    /// appended later in the same step counts only from the next step on.
    pub(crate) fn decided_by(&self, groups: &Groups) -> GroupId {
        let is_later = groups.get(self.group).since > self.after.commit;
        if is_later && !self.booted { self.group_before } else { self.group }
    }

    /// Whether the member led before the step and leads after it, in the same term and group.
    pub(crate) fn leads_on(&self) -> bool {
        [self.before.role, self.after.role] == [Role::Leader; 2]
            && self.before.term == self.after.term
            && self.group_before == self.group
            && !self.booted
    }

    pub(crate) fn commit_advanced(&self) -> bool {
        self.after.commit > self.before.commit
    }

    pub(crate) fn became(&self, role: Role) -> bool {
        self.after.role == role && (self.before.role != role || self.before.term != self.after.term)
    }

    /// Whether the step removed or overwrote entries.
    pub(crate) fn truncated(&self) -> bool {
        self.first_changed.is_some_and(|first| first <= self.before.last_index)
    }

    /// Whether the step loaded the store from a snapshot.
    pub(crate) fn restored(&self) -> bool {
        let applied = if self.booted { LogIndex::ZERO } else { self.before.applied };
        let from_consensus = applied < self.after.base && self.after.base <= self.after.applied;
        from_consensus || self.after.fetched > self.before.fetched
    }
}

impl Groups {
    pub(crate) fn get(&self, id: GroupId) -> &GroupInForce {
        &self.0[id.0 as usize]
    }

    /// All groups that a leader can have had.
    pub(crate) fn all(&self) -> impl Iterator<Item = &GroupInForce> {
        self.0[1..].iter()
    }

    pub(crate) fn enter(&mut self, since: LogIndex, group: Group) -> GroupId {
        let entry = GroupInForce { since, group };
        // There are few groups, and lookups are usually for a recent one.
        let known = self.0.iter().rposition(|known| *known == entry);
        let position = known.unwrap_or_else(|| {
            self.0.push(entry);
            self.0.len() - 1
        });
        GroupId(position as u32)
    }
}

impl ShadowMember {
    /// The log that the member has now: in memory, or on the disk while it is down.
    pub(crate) fn current_log(&self) -> &[Slot] {
        if self.running { &self.log } else { &self.durable }
    }

    /// Term and index of its last entry, by which logs are compared in an election.
    pub(crate) fn last(&self) -> (Term, LogIndex) {
        last_of(self.current_log())
    }

    /// A lower bound on [`last`](Self::last) after a crash.
    pub(crate) fn last_after_crash(&self) -> (Term, LogIndex) {
        self.last().min(last_of(&self.durable))
    }

    /// Whether the member's log on disk has this entry at an index. Every log has index 0.
    pub(crate) fn holds_durably(&self, index: LogIndex, slot: Option<Slot>) -> bool {
        slot_at(&self.durable, index) == slot
    }

    /// Whether the member counts towards the entry's quorum: the entry is on its disk, or was lost
    /// to damage. After such a loss the member abstains until it has the entry in memory again.
    /// That is safe, since it abstains again after a restart, and a vote waits for earlier writes.
    pub(crate) fn vouches_for(&self, index: LogIndex, slot: Option<Slot>) -> bool {
        let had = || self.lost.iter().any(|log| slot_at(log, index) == slot);
        self.holds_durably(index, slot) || had()
    }

    /// The last entry that the disk of a member that is down may have.
    fn longest_written(&self) -> LogIndex {
        let pending = self.pending_batch.as_ref().and_then(|batch| batch.entries.as_ref());
        let pending = pending.map_or(0, |(first, entries)| first + entries.len());
        LogIndex(pending.max(self.durable.len()) as u64).max(self.state.last_index)
    }

    /// Whether the disk has a batch that it has not completed.
    pub(crate) fn is_writing(&self) -> bool {
        self.pending_batch.is_some()
    }

    /// Whether the log has changed since the last batch was submitted.
    pub(crate) fn has_unsubmitted_changes(&self) -> bool {
        self.unsubmitted.is_some()
    }

    /// Whether the member is in doubt, now or when it starts again.
    pub(crate) fn abstains(&self) -> bool {
        if self.running { self.state.abstains } else { !self.lost.is_empty() }
    }

    /// Whether a log that ends at `last` is as up to date as those that the member is missing.
    pub(crate) fn trusts(&self, last: (Term, LogIndex)) -> bool {
        !self.abstains()
            || !self.lost.is_empty() && self.lost.iter().all(|log| last >= last_of(log))
    }

    pub(crate) fn group(&self) -> GroupId {
        self.current_log().last().map_or(GroupId::default(), |slot| slot.group)
    }

    /// Notes that the log in memory has changed after its first `kept` entries.
    pub(crate) fn changed_after(&mut self, kept: usize) {
        self.unsubmitted = Some(self.unsubmitted.map_or(kept, |earlier| earlier.min(kept)));
    }

    /// Notes a disk batch, which holds all changes since the previous one.
    pub(crate) fn submitted(&mut self, token: u64) {
        let State { term, vote, commit, .. } = self.state;
        let first = self.unsubmitted.take();
        self.pending_batch = Some(PendingBatch {
            token,
            entries: first.map(|first| (first, self.log[first..].to_vec())),
            hard: HardState { term, vote, commit },
        });
    }
}

/// Term and index of a log's last entry.
pub(crate) fn last_of(log: &[Slot]) -> (Term, LogIndex) {
    (log.last().map_or(Term(0), |slot| slot.term), LogIndex(log.len() as u64))
}

impl ShadowCluster {
    pub(crate) fn new(members: usize) -> ShadowCluster {
        assert!(members <= Members::LIMIT, "the shadow holds {} members at most", Members::LIMIT);
        let blank = |node| ShadowMember { node: NodeId(node), ..ShadowMember::default() };
        ShadowCluster {
            members: (0..members as u32).map(blank).collect(),
            groups: Groups(vec![GroupInForce { since: LogIndex::ZERO, group: Group::default() }]),
            forgotten: vec![LogIndex::ZERO; members],
            ..ShadowCluster::default()
        }
    }

    /// The group in force at a member.
    pub(crate) fn group(&self, member: usize) -> Group {
        self.groups.get(self.members[member].group()).group
    }

    /// The group in force at the last committed entry.
    pub(crate) fn committed_group(&self) -> GroupId {
        self.committed.last().map_or(GroupId::default(), |slot| slot.group)
    }

    pub(crate) fn members_where(&self, which: impl Fn(&ShadowMember) -> bool) -> Members {
        self.members.iter().filter(|it| which(it)).map(|it| it.node.index()).collect()
    }

    /// Every log that there is: the members' logs in memory and on disk, and the committed log.
    pub(crate) fn logs(&self) -> impl Iterator<Item = &[Slot]> {
        let members =
            self.members.iter().flat_map(|replica| [replica.current_log(), &replica.durable]);
        members.chain([&self.committed[..]])
    }

    /// The members that would vote for a candidate, as far as logs decide.
    pub(crate) fn willing_voters(&self, candidate: &ShadowMember) -> Members {
        let last = candidate.last();
        self.members_where(|voter| voter.trusts(last) && voter.last() <= last)
    }

    /// The group in force at a member, and those before it that a truncation could bring back.
    pub(crate) fn possible_groups(&self, replica: &ShadowMember) -> impl Iterator<Item = Group> {
        let commit =
            if replica.running { replica.state.commit } else { replica.durable_hard.commit };
        self.groups_after(replica.current_log(), commit)
    }

    /// The groups of a log from index `commit` on. A truncation could restore any of them.
    pub(crate) fn groups_after(
        &self,
        log: &[Slot],
        commit: LogIndex,
    ) -> impl Iterator<Item = Group> {
        let from = (commit.0.min(log.len() as u64)).saturating_sub(1) as usize;
        log[from..].iter().map(|slot| self.groups.get(slot.group).group)
    }

    /// The group whose disks have to hold the entry at `index` before the member may take it for
    /// committed, and the members whose disks do hold it.
    pub(crate) fn vouched_for(&self, change: &Change<'_>, index: LogIndex) -> (Group, Members) {
        let replica = &self.members[change.member];
        // For every entry known to be committed, a quorum of the group that decided then was found
        // to hold it.
        let known = index.0 as usize <= self.committed.len();
        let group = if known { self.committed_by } else { change.decided_by(&self.groups) };
        let slot = slot_at(&replica.log, index);
        let copies = self.members_where(|it| slot.is_some() && it.vouches_for(index, slot));
        (self.groups.get(group).group, copies)
    }

    pub(crate) fn crash(&mut self, member: usize) {
        let replica = &mut self.members[member];
        replica.running = false;
        replica.log.clear();
        replica.unsubmitted = None;
    }

    /// Notes that a machine with an empty disk has replaced the member's.
    pub(crate) fn replace(&mut self, member: usize) {
        let longest = self.logs().map(<[Slot]>::len).max();
        self.forgotten[member] = LogIndex(longest.unwrap_or(0) as u64);
        let node = self.members[member].node;
        self.members[member] = ShadowMember { node, was_replaced: true, ..ShadowMember::default() };
    }

    /// Reads what a member that has just started found on its disk.
    pub(crate) fn recovered(
        &mut self,
        member: usize,
        started: &Member,
        disk: &MemDisk,
    ) -> Result<Recovered, Breach> {
        let view = started.view();
        let base = view.log.base();
        let node = self.members[member].node;
        let mut log = update_checks::replaced_entries(&self.committed, node, &view)?.to_vec();
        extend(&mut log, &mut self.groups, member, started)?;
        let hard = HardState { term: view.term, vote: view.vote, commit: view.commit };
        let abstains = view.abstains;
        let doubtful = if abstains { doubtful(disk) } else { LogIndex::ZERO };
        Ok(Recovered { log, hard, base, abstains, doubtful })
    }

    /// The number of durable entries that the pending batch does not overwrite.
    pub(crate) fn untouched(&self, member: usize) -> usize {
        let replica = &self.members[member];
        let replaced =
            replica.pending_batch.as_ref().and_then(|pending_batch| pending_batch.entries.as_ref());
        replaced.map_or(replica.durable.len(), |(first, _)| replica.durable.len().min(*first))
    }

    pub(crate) fn boot(&mut self, member: usize, recovered: Recovered, clean: bool) {
        let untouched = self.untouched(member);
        let replica = &mut self.members[member];
        let Recovered { log, hard, base, abstains, doubtful } = recovered;
        replica.may_have_lost = replica.damage.map_or(Default::default(), |damage| {
            let unknown = LogIndex(quorate_wal::UNKNOWN_LAST_INDEX);
            let end = if damage.in_last_seal { unknown } else { replica.longest_written() };
            (hard.term, end.max(replica.may_have_lost.1))
        });
        replica.damage = replica.damage.map(Damage::after_start);
        replica.doubtful = replica.doubtful.max(doubtful);
        let common = common_prefix(&replica.durable, &log);
        if abstains && common < untouched {
            replica.lost.push(replica.durable[..untouched].to_vec());
        }
        replica.unsubmitted = None;
        if clean {
            replica.durable.clone_from(&log);
            replica.durable_hard = hard;
        } else {
            // Some recovered entries may be only in the page cache. Keep those known to be durable.
            replica.durable.truncate(common);
            // The other entries reach the disk together with the next batch.
            replica.unsubmitted = (common < log.len()).then_some(common);
        }
        replica.running = true;
        replica.pending_batch = None;
        replica.state = State {
            term: hard.term,
            vote: hard.vote,
            base,
            last_index: LogIndex(log.len() as u64),
            abstains,
            ..State::default()
        };
        replica.log = log;
    }

    /// Notes a completed batch. `clean` means that the log's files hold nothing unsynced.
    pub(crate) fn completed(&mut self, member: usize, token: u64, clean: bool) {
        let replica = &mut self.members[member];
        let pending_batch = replica.pending_batch.take().expect("what completes was submitted");
        assert_eq!(pending_batch.token, token, "one batch is under way at a time");
        if !clean {
            // These entries become durable with the later batch that syncs them.
            if let Some((first, _)) = pending_batch.entries {
                replica.changed_after(first);
            }
            return;
        }
        if let Some((first, entries)) = pending_batch.entries {
            replica.durable.truncate(first);
            replica.durable.extend(entries);
        }
        replica.durable_hard = pending_batch.hard;
    }

    /// Brings a member's shadow up to date, and says what changed.
    pub(crate) fn update<'a>(
        &mut self,
        step: &Step,
        node: &'a MemberNode,
    ) -> Result<Change<'a>, Breach> {
        let member = step.node.index();
        let view = node.member.view();
        let booted = matches!(step.cause, Cause::Boot { .. });
        let (before, group_before) = (self.members[member].state, self.members[member].group());
        let after = State::of(&node.member);
        let first_changed =
            if booted { node.activity.changed_from } else { self.follow(member, node, &view)? };
        let replica = &mut self.members[member];
        replica.state = after;
        if let Some(batch) = node.activity.submitted {
            replica.submitted(batch.0);
        }
        Ok(Change {
            member,
            before,
            after,
            group_before,
            group: replica.group(),
            configuration: view.configuration,
            snapshot: view.snapshot,
            progress: view.progress,
            activity: &node.activity,
            store: StoreState::of(node.member.store()),
            cluster: node.member.cluster_state(),
            first_changed,
            booted,
        })
    }

    /// Follows what a step did to a member's log, and returns the first entry that changed.
    fn follow(
        &mut self,
        member: usize,
        node: &MemberNode,
        view: &ProtocolView<'_>,
    ) -> Result<Option<LogIndex>, Breach> {
        let ShadowCluster { members, groups, committed, .. } = self;
        let replica = &mut members[member];
        let mut first_changed = node.activity.changed_from;
        if view.log.base() > replica.state.base && !update_checks::has_base(&replica.log, view) {
            let prefix = update_checks::replaced_entries(committed, replica.node, view)?;
            let kept = common_prefix(&replica.log, prefix);
            replica.log.truncate(kept);
            replica.log.extend_from_slice(&prefix[kept..]);
            replica.changed_after(kept);
            extend(&mut replica.log, groups, member, &node.member)?;
            first_changed = Some(LogIndex(kept as u64 + 1));
        } else if let Some(first) = first_changed {
            let kept = first.previous().0 as usize;
            replica.log.truncate(kept);
            extend(&mut replica.log, groups, member, &node.member)?;
            replica.changed_after(kept);
        }
        Ok(first_changed)
    }

    /// Records the step's commits and responses, once all invariants have passed.
    pub(crate) fn record_committed(&mut self, change: &Change<'_>) {
        let replica = &self.members[change.member];
        self.elections += u64::from(change.became(Role::Leader));
        let known = self.committed.len();
        let commit = change.after.commit.0 as usize;
        if commit > known {
            self.committed.extend_from_slice(&replica.log[known..commit]);
            self.committed_by = change.decided_by(&self.groups);
        }
        for answer in &change.activity.answers {
            self.acknowledged = self.acknowledged.max(answer.applied);
        }
    }
}

/// Appends a slot for each of the member's entries that `log` lacks.
fn extend(log: &mut Vec<Slot>, groups: &mut Groups, member: usize, source: &Member) -> Checked {
    let last = source.view().log.last_index();
    for index in (log.len() as u64 + 1..=last.0).map(LogIndex) {
        let entry = source.entry(index).expect("the log has all entries to its end");
        let mut group = log.last().map_or(GroupId::default(), |slot| slot.group);
        if entry.kind == EntryKind::Change {
            let next = groups.get(group).group.changed_by(&entry.payload);
            let next = next.ok_or_else(|| update_checks::impossible_change(member, index))?;
            group = groups.enter(index, next);
        }
        let mut digest = DigestHasher::new();
        entry.kind.hash(&mut digest);
        digest.write(&entry.payload);
        let entry = Entry { term: entry.term, digest: digest.finish() };
        log.push(Slot::after(log, entry, group));
    }
    Ok(())
}
