//! The results that one reader keeps between its attempts, and the changes that outdate them.

use std::collections::BTreeMap;
use std::ops::Range;

use quorate_vfs::{DiskError, DiskOp, DiskPath, DiskRead, ReadKind, ReadValue};

/// Beyond this, a shelf keeps only what the last attempt has used. Work that goes on in the middle
/// may lack a read in every attempt, and would collect the whole store. A step reads about 1 MiB.
const MAX_UNUSED_BYTES: usize = 4 << 20;
/// After so many upkeeps without an attempt a reader is gone, like a watch that was cancelled.
const MAX_IDLE_UPKEEPS: u32 = 64;

#[derive(Debug, Default)]
pub(super) struct Shelf {
    /// Each with the last attempt that has used it.
    results: BTreeMap<DiskRead, (Result<ReadValue, DiskError>, u64)>,
    attempts: u64,
    idle_upkeeps: u32,
    pub(super) has_shown_damage: bool,
}

impl Shelf {
    pub(super) fn for_next_attempt(self) -> Shelf {
        Shelf { results: self.results, attempts: self.attempts + 1, ..Shelf::default() }
    }

    pub(super) fn is_retried(&self) -> bool {
        self.attempts > 1
    }

    pub(super) fn insert(&mut self, read: DiskRead, result: Result<ReadValue, DiskError>) {
        self.results.insert(read, (result, self.attempts));
    }

    pub(super) fn get(&mut self, read: &DiskRead) -> Option<Result<ReadValue, DiskError>> {
        let Some((result, used_in)) = self.results.get_mut(read) else {
            return self.part_of_longer(read).map(Ok);
        };
        *used_in = self.attempts;
        Some(result.clone())
    }

    /// Records share reads, and the next attempt may group them in another way.
    fn part_of_longer(&mut self, read: &DiskRead) -> Option<ReadValue> {
        let ReadKind::Bytes { offset, len } = read.kind else { return None };
        let last = DiskRead { kind: ReadKind::Bytes { offset, len: usize::MAX }, ..read.clone() };
        let (nearest, (result, used_in)) = self.results.range_mut(..=last).next_back()?;
        let Ok(ReadValue::Bytes(bytes)) = result else { return None };
        let ReadKind::Bytes { offset: begin, len: longer } = nearest.kind else { return None };
        if nearest.path != read.path || span(offset, len).end > span(begin, longer).end {
            return None;
        }
        *used_in = self.attempts;
        let skipped = ((offset - begin) as usize).min(bytes.len());
        Some(ReadValue::Bytes(bytes.slice(skipped..bytes.len().min(skipped.saturating_add(len)))))
    }

    pub(super) fn trim(&mut self) {
        let unused = self.results.values().filter(|(_, used_in)| *used_in < self.attempts);
        let bytes = unused.map(|(result, _)| match result {
            Ok(ReadValue::Bytes(bytes)) => bytes.len(),
            _ => 0,
        });
        if bytes.sum::<usize>() > MAX_UNUSED_BYTES {
            self.results.retain(|_, (_, used_in)| *used_in == self.attempts);
        }
    }

    pub(super) fn drop_where(&mut self, is_stale: impl Fn(&DiskRead) -> bool) {
        self.results.retain(|read, _| !is_stale(read));
    }

    pub(super) fn survives_upkeep(&mut self) -> bool {
        self.idle_upkeeps += 1;
        !self.has_shown_damage && self.idle_upkeeps <= MAX_IDLE_UPKEEPS
    }
}

/// For each file or directory that a batch changes, the bytes that it may change.
#[derive(Debug, Default)]
pub(super) struct Changes(BTreeMap<DiskPath, Vec<Range<u64>>>);

const EVERYTHING: Range<u64> = 0..u64::MAX;

impl Changes {
    pub(super) fn of(operations: &[DiskOp]) -> Changes {
        let mut changes = Changes::default();
        for operation in operations.iter().filter(|operation| !operation.is_sync()) {
            match operation {
                DiskOp::Write { file, offset, data } => {
                    changes.add(file, span(*offset, data.len()))
                }
                DiskOp::Rename { from, to } => {
                    changes.add_name(from);
                    changes.add_name(to);
                }
                other => changes.add_name(other.path()),
            }
        }
        changes
    }

    fn add(&mut self, path: &DiskPath, bytes: Range<u64>) {
        self.0.entry(path.clone()).or_default().push(bytes);
    }

    fn add_name(&mut self, file: &DiskPath) {
        self.add(file, EVERYTHING);
        file.parent_dir().iter().for_each(|dir| self.add(dir, EVERYTHING));
    }

    /// An append leaves the reads of earlier records valid, or none would succeed under writes.
    pub(super) fn affect(&self, read: &DiskRead) -> bool {
        let wanted = match read.kind {
            ReadKind::Bytes { offset, len } | ReadKind::Uncached { offset, len } => {
                span(offset, len)
            }
            ReadKind::Len | ReadKind::DataEnd | ReadKind::List => EVERYTHING,
        };
        let mut changed = self.0.get(&read.path).into_iter().flatten();
        changed.any(|changed| changed.start < wanted.end && wanted.start < changed.end)
    }
}

fn span(offset: u64, len: usize) -> Range<u64> {
    offset..offset.saturating_add(len as u64)
}
