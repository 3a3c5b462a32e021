//! Translates between the paths that programs see and those of the host.
//!
//! Linux's own mounts would need a namespace, which many machines forbid.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Component, Path, PathBuf};

use crate::host_files::{HostFiles, HostView, MAX_LINKS};
use crate::kernel::config::Config;

#[derive(Clone, Debug)]
pub(crate) struct HostPath {
    /// An absolute path by which the supervisor finds the file.
    pub(crate) path: PathBuf,
    /// The absolute path at which the program sees it.
    pub(crate) shown: PathBuf,
    /// Whether Linux would find it by the program's own arguments.
    pub(crate) is_as_given: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Mounts {
    pub(crate) view: HostView,
    pub(crate) host: HostFiles,
    /// The path by which programs last opened each file of a mount, by its original path.
    opened: BTreeMap<PathBuf, PathBuf>,
}

impl Mounts {
    pub(crate) fn new(config: &Config) -> Mounts {
        Mounts { view: config.view.clone(), host: config.host.clone(), opened: BTreeMap::new() }
    }

    /// Whether a path lies in a mount.
    fn covers(&self, shown: &Path) -> bool {
        self.view.mounts.iter().any(|mount| shown.starts_with(&mount.shown))
    }

    /// Whether programs see a file of the host at this path, although it lies in a simulated folder.
    pub(super) fn shows_host_at(&self, path: &Path) -> bool {
        self.covers(path) || self.view.host_entries.iter().any(|entry| path.starts_with(entry))
    }

    /// Whether a file of the host lies in the project, or in a temporary folder that is shown.
    pub(crate) fn is_of_project(&self, real: &Path) -> bool {
        let (real, view) = (self.host.original(real), &self.view);
        let project = view.project.iter().map(|project| &project.real);
        project.chain(&view.host_entries).any(|folder| real.starts_with(folder))
    }

    /// `in_linux` is the file that Linux would find by the program's own arguments.
    pub(crate) fn host_path(&self, shown: PathBuf, in_linux: Option<&Path>) -> HostPath {
        let path = self.real(&shown);
        HostPath { is_as_given: in_linux == Some(&path), path, shown }
    }

    /// The host's path for an absolute one of a program.
    pub(crate) fn real(&self, shown: &Path) -> PathBuf {
        self.host.locate(self.original(shown))
    }

    fn original(&self, shown: &Path) -> PathBuf {
        if !self.covers(shown) && !shown.components().any(|it| it == Component::ParentDir) {
            return shown.to_owned();
        }
        let mut plain = PathBuf::new();
        let mut real = PathBuf::new();
        for component in shown.components() {
            real.push(component);
            if component == Component::ParentDir {
                plain.pop();
                continue;
            }
            plain.push(component);
            if let Some(mount) = self.view.mounts.iter().find(|mount| mount.shown == plain) {
                real.clone_from(&mount.real);
            }
        }
        // Such an ending asks for a directory.
        if [&b"/"[..], b"/."].iter().any(|end| shown.as_os_str().as_bytes().ends_with(end)) {
            real.push(".");
        }
        real
    }

    /// What programs see in the place of a path that Linux reports.
    pub(crate) fn shown(&self, real: &Path) -> PathBuf {
        let real = self.host.original(real);
        let in_project = || {
            let project = self.view.project.as_ref()?;
            Some(project.shown.iter().chain(real.strip_prefix(&project.real).ok()?).collect())
        };
        self.opened.get(real).cloned().or_else(in_project).unwrap_or_else(|| real.to_owned())
    }

    /// The path without links and dots at which programs see a file.
    pub(crate) fn canonical(&self, host: &HostPath) -> io::Result<PathBuf> {
        let real = host.path.canonicalize()?;
        let shown = self.without_links(&host.shown, MAX_LINKS);
        Ok(if self.original(&shown) == self.host.original(&real) {
            shown
        } else {
            self.shown(&real)
        })
    }

    fn without_links(&self, shown: &Path, links_left: u32) -> PathBuf {
        let mut path = PathBuf::new();
        let mut components = shown.components();
        while let Some(component) = components.next() {
            match component {
                Component::ParentDir => _ = path.pop(),
                name => path.push(name),
            }
            if let (Ok(target), 1..) = (self.host.read_link(&self.real(&path)), links_left) {
                path.set_file_name(self.shown(&target));
                return self.without_links(&path.join(components.as_path()), links_left - 1);
            }
        }
        path
    }

    /// Records the path by which a file is opened or executed, which `/proc` has to show for it.
    pub(crate) fn note_opened(&mut self, host: &HostPath) {
        if self.covers(&host.shown)
            && let Ok(shown) = self.canonical(host)
        {
            self.opened.insert(self.original(&shown), shown);
        }
    }
}
