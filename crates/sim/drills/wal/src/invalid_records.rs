//! Records with right checksums that no correct writer appends. The log must not believe them.

use std::rc::Rc;

use bytes::Bytes;
use quorate_drill_kit::verdict::{breach, failed, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_proto::raftpb::{Entry, HardState};
use quorate_wal::Wal;
use quorate_wal::inspect::ItemKind;

use super::files::Files;
use super::format::{self, DIR, Segment};

/// Like etcd, the log may skip this one.
const COVERED_ENTRY: &str = "an entry that a snapshot covers";

/// Appends such a record to a copy of a log.
pub(super) fn check(drill: &mut Drill, files: &Files) -> Checked {
    let mut copy = files.clone();
    let last = copy.segments.last_mut().expect("a log has a segment");
    let what = append_invalid(drill, Rc::make_mut(last));
    drill.note(|| format!("a copy of the log gets {what}"));
    let Ok(contents) = Wal::read(&copy.to_disk().map_err(failed)?, &DIR) else { return Ok(()) };
    if what != COVERED_ENTRY {
        return Err(breach("invalid-record", format!("the log accepts {what}")));
    }
    let last = contents.entries().last();
    last.map_or(Ok(()), |last| same("covered-entry", Some(last), files.state().entries.last()))
}

fn append_invalid(drill: &mut Drill, segment: &mut Segment) -> &'static str {
    let at = segment.bytes.len();
    let mut statement = segment.after.statement();
    let next = statement.last_index + 1;
    let covered = segment.after.newest_snapshot();
    let entry = |index, r#type| ItemKind::Entry(Entry { index, r#type, ..Entry::default() });
    let (item, what) = match drill.within(0..=6) {
        0 => (entry(next + 1, 0), "an entry after a gap"),
        1 => (entry(next, 3), "an entry of an unknown type"),
        2 => (ItemKind::Metadata(Bytes::from_static(b"other")), "another log's metadata"),
        3 => (entry(covered, 0), COVERED_ENTRY),
        4 => {
            segment.push(entry(next, 0));
            segment.seal(statement);
            return "a seal with a wrong last index";
        }
        5 if statement.hard_state.term > 0 => {
            statement.hard_state.term -= 1;
            segment.push(ItemKind::HardState(HardState::default()));
            segment.seal(statement);
            segment.bytes[at] ^= 3;
            return "a damaged batch of an earlier term";
        }
        _ => {
            let kind = drill.pick(&[format::ENTRY, format::STATE, format::SNAPSHOT]);
            segment.push_record(kind, Some(Bytes::from_static(&[0xff])), ItemKind::End);
            segment.seal(statement);
            return "a record that does not decode";
        }
    };
    segment.push(item);
    segment.seal(statement);
    what
}
