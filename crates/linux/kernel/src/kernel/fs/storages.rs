//! The files of all machines.

use std::fs::File;
use std::ops::{Index, IndexMut};
use std::sync::Arc;

use quorate_world::NodeId;

use super::Storage;
use super::disk::Disk;
use super::mounts::MountTables;
use super::tree::Tree;
use super::volumes::Volumes;
use crate::PAGE_BYTES;
use crate::kernel::config::Config;

/// Its index is that of a machine, which is then the one that acts in the storage.
#[derive(Clone, Debug)]
pub struct Storages {
    all: Vec<Storage>,
    /// For each machine the position of its storage, and the machine whose disk it uses.
    places: Vec<(usize, NodeId)>,
    volumes: Volumes,
}

impl Storages {
    /// Gives the containers their mounts too.
    pub(in crate::kernel) fn new(config: &Config, mounts: &mut MountTables) -> Storages {
        let nodes = (0..=config.last_storage as u32).map(NodeId);
        let mut all = Vec::from_iter(nodes.map(|node| Storage::new(node, config)));
        let positions = (0..config.machines.len()).map(|it| it.min(config.last_storage));
        let mut places = Vec::from_iter(positions.map(|it| (it, NodeId(it as u32))));
        if let Some(first) = config.containers().next() {
            let mut shared = Storage::new(first, config);
            for node in config.containers() {
                shared.disks.insert(node, Disk::new(node, config.seed));
                places[node.index()] = (all.len(), node);
            }
            all.push(shared);
        }
        let mut storages = Storages { all, places, volumes: Volumes::new(config) };
        config.containers().for_each(|node| storages.create_container(config, node, mounts));
        storages
    }

    /// Gives a machine a new writable layer, and mounts the volumes that its container has now.
    pub(in crate::kernel) fn create_container(
        &mut self,
        config: &Config,
        node: NodeId,
        mounts: &mut MountTables,
    ) {
        let tree = &mut self.all[self.places[node.index()].0].tree;
        mounts.insert(node, self.volumes.create_container(tree, config, node));
    }

    pub(super) fn tree_and_volumes(&mut self, container: NodeId) -> (&Tree, &mut Volumes) {
        (&self.all[self.places[container.index()].0].tree, &mut self.volumes)
    }

    pub fn disk(&self, machine: NodeId) -> &Disk {
        &self[machine.index()].disks[self.places[machine.index()].1]
    }

    pub fn disk_mut(&mut self, machine: NodeId) -> &mut Disk {
        self[machine.index()].disk()
    }

    pub(in crate::kernel) fn heal(&mut self) {
        self.all.iter_mut().flat_map(|storage| storage.disks.values_mut()).for_each(Disk::heal);
    }

    /// Whether the ids of inodes mean the same on two machines.
    pub(in crate::kernel) fn is_shared(&self, one: NodeId, other: NodeId) -> bool {
        self.places[one.index()].0 == self.places[other.index()].0
    }

    /// The files in Linux's memory that programs map.
    pub(crate) fn mapped_copies(&mut self) -> impl Iterator<Item = &mut Arc<File>> {
        self.all.iter_mut().flat_map(|it| it.tree.all_contents()).filter_map(|it| it.copy.as_mut())
    }

    /// About how much memory the files take.
    pub fn bytes(&mut self) -> u64 {
        let contents = self.all.iter_mut().flat_map(|storage| storage.tree.all_contents());
        contents.map(|contents| contents.cache.len() as u64 * PAGE_BYTES).sum()
    }

    /// The same, with only their share of the pages that clones have too.
    pub fn proportional_bytes(&mut self) -> u64 {
        let contents = self.all.iter_mut().flat_map(|storage| storage.tree.all_contents());
        // A synced page has a second owner in each clone: the disk.
        contents.map(|contents| 2 * contents.cache.proportional_bytes()).sum()
    }

    pub(in crate::kernel) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Storage> {
        self.all.iter_mut()
    }
}

impl Index<usize> for Storages {
    type Output = Storage;

    fn index(&self, machine: usize) -> &Storage {
        &self.all[self.places[machine].0]
    }
}

impl IndexMut<usize> for Storages {
    fn index_mut(&mut self, machine: usize) -> &mut Storage {
        let (position, node) = self.places[machine];
        self.all[position].node = node;
        &mut self.all[position]
    }
}
