//! Applies layers to each other, in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use crate::image::{Entry, EntryKind, follow};
use crate::layer::{self, Action};
use crate::limits::Usage;

/// A folder that a layer has files in, but no entry for.
const IMPLIED_FOLDER: Entry = Entry {
    kind: EntryKind::Directory,
    mode: 0o755,
    user: 0,
    group: 0,
    modified: 0,
    inode: 1,
    links: 1,
    capabilities: None,
};

pub(crate) struct Tree {
    /// The parent of each is a folder among them.
    nodes: BTreeMap<PathBuf, Node>,
    /// Where the layers have the regular files, by their inodes.
    contents: BTreeMap<u64, PathBuf>,
    /// Devices and FIFOs, to which hard links may lead.
    left_out: BTreeSet<PathBuf>,
    layer: usize,
    last_inode: u64,
    usage: Usage,
}

struct Node {
    entry: Entry,
    /// The last layer that has it or something within it. Whiteouts spare their own layer.
    layer: usize,
}

impl Tree {
    pub(crate) fn new() -> Tree {
        Tree {
            nodes: [("/".into(), Node { entry: IMPLIED_FOLDER, layer: 0 })].into(),
            contents: BTreeMap::new(),
            left_out: BTreeSet::new(),
            layer: 0,
            last_inode: IMPLIED_FOLDER.inode,
            usage: Usage::default(),
        }
    }

    /// Applies the layer that was unpacked into `folder`.
    pub(crate) fn apply(&mut self, folder: &Path) -> io::Result<()> {
        self.layer += 1;
        for (position, change) in layer::changes(folder)?.into_iter().enumerate() {
            let path = self.resolve_parent(&change.path)?;
            match change.action {
                Action::Add(entry) => {
                    let entry = self.with_new_inode(entry);
                    if let EntryKind::File(len) = entry.kind {
                        self.usage.add_bytes(len)?;
                        self.contents.insert(entry.inode, layer::contents(folder, position));
                    }
                    self.add(path, entry)?;
                }
                Action::HardLink(target) => self.add_hard_link(path, &target)?,
                Action::Special => self.leave_out(path)?,
                Action::Whiteout => self.remove(&path, self.layer - 1),
                Action::Opaque => {
                    self.make_folders(&path)?;
                    self.remove(&path, self.layer - 1);
                }
            }
        }
        Ok(())
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = (PathBuf, Entry)> {
        let mut links = BTreeMap::<u64, u32>::new();
        for node in self.nodes.values() {
            *links.entry(node.entry.inode).or_default() += 1;
        }
        self.nodes.iter().map(move |(path, Node { entry, .. })| {
            (path.clone(), Entry { links: links[&entry.inode], ..entry.clone() })
        })
    }

    /// Where a layer has the contents of one of the regular files.
    pub(crate) fn contents(&self, path: &Path) -> &Path {
        &self.contents[&self.nodes[path].entry.inode]
    }

    fn entry(&self, path: &Path) -> Option<&Entry> {
        self.nodes.get(path).map(|node| &node.entry)
    }

    /// Follows all links but one at the end.
    fn resolve_parent(&self, path: &Path) -> io::Result<PathBuf> {
        let is_folder =
            |it: &Path| self.entry(it).is_some_and(|it| it.kind == EntryKind::Directory);
        match path.parent().zip(path.file_name()) {
            Some((parent, name)) if !is_folder(parent) => follow(parent, |it| self.entry(it))
                .map(|parent| parent.path.join(name))
                .ok_or_else(|| io::Error::other(format!("{path:?} lies behind a loop of links"))),
            _ => Ok(path.to_owned()),
        }
    }

    fn with_new_inode(&mut self, entry: Entry) -> Entry {
        self.last_inode += 1;
        Entry { inode: self.last_inode, ..entry }
    }

    fn add(&mut self, path: PathBuf, entry: Entry) -> io::Result<()> {
        self.usage.add_entry(&path)?;
        if let EntryKind::Link(target) = &entry.kind {
            self.usage.add_name(target)?;
        }
        self.make_folders(path.parent().unwrap_or(&path))?;
        if entry.kind != EntryKind::Directory {
            self.remove(&path, self.layer);
        }
        self.nodes.insert(path, Node { entry, layer: self.layer });
        Ok(())
    }

    fn add_hard_link(&mut self, path: PathBuf, target: &Path) -> io::Result<()> {
        let target = self.resolve_parent(target)?;
        match self.entry(&target) {
            Some(entry) if entry.kind != EntryKind::Directory => self.add(path, entry.clone()),
            None if self.left_out.contains(&target) => self.leave_out(path),
            _ => Err(io::Error::other(format!(
                "{path:?} is a hard link to {target:?}, which is no file of the image"
            ))),
        }
    }

    fn leave_out(&mut self, path: PathBuf) -> io::Result<()> {
        self.usage.add_entry(&path)?;
        self.remove(&path, self.layer);
        self.left_out.insert(path);
        Ok(())
    }

    /// Makes a path and all above it folders of the present layer.
    fn make_folders(&mut self, path: &Path) -> io::Result<()> {
        for folder in path.ancestors() {
            match self.nodes.get_mut(folder).filter(|it| it.entry.kind == EntryKind::Directory) {
                Some(node) if node.layer == self.layer => break,
                Some(node) => node.layer = self.layer,
                None => {
                    self.usage.add_entry(folder)?;
                    let entry = self.with_new_inode(IMPLIED_FOLDER);
                    self.nodes.insert(folder.to_owned(), Node { entry, layer: self.layer });
                }
            }
        }
        Ok(())
    }

    /// Removes what the layers up to `last_layer` have at a path and within it.
    fn remove(&mut self, path: &Path, last_layer: usize) {
        let within = self.nodes.range(path.to_owned()..).take_while(|(it, _)| it.starts_with(path));
        let removed = within.filter(|(_, node)| node.layer <= last_layer);
        for path in Vec::from_iter(removed.map(|(path, _)| path.clone())) {
            self.nodes.remove(&path);
        }
    }
}
