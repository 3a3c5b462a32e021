//! Finds the operation that has harmed a file. A rule names a mistake only if the log shows it, and
//! the file's state is one that it causes.
//!
//! # Limits
//!
//! The first rule that fits wins, so the name is a guess. A new log that is never synced is called
//! `create-in-place` if the command does not go on after the lost write.

use nix::errno::Errno;
use quorate_linux::fault_points::OperationKind::{
    Allocate, Create, Link, Remove, Rename, SyncAll, Truncate, Write,
};
use quorate_linux::fault_points::{FileOperation, OperationResult};

use super::super::mistake::Mistake;
use super::evidence::{Evidence, discards, has_run, is_kept};
use crate::check::HarmedFile;

#[derive(Clone, Copy, Debug)]
pub(super) struct Diagnosis<'a> {
    pub(super) mistake: Mistake,
    pub(super) operation: &'a FileOperation,
}

impl<'a> Diagnosis<'a> {
    /// The first of the files is the harmed one, and the others should have taken over its data.
    pub(super) fn of(files: &[HarmedFile], evidence: &Evidence<'a>) -> Option<Diagnosis<'a>> {
        let (file, copies) = files.split_first()?;
        // A recovery that is interrupted could have put right what the command did, so it comes first.
        [evidence.recovery_start, 0].into_iter().find_map(|start| {
            let mut history = evidence.history_of(&file.path);
            history.retain(|it| it.number >= start);
            let harm = Harm { file, copies, evidence, history };
            if start < evidence.operations.len() { Diagnosis::of_harm(&harm) } else { None }
        })
    }

    fn of_harm(harm: &Harm<'a, '_>) -> Option<Diagnosis<'a>> {
        let in_place = harm.change_in_place().or_else(|| harm.change_of_only_copy());
        // The first that applies is the cause. A program that truncates a file seldom syncs it
        // either, but a sync would not save it.
        let rules = [
            (Mistake::TrustInCache, harm.sync_of_bytes_read_back()),
            (Mistake::IgnoredError, harm.ignored_error()),
            (Mistake::RemoveJournalTooEarly, harm.early_removal_of_journal()),
            (Mistake::TruncateInPlace, in_place.filter(|it| it.kind == Truncate)),
            (Mistake::OverwriteInPlace, in_place.or_else(|| harm.append_before_overwrite())),
            (Mistake::RenameBeforeSync, harm.rename_before_sync()),
            (Mistake::RemoveTooEarly, harm.early_removal()),
            (Mistake::NoFileSync, harm.unsynced_write()),
            (Mistake::NoFolderSync, harm.unsynced_name()),
            (Mistake::CreateInPlace, harm.creation_in_place()),
        ];
        rules
            .into_iter()
            .find_map(|(mistake, found)| Some(Diagnosis { mistake, operation: found? }))
    }

    /// An error may be ignored by the program that has met it or by any of its parents. Likewise
    /// any of them may read back what it has failed to sync.
    pub(super) fn program(self) -> Option<&'a str> {
        (!matches!(self.mistake, Mistake::IgnoredError | Mistake::TrustInCache))
            .then_some(&self.operation.program)
    }
}

struct Harm<'a, 'b> {
    file: &'b HarmedFile,
    copies: &'b [HarmedFile],
    evidence: &'b Evidence<'a>,
    history: Vec<&'a FileOperation>,
}

impl<'a> Harm<'a, '_> {
    fn operations(&self) -> impl DoubleEndedIterator<Item = &'a FileOperation> {
        self.history.iter().copied()
    }

    /// The failed sync, if the cache has since given the program bytes that the disk lacks, and it has
    /// then written more to that file.
    fn sync_of_bytes_read_back(&self) -> Option<&'a FileOperation> {
        let sync = self.operations().find(|it| it.kind.is_sync() && has_met_fault(it))?;
        let earlier = self.operations().rev().filter(|it| it.number < sync.number);
        let mut lost = earlier.take_while(|it| !it.kind.is_sync()).filter(|it| it.kind == Write);
        let is_read_back = |write: &FileOperation| {
            self.evidence.reads.iter().any(|read| {
                read.inode == write.inode
                    && self.operations().any(|it| it.number >= read.number && it.kind == Write)
                    && read.bytes.start < write.bytes.end
                    && write.bytes.start < read.bytes.end
            })
        };
        lost.any(is_read_back).then_some(sync)
    }

    fn ignored_error(&self) -> Option<&'a FileOperation> {
        let of_copies = self.copies.iter().flat_map(|it| self.evidence.history_of(&it.path));
        let mut errors = self.operations().chain(of_copies).filter(|it| has_met_fault(it));
        let error = errors.find(|it| !self.is_made_up_for(it))?;
        (self.evidence.found.ending.is_success() || self.drops_original_after(error))
            .then_some(error)
    }

    /// Whether the program has repeated a failed call with success, or has gone on with a short write.
    fn is_made_up_for(&self, error: &FileOperation) -> bool {
        let later = self.evidence.operations.iter().skip(error.number + 1);
        let mut repeats = later.filter(|it| it.kind == error.kind && it.path == error.path);
        match error.result {
            OperationResult::Short(_) => repeats.next().is_some(),
            // The next write begins where a failed one did, so only the file could tell a retry.
            _ if error.kind == Write || error.kind.is_sync() => false,
            _ => repeats.any(has_run),
        }
    }

    fn drops_original_after(&self, error: &FileOperation) -> bool {
        let later = self.operations().filter(|it| it.number > error.number && has_run(it));
        later.filter(|it| it.path == self.file.path).any(|it| match it.kind {
            Rename => it.inode == error.inode,
            Remove => it.inode != error.inode && self.is_of_original(it),
            _ => false,
        })
    }

    fn is_of_original(&self, operation: &FileOperation) -> bool {
        let is_new = self.operations().any(|it| it.kind == Create && it.inode == operation.inode);
        self.file.before.is_some() && !is_new
    }

    /// A file that has got a second name may be logged under that.
    fn linked_inode(&self) -> Option<u64> {
        let mut links = self.operations().filter(|it| it.kind == Link);
        links.find(|it| it.from.as_ref() == Some(&self.file.path)).map(|it| it.inode)
    }

    /// The first operation that has destroyed old bytes under the file's own name.
    fn change_in_place(&self) -> Option<&'a FileOperation> {
        let linked = self.linked_inode();
        let mut changes = self
            .operations()
            .filter(|it| (it.path == self.file.path || Some(it.inode) == linked) && overwrites(it));
        let first = changes.find(|it| match &self.file.before {
            Some(before) => it.bytes.start < before.len(),
            // An old file was moved here.
            None => !self
                .evidence
                .operations
                .iter()
                .any(|other| other.kind == Create && other.inode == it.inode),
        })?;
        is_damaged(self.file).then_some(first)
    }

    /// The same under a new name, after the data has arrived there and the original has gone.
    fn change_of_only_copy(&self) -> Option<&'a FileOperation> {
        let removal = self.early_removal()?;
        self.copies.iter().filter(|it| is_damaged(it)).find_map(|copy| {
            let history = self.evidence.history_of(&copy.path);
            let (earlier, later) =
                history.split_at(history.partition_point(|it| it.number <= removal.number));
            let is_moved = earlier.contains(&removal);
            let is_written = earlier.iter().any(|it| it.kind == Write && is_kept(it));
            let mut changes =
                later.iter().copied().filter(|it| it.path == copy.path && overwrites(it));
            changes.find(|it| is_moved || is_written && discards(it) && is_kept(it))
        })
    }

    /// A program may secure the space first. That is a part of its overwrite, which no sync makes safe.
    fn append_before_overwrite(&self) -> Option<&'a FileOperation> {
        let writes_original = |it: &FileOperation| {
            it.kind == Write && it.path == self.file.path && self.is_of_original(it)
        };
        let append = self.operations().find(|it| writes_original(it) && has_run(it))?;
        let next = self.evidence.undisturbed.operations.get(append.number + 1)?;
        (is_damaged(self.file) && writes_original(next) && overwrites(next)).then_some(append)
    }

    /// A journal is another file that the command has filled, and that the recovery discards. A lock
    /// is too, so it has to be large enough for the data, unless the file was in need of repair.
    fn early_removal_of_journal(&self) -> Option<&'a FileOperation> {
        let HarmedFile { path, before, expected, .. } = self.file;
        let of_command = &self.evidence.operations[..self.evidence.recovery_start];
        let removals = self.evidence.of_recovery().iter();
        let removal = removals
            .filter(|it| discards(it) && is_kept(it) && it.path != *path && it.old_len > 0)
            .filter(|it| of_command.iter().any(|earlier| earlier.inode == it.inode))
            .max_by_key(|it| it.old_len)?;
        let has_room = before.iter().chain(expected).any(|it| it.len() <= removal.old_len);
        let needed_repair = of_command.iter().any(|it| it.path == *path && overwrites(it));
        (is_damaged(self.file) && (has_room || needed_repair)).then_some(removal)
    }

    fn rename_before_sync(&self) -> Option<&'a FileOperation> {
        let rename = self.operations().rfind(|it| {
            matches!(it.kind, Rename | Link) && is_kept(it) && self.file.path.starts_with(&it.path)
        })?;
        let is_of_folder = rename.path != self.file.path;
        let mut lost = self.operations().filter(|it| it.kind == Write && it.is_lost);
        lost.any(|it| it.number < rename.number && (is_of_folder || it.inode == rename.inode))
            .then_some(rename)
    }

    fn early_removal(&self) -> Option<&'a FileOperation> {
        let removal = self.operations().filter(|it| is_kept(it)).find(|it| match it.kind {
            Remove => it.path == self.file.path,
            Truncate => it.path == self.file.path && discards(it) && !self.copies.is_empty(),
            Rename => it.from.as_ref().is_some_and(|from| self.file.path.starts_with(from)),
            _ => false,
        })?;
        let lacks_replacement = is_damaged(self.file) && self.file.expected.is_some()
            || self.copies.iter().any(|it| it.found != it.expected);
        (lacks_replacement && self.is_of_original(removal)).then_some(removal)
    }

    fn unsynced_write(&self) -> Option<&'a FileOperation> {
        let own = Vec::from_iter(self.operations().filter(|it| it.path == self.file.path));
        let lost =
            own.iter().find(|it| it.is_lost && matches!(it.kind, Create | Truncate | Write))?;
        let write = own.iter().rfind(|it| it.kind == Write && has_run(it))?;
        let is_synced = self.evidence.syncs_after(write, |sync| sync.inode == write.inode);
        (!is_synced && self.has_gone_on_after(lost)).then_some(write)
    }

    fn unsynced_name(&self) -> Option<&'a FileOperation> {
        let lost =
            self.operations().rfind(|it| it.is_lost && !matches!(it.kind, Write | Truncate))?;
        let is_synced = self.evidence.syncs_after(lost, |it| lost.path.parent() == Some(&it.path));
        let is_of_file =
            lost.from.iter().chain([&lost.path]).any(|it| self.file.path.starts_with(it));
        (is_of_file && !is_synced && self.has_gone_on_after(lost)).then_some(lost)
    }

    /// Unless the command has ended, spoken or changed something else, losing an operation is the
    /// same as being killed before it, and no sync would help.
    fn has_gone_on_after(&self, lost: &FileOperation) -> bool {
        let ending = &self.evidence.found.ending;
        let mut later = self.evidence.operations.iter().skip(lost.number);
        ending.is_success()
            || !ending.output.is_empty()
            || later.any(|it| is_kept(it) && it.inode != lost.inode)
    }

    fn creation_in_place(&self) -> Option<&'a FileOperation> {
        let HarmedFile { path, before: None, expected: Some(_), found: Some(_) } = self.file else {
            return None;
        };
        let mut namings = self.operations().filter(|it| matches!(it.kind, Create | Rename | Link));
        let last = namings.rfind(|it| it.path == *path && is_kept(it))?;
        let done = self.evidence.struck().map_or(usize::MAX, |it| it.number);
        let left = self.evidence.undisturbed.operations.iter().skip(done);
        let mut missing = left.chain(self.operations().filter(|it| it.is_lost));
        let is_incomplete = missing.any(|it| it.kind == Write && it.path == *path);
        (is_incomplete && !self.was_in_use(last.inode, done)).then_some(last)
    }

    /// A log or a database is never complete. Once the program has synced some contents of a file,
    /// later writes are changes of it, and no part of its creation. It may go on after a failed sync.
    fn was_in_use(&self, inode: u64, before: usize) -> bool {
        let mut earlier = self.evidence.operations.iter().filter(|it| {
            it.number < before && has_run(it) || it.kind.is_sync() && has_met_fault(it)
        });
        let fills = |it: &FileOperation| matches!(it.kind, Allocate | Truncate | Write);
        earlier.any(|it| it.inode == inode && fills(it) && !discards(it))
            && earlier.any(|it| it.kind == SyncAll || it.kind.is_sync() && it.inode == inode)
    }
}

fn overwrites(operation: &FileOperation) -> bool {
    matches!(operation.kind, Truncate | Write)
        && has_run(operation)
        && operation.bytes.start < operation.old_len
}

/// Whether a file is neither as before the command nor as after it.
pub(super) fn is_damaged(file: &HarmedFile) -> bool {
    file.found != file.before && file.found != file.expected
}

pub(crate) fn has_met_fault(operation: &FileOperation) -> bool {
    match operation.result {
        OperationResult::Failed(errno) => {
            matches!(Errno::from_raw(errno), Errno::EIO | Errno::ENOSPC)
        }
        result => matches!(result, OperationResult::Short(_)),
    }
}
