//! Files that the simulation puts on a machine, and through which it talks with programs.
//!
//! They are ordinary files, so any language can list, map and append to them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use quorate_world::NodeId;

use super::Kernel;
use super::fs::{Contents, InodeId, InodeKind};

pub(super) type ProvidedFiles = BTreeMap<(NodeId, PathBuf), ProvidedFile>;

#[derive(Clone, Debug)]
pub(super) struct ProvidedFile {
    inode: InodeId,
    was_opened: bool,
}

impl Kernel {
    /// Creates a file below `/quorate`, or changes its bytes, also for those who have it open.
    pub fn provide_file(&mut self, node: NodeId, path: &Path, bytes: &[u8]) {
        let tree = &mut self.storage[node.index()].tree;
        let entry = self.provided_files.entry((node, path.to_owned()));
        let file = entry
            .or_insert_with(|| ProvidedFile { inode: tree.add_own_file(path), was_opened: false });
        tree[file.inode].kind = InodeKind::File(Contents::of(bytes));
    }

    /// What such a file holds now.
    pub fn read_provided_file(&self, node: NodeId, path: &Path) -> Option<Vec<u8>> {
        let file = self.provided_files.get(&(node, path.to_owned()))?;
        let inode = &self.storage[node.index()].tree[file.inode];
        let InodeKind::File(contents) = &inode.kind else { return None };
        Some(contents.read(0, inode.len() as usize))
    }

    pub(crate) fn provides_file(&self, node: NodeId, path: &Path) -> bool {
        self.provided_files.contains_key(&(node, path.to_owned()))
    }

    pub fn was_provided_file_opened(&self, node: NodeId, path: &Path) -> bool {
        self.provided_files.get(&(node, path.to_owned())).is_some_and(|it| it.was_opened)
    }

    pub(crate) fn note_opened(&mut self, node: NodeId, path: PathBuf) {
        let is_order = path.as_os_str() == crate::TEST_ORDER_FILE;
        let Some(file) = self.provided_files.get_mut(&(node, path)) else { return };
        file.was_opened = true;
        if is_order {
            self.note_first_test();
        }
    }
}
