//! The fault model: which faults may strike, and when.
//!
//! Faults of the network, of clocks and of processes, losses of power and failed disk operations
//! strike whenever the schedule says. Three kinds are limited here, since no protocol survives them
//! in every state: damage to durable data, the replacement of a disk, and members that stay down.
//! [`exposed`](quorate_oracle::disk_layout::exposed) finds the bytes of a file that may rot.
//!
//! A member counts as damaged until its disk has no rotten byte in use, and no mark of
//! doubt. A cluster is sure to recover while the other members are a quorum. At rest all logs but
//! one may be damaged: a member in doubt can then tell that the intact log has what it lost. While
//! logs grow it often cannot, since it may have committed an entry with another damaged member.
//! Most runs stay within that limit. The [others](QuorumDamage) have none.
//!
//! No run leaves a log with the bytes of a crash before an acknowledged write, which no reader could
//! notice. So damage spares the last batch as far as it would look torn, and a write to the log is
//! misdirected only if another one follows, whose seal then stays intact.
//!
//! A replaced machine gets its old id, where a server would draw a new one. So the simulator drops
//! a peer's answer that the machine has run before, and delivers messages of an id that was added
//! again.
//!
//! What these limits leave out is tested elsewhere. Recovery drills start from damaged copies of
//! disks, the log's tests try every small damage, and `refuses_lost_disk` starts a copy of a member
//! with an empty disk, which must refuse to take part.

use std::collections::BTreeMap;

use quorate_engine::{Fault, FileKind, Nanos, NodeId};
use quorate_oracle::consensus::Slot;
use quorate_oracle::consensus::quorum::{Group, Members};
use quorate_raft::{Configuration, LogIndex, Role};

use super::shadow_logs::{
    FOUNDING_INDEX, GroupInForce, QuorumDamage, ShadowCluster, ShadowMember, last_of,
};
use crate::check_exceptions::Exception;
use crate::schedule::{Phases, PlannedChange, Schedule};

/// A leader cannot distinguish a shorter clock jump from the passing of time.
const MIN_NOTICED_JUMP_NS: i64 = 1_100_000_000;

/// By how much leases may end early: the sum of the forward jumps that no leader can notice.
pub(crate) fn unnoticed_jumps(schedule: &Schedule) -> Nanos {
    let mut by_node = BTreeMap::<NodeId, Vec<Jump>>::new();
    for scheduled in &schedule.faults {
        if let Fault::ClockJump { node, by } = scheduled.fault {
            let jump = Jump { at_ns: scheduled.at.as_nanos(), by_ns: by.as_nanos() };
            by_node.entry(node).or_default().push(jump);
        }
    }
    Nanos::from_nanos(by_node.into_values().map(most_unnoticed_ns).sum())
}

#[derive(Clone, Copy)]
struct Jump {
    at_ns: u64,
    by_ns: i64,
}

/// A member sees only the sum of the jumps between two readings of its clock. So a long one back and
/// a long one forward can be a short one, and this takes the worst way to group them.
fn most_unnoticed_ns(mut jumps: Vec<Jump>) -> u64 {
    jumps.sort_by_key(|jump| jump.at_ns);
    let mut most_before = vec![0];
    for end in 0..jumps.len() {
        let with_group_from = |start: usize| {
            let sum: i128 = jumps[start..=end].iter().map(|it| i128::from(it.by_ns)).sum();
            let seen = sum + i128::from(jumps[end].at_ns - jumps[start].at_ns);
            let is_unnoticed = sum > 0 && seen < MIN_NOTICED_JUMP_NS.into();
            most_before[start] + if is_unnoticed { sum as u64 } else { 0 }
        };
        let most = (0..=end).map(with_group_from).max().unwrap_or_default();
        most_before.push(most);
    }
    most_before[jumps.len()]
}

impl ShadowCluster {
    /// Whether a fault may damage a member's files. `asked` is the operator's pending configuration,
    /// and `at_rest` has the absent members once no scheduled fault strikes any more.
    pub(crate) fn may_damage_now(
        &self,
        node: NodeId,
        files: FileKind,
        asked: Option<&Configuration>,
        at_rest: Option<&[NodeId]>,
    ) -> bool {
        let is_repairable = self.may_damage(node.index())
            && asked.is_none_or(|next| self.has_sound_quorum(next, Some(node)))
            || at_rest.is_some_and(|absent| {
                asked.is_none() && self.may_damage_at_rest(node.index(), files, absent)
            });
        is_repairable || self.may_damage_a_quorum()
    }

    /// Decides on a fault after which the cluster may be beyond repair.
    fn may_damage_a_quorum(&self) -> bool {
        let is_left_out = self.quorum_damage.get() == QuorumDamage::LeftOut;
        if !is_left_out {
            self.quorum_damage.set(QuorumDamage::Done);
        }
        !self.exceptions.allow(Exception::DamageLeftOut, is_left_out)
    }

    /// Whether a member has no peer. One counts until the member knows that its removal is committed.
    pub(crate) fn is_alone(&self, member: usize) -> bool {
        self.possible_groups(&self.members[member]).all(|group| group.is_only(member))
    }

    pub(crate) fn has_damaged_a_quorum(&self) -> bool {
        self.quorum_damage.get() == QuorumDamage::Done
    }

    /// Whether the operator may ask for a group. One that depends on a damaged disk does as much
    /// harm as damage to its quorum.
    pub(crate) fn may_change_to(&self, group: &Configuration) -> bool {
        self.has_sound_quorum(group, None) || self.may_damage_a_quorum()
    }

    /// Whether the other members can repair a member's disk: they have committed something, and
    /// those with sound disks are a quorum.
    pub(super) fn may_damage(&self, member: usize) -> bool {
        let sound = self.members_where(|it| it.node.index() != member && it.damage.is_none());
        !self.committed.is_empty() && self.is_quorum_everywhere(sound, Members::default())
    }

    /// Whether the damaged members would all vote for a member with an intact log. They are down,
    /// have had just the committed entries, and keep the last seal that says so.
    pub(super) fn may_damage_at_rest(
        &self,
        member: usize,
        files: FileKind,
        absent: &[NodeId],
    ) -> bool {
        let is_settled = |it: &ShadowMember| !it.is_writing() && it.durable == self.committed;
        let is_victim = |it: &&ShadowMember| it.node.index() == member || it.damage.is_some();
        let knows_its_loss = |it: &ShadowMember| {
            let damage = it.damage.unwrap_or_default();
            !it.running
                && is_settled(it)
                && !damage.in_last_seal
                && !damage.in_store
                && !it.abstains()
        };
        let group = self.groups.get(self.committed_group()).group;
        // A victim that has lost the entry which added this member might think itself alone.
        let may_lead = |it: &ShadowMember| {
            !is_victim(&it)
                && is_settled(it)
                && !absent.contains(&it.node)
                && group.electorate().contains(it.node.index())
                && self.groups.all().all(|past| past.group.contains(it.node.index()))
        };
        let present = self.members_where(|it| !absent.contains(&it.node));
        matches!(files, FileKind::Log | FileKind::LogEnd)
            && self.members.iter().filter(is_victim).all(knows_its_loss)
            && self.members.iter().any(may_lead)
            && self.is_quorum_everywhere(present, Members::default())
    }

    /// Whether the members with sound disks are a quorum of a group, without the member `but`.
    fn has_sound_quorum(&self, group: &Configuration, but: Option<NodeId>) -> bool {
        let sound = self.members_where(|it| it.damage.is_none() && Some(it.node) != but);
        Group::of(group).has_quorum(sound)
    }

    pub(crate) fn may_strike_at_rest(&self, fault: &Fault, absent: &[NodeId]) -> bool {
        let nodes = fault.nodes();
        let is_repaired_by_one = matches!(fault, Fault::BitRot { node, files, .. } if self.may_damage_at_rest(node.index(), *files, absent));
        let is_fatal = fault.destroys()
            && !is_repaired_by_one
            && !self.can_do_without(&[absent, &nodes].concat(), &[]);
        !nodes.iter().any(|node| absent.contains(node)) && (!is_fatal || self.may_damage_a_quorum())
    }

    /// The members that stay down after the faults: those that the schedule names, unless a quorum
    /// or one of the operator's `planned` changes needs them.
    pub(crate) fn absent(&self, phases: &Phases, planned: &[PlannedChange]) -> Vec<NodeId> {
        let down = self.members.iter().filter(|replica| phases.stay_down && !replica.running);
        let down = Vec::from_iter(down.map(|replica| replica.node));
        let others = phases.absent.iter().filter(|node| !down.contains(node));
        let mut absent = Vec::new();
        for node in down.iter().chain(others).take(phases.absent.len()) {
            absent.push(*node);
            if self.needs_any(&absent, planned) {
                absent.pop();
            }
        }
        absent
    }

    /// Whether a quorum or one of the operator's `planned` changes needs any of these members.
    pub(crate) fn needs_any(&self, nodes: &[NodeId], planned: &[PlannedChange]) -> bool {
        let leaving = Vec::from_iter(planned.iter().flat_map(|it| it.action.leaving()));
        planned.iter().flat_map(|it| it.action.members()).any(|node| nodes.contains(&node))
            || !self.can_do_without(nodes, &leaving)
    }

    /// Whether those of the others that have sound disks are a quorum.
    pub(super) fn can_do_without(&self, absent: &[NodeId], leaving: &[NodeId]) -> bool {
        let leaving = self.members_where(|replica| leaving.contains(&replica.node));
        let is_sound = |it: &ShadowMember| it.damage.is_none() && !it.abstains();
        let left = self.members_where(|it| !absent.contains(&it.node) && is_sound(it));
        self.is_quorum_everywhere(left, leaving)
    }

    /// Whether `some` are a quorum of every group that is in force at any member, or may come into
    /// force, both with and without the `leaving` members.
    fn is_quorum_everywhere(&self, some: Members, leaving: Members) -> bool {
        let decides = |group: Group| group.is_empty() || group.has_quorum(some);
        let committed = LogIndex(self.committed.len() as u64);
        self.members.iter().all(|replica| {
            let on_disk = self.groups_after(&replica.durable, replica.durable_hard.commit);
            // Members may piece together what all of their logs have lost.
            let lost = replica.lost.iter().flat_map(|log| self.groups_after(log, committed));
            let mut groups = on_disk.chain(lost).chain(self.possible_groups(replica));
            groups.all(|group| decides(group) && decides(group.after_leaving(leaving)))
        })
    }

    /// Whether a member's disk may be wiped. Its removal is not enough, since members that have not
    /// learnt of it could still elect each other. So no leader may count on the member's log, and
    /// no member with an old group may be able to win with the wiped member's vote.
    ///
    /// Nor may wiped and lagging members form a quorum of any past group: a wiped member that
    /// rejoins receives the log from its start, adopts each past group in turn, and could be
    /// elected in it. Any member may crash at any time, so the durable logs count too.
    pub(crate) fn may_replace(&self, member: usize) -> bool {
        if self.logs().any(|log| self.elects_anew(member, log)) {
            return false;
        }
        let others = self.members.iter().enumerate().filter(|(other, _)| *other != member);
        others.map(|(_, replica)| replica).all(|replica| {
            let leads = replica.running && replica.state.role == Role::Leader;
            let counts = leads && self.possible_groups(replica).any(|group| group.contains(member));
            let commit = replica.state.commit;
            let elected = [replica.current_log(), &replica.durable]
                .into_iter()
                .any(|log| self.could_be_elected_by(member, log, commit));
            !counts && !elected
        })
    }

    /// The position of the last committed entry that has removed a member.
    pub(crate) fn last_removal(&self, member: usize) -> Option<usize> {
        let is_in = |slot: Slot| self.groups.get(slot.group).group.contains(member);
        let removes = |it: &[Slot]| it[0].group != it[1].group && is_in(it[0]) && !is_in(it[1]);
        self.committed.windows(2).rposition(removes).map(|before| before + 1)
    }

    /// Whether any log has added a member again after its last committed removal.
    pub(crate) fn was_added_again(&self, member: usize) -> bool {
        let removal = self.last_removal(member).unwrap_or(usize::MAX) as u64;
        self.groups.all().any(|it| it.since.0 > removal && it.group.contains(member))
    }

    /// Whether `member` has a new machine, and the log of `peer` lacks the old one's removal.
    pub(crate) fn knows_former_machine(&self, peer: usize, member: usize) -> bool {
        let removal = self.last_removal(member);
        let log = self.members[peer].current_log();
        self.members[member].was_replaced
            && removal.is_some_and(|at| log.get(at) != self.committed.get(at))
    }

    /// Whether wiped and lagging members could elect a wiped member while it receives `log` again.
    /// Only the last entry of each group matters: a shorter log wins fewer votes.
    fn elects_anew(&self, member: usize, log: &[Slot]) -> bool {
        let is_last =
            |end: &usize| log.get(*end).is_none_or(|next| next.group != log[end - 1].group);
        (1..=log.len()).filter(is_last).any(|end| {
            let last = last_of(&log[..end]);
            let GroupInForce { since, group } = *self.groups.get(log[end - 1].group);
            let since = since.max(FOUNDING_INDEX);
            let forgetful: Members =
                (0..self.members.len()).filter(|other| self.forgotten[*other] >= since).collect();
            let forgetful = forgetful.with(member);
            let votes = self.members_where(|voter| voter.last_after_crash() <= last).or(forgetful);
            group.has_quorum(votes) && !group.electorate().and(forgetful).is_empty()
        })
    }

    /// Whether a candidate with this log could win if `member` votes for it unconditionally.
    fn could_be_elected_by(&self, member: usize, log: &[Slot], commit: LogIndex) -> bool {
        let last = last_of(log);
        let votes = self.members_where(|voter| voter.last_after_crash() <= last).with(member);
        self.groups_after(log, commit)
            .any(|group| group.electorate().contains(member) && group.has_quorum(votes))
    }
}

#[test]
fn jumps_count_by_their_sum_only_if_no_reading_has_to_lie_between_them() {
    for (jumps_ms, unnoticed_ms) in [
        (&[(0, 300), (10, 900), (5_000, 1_100)][..], 1_200),
        (&[(0, -18_000), (1, 18_700)], 700),
        (&[(0, 18_700), (1, -18_000), (2, 200)], 900),
        (&[(0, -18_000), (500, 18_700)], 0),
        (&[(0, -18_000), (1, 20_000)], 0),
    ] {
        let jump = |&(at, by): &(u64, i64)| Jump { at_ns: at * 1_000_000, by_ns: by * 1_000_000 };
        let found = most_unnoticed_ns(jumps_ms.iter().map(jump).collect());
        assert_eq!(found, unnoticed_ms * 1_000_000, "{jumps_ms:?}");
    }
}
