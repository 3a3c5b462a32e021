//! Part of invariant 21: A snapshot covers only committed entries.

use quorate_raft::{LogIndex, Term};
use quorate_world::NodeId;

use super::{Breach, Slot, ensure, slot_at};

pub const NAME: &str = "SnapshotConsistent";

/// The committed entries that a node's snapshot at index `last` covers.
pub fn replaced_entries(
    committed: &[Slot],
    node: NodeId,
    last: LogIndex,
    term: Term,
) -> Result<&[Slot], Breach> {
    let Some(prefix) = committed.get(..last.0 as usize) else {
        return Err(beyond(node, last, committed.len()));
    };
    let found = slot_at(prefix, last).map_or(Term(0), |slot| slot.term);
    ensure(found == term, NAME, "wrong-term", &[&node, &last, &term, &found], || {
        format!(
            "{node}'s log begins after entry {last} of term {term}, but of term {found} is what was \
             committed there"
        )
    })?;
    Ok(prefix)
}

pub fn beyond(node: NodeId, index: LogIndex, committed: usize) -> Breach {
    let message =
        format!("{node} has a snapshot of entry {index}, but only {committed} are committed");
    Breach::new(NAME, "beyond-commit", &[&node, &index], message)
}
