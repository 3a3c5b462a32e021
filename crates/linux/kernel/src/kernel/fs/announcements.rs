//! Announces an operation on a disk to the [log and the triggers](crate::kernel::file_operations).
//! Each of these methods fails only if the call is held back.

use std::ops::Range;
use std::path::PathBuf;

use nix::errno::Errno;

use super::Storage;
use super::durability::SyncScope;
use super::inode::InodeId;
use super::paths::Entry;
use crate::fault_points::{FileOperation, OperationKind, OperationResult};
use crate::kernel::file_operations::HELD;
use crate::kernel::notices::Notice;
use crate::kernel::start_log::StartStep;
use crate::kernel::world::World;

impl Storage {
    /// For an operation on a file itself.
    pub(crate) fn announce(
        &self,
        world: &mut World,
        kind: OperationKind,
        id: InodeId,
        bytes: Range<u64>,
    ) -> Result<(), Errno> {
        world.observations.note_side_effect(self.node, world.now);
        if !self.tree[id].is_on_disk {
            return Ok(());
        }
        self.announce_with(world, kind, |operation| self.describe(id, bytes, operation))
    }

    /// Fails if a trigger has aimed an error at this read. At the end of a file no disk is asked.
    pub(crate) fn announce_read(
        &mut self,
        world: &mut World,
        id: InodeId,
        offset: u64,
        len: usize,
    ) -> Result<(), Errno> {
        let operations = &world.file_operations;
        let bytes = offset..self.tree[id].len().min(offset + len as u64);
        let is_counted = operations.counts_reads();
        if !self.tree[id].is_on_disk
            || bytes.is_empty()
            || !is_counted && operations.reads.is_none()
        {
            return Ok(());
        }
        let Some(mut read) = self.new_operation(world, OperationKind::Read) else { return Ok(()) };
        self.describe(id, bytes, &mut read);
        if let Some(reads) = &mut world.file_operations.reads {
            reads.push(read.clone());
        }
        if is_counted {
            self.announce_with(world, OperationKind::Read, |operation| *operation = read)?;
            self.disks[self.node].check_trigger(world)?;
        }
        Ok(())
    }

    fn describe(&self, id: InodeId, bytes: Range<u64>, operation: &mut FileOperation) {
        operation.path = self.logged_path(id);
        operation.inode = self.tree[id].number;
        operation.old_len = self.tree[id].len();
        operation.bytes = bytes;
    }

    /// For an operation that gives the file `id` a name, or takes it. `old` is the name that it leaves.
    pub(super) fn announce_name(
        &self,
        world: &mut World,
        kind: OperationKind,
        id: InodeId,
        entry: &Entry,
        old: Option<&Entry>,
    ) -> Result<(), Errno> {
        world.observations.note_side_effect(self.node, world.now);
        if !self.tree[id].is_on_disk {
            return Ok(());
        }
        self.announce_with(world, kind, |operation| {
            operation.path.clone_from(&entry.path);
            operation.from = match kind {
                OperationKind::Link => Some(self.logged_path(id)),
                _ => old.map(|old| old.path.clone()),
            };
            operation.inode = self.tree[id].number;
            operation.old_len = self.tree[id].len();
            operation.permissions = Some(self.tree[id].permissions);
        })
    }

    /// An `msync` that spans several files counts as a sync of the first.
    pub(crate) fn announce_sync(&self, world: &mut World, scope: &SyncScope) -> Result<(), Errno> {
        let SyncScope::Files(files) = scope else {
            return self.announce_with(world, OperationKind::SyncAll, |it| it.path = "/".into());
        };
        let id = files[0].inode;
        // Another thread may have closed a removed file while the call was held.
        let Some(inode) = self.tree.inodes().get(&id) else {
            world.file_operations.release(0);
            return Ok(());
        };
        let kind =
            if inode.is_directory() { OperationKind::SyncFolder } else { OperationKind::Sync };
        self.announce(world, kind, id, 0..0)
    }

    pub(super) fn logged_path(&self, id: InodeId) -> PathBuf {
        self.tree.path_on(self.node, id).unwrap_or_else(|| self.tree.last_path_of(id))
    }

    /// `None` unless somebody watches.
    fn new_operation(&self, world: &World, kind: OperationKind) -> Option<FileOperation> {
        let caller = world.file_operations.caller.as_ref()?;
        Some(FileOperation {
            number: world.file_operations.len(),
            time: world.now,
            node: self.node,
            program: caller.program.clone(),
            process: caller.process.0,
            thread: caller.thread.0,
            kind,
            path: PathBuf::new(),
            from: None,
            inode: 0,
            old_len: 0,
            permissions: None,
            bytes: 0..0,
            result: OperationResult::Unfinished,
            printed_bytes: world.printed.bytes,
            is_struck: false,
            is_lost: false,
        })
    }

    /// `describe` is called only if somebody watches, since a path is costly to find.
    fn announce_with(
        &self,
        world: &mut World,
        kind: OperationKind,
        describe: impl FnOnce(&mut FileOperation),
    ) -> Result<(), Errno> {
        let Some(mut operation) = self.new_operation(world, kind) else { return Ok(()) };
        describe(&mut operation);
        if world.file_operations.release(operation.inode) {
            return Ok(());
        }
        world.note_point(&operation);
        world.note_start_step(self.node, || StartStep::File(operation.clone()));
        for trigger in world.file_operations.begin(&mut operation) {
            let operation = Box::new(operation.clone());
            world.notices.push_back(Notice::Triggered { trigger, operation });
        }
        let is_held = operation.is_struck && world.file_operations.cut().is_none();
        if is_held { Err(HELD) } else { Ok(()) }
    }
}
