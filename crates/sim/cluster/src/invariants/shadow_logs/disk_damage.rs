//! Tracks damage to each member's disk, until the member has repaired it.

use quorate_engine::FileKind;
use quorate_oracle::disk_layout::doubtful;
use quorate_raft::LogIndex;
use quorate_vfs::MemDisk;

use super::{ShadowCluster, ShadowMember, log_rot, update_checks};
use crate::invariants::Checked;
use crate::nodes::MemberNode;

/// Damage to a member's disk that is not repaired yet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Damage {
    /// The log was damaged before its last batch since the last start.
    pub(crate) in_log: bool,
    /// A seal was damaged since the last start, when it was the log's last. So the member may not
    /// know how much it has lost.
    pub(crate) in_last_seal: bool,
    /// The damage to the log has spared the entries up to this one, as far as it was located.
    pub(crate) spared: Option<LogIndex>,
    /// The entries that name the member's peers may be lost.
    pub(crate) may_hide_peers: bool,
    /// The member has to start again, since it reads log and snapshots only then.
    pub(crate) needs_start: bool,
    /// The scrubber has to pass over the whole store, since a start does not read the store's
    /// values.
    pub(crate) needs_scrub: bool,
    /// The count of scrubs at which that pass is complete.
    scrubbed_after: Option<u64>,
    /// The member has detected damage to its store. It forgets that in a crash.
    is_known: bool,
    /// How often a peer's store had replaced the member's after its last step.
    fetched: u64,
}

/// What a run does about damage that leaves no quorum of sound disks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum QuorumDamage {
    #[default]
    LeftOut,
    Allowed,
    Done,
}

impl Damage {
    /// The damage after a restart, which resets the member's count of scrubs.
    pub(crate) fn after_start(self) -> Damage {
        let needs_scrub = self.needs_scrub || self.is_known;
        Damage {
            in_log: false,
            in_last_seal: false,
            needs_start: false,
            needs_scrub,
            scrubbed_after: None,
            ..self
        }
    }
}

impl ShadowMember {
    /// Why the state of its disk excuses nothing, as the clause after "though". A check that words
    /// this by itself is apt to deny a fault that the run has had.
    pub(crate) fn why_no_excuse(&self) -> &'static str {
        match self.damage {
            Some(_) => "another member can repair its damaged disk",
            None if self.was_damaged => "it had repaired the damage to its disk",
            None => "nothing has damaged its disk",
        }
    }
}

impl ShadowCluster {
    /// Notes that a fault has destroyed durable data in a member's files.
    pub(crate) fn damage(&mut self, member: usize, files: FileKind) {
        let is_log = matches!(files, FileKind::Log | FileKind::LogEnd | FileKind::LogSeal);
        self.members[member].was_damaged = true;
        self.members[member].had_damaged_snapshots |= files == FileKind::Snapshot;
        self.members[member].had_damaged_store |= files == FileKind::Store;
        self.members[member].had_damaged_log |= is_log;
        let damage = self.members[member].damage.get_or_insert_default();
        damage.in_log |= files == FileKind::Log;
        damage.in_last_seal |= files == FileKind::LogSeal;
        damage.may_hide_peers |= is_log;
        match files {
            FileKind::Log | FileKind::LogEnd | FileKind::LogSeal | FileKind::Snapshot => {
                damage.needs_start = true;
            }
            FileKind::Store => (damage.needs_scrub, damage.scrubbed_after) = (true, None),
        }
    }

    /// Notes where the [damage](Self::damage) has struck, before a start sets the files aside.
    pub(crate) fn locate_damage(&mut self, member: usize, disk: &MemDisk) {
        if let Some(damage) = &mut self.members[member].damage {
            let spared = log_rot::spared_entries(disk);
            damage.spared = Some(damage.spared.map_or(spared, |earlier| earlier.min(spared)));
        }
    }

    /// Notes that the [damage](Self::damage) may have struck any entry.
    pub(crate) fn spare_nothing(&mut self, member: usize) {
        if let Some(damage) = &mut self.members[member].damage {
            damage.spared = Some(LogIndex::ZERO);
        }
    }

    /// Clears a member's damage once it is repaired: the member has restarted or scrubbed, has
    /// caught up, knows of no damage, and does not abstain, now or after a restart.
    pub(crate) fn note_repairs(
        &mut self,
        member: usize,
        node: &MemberNode,
        disk: &MemDisk,
    ) -> Checked {
        let replica = &mut self.members[member];
        let Some(damage) = &mut replica.damage else { return Ok(()) };
        // The damage may lie in the files of a snapshot, which no scrub reads before they are the store.
        let fetched = node.member.health().fetched;
        let is_replaced = std::mem::replace(&mut damage.fetched, fetched) < fetched;
        if is_replaced || damage.needs_scrub && node.member.is_receiving_snapshot() {
            (damage.needs_scrub, damage.scrubbed_after) = (true, None);
        }
        if damage.needs_scrub {
            // The current scrub may already have passed the damaged bytes.
            let rounds = node.member.health().scrubs;
            damage.needs_scrub = rounds < *damage.scrubbed_after.get_or_insert(rounds + 2);
        }
        damage.is_known = node.member.damage().next().is_some();
        let met = !damage.needs_start && !damage.needs_scrub;
        let whole =
            met && node.member.is_caught_up() && !node.member.view().abstains && !damage.is_known;
        // Rot in files that a merge has replaced still harms a start, until the next snapshot is
        // on the disk. A slow or full disk can put that off beyond any number of scrubs.
        let is_repairing = || node.member.is_writing() && disk.rotten_bytes().next().is_some();
        if whole && doubtful(disk) == LogIndex::ZERO && !is_repairing() {
            replica.damage = None;
            replica.lost.clear();
            update_checks::check_log_repaired(member, disk)?;
        }
        Ok(())
    }
}
