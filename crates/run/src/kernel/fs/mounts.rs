//! Translates between the paths that programs see and those of the host.
//!
//! Linux's own mounts would need a namespace, which many machines forbid.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Component, Path, PathBuf};

use super::paths::{HostPath, MAX_LINKS};
use crate::kernel::Config;
use crate::project_folder::{Mount, is_shared};

#[derive(Debug)]
pub(in crate::kernel) struct Mounts {
    all: Vec<Mount>,
    /// The folder of the cluster file, unless files of others lie in it too.
    project: Option<Mount>,
    /// The path by which programs last opened each file of a mount, by its real path.
    opened: BTreeMap<PathBuf, PathBuf>,
}

impl Mounts {
    pub(in crate::kernel) fn new(config: &Config) -> Mounts {
        let project = Some(config.project.clone()).filter(|project| !is_shared(&project.real));
        Mounts { all: config.mounts.clone(), project, opened: BTreeMap::new() }
    }

    /// Whether a path lies in a mount.
    pub(super) fn covers(&self, shown: &Path) -> bool {
        self.all.iter().any(|mount| shown.starts_with(&mount.shown))
    }

    /// The host's path for an absolute one of a program.
    pub(in crate::kernel) fn real(&self, shown: &Path) -> PathBuf {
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
            if let Some(mount) = self.all.iter().find(|mount| mount.shown == plain) {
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
    pub(super) fn shown(&self, real: &Path) -> PathBuf {
        let in_project = || {
            let project = self.project.as_ref()?;
            Some(project.shown.iter().chain(real.strip_prefix(&project.real).ok()?).collect())
        };
        self.opened.get(real).cloned().or_else(in_project).unwrap_or_else(|| real.to_owned())
    }

    /// The path without links and dots at which programs see a file.
    pub(super) fn canonical(&self, host: &HostPath) -> io::Result<PathBuf> {
        let real = host.path.canonicalize()?;
        let shown = self.without_links(&host.shown, MAX_LINKS);
        Ok(if self.real(&shown) == real { shown } else { self.shown(&real) })
    }

    fn without_links(&self, shown: &Path, links_left: u32) -> PathBuf {
        let mut path = PathBuf::new();
        let mut components = shown.components();
        while let Some(component) = components.next() {
            match component {
                Component::ParentDir => _ = path.pop(),
                name => path.push(name),
            }
            if let (Ok(target), 1..) = (self.real(&path).read_link(), links_left) {
                path.set_file_name(self.shown(&target));
                return self.without_links(&path.join(components.as_path()), links_left - 1);
            }
        }
        path
    }

    /// Records the path by which a file is opened or executed, which `/proc` has to show for it.
    pub(in crate::kernel) fn note_opened(&mut self, host: &HostPath) {
        if self.covers(&host.shown)
            && let Ok(shown) = self.canonical(host)
        {
            self.opened.insert(self.real(&shown), shown);
        }
    }
}
