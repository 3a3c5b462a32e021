//! The order in which the states of a loss of power are tried.
//!
//! All subsets of the unsynced changes would be far too many. As in ALICE (Pillai et al., OSDI 2014),
//! a state is a prefix of them, or has one thing out of order. That choice is made once for metadata,
//! and once for data.
//!
//! A cluster draws what a power loss takes. A sweep has to end and to say what it has covered, so
//! it tries the states in this order:
//!
//! 1. All names and lengths survive, but no data that could wait. This leaves the well-known empty
//!    files.
//! 2. Nothing survives that was not synced.
//! 3. On `posix`, files have their new lengths, and hold zeros.
//! 4. Of a file with many unsynced pages, one is lost that is neither the first nor the last. Each
//!    moment draws another.
//! 5. Everything survives, and then only the data.
//! 6. Single choices take turns, beginning with the latest change. The journal ends there, or on
//!    `posix` only that change is lost. One file or one page is lost, or is the only one written.
//!    The writes end there, or an overwrite is torn in its middle.
//! 7. Each choice for metadata is paired with each one for data.
//!
//! The file system has the last word. Before ext4 renames a file over another, it begins to write
//! it and records its length. So no state has that file empty, but one has it full of zeros.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use quorate_world::TraceHash;

use super::Storage;
use super::inode::SuperblockId;
use crate::loss_states::{KeptData, KeptMetadata, LossState};

/// The numbers of a disk's unsynced changes. The latest come first, since an earlier moment has
/// mostly tried the others.
#[derive(Debug, Default)]
pub(super) struct Candidates {
    is_ordered: bool,
    metadata: Vec<u64>,
    /// The last write to each file.
    files: Vec<u64>,
    writes: Vec<u64>,
    /// New blocks are seen whole and in their order. Only the other writes are torn, or overtake.
    overwrites: Vec<u64>,
    /// For each file with three unsynced pages or more, a write to one of the inner ones.
    inner_pages: Vec<u64>,
    /// The writes to files that have nothing left to lose once all metadata is kept, as after a
    /// replacement by a rename on ext4.
    superseded: BTreeSet<u64>,
}

impl Candidates {
    pub(super) fn of(storage: &Storage, disk: SuperblockId) -> Candidates {
        let journal = &storage.tree[disk].journal;
        let mut all = Candidates { is_ordered: journal.is_ordered(), ..Candidates::default() };
        all.metadata.extend(journal.numbers());
        let mut committed = storage.tree.clone();
        committed.commit_all(disk);
        for (id, file) in storage.unsynced_files(disk) {
            if committed.file(id).is_some_and(|it| it.stored.changes().next().is_none()) {
                all.superseded.extend(file.changes());
            }
            all.files.extend(file.changes().max());
            all.writes.extend(file.changes());
            all.inner_pages.extend(draw_inner(&Vec::from_iter(file.last_changes())));
            match all.is_ordered {
                true => all.overwrites.extend(file.overwrites()),
                false => all.overwrites.extend(file.changes()),
            }
        }
        for numbers in [&mut all.metadata, &mut all.files, &mut all.writes, &mut all.overwrites] {
            numbers.sort_unstable_by_key(|number| Reverse(*number));
        }
        all
    }

    /// Some come twice, and many leave the same files.
    pub(super) fn states(&self) -> impl Iterator<Item = LossState> {
        let zeros = (!self.is_ordered).then_some(with_all_metadata(KeptData::Lengths));
        let data_first = LossState { metadata: KeptMetadata::Before(0), data: KeptData::All };
        let extremes = [LossState::DATA_LOST, LossState::ALL_LOST].into_iter().chain(zeros);
        let single = self.ranks().flat_map(|rank| self.single_choices(rank));
        let hole = self.inner_pages.iter().max().map(|write| KeptData::AllButPage(*write));
        let hole = hole.filter(|data| !self.is_superseded(*data)).map(with_all_metadata);
        let first = extremes.chain(hole).chain([LossState::ALL_KEPT, data_first]);
        first.chain(single).chain(self.pairs())
    }

    /// The kinds of choices take turns, so that each shows within a small bound.
    fn ranks(&self) -> impl Iterator<Item = usize> + use<> {
        0..self.metadata.len().max(self.writes.len())
    }

    fn single_choices(&self, rank: usize) -> impl Iterator<Item = LossState> {
        let of_metadata = self.metadata_choices(rank).map(|metadata| match metadata {
            KeptMetadata::AllBut(_) => LossState { metadata, data: KeptData::All },
            _ => LossState { metadata, data: KeptData::Nothing },
        });
        let of_data = self.data_choices(rank).filter(|data| !self.is_superseded(*data));
        of_metadata.chain(of_data.map(with_all_metadata))
    }

    /// With all metadata, such a choice leaves the same files as an earlier one.
    fn is_superseded(&self, data: KeptData) -> bool {
        match data {
            KeptData::Nothing | KeptData::Lengths | KeptData::All => false,
            KeptData::AllButFile(write)
            | KeptData::OnlyFile(write)
            | KeptData::AllButPage(write)
            | KeptData::OnlyWrite(write)
            | KeptData::Before(write)
            | KeptData::TornAt(write) => self.superseded.contains(&write),
        }
    }

    fn pairs(&self) -> impl Iterator<Item = LossState> {
        let data = (0..self.writes.len()).flat_map(|rank| self.data_choices(rank));
        [KeptData::All, KeptData::Nothing].into_iter().chain(data).flat_map(|data| {
            let metadata = (0..self.metadata.len()).flat_map(|rank| self.metadata_choices(rank));
            metadata.map(move |metadata| LossState { metadata, data })
        })
    }

    fn metadata_choices(&self, rank: usize) -> impl Iterator<Item = KeptMetadata> + use<> {
        let change = self.metadata.get(rank).copied();
        let skipped = change.filter(|_| !self.is_ordered).map(KeptMetadata::AllBut);
        change.map(KeptMetadata::Before).into_iter().chain(skipped)
    }

    /// It leaves out those that equal another choice because there are so few files or writes.
    fn data_choices(&self, rank: usize) -> impl Iterator<Item = KeptData> + use<> {
        let file = self.files.get(rank).copied();
        let write = self.writes.get(rank).copied();
        let overwrite = self.overwrites.get(rank).copied();
        let choices = [
            file.filter(|_| self.files.len() > 1).map(KeptData::AllButFile),
            file.filter(|_| self.files.len() > 2).map(KeptData::OnlyFile),
            write.filter(|_| rank + 1 < self.writes.len()).map(KeptData::Before),
            write.filter(|_| self.writes.len() > self.files.len()).map(KeptData::AllButPage),
            overwrite.filter(|_| self.writes.len() > 2).map(KeptData::OnlyWrite),
            overwrite.map(KeptData::TornAt),
        ];
        choices.into_iter().flatten()
    }
}

/// The draw depends only on the writes, so each list of a moment has the same.
fn draw_inner(writes: &[u64]) -> Option<u64> {
    let [_, inner @ .., last] = writes else { return None };
    let mut hash = TraceHash::EMPTY;
    hash.mix(*last);
    Some(inner[hash.value().checked_rem(inner.len() as u64)? as usize])
}

fn with_all_metadata(data: KeptData) -> LossState {
    LossState { metadata: KeptMetadata::All, data }
}
