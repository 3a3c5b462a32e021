//! Damage to disks in the books: which members have not made up for it yet, and where more may happen.

use quorate_raft::LogIndex;
use quorate_vfs::MemDisk;

use super::books::Books;
use super::group::{Group, Members};
use super::{Violation, rot_repaired};
use crate::engine::{FileKind, NodeId};
use crate::nodes::{MemberNode, doubtful};

/// The steps that are still needed before a member has made up for damage to its disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Damage {
    /// Some of the damage is in the log: then a vote may be lost, or who the other members are.
    pub(crate) in_log: bool,
    /// Some of it is in the log's last batch, which may be all that names the other members.
    pub(crate) at_end: bool,
    /// The member has to start again, since it reads log and snapshots only then.
    pub(crate) needs_start: bool,
    /// The scrubber has to pass over the whole store, since a start does not read the store's values.
    pub(crate) needs_scrub: bool,
    /// The number of rounds after which the scrubber has done so.
    scrubbed_after: Option<u64>,
    /// The member knows of damage to its store, which it forgets when it dies.
    is_known: bool,
}

impl Damage {
    /// The member has started, and its scrubber begins to count anew.
    pub(super) fn after_start(self) -> Damage {
        let needs_scrub = self.needs_scrub || self.is_known;
        Damage { needs_start: false, needs_scrub, scrubbed_after: None, ..self }
    }
}

impl Books {
    /// A fault destroys durable data in a member's files.
    pub(crate) fn damage(&mut self, member: usize, files: FileKind) {
        self.pages[member].was_damaged = true;
        self.pages[member].had_damaged_snapshots |= files == FileKind::Snapshot;
        let damage = self.pages[member].damage.get_or_insert_default();
        damage.in_log |= files == FileKind::Log;
        damage.at_end |= files == FileKind::LogEnd;
        match files {
            FileKind::Log | FileKind::LogEnd | FileKind::LogSeal | FileKind::Snapshot => {
                damage.needs_start = true;
            }
            FileKind::Store => (damage.needs_scrub, damage.scrubbed_after) = (true, None),
        }
    }

    /// Whether the other members can make up for damage to a member's disk: none of them is damaged, and
    /// they are a majority of every group that any member goes by, or may come to go by.
    pub(crate) fn may_damage(&self, member: usize) -> bool {
        let mut others = self.pages.iter().enumerate().filter(|(other, _)| *other != member);
        // Before anything is committed, the other members may have nothing to repair the disk from.
        if self.committed.is_empty() || others.any(|(_, page)| page.damage.is_some()) {
            return false;
        }
        let intact: Members = (0..self.pages.len()).filter(|other| *other != member).collect();
        let decide = |group: Group| group.is_empty() || group.has_quorum(intact);
        self.pages.iter().all(|page| {
            self.groups_after(&page.durable, page.durable_hard.commit).all(decide)
                && self.possible_groups(page).all(decide)
        })
    }

    /// Whether the members with sound disks are a quorum of a group, without the member `but`.
    pub(crate) fn has_sound_quorum(&self, group: Group, but: Option<NodeId>) -> bool {
        group.has_quorum(self.members(|page| page.damage.is_none() && Some(page.node) != but))
    }

    /// Whether the members that are left when some stay away are a quorum of every group that any member
    /// goes by, or may come to go by. Each group counts as it is, and without the members that are
    /// leaving. Where a disk is damaged or in doubt, every member may be needed.
    pub(crate) fn can_do_without(&self, absent: Members, leaving: Members) -> bool {
        let left: Members =
            (0..self.pages.len()).filter(|member| !absent.contains(*member)).collect();
        let decide = |group: Group| {
            let after = group.after_leaving(leaving);
            let decides = |group: Group| group.is_empty() || group.has_quorum(left);
            decides(group) && decides(after)
        };
        self.pages.iter().all(|page| {
            page.damage.is_none()
                && !page.abstains()
                && self.groups_after(&page.durable, page.durable_hard.commit).all(decide)
                && self.possible_groups(page).all(decide)
        })
    }

    /// Notes whether a member has made up for damage: it has started or scrubbed since, has caught up,
    /// knows of no damage, takes part in elections, and will do so when it starts again.
    pub(crate) fn note_repairs(
        &mut self,
        member: usize,
        node: &MemberNode,
        disk: &MemDisk,
    ) -> Result<(), Violation> {
        let page = &mut self.pages[member];
        let Some(damage) = &mut page.damage else { return Ok(()) };
        if damage.needs_scrub {
            // The round that is under way may have passed the damaged place already.
            let rounds = node.member.health().scrubs;
            damage.needs_scrub = rounds < *damage.scrubbed_after.get_or_insert(rounds + 2);
        }
        damage.is_known = node.member.damage().next().is_some();
        let met = !damage.needs_start && !damage.needs_scrub;
        let whole =
            met && node.member.is_caught_up() && !node.member.view().abstains && !damage.is_known;
        if whole && doubtful(disk) == LogIndex::ZERO {
            page.damage = None;
            page.lost.clear();
            rot_repaired::check_log(member, disk)?;
        }
        Ok(())
    }
}
