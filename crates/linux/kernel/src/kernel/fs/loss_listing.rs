//! Lists the distinct states that a loss of power can leave on the disk of a machine.
//!
//! Each candidate strikes a copy of the changed inodes, by the code of a real loss. So a list takes
//! time in proportion to its bound and to what the run has written, and changes nothing.
//!
//! A candidate is listed only if the digest of its names, modes and bytes is new. Digests ignore
//! times and the files that were only read, so a sweep can also skip the states that an earlier
//! point has had. Only sampled points ask for a list.
//!
//! Unlike a drawn loss, a listed one takes back unsynced modes and times too. Even on `posix`, a
//! sync that covers the move of a folder covers the earlier such moves here, so that no two folders
//! end up within each other.

use std::collections::BTreeSet;

use quorate_world::trace::DiskOperation;

use super::Storage;
use super::digests::Digests;
use super::inode::{InodeId, InodeKind, SuperblockId};
use super::journal::Change;
use super::loss_candidates::Candidates;
use super::pages::{WHOLE_FILE, ZEROS};
use super::stored::FileChange;
use super::tree::Tree;
use super::unsynced_names::LostChanges;
use crate::kernel::config::Config;
use crate::loss_states::{LossState, LossStates, LossSummary, PossibleLoss};
use crate::trace::shown_path;

const DISK: SuperblockId = SuperblockId::DATA;
/// Many candidates may leave the same files, as when a program has written a large file and removed
/// it. This bounds the time all the same.
const MAX_CANDIDATES_PER_STATE: usize = 16;

impl Storage {
    pub(in crate::kernel) fn loss_states(
        &self,
        config: &Config,
        bound: usize,
        is_enough: impl Fn(&[PossibleLoss]) -> bool,
    ) -> LossStates {
        let mut copy = Storage::new(self.node, config);
        copy.tree = self.tree.part(&self.tree.changed_inodes());
        copy.dirty = self.dirty.clone();
        copy.find_all_stores(DISK);
        let mut states = Vec::new();
        let mut digests = Digests::default();
        let mut tried = BTreeSet::new();
        let mut found = BTreeSet::new();
        let candidates = Candidates::of(&copy, DISK);
        for (count, state) in candidates.states().filter(|it| tried.insert(*it)).enumerate() {
            if count / MAX_CANDIDATES_PER_STATE >= bound || is_enough(&states) {
                return LossStates { states, is_cut: true };
            }
            let trial = Trial::new(&copy, state);
            let digest = digests.of_disk(&trial.after, DISK);
            if !found.insert(digest) {
                continue;
            } else if states.len() == bound {
                return LossStates { states, is_cut: true };
            }
            states.push(PossibleLoss { state, digest, summary: trial.summary(&mut digests) });
        }
        LossStates { states, is_cut: false }
    }
}

impl Tree {
    /// All inodes but the host's that were only read, with the directories above them. An interpreter
    /// looks at thousands of those before it writes one file.
    fn changed_inodes(&self) -> BTreeSet<InodeId> {
        // An import holds its inode once, and so does each change in the journal.
        let changed = self.inodes().iter().filter(|(_, inode)| {
            inode.holds > 1 + inode.uses || inode.was_modified() || inode.was_moved()
        });
        let mut pending = Vec::from_iter(changed.map(|(id, _)| *id));
        pending.extend(self[DISK].journal.old_attributes.keys().map(|(id, _)| *id));
        let mut all = BTreeSet::new();
        while let Some(id) = pending.pop() {
            if let Some(inode) = self.inodes().get(&id).filter(|_| all.insert(id)) {
                pending.extend(inode.names.iter().map(|(directory, _)| *directory));
            }
        }
        all
    }
}

/// A loss of power on a copy. The files' caches still have what programs saw before it.
struct Trial<'a> {
    before: &'a Tree,
    after: Tree,
    lost: LostChanges,
}

impl<'a> Trial<'a> {
    fn new(storage: &'a Storage, state: LossState) -> Trial<'a> {
        let loss = storage.loss_for(DISK, state);
        let mut after = storage.tree.clone();
        let mut chance = storage.disks[storage.node].chance.clone();
        let lost = loss.strike_metadata(&mut after, DISK, &mut chance);
        for (&id, _) in storage.tree.inodes().iter().filter(|(_, inode)| inode.is_on_disk) {
            if let Some(file) = after.file(id) {
                let changes = lost.of_files.get(&id).map_or(&[][..], Vec::as_slice);
                loss.strike_data(id, file, changes, &mut chance);
            }
        }
        Trial { before: &storage.tree, after, lost }
    }

    fn summary(&self, digests: &mut Digests) -> LossSummary {
        let mut summary = LossSummary::default();
        self.summarize_metadata(&mut summary);
        self.summarize_data(&mut summary, digests);
        summary
    }

    fn summarize_metadata(&self, summary: &mut LossSummary) {
        let changes = self.before[DISK].journal.changes();
        let by_programs = changes.filter(|(_, change)| {
            matches!(change, Change::Names(..) | Change::File(_, FileChange::SetLen(_)))
        });
        let (lost, kept): (Vec<_>, Vec<_>) =
            by_programs.partition(|(number, _)| self.lost.numbers.contains(number));
        summary.last_kept = kept.iter().rev().find_map(|(_, change)| self.operation_of(change));
        summary.first_lost = lost.iter().find_map(|(_, change)| self.operation_of(change));
        summary.lost_changes = lost.len();
        let inodes = self.before.inodes().iter().zip(self.after.inodes().values());
        let mut undone = inodes.filter(|((_, old), new)| old.permissions != new.permissions);
        summary.lost_mode = undone.find_map(|((id, _), _)| self.after.path_of(*id));
    }

    fn operation_of(&self, change: &Change) -> Option<DiskOperation> {
        match change {
            Change::Names(_, operation) => Some(operation.clone()),
            Change::File(id, FileChange::SetLen(len)) if self.after.inodes().contains_key(id) => {
                Some(DiskOperation::set_len(shown_path(&self.after.last_path_of(*id)), *len))
            }
            Change::File(..) => None,
        }
    }

    fn summarize_data(&self, summary: &mut LossSummary, digests: &mut Digests) {
        let mut incomplete = Vec::new();
        for ((id, old), new) in self.before.inodes().iter().zip(self.after.inodes().values()) {
            if let (InodeKind::File(old), InodeKind::File(file)) = (&old.kind, &new.kind)
                && new.is_on_disk
                && !new.is_removed()
                && digests.of_bytes(&file.stored.pages, file.stored.len)
                    != digests.of_bytes(&old.cache, old.len())
            {
                incomplete.push((*id, &old.stored, &file.stored));
            }
        }
        summary.incomplete_files = incomplete.len();
        let last = incomplete.into_iter().max_by_key(|(_, old, _)| old.changes().max());
        let Some((id, old, new)) = last else { return };
        summary.incomplete_file =
            Some(self.after.path_of(id).unwrap_or_else(|| self.before.last_path_of(id)));
        summary.is_partly_written = old
            .dirty_pages(&WHOLE_FILE)
            .into_iter()
            .any(|number| ![old.pages.page(number), &*ZEROS].contains(&new.pages.page(number)));
    }
}
