//! The choices of one loss of power on one disk, be they drawn or given by a [`LossState`].

use quorate_world::Stream;

use super::Storage;
use super::contents::Contents;
use super::inode::{InodeId, InodeKind, SuperblockId};
use super::manner::Manner;
use super::pages::WHOLE_FILE;
use super::stored::{FileChange, LostCommit, Stored};
use super::tree::Tree;
use super::unsynced_names::LostChanges;
use crate::loss_states::{KeptData, KeptMetadata, LossState};

#[derive(Clone, Copy, Debug)]
pub(super) struct Loss {
    /// An ordered journal keeps a prefix.
    metadata: Manner,
    is_ordered: bool,
    data: Manner,
    /// A file whose data fares otherwise.
    exception: Option<(InodeId, Manner)>,
    /// Whether files without an ordered journal have their new lengths. `None` draws that for each.
    keeps_lengths: Option<bool>,
}

impl Storage {
    /// Treats all stores through mappings as writes, which gives them their numbers.
    pub(super) fn find_all_stores(&mut self, disk: SuperblockId) {
        for id in self.dirty_files(&[disk].into()) {
            self.find_stores(id, &WHOLE_FILE);
        }
        // Linux would have killed the program that has stored too much, and the loss of power has.
        self.take_shortage();
    }

    pub(super) fn unsynced_files(
        &self,
        disk: SuperblockId,
    ) -> impl Iterator<Item = (InodeId, &Stored)> {
        self.dirty_files(&[disk].into()).into_iter().filter_map(|id| {
            let InodeKind::File(file) = &self.tree.inodes().get(&id)?.kind else { return None };
            Some((id, &file.stored))
        })
    }

    pub(super) fn draw_loss(&mut self, disk: SuperblockId) -> Loss {
        let journal = &self.tree[disk].journal;
        let writes = self.unsynced_files(disk).flat_map(|(_, file)| file.changes());
        let changes = Vec::from_iter(writes.chain(journal.numbers()));
        let chance = &mut self.disks[self.node].chance;
        let manner = Manner::draw(chance, &changes);
        // A journal may commit at any time, such as when its transaction is full.
        let first_lost = journal.is_ordered().then(|| match manner {
            _ if manner.is_random() => {
                *chance.pick(&Vec::from_iter(journal.numbers().chain([u64::MAX])))
            }
            _ => journal.numbers().find(|it| !manner.keeps(chance, *it)).unwrap_or(u64::MAX),
        });
        Loss {
            metadata: first_lost.map_or(manner, Manner::KeepsPrefix),
            is_ordered: journal.is_ordered(),
            data: manner,
            exception: None,
            keeps_lengths: None,
        }
    }

    pub(super) fn loss_for(&self, disk: SuperblockId, state: LossState) -> Loss {
        let is_ordered = self.tree[disk].journal.is_ordered();
        let metadata = match state.metadata {
            KeptMetadata::All => Manner::KeepsPrefix(u64::MAX),
            KeptMetadata::AllBut(lost) if !is_ordered => Manner::KeepsAllBut(lost),
            KeptMetadata::Before(lost) | KeptMetadata::AllBut(lost) => Manner::KeepsPrefix(lost),
        };
        let data = match state.data {
            KeptData::Nothing | KeptData::Lengths | KeptData::OnlyFile(_) => Manner::KeepsNothing,
            KeptData::All | KeptData::AllButFile(_) => Manner::KeepsAll,
            KeptData::AllButPage(write) => Manner::KeepsAllBut(write),
            KeptData::OnlyWrite(write) => Manner::KeepsOnly(write),
            KeptData::Before(write) => Manner::StopsAt(write, 0),
            KeptData::TornAt(write) => {
                let file = self.file_with_write(disk, write);
                Manner::StopsAt(write, file.map_or(0, |(_, file)| file.first_half_of(write)))
            }
        };
        let exception = match state.data {
            KeptData::OnlyFile(write) => Some((write, Manner::KeepsAll)),
            KeptData::AllButFile(write) => Some((write, Manner::KeepsNothing)),
            _ => None,
        };
        Loss {
            metadata,
            is_ordered,
            data,
            exception: exception
                .and_then(|(write, manner)| Some((self.file_with_write(disk, write)?.0, manner))),
            keeps_lengths: Some(matches!(state.data, KeptData::Lengths | KeptData::AllButPage(_))),
        }
    }

    fn file_with_write(&self, disk: SuperblockId, write: u64) -> Option<(InodeId, &Stored)> {
        self.unsynced_files(disk).find(|(_, file)| file.changes().any(|it| it == write))
    }
}

impl Loss {
    /// From this change on, all metadata is lost.
    fn first_lost(&self) -> u64 {
        match self.metadata {
            Manner::KeepsNothing => 0,
            Manner::KeepsPrefix(first) => first,
            _ => u64::MAX,
        }
    }

    pub(super) fn strike_metadata(
        &self,
        tree: &mut Tree,
        disk: SuperblockId,
        chance: &mut Stream,
    ) -> LostChanges {
        tree.undo_attributes(disk, self.first_lost());
        tree.lose_changes(disk, |number| self.metadata.keeps(chance, number))
    }

    /// `changes` are those of the file's metadata that were lost. The cache stays as it is.
    pub(super) fn strike_data(
        &self,
        id: InodeId,
        file: &mut Contents,
        changes: &[(u64, FileChange)],
        chance: &mut Stream,
    ) {
        let own = self.exception.filter(|(file, _)| *file == id);
        let manner = own.map_or(self.data, |(_, manner)| manner);
        let journal = self.is_ordered.then(|| LostCommit { first: self.first_lost(), changes });
        file.stored.write_some((manner, chance), journal);
        let drawn = || manner != Manner::KeepsNothing && chance.chance(500_000);
        if !self.is_ordered && self.keeps_lengths.unwrap_or_else(drawn) {
            file.stored.len = file.stored.len.max(file.len());
        }
        file.stored.remount();
    }
}
