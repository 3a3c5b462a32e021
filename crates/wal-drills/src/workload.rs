//! Draws records that Raft could append to a log in its present state.

use bytes::Bytes;
use quorate_proto::raftpb::{ConfState, Entry, HardState};
use quorate_proto::walpb::Snapshot;

use super::format::{SEAL_FRAME_BYTES, SECTOR, WORD};
use super::log_state::LogState;
use super::model::Model;
use quorate_drill::Drill;

/// About what a frame needs beside an entry's payload.
const ENTRY_OVERHEAD_BYTES: usize = 31;

pub(super) struct Workload {
    /// The term of new entries. It outlives the log's losses, as a cluster's does.
    term: u64,
    max_payload_bytes: u64,
}

impl Workload {
    pub(super) fn draw(drill: &mut Drill) -> Workload {
        Workload {
            term: drill.pick(&[1, 1, 1, 126, 1 << 63]),
            max_payload_bytes: drill.pick(&[30, 300, 1_400, 1_400, 3_000]),
        }
    }

    /// Up to three entries, which may replace uncommitted ones.
    pub(super) fn entries(&mut self, drill: &mut Drill, model: &Model) -> Vec<Entry> {
        let mut first = model.state.last_index() + 1;
        if drill.one_in(3) {
            self.term += 1;
            first = drill.within((committed(&model.state) + 1).min(first)..=first);
        }
        let indices = first..first + drill.within(0..=3);
        Vec::from_iter(indices.map(|index| Entry {
            r#type: drill.within(0..=2) as i32,
            term: self.term,
            index,
            data: self.payload(drill, model.last().bytes.len()),
        }))
    }

    pub(super) fn hard_state(&self, drill: &mut Drill, log: &LogState) -> HardState {
        let commit = log.hard_state.commit;
        HardState {
            term: log.hard_state.term.max(self.term + u64::from(drill.one_in(4))),
            vote: drill.pick(&[0, 1, 128, u64::MAX]),
            commit: drill.within(commit..=log.last_index().clamp(commit, commit + 2)),
        }
    }

    /// A snapshot of the log's own entries, or a leader's, which conflicts with them or lies ahead.
    pub(super) fn snapshot(&mut self, drill: &mut Drill, log: &LogState) -> Snapshot {
        let conf_state =
            Some(ConfState { voters: vec![drill.within(1..=9)], ..ConfState::default() });
        let index = drill.within(log.newest_snapshot()..=log.last_index());
        if let Some(term) = log.term(index).filter(|_| !drill.one_in(3)) {
            return Snapshot { index, term, conf_state };
        }
        self.term += 1;
        let first = committed(log) + 1;
        let index = drill.within(first..=first.max(log.last_index() + 2));
        Snapshot { index, term: self.term, conf_state }
    }

    /// Some payloads look like lost sectors. Some let their frame, the next length field or the
    /// seal end with a sector.
    fn payload(&self, drill: &mut Drill, offset: usize) -> Option<Bytes> {
        let len = match drill.within(0..=7) {
            0 => return None,
            1..=3 => drill.within(0..=20) as usize,
            4 => {
                let end = offset + ENTRY_OVERHEAD_BYTES + drill.pick(&[0, WORD, SEAL_FRAME_BYTES]);
                end.next_multiple_of(SECTOR) - end
            }
            _ => drill.within(0..=self.max_payload_bytes) as usize,
        };
        Some(vec![drill.pick(&[0, 1, b'x', 0xff]); len].into())
    }
}

fn committed(log: &LogState) -> u64 {
    log.hard_state.commit.max(log.newest_snapshot())
}
