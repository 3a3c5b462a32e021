//! Says whether a member's disk is damaged, by that disk alone.
//!
//! The simulated disk knows which of its bytes differ from what was written, or cannot be read. It
//! is damaged while it has such a byte in a file that is in use, or would have after a loss of power;
//! and while its log is marked as lacking entries. The member is not asked.

use quorate_engine::FileKind;
use quorate_oracle::disk_layout::{doubtful, has_rot, log_is_durable};
use quorate_raft::LogIndex;
use quorate_vfs::MemDisk;

use super::{ShadowCluster, ShadowMember, log_rot};

/// What has happened to a member's disk since it was last sound.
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
    /// A file of the store has rotten bytes now.
    pub(crate) in_store: bool,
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
    /// The damage after a start, which replaces a damaged log.
    pub(crate) fn after_start(self) -> Damage {
        Damage { in_log: false, in_last_seal: false, ..self }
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
        damage.in_store |= files == FileKind::Store;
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

    /// Looks at a disk that has changed, and ends its damage if none is left.
    pub(crate) fn note_repairs(&mut self, member: usize, disk: &MemDisk) {
        let replica = &mut self.members[member];
        let Some(damage) = &mut replica.damage else { return };
        if damage.in_store && replica.state.applied < replica.state.snapshot {
            replica.endangered_snapshot = Some(replica.state.snapshot);
        }
        damage.in_store = has_rot(disk, FileKind::Store);
        let is_sound = !damage.in_store
            && !has_rot(disk, FileKind::Snapshot)
            && !has_rot(disk, FileKind::Log)
            && log_is_durable(disk)
            && doubtful(disk) == LogIndex::ZERO;
        if is_sound {
            replica.damage = None;
            replica.lost.clear();
        }
    }
}
