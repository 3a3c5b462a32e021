//! The files of all machines.

use std::ops::{Index, IndexMut};

use quorate_engine::NodeId;

use super::Storage;
use crate::kernel::config::Config;

/// Its index is that of a machine. The machines beyond the last storage share that one.
#[derive(Clone, Debug)]
pub(crate) struct Storages(Vec<Storage>);

impl Storages {
    pub(in crate::kernel) fn new(config: &Config) -> Storages {
        let nodes = (0..=config.last_storage as u32).map(NodeId);
        Storages(nodes.map(|node| Storage::new(node, config)).collect())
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
