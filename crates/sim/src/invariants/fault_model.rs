//! The fault model: which faults may strike, and when.

use quorate_raft::{LogIndex, Role};

use super::group::{Group, Members};
use super::shadow::{FOUNDING, InForce, ShadowCluster, last_of};
use crate::consensus::Slot;
use crate::engine::NodeId;

impl ShadowCluster {
    /// Whether the other members can make up for damage to a member's disk: none of them is damaged, and
    /// they are a majority of every group that any member goes by, or may come to go by.
    pub(crate) fn may_damage(&self, member: usize) -> bool {
        let mut others = self.members.iter().enumerate().filter(|(other, _)| *other != member);
        // Before anything is committed, the other members may have nothing to repair the disk from.
        if self.committed.is_empty() || others.any(|(_, replica)| replica.damage.is_some()) {
            return false;
        }
        let intact: Members = (0..self.members.len()).filter(|other| *other != member).collect();
        let decide = |group: Group| group.is_empty() || group.has_quorum(intact);
        self.members.iter().all(|replica| {
            self.groups_after(&replica.durable, replica.durable_hard.commit).all(decide)
                && self.possible_groups(replica).all(decide)
        })
    }

    /// Whether the members with sound disks are a quorum of a group, without the member `but`.
    pub(crate) fn has_sound_quorum(&self, group: Group, but: Option<NodeId>) -> bool {
        group.has_quorum(
            self.members_where(|replica| replica.damage.is_none() && Some(replica.node) != but),
        )
    }

    /// Whether the members that are left when some stay away are a quorum of every group that any member
    /// goes by, or may come to go by. Each group counts as it is, and without the members that are
    /// leaving. Where a disk is damaged or in doubt, every member may be needed.
    pub(crate) fn can_do_without(&self, absent: &[NodeId], leaving: &[NodeId]) -> bool {
        let leaving = self.members_where(|replica| leaving.contains(&replica.node));
        let left = self.members_where(|replica| !absent.contains(&replica.node));
        let decide = |group: Group| {
            let after = group.after_leaving(leaving);
            let decides = |group: Group| group.is_empty() || group.has_quorum(left);
            decides(group) && decides(after)
        };
        self.members.iter().all(|replica| {
            replica.damage.is_none()
                && !replica.abstains()
                && self.groups_after(&replica.durable, replica.durable_hard.commit).all(decide)
                && self.possible_groups(replica).all(decide)
        })
    }

    /// Whether a member's machine may be replaced by one with an empty disk. No leader may count on what
    /// the member has. No member that still goes by a group with this one may be able to win an election
    /// with the vote of a member that has forgotten everything. To remove the member is not enough, since
    /// the members that have not heard of its removal could elect one of themselves.
    ///
    /// Nor may the members that have forgotten everything and those that are far behind be a quorum of
    /// any group that there was. A leader sends the log from its beginning to one of them that returns.
    /// That member then goes by each of these groups in turn, and the others could elect it. Any member
    /// may crash at any time, and then know only what is on its disk.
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

    /// Whether a member that has forgotten everything could be elected while a leader sends it this log
    /// anew. Its voters would be other members that have forgotten everything, and those that are far
    /// behind. Only the last entry under each group matters: with a shorter log the member wins fewer
    /// votes.
    fn elects_anew(&self, member: usize, log: &[Slot]) -> bool {
        let is_last =
            |end: &usize| log.get(*end).is_none_or(|next| next.group != log[end - 1].group);
        (1..=log.len()).filter(is_last).any(|end| {
            let last = last_of(&log[..end]);
            let InForce { since, group } = self.groups.get(log[end - 1].group);
            let since = since.max(FOUNDING);
            let forgetful: Members =
                (0..self.members.len()).filter(|other| self.forgotten[*other] >= since).collect();
            let forgetful = forgetful.with(member);
            let votes = self.members_where(|voter| voter.last_after_crash() <= last).or(forgetful);
            group.has_quorum(votes) && !group.electorate().and(forgetful).is_empty()
        })
    }

    /// Whether a member with this log could win an election with the vote of `member`, which grants its
    /// vote whatever it held before.
    fn could_be_elected_by(&self, member: usize, log: &[Slot], commit: LogIndex) -> bool {
        let last = last_of(log);
        let votes = self.members_where(|voter| voter.last_after_crash() <= last).with(member);
        self.groups_after(log, commit)
            .any(|group| group.electorate().contains(member) && group.has_quorum(votes))
    }
}
