//! The files of a container before it starts: those of its image, and those that are bound in.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use quorate_image::{EntryKind, Image};
use quorate_linux::container::{Volume, VolumeSource};

use crate::workloads::test_template::is_executable;

#[derive(Clone, Copy, Debug)]
pub(crate) struct ContainerFiles<'a> {
    pub(super) image: Option<&'a Image>,
    pub(super) volumes: &'a [Volume],
    pub(super) directory: &'a Path,
}

enum Origin<'a> {
    Host(PathBuf),
    Image(&'a Image),
    Text { text: &'a str, mode: u32 },
}

impl<'a> ContainerFiles<'a> {
    fn origin(self, path: &Path) -> Origin<'a> {
        let mounted =
            self.volumes.iter().filter_map(|it| Some((it, path.strip_prefix(&it.target).ok()?)));
        let innermost = mounted.max_by_key(|(volume, _)| &volume.target);
        match innermost.map(|(volume, rest)| (&volume.source, rest)) {
            Some((VolumeSource::Bind { path }, rest)) => {
                Origin::Host(self.directory.join(path).iter().chain(rest).collect())
            }
            Some((VolumeSource::Text { text, mode, .. }, _)) => Origin::Text { text, mode: *mode },
            _ => self.image.map_or_else(|| Origin::Host(path.to_owned()), Origin::Image),
        }
    }

    /// A missing file is empty.
    pub(super) fn text(self, path: &Path) -> String {
        let bytes = match self.origin(path) {
            Origin::Host(path) => fs::read(path),
            Origin::Image(image) => image.read(path),
            Origin::Text { text, .. } => Ok(text.into()),
        };
        String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()
    }

    pub(crate) fn is_executable(self, path: &Path) -> bool {
        match self.origin(path) {
            Origin::Host(path) => path.is_file() && is_executable(&path),
            Origin::Image(image) => {
                let entry = image.resolve(path).and_then(|path| image.entries.get(&path));
                entry
                    .is_some_and(|it| matches!(it.kind, EntryKind::File(_)) && it.mode & 0o111 != 0)
            }
            Origin::Text { mode, .. } => mode & 0o111 != 0,
        }
    }

    /// The paths of a folder's entries. Anything else has none.
    pub(crate) fn entries(self, folder: &Path) -> BTreeSet<PathBuf> {
        let below = self.volumes.iter().filter_map(|it| it.target.strip_prefix(folder).ok());
        let mut paths =
            BTreeSet::from_iter(below.filter_map(|it| Some(folder.join(it.iter().next()?))));
        match self.origin(folder) {
            Origin::Host(path) => {
                let entries = path.read_dir().into_iter().flatten().flatten();
                paths.extend(entries.map(|entry| folder.join(entry.file_name())));
            }
            Origin::Image(image) => {
                let children = image.resolve(folder).map(|it| image.children(&it));
                paths.extend(children.into_iter().flatten().map(|(name, _)| folder.join(name)));
            }
            Origin::Text { .. } => {}
        }
        paths
    }
}
