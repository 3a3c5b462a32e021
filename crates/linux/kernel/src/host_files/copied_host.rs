//! The files of an unpacked archive. Linux's own `chroot` would need root, or a namespace.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Component, Path, PathBuf};

use rustix::process::getuid;

use super::{Attributes, HostView};

/// The copies lie in this folder, each at its original path.
const ROOT: &str = "root";
/// So do the [programs that were changed](super::stand_in) to find their loader.
pub(super) const PROGRAMS: &str = "programs";

#[derive(Debug)]
pub struct CopiedHost {
    /// Its path has no links.
    pub folder: PathBuf,
    pub user: u32,
    pub view: HostView,
    /// By their original paths, with whether the copy has the contents.
    pub files: BTreeMap<PathBuf, (Attributes, bool)>,
    /// The original targets of the links. Those of their copies lie within the root.
    pub links: BTreeMap<PathBuf, PathBuf>,
    /// The real paths of those files of the archive's images whose contents it lacks.
    pub unread: BTreeSet<PathBuf>,
    /// The contents of quorate's own libraries, as the build that has packed the archive had them.
    pub libraries: BTreeMap<PathBuf, Vec<u8>>,
}

impl CopiedHost {
    pub fn locate(&self, original: &Path) -> PathBuf {
        // The supervisor looks at the real processes there.
        if original.parent().is_some_and(|folder| folder.starts_with("/proc")) {
            return original.to_owned();
        }
        // The parent of the root is the root.
        let mut before = PathBuf::new();
        let mut components = original.components();
        while let Some(component) = components.next() {
            if component == Component::ParentDir
                && self
                    .within_root(&before)
                    .canonicalize()
                    .is_ok_and(|it| it == self.folder.join(ROOT))
            {
                return self.locate(&Path::new("/").join(components.as_path()));
            }
            before.push(component);
        }
        self.within_root(original)
    }

    /// Keeps the spelling of the path, since a final slash has a meaning.
    pub fn within_root(&self, original: &Path) -> PathBuf {
        let mut path = self.folder.join(ROOT).into_os_string();
        path.push(original);
        path.into()
    }

    pub(super) fn original<'a>(&self, real: &'a Path) -> Option<&'a Path> {
        let within =
            real.as_os_str().as_bytes().strip_prefix(self.folder.as_os_str().as_bytes())?;
        let within = within.strip_prefix(b"/")?;
        match [ROOT, PROGRAMS].iter().find_map(|it| within.strip_prefix(it.as_bytes()))? {
            [] => Some(Path::new("/")),
            rest => Some(Path::new(OsStr::from_bytes(rest))),
        }
    }

    pub(super) fn entry(&self, real: &Path, follows: bool) -> Option<(Attributes, bool)> {
        self.files.get(&self.name_of(real, follows)?).copied()
    }

    /// What the packer saw of a file that has the attributes `here`. Those that no archive holds,
    /// such as a process's in `/proc`, belong to whoever runs quorate, and so were the packer's.
    pub(super) fn attributes(&self, real: &Path, follows: bool, here: Attributes) -> Attributes {
        match self.entry(real, follows) {
            Some((packed, _)) => packed,
            None if here.owner == getuid().as_raw() => Attributes { owner: self.user, ..here },
            None => here,
        }
    }

    /// The original path without links and dots.
    pub(super) fn name_of(&self, real: &Path, follows: bool) -> Option<PathBuf> {
        let plain = match !follows && real.is_symlink() {
            true => real.parent()?.canonicalize().ok()?.join(real.file_name()?),
            false => real.canonicalize().ok()?,
        };
        self.original(&plain).map(Path::to_owned)
    }
}
