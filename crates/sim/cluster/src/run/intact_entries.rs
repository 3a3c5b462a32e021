//! The entries that are still somewhere after damage, and the logs that they make.
//!
//! It counts only whole batches of a damaged segment, and uses none of the code by which members
//! salvage entries. So they may find more, but no mistake of theirs excuses them.

use std::collections::BTreeSet;

use quorate_engine::FileKind;
use quorate_oracle::consensus::Slot;
use quorate_oracle::disk_layout::directory;
use quorate_raft::LogIndex;
use quorate_vfs::{MemDisk, ReadDisk};
use quorate_wal::inspect::{self, ItemKind, Segment};

#[derive(Debug, Default)]
pub(super) struct IntactEntries {
    /// Index and term of each entry.
    entries: BTreeSet<(u64, u64)>,
    /// Those that some log has right after the entry before them.
    linked: BTreeSet<(u64, u64)>,
}

impl IntactEntries {
    /// Adds the entries of a log that no snapshot has replaced.
    pub(super) fn add_log(&mut self, log: &[Slot], base: LogIndex) {
        for (index, slot) in (1..).zip(log).skip(base.0 as usize) {
            self.entries.insert((index, slot.term.0));
            self.linked.insert((index, slot.term.0));
        }
    }

    /// Adds the entries after `commit` in the segments that a member has set aside.
    pub(super) fn add_set_aside(&mut self, disk: &MemDisk, commit: LogIndex) {
        for file in disk.list(directory(FileKind::Log)).unwrap_or_default() {
            let Some(sequence) = sequence_of_set_aside(file.name()) else { continue };
            let segment = Segment { file, sequence, first_index: 0, bytes: 0 };
            let (mut batch, mut previous) = (Vec::new(), None);
            let read = inspect::segment(disk, &segment, None, |item| match item.what {
                ItemKind::Entry(entry) => batch.push((entry.index, entry.term)),
                ItemKind::Seal(_) => {
                    for (index, term) in batch.drain(..) {
                        let is_linked = previous.replace(index) == Some(index - 1) || index == 1;
                        if index > commit.0 {
                            self.entries.insert((index, term));
                            self.linked.extend(is_linked.then_some((index, term)));
                        }
                    }
                }
                ItemKind::Unreadable { .. } | ItemKind::SealOfDamaged(_) => {
                    (batch, previous) = (Vec::new(), None);
                }
                _ => {}
            });
            // A segment that cannot be read has no more entries.
            drop(read);
        }
    }

    /// Whether each entry of a log is here, but for the first `known`. Where the term changes, only a
    /// log with both entries can tell that they belong together.
    pub(super) fn make(&self, log: &[Slot], known: usize) -> bool {
        (known..log.len()).all(|at| {
            let continues_term = at > 0 && log[at - 1].term == log[at].term;
            let among = if continues_term { &self.entries } else { &self.linked };
            among.contains(&(at as u64 + 1, log[at].term.0))
        })
    }
}

fn sequence_of_set_aside(name: &str) -> Option<u64> {
    let (sequence, _) = name.strip_suffix(".wal.damaged")?.split_once('-')?;
    u64::from_str_radix(sequence, 16).ok()
}
