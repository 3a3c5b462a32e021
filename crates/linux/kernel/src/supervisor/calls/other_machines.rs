//! `/quorate/machines/NAME`: each machine's data directory, for all others to read. It stands in
//! for the volumes through which a test reads the files of its servers.

use std::path::Path;

use nix::libc::S_IFDIR;
use quorate_world::NodeId;

use crate::kernel::Kernel;
use crate::kernel::fs::{InodeId, InodeKind, Tree};

fn inode_at<'a>(kernel: &'a Kernel, names: &[&str]) -> Option<(&'a Tree, InodeId)> {
    let (name, rest) = names.split_first()?;
    let machine = kernel.world.config.machines.iter().position(|it| it.name == *name)?;
    let tree = &kernel.storage[machine].tree;
    let data = tree.data_directory(NodeId(machine as u32))?;
    Some((tree, tree.get(data, &Path::new("/").join(rest.join("/")))?))
}

/// A copy of the file as it is now. `names` begins with that of the machine.
pub(super) fn find(kernel: &Kernel, names: &[&str]) -> Option<InodeKind> {
    if names.is_empty() {
        return Some(InodeKind::Directory([].into()));
    }
    let (tree, inode) = inode_at(kernel, names)?;
    match &tree[inode].kind {
        InodeKind::Directory(_) => Some(InodeKind::Directory([].into())),
        InodeKind::File(contents) => Some(InodeKind::File(contents.snapshot())),
        _ => None,
    }
}

/// The names and file types in a directory.
pub(super) fn list(kernel: &Kernel, names: &[&str]) -> Vec<(String, u32)> {
    let Some((tree, directory)) = inode_at(kernel, names) else {
        return kernel.world.config.machines.iter().map(|it| (it.name.clone(), S_IFDIR)).collect();
    };
    let entries = tree[directory].entries().into_iter().flatten();
    entries
        .filter(|(_, it)| matches!(tree[**it].kind, InodeKind::Directory(_) | InodeKind::File(_)))
        .map(|(name, inode)| (name.to_string_lossy().into_owned(), tree[*inode].format()))
        .collect()
}
