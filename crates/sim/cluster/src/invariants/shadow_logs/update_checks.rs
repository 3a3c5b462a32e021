//! The parts of invariants without which the shadow could not follow a member.

use quorate_engine::{FileKind, NodeId};
use quorate_oracle::consensus::{Slot, slot_at, snapshot_is_committed};
use quorate_oracle::disk_layout::{directory, harmful_rot};
use quorate_raft::{LogIndex, ProtocolView};
use quorate_vfs::{DiskPath, MemDisk};

use crate::invariants::{Breach, Checked, ensure};

pub(crate) const CONFIGURATION_FROM_LOG: &str = "ConfigurationFromLog";
pub(crate) const ROT_REPAIRED: &str = "RotRepaired";

/// The committed entries that a member has compacted out of its log, or never received.
pub(crate) fn replaced_entries<'a>(
    committed: &'a [Slot],
    member: NodeId,
    view: &ProtocolView<'_>,
) -> Result<&'a [Slot], Breach> {
    let base = view.log.base();
    snapshot_is_committed::replaced_entries(
        committed,
        member,
        base,
        view.log.term(base).unwrap_or_default(),
    )
}

/// Whether `log` contains the entry that precedes the member's first one.
pub(crate) fn has_base(log: &[Slot], view: &ProtocolView<'_>) -> bool {
    let base = view.log.base();
    base == LogIndex::ZERO || slot_at(log, base).map(|slot| slot.term) == view.log.term(base)
}

/// The violation for an entry whose membership change is invalid in the preceding group.
pub(crate) fn impossible_change(member: usize, index: LogIndex) -> Breach {
    let message = format!(
        "entry {index} of n{member}'s log changes the membership as is not possible after what \
         the entries before it say"
    );
    Breach::new(CONFIGURATION_FROM_LOG, "impossible-change", &[&member, &index], message)
}

/// Checks the log when a member considers its disk repaired. Repairs of the store may not be
/// written yet, but the member corrects the log as it reads it.
pub(crate) fn check_log_repaired(member: usize, disk: &MemDisk) -> Checked {
    let log = directory(FileKind::Log);
    refuse_rot(member, harmful_rot(disk).find(|(file, _)| file.is_in(log)))
}

pub(crate) fn refuse_rot(member: usize, left: Option<(&DiskPath, u64)>) -> Checked {
    ensure(
        left.is_none(),
        ROT_REPAIRED,
        "rot-left",
        &[&member, &left.as_ref().map(|(file, _)| file)],
        || {
            let (file, byte) = left.expect("one was found");
            format!("n{member} considers its disk repaired, but byte {byte} of {file} has rotted")
        },
    )
}
