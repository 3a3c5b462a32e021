//! Records with right checksums that no correct writer appends. The log has to refuse each one.

use bytes::Bytes;
use quorate_drill::Checked;
use quorate_proto::raftpb::{Entry, HardState};
use quorate_wal::inspect::ItemKind;
use quorate_wal::{Corruption, Wal, WalError};

use super::format::{self, DIR, Segment};
use super::log_state::LogState;
use super::model::Model;
use quorate_drill::Drill;
use quorate_drill::verdict::{failed, mismatch, same};

/// A finding about a record's data, without its wording.
const BAD_CONTENT: Corruption = Corruption::Content { expected: "", message: String::new() };

/// Appends such a batch to a copy of a log that has just ended a batch.
pub(super) fn check(drill: &mut Drill, log: &Model) -> Checked {
    let mut model = log.clone();
    let state = &log.state;
    // The log's own hard state may be newer than its last record.
    model.last_mut().push(ItemKind::HardState(state.hard_state));
    model.last_mut().seal(state.statement());
    let expected = append_invalid(drill, model.last_mut(), state);
    drill.note(|| format!("on a copy, a batch is appended that has {expected:?}"));
    match Wal::read(&model.to_disk().map_err(failed)?, &DIR) {
        Err(WalError::Corrupt { segment, offset, found, .. }) => {
            let found =
                if matches!(found, Corruption::Content { .. }) { BAD_CONTENT } else { found };
            same("invalid-file", &segment, &model.last().file)?;
            same("invalid-record", Some((offset as usize, found)), expected)
        }
        Ok(contents) if expected.is_none() => {
            let last = contents.entries().last().map(|entry| entry.index);
            same("covered-entry", last.unwrap_or(state.last_index()), state.last_index())
        }
        other => Err(mismatch("invalid-record", &other.err(), &expected)),
    }
}

/// Returns the offset and the finding. Like etcd, the log skips an entry that a snapshot covers.
fn append_invalid(
    drill: &mut Drill,
    segment: &mut Segment,
    state: &LogState,
) -> Option<(usize, Corruption)> {
    let at = segment.bytes.len();
    let next = state.last_index() + 1;
    let known = state.hard_state.term;
    let entry = |index, r#type| ItemKind::Entry(Entry { index, r#type, ..Entry::default() });
    let mut statement = state.statement();
    let (item, found) = match drill.within(0..=6) {
        0 => (entry(next + 1, 0), Some(Corruption::IndexGap { expected: next, found: next + 1 })),
        1 => (drill.pick(&[entry(0, 0), entry(next, 3)]), Some(BAD_CONTENT)),
        2 => (ItemKind::Metadata(Bytes::from_static(b"other")), Some(Corruption::Metadata)),
        3 if state.newest_snapshot() > 0 => (entry(state.newest_snapshot(), 0), None),
        4 => {
            segment.push(entry(next, 0));
            segment.seal(statement);
            return Some((segment.bytes.len(), Corruption::Statement));
        }
        5 if known > 0 => {
            statement.hard_state = HardState { term: known - 1, ..state.hard_state };
            segment.push(ItemKind::HardState(statement.hard_state));
            segment.seal(statement);
            segment.bytes[at] ^= 3;
            return Some((at, Corruption::TermGoesBack { known, found: known - 1 }));
        }
        _ => {
            let kind = drill.pick(&[format::ENTRY, format::STATE, format::SNAPSHOT]);
            segment.push_record(kind, Some(vec![0xff]), ItemKind::Undecodable(BAD_CONTENT));
            return Some((at, BAD_CONTENT));
        }
    };
    segment.push(item);
    if drill.one_in(2) {
        segment.seal(statement);
    }
    Some((at, found?))
}
