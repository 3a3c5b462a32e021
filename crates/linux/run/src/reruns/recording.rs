//! What a run has taken from its host: the files that it read, the kernel and the processor. A repro
//! file keeps it, so that a replay which takes another course can say why.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::fs::File;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crc32c::Crc32cWriter;
use quorate_engine::campaign::subject::{RunFor, Schedule as _};
use quorate_engine::campaign::{FailureKind, Outcome};
use quorate_linux::host_files::{HostFiles, Use};
use serde::{Deserialize, Serialize};

use crate::Plan;
use crate::archive::Unpacked;
use crate::archive::machine::Machine;
use crate::plan::images::split_uses;
use crate::plan::project_folder::is_shared;

/// The name of quorate's own program, which may lie anywhere.
const OWN_PROGRAM: &str = "{quorate}";
/// A recording has at most this many paths that were only looked up, of those that were there and of
/// those that were not. An interpreter may try thousands.
const MAX_LOOKUPS: usize = 128;
/// What lies below these is no input, and differs in each run.
const KERNEL_FOLDERS: [&str; 3] = ["/proc", "/sys", "/dev"];

/// The table `[recorded]` of a repro file. Files within the project's folder have relative names,
/// since that folder may move.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Recording {
    /// The signature of the run's failure.
    #[serde(skip_serializing_if = "Option::is_none")]
    signature: Option<String>,
    machine: Machine,
    /// The files whose contents the run has read.
    files: BTreeMap<String, Fingerprint>,
    /// The folders that it has listed, each with the checksum of its names.
    folders: BTreeMap<String, u32>,
    /// The files that it has found, and not read.
    present: Vec<String>,
    /// The files that it has looked for in vain.
    absent: Vec<String>,
}

/// A file's length, the CRC-32C of its contents, and the second of its last change. It has to notice
/// accidents, not forgeries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Fingerprint(u64, u32, i64);

/// A way in which this host differs from the one of a recording. The likeliest causes of another
/// course come first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[expect(missing_docs, reason = "their texts say what they mean")]
pub enum Change {
    Contents { name: String },
    Missing { name: String },
    Appeared { name: String },
    NewFile { name: String },
    Machine { name: String, is: String, was: String },
    Listing { name: String },
    Unset { name: String },
    Touched { name: String },
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Change::Contents { name } => write!(f, "{name} has changed"),
            Change::Missing { name } => write!(f, "{name} is missing"),
            Change::NewFile { name } => write!(f, "{name} is read now, and was not then"),
            Change::Appeared { name } => write!(f, "{name} exists now, and did not then"),
            Change::Machine { name, is, was } => write!(f, "the {name} is {is}, it was {was}"),
            Change::Listing { name } => write!(f, "the folder {name} has different entries"),
            Change::Unset { name } => write!(f, "the variable {name} was set, and is not now"),
            Change::Touched { name } => {
                write!(f, "{name} has the same contents, but a different modification time")
            }
        }
    }
}

impl Plan {
    /// A copy whose run notes the files that it uses, unless they come from an archive.
    pub(crate) fn noting_files(&self) -> Plan {
        let mut plan = self.clone();
        if matches!(plan.project.host, HostFiles::Own) {
            plan.project.host = HostFiles::Recorded(Arc::default());
        }
        plan
    }
}

impl Recording {
    /// The recording of a run of a plan that was [noting its files](Plan::noting_files).
    pub(crate) fn of(plan: &Plan, outcome: &Outcome) -> Recording {
        let mut recording = Recording {
            signature: outcome.signature().map(|signature| signature.to_string()),
            machine: Machine::this(),
            ..Recording::default()
        };
        // The plan names each image by its digest, so no file of one can change.
        let (_, uses) =
            split_uses(plan.project.host.take_uses(), &plan.images().unwrap_or_default());
        let looked_up = uses.iter().filter(|(_, how)| **how == Use::LookedUp);
        recording.note_lookups(plan, looked_up.map(|(path, _)| path.components().collect()));
        let unlisted = unlisted(plan);
        for (path, how) in uses {
            // The files of processes are no inputs, and differ in each run.
            let Ok(path) = path.canonicalize() else { continue };
            if path.starts_with("/proc") {
                continue;
            }
            let name = name_of(plan, &path);
            match how {
                Use::Read => recording.files.extend(fingerprint(&path).map(|it| (name, it))),
                Use::Listed => {
                    recording.folders.extend(listing(&unlisted, &path).map(|it| (name, it)))
                }
                Use::LookedUp | Use::OwnLibrary(_) => {}
            }
        }
        recording
    }

    /// Keeps those within the project's folder first, since they change most often.
    fn note_lookups(&mut self, plan: &Plan, paths: impl Iterator<Item = PathBuf>) {
        let is_input = |path: &PathBuf| {
            let is_of_kernel = KERNEL_FOLDERS.iter().any(|it| path.starts_with(it));
            path.is_absolute() && path.to_str().is_some() && !is_of_kernel
        };
        let paths =
            paths.filter(is_input).map(|path| (!path.starts_with(&plan.project.directory), path));
        for (is_outside, path) in BTreeSet::from_iter(paths) {
            let names = match path.exists() {
                // These are mostly the folders on the way to some file.
                true if path == plan.project.directory || is_outside && path.is_dir() => continue,
                true => &mut self.present,
                false => &mut self.absent,
            };
            if names.len() < MAX_LOOKUPS {
                names.push(name_of(plan, &path));
            }
        }
    }

    /// An archive brings its files along, so only its machine can differ.
    #[must_use]
    pub fn of_archive(unpacked: &Unpacked) -> Recording {
        Recording { machine: unpacked.machine.clone(), ..Recording::default() }
    }

    pub(crate) fn to_table(&self) -> toml::Table {
        toml::Table::try_from(self).unwrap_or_default()
    }

    /// Reads the table of a repro file; `None` if it has none, or one that was damaged.
    #[must_use]
    pub fn from_table(table: toml::Table) -> Option<Recording> {
        Some(table).filter(|table| !table.is_empty())?.try_into().ok()
    }

    /// Whether a run fails as the recorded one did, given that it violates the same rule. One bug
    /// shows as different anomalies in different histories, so those all count.
    #[must_use]
    pub fn has_case_of(&self, outcome: &Outcome) -> bool {
        let is_of_history =
            outcome.failure.as_ref().is_some_and(|it| it.kind == FailureKind::History);
        let signature = outcome.signature().map(|signature| signature.to_string());
        let recorded = self.signature.as_deref().map(quorate_base::secrets::reveal);
        is_of_history || recorded.is_none() || recorded.as_deref() == signature.as_deref()
    }

    /// The files whose contents the run has read.
    pub fn paths(&self, plan: &Plan) -> impl Iterator<Item = PathBuf> {
        self.files.keys().map(|name| path_of(plan, name))
    }

    /// How this host differs for a plan. That may take a run of it.
    #[must_use]
    pub fn changes(&self, plan: &Plan) -> Vec<Change> {
        let mut changes = Vec::new();
        let mut touched = Vec::new();
        for (name, then) in &self.files {
            let name = name.clone();
            match fingerprint(&path_of(plan, &name)) {
                None => changes.push(Change::Missing { name }),
                Some(now) if !now.has_contents_of(*then) => changes.push(Change::Contents { name }),
                Some(now) if now != *then => touched.push(Change::Touched { name }),
                Some(_) => {}
            }
        }
        let exists = |name: &&String| path_of(plan, name).exists();
        let appeared = self.absent.iter().filter(exists);
        changes.extend(appeared.map(|name| Change::Appeared { name: name.clone() }));
        let gone = self.present.iter().filter(|name| !exists(name));
        changes.extend(gone.map(|name| Change::Missing { name: name.clone() }));
        // Once a file has changed, a run may well read others. Otherwise a new one is the cause, such
        // as a program that comes earlier in the PATH.
        if changes.is_empty() && !self.files.is_empty() {
            changes = self.new_files(plan);
        }
        for it in Machine::this().differences_from(&self.machine) {
            changes.push(Change::Machine { name: it.name, is: it.here, was: it.packed });
        }
        let unlisted = unlisted(plan);
        for (name, then) in &self.folders {
            if listing(&unlisted, &path_of(plan, name)) != Some(*then) {
                changes.push(Change::Listing { name: name.clone() });
            }
        }
        // Copying changes the times of all files, and few programs look at them.
        if changes.is_empty() {
            changes = touched;
        }
        let inherited = plan.inherited_variables().into_iter();
        let unset = inherited.filter(|name| std::env::var_os(name).is_none());
        changes.extend(unset.map(|name| Change::Unset { name }));
        changes.sort();
        changes.dedup();
        changes
    }

    fn new_files(&self, plan: &Plan) -> Vec<Change> {
        let plan = Arc::new(plan.noting_files());
        let Ok(outcome) = plan.run(RunFor::Verdict) else { return Vec::new() };
        let names = Recording::of(&plan, &outcome).files.into_keys();
        let new = names.filter(|name| !self.files.contains_key(name));
        new.map(|name| Change::NewFile { name }).collect()
    }
}

impl Fingerprint {
    fn has_contents_of(self, other: Fingerprint) -> bool {
        self.0 == other.0 && self.1 == other.1
    }
}

fn name_of(plan: &Plan, path: &Path) -> String {
    if std::env::current_exe().is_ok_and(|own| own == path) {
        return OWN_PROGRAM.to_owned();
    }
    match path.strip_prefix(&plan.project.directory) {
        Ok(within) if !is_shared(&plan.project.directory) => format!("./{}", within.display()),
        _ => path.display().to_string(),
    }
}

fn path_of(plan: &Plan, name: &str) -> PathBuf {
    match name {
        OWN_PROGRAM => std::env::current_exe().unwrap_or_default(),
        _ => plan.project.directory.join(name),
    }
}

/// `None` unless it is a regular file that can be read.
fn fingerprint(path: &Path) -> Option<Fingerprint> {
    let attributes = path.metadata().ok().filter(std::fs::Metadata::is_file)?;
    let mut checksum = Crc32cWriter::new(io::sink());
    let len = io::copy(&mut File::open(path).ok()?, &mut checksum).ok()?;
    Some(Fingerprint(len, checksum.crc32c(), attributes.mtime()))
}

fn unlisted(plan: &Plan) -> Vec<PathBuf> {
    plan.host_view().map(|view| view.unlisted).unwrap_or_default()
}

/// The checksum of the names that programs see in a folder.
fn listing(unlisted: &[PathBuf], folder: &Path) -> Option<u32> {
    let entries =
        folder.read_dir().ok()?.flatten().filter(|entry| !unlisted.contains(&entry.path()));
    // The order in which a file system lists them does not matter.
    Some(entries.map(|it| crc32c::crc32c(it.file_name().as_bytes())).fold(0, u32::wrapping_add))
}
