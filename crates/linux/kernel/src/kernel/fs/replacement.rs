//! Gives machines the disks with which they have begun, as if all their data were lost.

use std::collections::{BTreeMap, BTreeSet};

use quorate_world::NodeId;

use super::inode::SuperblockId;
use super::storages::Storages;

/// How many changes each disk of some machines had had at some moment.
#[derive(Clone, Debug, Default)]
pub struct DiskVersions(BTreeMap<(NodeId, SuperblockId), u64>);

impl DiskVersions {
    /// Whether one of the disks has changed after these earlier versions.
    pub fn is_after(&self, earlier: &DiskVersions) -> bool {
        self.0.iter().any(|(disk, changes)| *changes > earlier.0.get(disk).copied().unwrap_or(0))
    }
}

impl Storages {
    /// Those of the disks that only these machines have.
    pub fn versions(&self, nodes: &[NodeId]) -> DiskVersions {
        let mut versions = DiskVersions::default();
        for node in nodes {
            for disk in self.own_disks(*node, nodes) {
                let changes = self[node.index()].tree[disk].journal.last_number;
                versions.0.insert((*node, disk), changes);
            }
        }
        versions
    }

    /// Empties the data directory of a machine that is no container, and has no processes.
    pub(in crate::kernel) fn empty_data_directory(&mut self, node: NodeId) {
        let storage = &mut self[node.index()];
        // The journal must not refer to the files any more.
        storage.write_back();
        if let Some(root) = storage.tree.data_directory(node) {
            storage.tree.empty(root);
        }
    }

    /// Makes the next containers of these machines get new disks, for those that no others have.
    pub(in crate::kernel) fn discard_volumes(&mut self, containers: &[NodeId]) {
        for node in containers {
            let disks = self.own_disks(*node, containers);
            let (tree, volumes) = self.tree_and_volumes(*node);
            volumes.forget(|root| disks.contains(&tree[root].superblock));
        }
    }

    /// The disks of a machine that are mounted only within a set of machines.
    fn own_disks(&self, node: NodeId, set: &[NodeId]) -> BTreeSet<SuperblockId> {
        let tree = &self[node.index()].tree;
        let mut disks = tree.disks_of(node);
        for point in &tree.mount_points {
            if point.node.is_some_and(|user| !set.contains(&user)) {
                disks.remove(&tree[point.root].superblock);
            }
        }
        disks
    }
}
