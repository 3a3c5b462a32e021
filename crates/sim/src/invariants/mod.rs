//! The invariants that must hold at every step, one file for each.
//!
//! The invariants see everything: each member's protocol state, what it told the world in the step, and
//! what is really on its disk. They look only at what the step changed, so that they cost a few per cent;
//! full scans come at the end of a run. The invariants that hold for every Raft are in
//! [`consensus`](crate::consensus), which judges other implementations as well. The invariants here need
//! knowledge of quorate's own members.
//!
//! | # | invariant | file |
//! | --- | --- | --- |
//! | 1 | ElectionSafety | `consensus/election_safety` |
//! | 2 | LeaderAppendOnly | `consensus/leader_append_only` |
//! | 3 | LogMatching | `consensus/log_matching` |
//! | 4 | LeaderCompleteness | `consensus/leader_completeness` |
//! | 5 | StateMachineSafety | `consensus/state_machine_safety` |
//! | 6 | CommittedAppendOnly | `consensus/committed_append_only` |
//! | 7 | MonotonicTermAndVote | `consensus/monotonic_term_and_vote` |
//! | 8 | MonotonicMatch | `monotonic_match` |
//! | 9 | QuorumLog | `quorum_log` |
//! | 10 | MoreUpToDate | `more_up_to_date` |
//! | 11 | MonotonicLog | `consensus/monotonic_log` |
//! | 12 | MessageTerm | `message_term` |
//! | 13 | CommitCurrentTerm | `consensus/commit_current_term` |
//! | 14 | CommittedIsDurable | `committed_is_durable` |
//! | 15 | CandidateTermNotInLog | `candidate_term_not_in_log` |
//! | 16 | ConfigurationFromLog | `configuration_from_log` |
//! | 17 | OnePendingConfiguration | `one_pending_configuration` |
//! | 18 | NoDisjointQuorums | `no_disjoint_quorums` |
//! | 19 | ReadSafety | `read_safety` |
//! | 20 | LeaseExclusion | `lease_exclusion` |
//! | 21 | SnapshotConsistent | `snapshot_consistent` |
//! | 22 | AcknowledgedIsDurable | `acknowledged_is_durable` |
//! | 23 | StoresAgree | `stores_agree` |
//! | 24 | RevisionMonotonic | `revision_monotonic` |
//! | 25 | NoEarlyExpiry | `no_early_expiry` |
//! | 26 | WatchPrefix | `watch_prefix` |
//! | — | AsDocumented | `as_documented` |
//! | — | AttachedKeys | `attached_keys` |
//! | — | BoundedSteps | `bounded_steps` |
//! | — | ComesBack | `restart` |
//! | — | FindsRot | `finds_rot` |
//! | — | FreshIds | `fresh_ids` |
//! | — | KeepsHistory | `keeps_history` |
//! | — | KeepsQuorum | `keeps_quorum` |
//! | — | PlaceKept | `place_kept` |
//! | — | PromotedInStep | `promoted_in_step` |
//! | — | ReadsConfirmed | `reads_confirmed` |
//! | — | Refusals | `nodes/refusals` |
//! | — | RefusesLostDisk | `lost_disk` |
//! | — | RepairsAlone | `repairs_alone` |
//! | — | RotRepaired | `rot_repaired` |
//! | — | Specification | `specification` |
//! | — | StartsAgain | `starts_again` |
//! | — | StepsDown | `steps_down` |
//! | — | StopsForItsDisk | `stops_for_its_disk` |
//! | — | WithinLimits | `within_limits` |
//!
//! `docs/internals/specification.md` says by these numbers which of them the models hold as well.
//! `drills` shows them starts that the run itself does not have.

mod acknowledged_is_durable;
mod as_documented;
mod attached_keys;
mod books;
mod bounded_steps;
mod candidate_term_not_in_log;
mod committed_is_durable;
mod configuration_from_log;
mod damage;
mod drills;
mod finds_rot;
mod forgotten_votes;
mod fresh_ids;
mod group;
mod keeps_history;
mod keeps_quorum;
mod lease_exclusion;
mod lost_disk;
mod message_term;
mod monotonic_match;
mod more_up_to_date;
mod no_disjoint_quorums;
mod no_early_expiry;
mod one_pending_configuration;
pub(crate) mod place_kept;
mod promoted_in_step;
mod quorum_log;
mod read_safety;
mod reads_confirmed;
mod repairs_alone;
mod restart;
mod revision_monotonic;
mod rot_repaired;
mod snapshot_consistent;
pub(crate) mod specification;
mod starts_again;
mod steps_down;
mod stops_for_its_disk;
mod stores_agree;
mod watch_prefix;
mod within_limits;

#[cfg(test)]
mod tests;

use std::sync::Arc;

use bytes::Bytes;
use quorate_member::Time;
use quorate_mvcc::{RangeRequest, Reader, Revision};
use quorate_raft::{Configuration, LogIndex, Role, Term};
use quorate_vfs::MemDisk;

use crate::consensus::{
    Judge, Violation, commit_current_term, committed_append_only, election_safety, ensure,
    leader_append_only, leader_completeness, log_matching, monotonic_log, monotonic_term_and_vote,
    state_machine_safety,
};
use crate::engine::{Cause, NodeId, NoiseSeed, Step, View};
use crate::nodes::{ClusterNode, ClusterWorld, log_is_durable, refusals, rot_to_repair, settings};

use crate::schedule::Schedule;
use books::{Books, Change, Recovered, ballot};

/// The names of all invariants, and the statement of each.
const STATEMENTS: &[(&str, &str)] = &[
    (election_safety::NAME, "at most one leader a term"),
    (lost_disk::NAME, "a member that has run before refuses an empty disk, and another member's"),
    (leader_append_only::NAME, "a leader never truncates or overwrites its log"),
    (log_matching::NAME, "equal index and term imply equal prefixes"),
    (leader_completeness::NAME, "what was committed in a term is in every leader of a later term"),
    (state_machine_safety::NAME, "committed prefixes agree across members and time"),
    (committed_append_only::NAME, "a committed log never shrinks and is never overwritten"),
    (
        monotonic_term_and_vote::NAME,
        "the term never goes back and the vote is given once a term, across crashes",
    ),
    (
        monotonic_match::NAME,
        "a match index never goes back in a term, lies below next, and its entries are on the \
         follower's disk",
    ),
    (
        quorum_log::NAME,
        "if a member knows an entry to be committed, every quorum of its group has a member with \
         that entry",
    ),
    (
        more_up_to_date::NAME,
        "a candidate that gets a vote has every entry that the voter knows to be committed",
    ),
    (monotonic_log::NAME, "terms in a log never decrease and never exceed the member's term"),
    (message_term::NAME, "the term of a message or an answer is on its sender's disk"),
    (commit_current_term::NAME, "a leader commits by counting only up to an entry of its own term"),
    (
        committed_is_durable::NAME,
        "what is committed is on the disks of a quorum of the group in force",
    ),
    (
        candidate_term_not_in_log::NAME,
        "no log holds an entry of the term of a candidate that may still win",
    ),
    (
        configuration_from_log::NAME,
        "the group in force is the latest one in the log, else the snapshot's",
    ),
    (
        one_pending_configuration::NAME,
        "a leader changes the group only when the change before and an entry of its own term are \
         committed, and no two quorums before and after can do without each other",
    ),
    (promoted_in_step::NAME, "a learner becomes a voter only when it has most of the leader's log"),
    (
        no_disjoint_quorums::NAME,
        "the quorums that could elect any two members have a voter in common",
    ),
    (read_safety::NAME, "a linearizable read sees all that was acknowledged before it began"),
    (
        reads_confirmed::NAME,
        "a leader gives a read index only when a quorum has confirmed its leadership since the question came",
    ),
    (fresh_ids::NAME, "a restarted member asks nothing under a number that it has used before"),
    (keeps_quorum::NAME, "a leader removes no live voter without which it has no quorum"),
    (lease_exclusion::NAME, "while a lease is valid, nobody leads in a later term"),
    (
        snapshot_consistent::NAME,
        "a snapshot has index, term, group and contents of the committed log there",
    ),
    (
        acknowledged_is_durable::NAME,
        "entries that an answer to a client reflects are on the disks of a quorum, and a member \
         still has its durable entries after a crash",
    ),
    (stores_agree::NAME, "members that applied the same entries hold the same store"),
    (
        revision_monotonic::NAME,
        "at one member neither revision nor term ever goes back; what it applied is on its disk",
    ),
    (
        no_early_expiry::NAME,
        "no lease ends by time before all of its time has passed since its last renewal",
    ),
    (
        watch_prefix::NAME,
        "each watcher was told exactly the changes that it asked for, in order, up to where it is",
    ),
    (
        restart::NAME,
        "a member that is at rest would be after a restart what it is now, and keeps no file that \
         it would remove then",
    ),
    (
        as_documented::NAME,
        "users, roles, tokens, alarms and members are what etcd's rules make of the committed log, and \
         so is what those are told who change them",
    ),
    (attached_keys::NAME, "a lease has exactly the keys that are attached to it"),
    (
        place_kept::NAME,
        "a client keeps its lock or its place in the queue unless its lease ends or a range with its key is deleted",
    ),
    (
        finds_rot::NAME,
        "a member's next search finds whatever has rotted in its log or its snapshots' files",
    ),
    (
        repairs_alone::NAME,
        "a member without others sets a flipped bit right, and brings back a record whose value its log has",
    ),
    (
        keeps_history::NAME,
        "members compact unasked only what is older than the history that they are to keep",
    ),
    (
        rot_repaired::NAME,
        "nothing is left of rot on the disk of a member that has looked for it since",
    ),
    (specification::NAME, "every event of a member is a step of the specification"),
    (
        starts_again::NAME,
        "a member starts from whatever crashes, losses of power and failed operations leave on its \
         disk; it refuses nothing but damage to its log",
    ),
    (
        steps_down::NAME,
        "a leader that no quorum answers leads no longer than two election timeouts",
    ),
    (
        stops_for_its_disk::NAME,
        "a member stops only because its disk failed or is damaged, never because it asked for what \
         cannot be done",
    ),
    (
        refusals::NAME,
        "a member answers in time; it refuses what etcd refuses, and nothing else without a reason",
    ),
    (
        bounded_steps::NAME,
        "the work of a step depends on its limit, not on the size of a store or a backlog",
    ),
    (within_limits::NAME, "a leader keeps to the limits on entries that are under way"),
];

/// The statement of an invariant, in one sentence.
pub(crate) fn statement(invariant: &str) -> &'static str {
    let found = STATEMENTS.iter().find(|(name, _)| *name == invariant);
    found.map(|(_, statement)| *statement).expect("every invariant has its statement")
}

/// All invariants of a cluster, and the books that they read.
#[derive(Debug)]
pub(crate) struct Invariants {
    books: Books,
    consensus: Judge,
    monotonic_match: monotonic_match::MonotonicMatch,
    configuration_from_log: configuration_from_log::ConfigurationFromLog,
    no_disjoint_quorums: no_disjoint_quorums::NoDisjointQuorums,
    lease_exclusion: lease_exclusion::LeaseExclusion,
    stores_agree: stores_agree::StoresAgree,
    revision_monotonic: revision_monotonic::RevisionMonotonic,
    no_early_expiry: no_early_expiry::NoEarlyExpiry,
    keeps_history: keeps_history::KeepsHistory,
    steps_down: steps_down::StepsDown,
    watch_prefix: watch_prefix::WatchPrefix,
    as_documented: as_documented::AsDocumented,
    specification: specification::Specification,
    within_limits: within_limits::WithinLimits,
    bounded_steps: bounded_steps::BoundedSteps,
    reads_confirmed: reads_confirmed::ReadsConfirmed,
    fresh_ids: fresh_ids::FreshIds,
    attached_keys: attached_keys::AttachedKeys,
    renewed_logs: rot_repaired::RenewedLogs,
    drills: drills::Drills,
    lost_disk: lost_disk::LostDisk,
    schedule: Arc<Schedule>,
}

impl Invariants {
    pub(crate) fn new(schedule: Arc<Schedule>) -> Invariants {
        let members = schedule.cluster.member_nodes() as usize;
        let has_watchers = !(schedule.watchers.is_empty() && schedule.lockers.is_empty());
        let token_ttl = schedule.cluster.token_ttl().as_nanos();
        let (limits, seed) = (schedule.cluster.limits.clone(), NoiseSeed(schedule.noise_seed.0));
        Invariants {
            books: Books::new(members),
            consensus: Judge::new(members),
            monotonic_match: monotonic_match::MonotonicMatch::new(members),
            configuration_from_log: configuration_from_log::ConfigurationFromLog::new(members),
            no_disjoint_quorums: no_disjoint_quorums::NoDisjointQuorums::default(),
            lease_exclusion: lease_exclusion::LeaseExclusion::default(),
            stores_agree: stores_agree::StoresAgree::default(),
            revision_monotonic: revision_monotonic::RevisionMonotonic::new(members),
            no_early_expiry: no_early_expiry::NoEarlyExpiry::default(),
            keeps_history: keeps_history::KeepsHistory::new(schedule.history_kept()),
            steps_down: steps_down::StepsDown::new(members),
            watch_prefix: watch_prefix::WatchPrefix::new(has_watchers),
            as_documented: as_documented::AsDocumented::new(members, token_ttl),
            specification: specification::Specification::default(),
            within_limits: within_limits::WithinLimits::new(members, limits),
            reads_confirmed: reads_confirmed::ReadsConfirmed::new(members),
            bounded_steps: bounded_steps::BoundedSteps::new(&schedule),
            fresh_ids: fresh_ids::FreshIds::default(),
            attached_keys: attached_keys::AttachedKeys::new(members),
            renewed_logs: rot_repaired::RenewedLogs::new(members),
            drills: drills::Drills::new(members, schedule.phases.drills, seed),
            lost_disk: lost_disk::LostDisk::new(seed),
            schedule,
        }
    }

    /// Entries committed so far.
    pub(crate) fn commits(&self) -> u64 {
        self.books.committed.len() as u64
    }

    /// Elections won so far.
    pub(crate) fn elections(&self) -> u64 {
        self.consensus.elections()
    }

    /// The last entry that any client was told of.
    pub(crate) fn acknowledged(&self) -> LogIndex {
        self.books.acknowledged
    }

    /// The compaction that members may have made by themselves since the last look.
    pub(crate) fn take_own_compaction(&mut self) -> Option<Revision> {
        self.keeps_history.take_by_itself()
    }

    /// Whether a member's machine may be replaced by one with an empty disk without harm.
    pub(crate) fn may_replace(&self, member: NodeId) -> bool {
        self.books.may_replace(member.index())
    }

    /// Whether all other members are still able to decide if these members stay away, before and after
    /// some members have left.
    pub(crate) fn can_do_without(&self, absent: &[NodeId], leaving: &[NodeId]) -> bool {
        let set = |nodes: &[NodeId]| nodes.iter().map(|node| node.index()).collect();
        self.books.can_do_without(set(absent), set(leaving))
    }

    /// Whether other members can make up for what damage to a member's disk destroys, also in the group that
    /// the operator has `asked` for.
    pub(crate) fn may_damage(&self, member: NodeId, asked: Option<&Configuration>) -> bool {
        let does_without = |next| self.books.has_sound_quorum(group::Group::of(next), Some(member));
        self.books.may_damage(member.index()) && asked.is_none_or(does_without)
    }

    /// Whether a group could make up for the damage that there is.
    pub(crate) fn may_change_to(&self, next: &Configuration) -> bool {
        self.books.has_sound_quorum(group::Group::of(next), None)
    }

    /// A member refuses to start.
    pub(crate) fn refused(
        &self,
        member: NodeId,
        reason: &str,
        disk: &MemDisk,
    ) -> Result<(), Violation> {
        starts_again::check(&self.books, member.index(), reason, disk)
    }

    /// Looks at what a step of a member changed.
    pub(crate) fn observe(
        &mut self,
        step: &Step,
        view: &View<'_, impl ClusterWorld>,
    ) -> Result<(), Violation> {
        let member = step.node.index();
        let is_gone = matches!(step.cause, Cause::Crash | Cause::PowerLoss | Cause::Halt);
        if is_gone || matches!(step.cause, Cause::Replaced | Cause::Damage(_)) {
            self.specification.check(step, None, group::Group::default())?;
        }
        if is_gone {
            self.books.crash(member);
            return self.check_who_is_left();
        }
        if step.cause == Cause::Replaced {
            forgotten_votes::check(&self.books, member)?;
            self.consensus.forget(step.node);
            self.monotonic_match.forget(member);
            self.revision_monotonic.forget(member);
            self.books.replace(member);
            return self.check_who_is_left();
        }
        if let Cause::Damage(files) = step.cause {
            self.books.damage(member, files);
            return Ok(());
        }
        let Some(ClusterNode::Member(node)) = view.node(step.node) else {
            assert!(crate::nodes::is_boot(step), "a member that handled something runs");
            // The member did not start, and is as it was.
            return Ok(());
        };
        let disk = view.disk(step.node).expect("a member has a disk");
        if let Some(reason) = &node.activity.halted {
            stops_for_its_disk::check(&self.books, member, reason)?;
        }
        match step.cause {
            Cause::Boot { .. } => {
                starts_again::check_snapshots(&self.books, member, &node.activity.unreadable)?;
                let recovered = self.books.recovered(member, &node.member, disk)?;
                check_recovery(&self.books, member, &recovered)?;
                if node.activity.repaired_log {
                    starts_again::check_repairs(member, disk)?;
                }
                self.books.boot(member, recovered, log_is_durable(disk));
            }
            // The entries of a failed batch may be on the disk or not, like those that a crash cuts off.
            Cause::Disk { .. } if node.activity.batch_failed => {}
            Cause::Disk { token } => self.books.completed(member, token, log_is_durable(disk)),
            _ => {}
        }
        self.books.note_repairs(member, node, disk)?;
        let change = self.books.update(step, node)?;
        self.check(&change)?;
        self.within_limits.check(step.cause, &change, node.member.view().log)?;
        self.no_early_expiry.check(
            step.time,
            &change,
            |index| node.member.entry(index).map(|entry| &entry.payload[..]),
            |id| node.member.store().leases().get(id).copied(),
        )?;
        self.keeps_history.check(step.time, &change)?;
        self.lease_exclusion
            .check(&change, self.books.pages.len(), |member| lease_of(member, view))?;
        self.watch_prefix.check(member, node, disk, change.booted)?;
        self.as_documented.check(&change, &self.books, &node.member, disk)?;
        let (health, store) = (node.member.health(), node.member.store());
        let rotten = node.member.log_damage().map(|rot| &rot.segment);
        self.renewed_logs.check(member, health.logs_damaged, rotten)?;
        if !store.is_in_long_write() && self.attached_keys.is_due(member, health.found) {
            attached_keys::check(step.node, store, store.reader(disk))?;
        }
        if change.restored() {
            let others = stores(view).filter(|(other, _)| *other != step.node);
            snapshot_consistent::check_store(member, store.reader(disk), others)?;
        }
        let groups = &self.books.groups;
        let group = groups.get(change.group).group;
        let both = [groups.get(change.group_before).group, group];
        if change.group != change.group_before {
            let heard = self.steps_down.heard(member, node.patience());
            keeps_quorum::check(&change, both, self.reads_confirmed.live(member), heard)?;
        }
        self.steps_down.check(step.cause, &change, group, node.patience())?;
        self.reads_confirmed.check(&change, both)?;
        let group = groups.get(change.decided_by(groups)).group;
        self.books.record_committed(&change);
        // The specification comes last, so that a mistake is reported under the name of the invariant
        // that it breaks, if there is one.
        self.specification.check(step, Some(node), group)?;
        self.bounded_steps.check(member, node)?;
        if self.drills.is_due(&change, matches!(step.cause, Cause::Disk { .. })) {
            let config = settings::config(&self.schedule, step.node, false, 1 << 32);
            self.drills.hold(&mut self.books, step.node, &config, disk)?;
        }
        if matches!(step.cause, Cause::Disk { .. })
            && node.activity.halted.is_none()
            && self.books.pages[member].damage.is_none()
        {
            self.lost_disk.check(&self.schedule, &node.member, disk)?;
        }
        Ok(())
    }

    /// A member is gone, and with it the state that it had in memory alone.
    fn check_who_is_left(&mut self) -> Result<(), Violation> {
        quorum_log::check_all(&self.books)?;
        self.no_disjoint_quorums.check(&self.books)
    }

    fn check(&mut self, change: &Change<'_>) -> Result<(), Violation> {
        let books = &self.books;
        message_term::check(change, books)?;
        if !change.is_quiet() {
            self.consensus.check(&change.of_consensus(books), &books.committed)?;
        }
        if change.first_changed.is_some() {
            candidate_term_not_in_log::check(change, books)?;
        }
        more_up_to_date::check(change, books)?;
        self.monotonic_match.check(change, books)?;
        if change.commit_advanced() {
            committed_is_durable::check(change, books)?;
        }
        self.configuration_from_log.check(change, books)?;
        one_pending_configuration::check(change, books)?;
        promoted_in_step::check(change, books)?;
        snapshot_consistent::check(change, books)?;
        if change.booted || change.truncated() {
            quorum_log::check_all(books)?;
        } else if change.commit_advanced() || change.group != change.group_before {
            quorum_log::check(books, change.member)?;
        }
        if change.booted || change.first_changed.is_some() {
            self.no_disjoint_quorums.check(books)?;
        }
        self.stores_agree.check(change)?;
        read_safety::check(change)?;
        self.fresh_ids.check(change)?;
        acknowledged_is_durable::check(change, books)?;
        self.revision_monotonic.check(change, books)
    }

    /// Looks at a cluster that has come to rest: starts a copy of each member beside it whose disk is sound. One
    /// of the copies, by `chance`, also has to find rot.
    pub(crate) fn at_rest(
        &self,
        view: &View<'_, impl ClusterWorld>,
        chance: u64,
    ) -> Result<(), Violation> {
        let sound = self.books.pages.iter().filter(|page| page.damage.is_none());
        let sound: Vec<NodeId> = sound.map(|page| page.node).collect();
        let searching = (chance % sound.len().max(1) as u64) as usize;
        sound.into_iter().enumerate().try_for_each(|(place, node)| {
            let chance = (place == searching).then_some(chance);
            restart::check(&self.schedule, node, view, &self.stores_agree, chance)
        })
    }

    /// Runs the full scans at the end of a run.
    pub(crate) fn at_end(&self, view: &View<'_, impl ClusterWorld>) -> Result<(), Violation> {
        let logs: Vec<_> = self.books.pages.iter().map(|page| (page.node, &page.log[..])).collect();
        log_matching::check_fully(&logs)?;
        for (node, state) in view.running() {
            if let (ClusterNode::Member(member), Some(disk)) = (state, view.disk(node)) {
                let left = rot_to_repair(&member.member, disk).next();
                rot_repaired::check(&self.books, node.index(), left)?;
                starts_again::check_set_aside(&self.books, node.index(), disk)?;
                let store = member.member.store();
                attached_keys::check(node, store, store.reader(disk))?;
            }
        }
        stores_agree::check_fully(view)
    }
}

/// Compares what a member has recovered with what was on its disk.
fn check_recovery(books: &Books, member: usize, recovered: &Recovered) -> Result<(), Violation> {
    acknowledged_is_durable::check_recovery(books, member, recovered)?;
    let page = &books.pages[member];
    monotonic_term_and_vote::check_recovery(
        page.node,
        ballot(page.durable_hard),
        ballot(recovered.hard),
    )
}

/// Whether two members show different histories of their stores at the same revision.
pub(crate) fn do_stores_differ(view: &View<'_, impl ClusterWorld>) -> bool {
    stores_agree::check_fully(view).is_err()
}

/// A read of every key that there is.
pub(crate) fn every_key() -> RangeRequest {
    let (key, range_end) = (Bytes::from_static(b"\0"), Bytes::from_static(b"\0"));
    RangeRequest { key, range_end, ..RangeRequest::default() }
}

/// The stores of all members that run.
fn stores<'a, S: ClusterWorld>(view: &View<'a, S>) -> impl Iterator<Item = (NodeId, Reader<'a>)> {
    view.running().filter_map(|(node, state)| match state {
        ClusterNode::Member(member) => {
            let disk = view.disk(node).expect("a member has a disk");
            Some((node, member.member.store().reader(disk)))
        }
        _ => None,
    })
}

/// The term in which a running member holds a lease by its own clock now.
fn lease_of(member: usize, view: &View<'_, impl ClusterWorld>) -> Option<Term> {
    let node = NodeId(member as u32);
    let Some(ClusterNode::Member(state)) = view.node(node) else { return None };
    let now = Time(view.local_time(node).as_nanos());
    state.member.holds_lease(now).then(|| state.member.view().term)
}

/// Whether a member leads, by its role in the books.
fn is_leader(role: Role) -> bool {
    role == Role::Leader
}
