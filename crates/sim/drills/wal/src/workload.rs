//! Draws records that Raft could append to a log in its present state.

use bytes::Bytes;
use quorate_drill_kit::Drill;
use quorate_proto::raftpb::{ConfState, Entry, HardState};
use quorate_proto::walpb::Snapshot;
use quorate_wal::WalOptions;

use super::format::{SEAL_FRAME_BYTES, SECTOR, WORD};
use super::log_state::LogState;

/// About what a frame needs beside an entry's payload.
const ENTRY_OVERHEAD_BYTES: usize = 31;
/// Terms and indexes jump up to here, which leaves them room to count on.
pub(super) const MAX_JUMP: u64 = u64::MAX - (1 << 32);
const MAX_BULK_ENTRIES: u64 = 1_500;

pub(super) struct Workload {
    /// The term of new entries. It outlives the log's losses, as a cluster's does.
    term: u64,
    max_payload_bytes: u64,
}

impl Workload {
    pub(super) fn draw(drill: &mut Drill) -> Workload {
        Workload { term: 1, max_payload_bytes: drill.pick(&[30, 300, 1_400, 1_400, 3_000]) }
    }

    /// Up to three entries, which may replace uncommitted ones.
    pub(super) fn entries(
        &mut self,
        drill: &mut Drill,
        log: &LogState,
        offset: usize,
    ) -> Vec<Entry> {
        let mut first = log.last_index() + 1;
        if drill.one_in(3) {
            self.term = next_or_jump(drill, self.term);
            first = drill.within((committed(log) + 1).min(first)..=first);
        }
        let indices = first..first + drill.within(0..=3);
        Vec::from_iter(indices.map(|index| Entry {
            r#type: drill.within(0..=2) as i32,
            term: self.term,
            index,
            data: self.payload(drill, offset),
        }))
    }

    /// Many entries, or large ones.
    pub(super) fn bulk(&self, drill: &mut Drill, log: &LogState, bytes: u64) -> Vec<Entry> {
        let count = drill.magnitude(1..=MAX_BULK_ENTRIES);
        let len = bytes / count;
        let data = Some(Bytes::from(vec![drill.pick(&[0, b'x']); len as usize]));
        let entry = |index| Entry { r#type: 0, term: self.term, index, data: data.clone() };
        (log.last_index() + 1..=log.last_index() + count).map(entry).collect()
    }

    pub(super) fn hard_state(
        &self,
        drill: &mut Drill,
        log: &LogState,
        last_index: u64,
    ) -> HardState {
        let commit = log.hard_state.commit;
        let any_member = drill.magnitude(1..=u64::MAX);
        HardState {
            term: log.hard_state.term.max(self.term + u64::from(drill.one_in(4))),
            vote: drill.pick(&[0, log.hard_state.vote, any_member]),
            commit: drill.within(commit..=last_index.clamp(commit, committed(log) + 2)),
        }
    }

    /// A snapshot of the log's own entries, or a leader's, which conflicts with them or lies ahead.
    pub(super) fn snapshot(&mut self, drill: &mut Drill, log: &LogState) -> Snapshot {
        let conf_state = Some(draw_members(drill));
        let index = drill.within(log.newest_snapshot()..=log.last_index());
        if let Some(term) = log.term(index).filter(|_| !drill.one_in(3)) {
            return Snapshot { index, term, conf_state };
        }
        self.term = next_or_jump(drill, self.term);
        let before = drill.within(committed(log)..=committed(log).max(log.last_index() + 1));
        let index = next_or_jump(drill, before);
        Snapshot { index, term: self.term, conf_state }
    }

    /// A new leader's snapshot that conflicts with the first uncommitted entry, if there is one.
    pub(super) fn early_snapshot(&mut self, drill: &mut Drill, log: &LogState) -> Snapshot {
        self.term += 1;
        Snapshot {
            index: committed(log) + 1,
            term: self.term,
            conf_state: Some(draw_members(drill)),
        }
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

/// Mostly segments that a few batches fill.
pub(super) fn draw_options(drill: &mut Drill) -> WalOptions {
    let any = drill.magnitude(1..=1 << 20);
    WalOptions { segment_bytes: drill.pick(&[any, any, 1_000, 2_048, 4_096, 1 << 16]) }
}

fn draw_members(drill: &mut Drill) -> ConfState {
    ConfState { voters: vec![drill.magnitude(1..=u64::MAX)], ..ConfState::default() }
}

fn next_or_jump(drill: &mut Drill, number: u64) -> u64 {
    let far = if drill.one_in(4) { drill.magnitude(1..=MAX_JUMP) } else { 0 };
    far.max(number + 1)
}

fn committed(log: &LogState) -> u64 {
    log.hard_state.commit.max(log.newest_snapshot())
}
