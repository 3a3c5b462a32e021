//! The parts of invariants without which the shadow could not follow a member.

use quorate_engine::NodeId;
use quorate_oracle::consensus::{Slot, slot_at, snapshot_is_committed};
use quorate_raft::{LogIndex, ProtocolView};

use crate::invariants::Breach;

pub(crate) const CONFIGURATION_FROM_LOG: &str = "ConfigurationFromLog";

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
