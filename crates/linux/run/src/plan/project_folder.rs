//! The folder of a cluster file: how a repro file finds it, and where programs see it.

use std::path::{Component, Path, PathBuf};

use quorate_base::Error;
use quorate_linux::TEMPORARY_FOLDERS;
use quorate_linux::host_files::{Caller, HostFiles, HostView, Mount};

use super::{Plan, caller_view};

/// Where programs see the folder, so that no run depends on its real path. Each parent up to
/// `/quorate/host` stands for the real folder's, since programs resolve `..` in the text of a path.
pub(crate) const SHOWN_FOLDER: &str = "/quorate/host/_/_/_/_/_/_";
/// Where programs see the folder of `{quorate}`.
const SHOWN_BINARIES: &str = "/quorate/bin";

/// Where the programs lie on the host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Project {
    /// Where the commands start. A repro file has the way there from its own folder.
    pub directory: PathBuf,
    /// The name of the cluster file, which marks that folder.
    pub(crate) cluster_file: Option<String>,
    /// Where that folder was when the plan was drawn.
    pub(crate) origin: Option<PathBuf>,
    pub host: HostFiles,
    /// The commands' `PATH`. Defaults to the supervisor's.
    pub(crate) path: Option<String>,
    /// Folders in `directory` that programs do not see in listings, since campaigns write to them.
    pub unlisted: Vec<PathBuf>,
}

impl Project {
    /// `file` leads from `directory` to the cluster file. Programs are found by the present `PATH`.
    pub(crate) fn new(directory: PathBuf, file: &Path) -> Project {
        let search_path = std::env::var_os("PATH");
        Project {
            cluster_file: Some(file.to_string_lossy().into_owned()),
            origin: Some(directory.display().to_string().into()),
            host: HostFiles::Own,
            path: search_path.map(|it| shown_search_path(&it, &directory, SHOWN_FOLDER.as_ref())),
            unlisted: Vec::new(),
            directory,
        }
    }

    /// Hides the entry of the project's folder in which an absolute path lies.
    pub(crate) fn unlist_top_of(&mut self, folder: &Path) {
        // The folder may be a link out of the project, or be named by a link into it.
        let top = folder.ancestors().map(resolved_above).find_map(|it| {
            Some(it.strip_prefix(&self.directory).ok()?.iter().next()?.display().to_string())
        });
        self.unlisted.extend(top.map(PathBuf::from));
        self.unlisted.dedup();
    }

    /// Hides an absolute path wherever it lies, and of its parents only those that hold nothing else.
    pub fn unlist_only(&mut self, folder: &Path) {
        let output = resolved_above(folder);
        let hidden = caller_view::outermost_for(&output, &self.directory);
        let way = hidden.parent().map(|parent| way_between(&self.directory, parent));
        let way = way.zip(hidden.file_name()).map(|(way, name)| way.join(name));
        self.unlisted.extend(way.map(|way| way.display().to_string().into()));
    }
}

impl Plan {
    /// The folder in which the commands start.
    #[must_use]
    pub fn directory(&self) -> &Path {
        &self.project.directory
    }

    /// Lets the commands start in another folder, such as a copy of the project.
    pub fn set_directory(&mut self, folder: &Path) {
        self.project.directory = resolved(folder);
    }

    /// Gives the commands another `PATH`.
    pub fn set_path(&mut self, path: &std::ffi::OsStr) {
        self.project.path =
            Some(shown_search_path(path, &self.project.directory, &self.shown_directory()));
    }

    /// Looks for its images in these archives and layouts too. Its runs then find them in the cache.
    #[doc(hidden)]
    pub fn open_images_in(&mut self, paths: &[PathBuf]) -> Result<(), Error> {
        let paths = Vec::from_iter(paths.iter().map(|path| resolved(path)));
        let directory = self.directory().to_owned();
        self.images_mut().try_for_each(|image| image.open_in(&paths, &directory).map(drop))
    }

    /// The working directory of the commands, as they see it.
    #[doc(hidden)]
    pub fn shown_directory(&self) -> PathBuf {
        let origin = self.project.origin.as_ref().unwrap_or(&self.project.directory);
        // The caller's programs and variables have absolute paths in them.
        match self.runs_as_caller() && (*origin == self.project.directory || !is_shared(origin)) {
            true => origin.clone(),
            false => SHOWN_FOLDER.into(),
        }
    }

    /// The commands' `PATH`.
    pub(crate) fn search_path(&self) -> String {
        let own = || std::env::var("PATH").ok();
        self.project
            .path
            .clone()
            .or_else(own)
            .unwrap_or_else(|| "/usr/local/bin:/usr/bin:/bin".to_owned())
    }

    pub(crate) fn host_view(&self) -> std::io::Result<HostView> {
        let home = self.caller_variables().remove("HOME").map(PathBuf::from);
        if let Some(host) = self.project.host.copied() {
            let caller = self.runs_as_caller().then_some(Caller { home });
            return Ok(HostView { caller, ..host.view.clone() });
        }
        let quorate = std::env::current_exe()?;
        let project = Mount { shown: self.shown_directory(), real: self.project.directory.clone() };
        let view = HostView {
            project: Some(project.clone()).filter(|project| !is_shared(&project.real)),
            mounts: self.mounts(&quorate),
            host_entries: host_entries(self, &quorate),
            unlisted: self
                .project
                .unlisted
                .iter()
                .map(|name| resolved_above(&self.project.directory.join(name)))
                .collect(),
            quorate: Path::new(SHOWN_BINARIES).join(quorate.file_name().unwrap_or_default()),
            caller: None,
        };
        Ok(if self.runs_as_caller() {
            caller_view::of_caller(view, project, home, self.machines.has_host_on_disk)
        } else {
            view
        })
    }

    /// The folders that programs see at paths of their own, if `quorate` runs them.
    fn mounts(&self, quorate: &Path) -> Vec<Mount> {
        let with_parents = |shown: &Path, is_needed: fn(&Path) -> bool| {
            let real = self.project.directory.ancestors().chain(std::iter::repeat(Path::new("/")));
            let parents = shown.ancestors().skip(1).take_while(|parent| is_needed(parent));
            let pairs = std::iter::once(shown).chain(parents).zip(real);
            Vec::from_iter(
                pairs.map(|(shown, real)| Mount { shown: shown.into(), real: real.into() }),
            )
        };
        let mut mounts = with_parents(SHOWN_FOLDER.as_ref(), |it| it != Path::new("/quorate"));
        let real = quorate.parent().unwrap_or(quorate).to_owned();
        mounts.push(Mount { shown: SHOWN_BINARIES.into(), real });
        // A command or a program may have the folder's first path written into it.
        if let Some(origin) = self.project.origin.as_ref().filter(|origin| !is_shared(origin)) {
            mounts.extend(with_parents(origin, |parent| !parent.exists()));
        }
        mounts
    }

    /// The plan with the way to its directory from `folder`.
    pub(crate) fn relative_to(&self, folder: &Path) -> Plan {
        let mut plan = self.clone();
        plan.project.directory = way_between(folder, &self.project.directory);
        plan
    }

    /// No file marks the caller's folder. But if its repro file still lies in the output folder,
    /// the way from there leads to it after the project has moved.
    fn folder_of_caller(&self, here: &Path) -> Option<PathBuf> {
        let folder = resolved(&here.join(&self.project.directory));
        let holds_repro = |out: &PathBuf| here.starts_with(resolved(&folder.join(out)));
        let is_gone = self.project.origin.as_ref().is_some_and(|origin| !origin.exists());
        let is_found = folder.is_dir() && self.project.unlisted.iter().any(holds_repro);
        (self.runs_as_caller() && is_gone && is_found).then_some(folder)
    }

    /// Finds the directory of a plan that was read from `file`.
    pub(crate) fn located(mut self, file: &Path) -> Plan {
        let file = resolved(file);
        let here = file.parent().unwrap_or(&file);
        let name = self
            .project
            .cluster_file
            .clone()
            .unwrap_or_else(|| format!("{}.toml", self.origin.scenario));
        let has_cluster_file = |folder: &PathBuf| {
            let path = folder.join(&name);
            path.is_file() && path != file
        };
        let written = self.project.directory.clone();
        self.origin.is_replay = true;
        let found = if let Some(folder) = self.folder_of_caller(here) {
            folder
        } else if written.is_relative() {
            // The file may have been copied out of its folder, or sent by itself.
            let down: PathBuf = written.iter().skip_while(|name| *name == "..").collect();
            let near = |folder: &Path| [folder.join(&down), folder.to_owned()];
            let candidates =
                [here.join(&written)].into_iter().chain(here.ancestors().flat_map(near));
            let mut candidates =
                candidates.chain(self.project.origin.clone()).chain(near(".".as_ref()));
            let last_resort = || self.project.origin.clone().unwrap_or_else(|| here.join(&written));
            candidates.find(has_cluster_file).unwrap_or_else(last_resort)
        } else if self.project.origin.is_none() && !self.runs_as_caller() {
            // The first repro files have only absolute paths.
            self.project.origin = Some(written.clone());
            for folder in &mut self.project.unlisted {
                *folder = folder.strip_prefix(&written).unwrap_or(folder).to_owned();
            }
            // Only a file in the output folder of a copy is known to belong to that copy.
            let is_output_of = |folder: &PathBuf| {
                self.project
                    .unlisted
                    .iter()
                    .any(|out| out.is_relative() && here.starts_with(folder.join(out)))
            };
            let candidates = here.ancestors().chain([Path::new(".")]).map(Path::to_owned);
            let mut candidates = candidates.filter(has_cluster_file);
            candidates.find(|folder| is_output_of(folder) || !written.is_dir()).unwrap_or(written)
        } else {
            written
        };
        self.set_directory(&found);
        self
    }
}

/// The entries of the host's temporary folders that a plan names. Its programs may lie there.
fn host_entries(plan: &Plan, quorate: &Path) -> Vec<PathBuf> {
    let mut texts = vec![plan.search_path(), serde_json::to_string(plan).unwrap_or_default()];
    texts.extend(plan.caller_variables().into_values());
    let text = texts.join(" ");
    let words = text
        .split(|character: char| character.is_whitespace() || "\"'\\:=,;<>()".contains(character));
    let entry = |path: &Path| {
        let folder = TEMPORARY_FOLDERS.into_iter().find(|folder| path.starts_with(folder))?;
        Some(Path::new(folder).join(path.strip_prefix(folder).ok()?.iter().next()?))
    };
    // A path that does not exist is one that a program is to create.
    let paths = words
        .map(Path::new)
        .chain([&plan.project.directory, quorate])
        .chain(plan.project.origin.iter().flat_map(|origin| origin.ancestors()))
        .filter(|path| path.exists());
    let mut entries: Vec<PathBuf> = paths.filter_map(entry).collect();
    if TEMPORARY_FOLDERS.iter().any(|folder| plan.shown_directory() == Path::new(folder)) {
        entries.extend(
            plan.project
                .directory
                .read_dir()
                .into_iter()
                .flatten()
                .flatten()
                .map(|entry| entry.path()),
        );
    }
    entries.sort();
    entries.dedup();
    entries
}

/// Whether a folder holds much that is not the project's, and would not move with it.
pub(crate) fn is_shared(folder: &Path) -> bool {
    let is_home = std::env::var_os("HOME").is_some_and(|home| folder == home);
    is_home
        || folder.parent().is_none()
        || TEMPORARY_FOLDERS.iter().any(|it| folder == Path::new(it))
}

/// A `PATH` whose entries within the project's folder move with it.
fn shown_search_path(path: &std::ffi::OsStr, real: &Path, shown: &Path) -> String {
    let entries = std::env::split_paths(path).map(|entry| {
        let moves = entry.is_absolute() && !is_shared(real);
        let within = resolved(&entry).strip_prefix(real).map(|rest| shown.join(rest));
        within.ok().filter(|_| moves).unwrap_or(entry).display().to_string()
    });
    Vec::from_iter(entries).join(":")
}

/// The relative path that leads from a folder to `target`.
#[must_use]
pub fn way_between(folder: &Path, target: &Path) -> PathBuf {
    let (folder, target) = (resolved(folder), resolved(target));
    let common = folder.iter().zip(&target).take_while(|(a, b)| a == b).count();
    let up = folder.iter().skip(common).map(|_| Component::ParentDir.as_os_str());
    let way: PathBuf = up.chain(target.iter().skip(common)).collect();
    if way.as_os_str().is_empty() { ".".into() } else { way }
}

/// Like [`resolved`], but a link at the end stays.
pub(crate) fn resolved_above(path: &Path) -> PathBuf {
    match path.parent().zip(path.file_name()) {
        Some((folder, name)) => resolved(folder).join(name),
        None => resolved(path),
    }
}

/// An absolute path without links, as far as it exists.
pub fn resolved(path: &Path) -> PathBuf {
    let path = std::path::absolute(Path::new(".").join(path)).unwrap_or_else(|_| path.to_owned());
    let mut real = PathBuf::new();
    for component in path.components() {
        match component {
            Component::ParentDir => _ = real.pop(),
            name => real.push(name),
        }
        real = real.canonicalize().unwrap_or(real);
    }
    real
}
