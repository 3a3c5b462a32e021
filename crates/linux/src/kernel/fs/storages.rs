//! The files of all machines.

use std::fs::File;
use std::ops::{Index, IndexMut};
use std::sync::Arc;

use quorate_engine::NodeId;

use super::Storage;
use crate::PAGE_BYTES;
use crate::kernel::config::Config;

/// Its index is that of a machine. The machines beyond the last storage share that one.
#[derive(Clone, Debug)]
pub struct Storages(Vec<Storage>);

impl Storages {
    pub(in crate::kernel) fn new(config: &Config) -> Storages {
        let nodes = (0..=config.last_storage as u32).map(NodeId);
        Storages(nodes.map(|node| Storage::new(node, config)).collect())
    }

    /// The files in Linux's memory that programs map.
    pub(crate) fn mapped_copies(&mut self) -> impl Iterator<Item = &mut Arc<File>> {
        self.0.iter_mut().flat_map(|it| it.tree.all_contents()).filter_map(|it| it.copy.as_mut())
    }

    /// About how much memory the files take.
    pub fn bytes(&mut self) -> u64 {
        let contents = self.0.iter_mut().flat_map(|storage| storage.tree.all_contents());
        contents.map(|contents| contents.cache.len() as u64 * PAGE_BYTES).sum()
    }

    pub(in crate::kernel) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Storage> {
        self.0.iter_mut()
    }
}

impl Index<usize> for Storages {
    type Output = Storage;

    fn index(&self, machine: usize) -> &Storage {
        &self.0[machine.min(self.0.len() - 1)]
    }
}

impl IndexMut<usize> for Storages {
    fn index_mut(&mut self, machine: usize) -> &mut Storage {
        let last = self.0.len() - 1;
        &mut self.0[machine.min(last)]
    }
}
