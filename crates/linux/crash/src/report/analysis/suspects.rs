//! Finds the files that may have failed a check, a reader or a second run, which itself only says that something is wrong.
//!
//! The suspects are the files that the fault has left lost or half done, without those that exist
//! and that the check never looked up. If they point to different mistakes, each is restored in a
//! further run, the likeliest first. Those count with which the check then passes. If it needs
//! several files restored, the likeliest stay suspect.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::Path;

use quorate_linux::changed_files::{FileBytes, FileVersion};
use quorate_linux::fault_points::OperationKind;

use super::diagnosis::{Diagnosis, has_met_fault, is_damaged};
use super::evidence::{Evidence, is_kept};
use crate::check::HarmedFile;

/// Each takes a pass over the log, and a power loss may have harmed thousands of files.
const MAX_SUSPECTS: usize = 32;
const MAX_RESTORED_FILES: usize = 6;

#[derive(Clone)]
pub(super) struct Suspect<'a> {
    /// The harmed file, and then any copy that should have taken over its data.
    pub(super) files: Vec<HarmedFile>,
    pub(super) diagnosis: Option<Diagnosis<'a>>,
}

/// The files against which there is the most evidence. `output` is that of the check.
pub(super) fn find<'a>(evidence: &Evidence<'a>, output: &[String]) -> Vec<Suspect<'a>> {
    let mut files = affected_files(evidence);
    // A check can miss a file without asking for it, as when it lists a folder.
    files.retain(|it| it.found.is_none() || evidence.checked_paths.contains(&it.path));
    let likelihood = |file: &HarmedFile| likelihood(file, evidence, output);
    files.sort_by_cached_key(|file| Reverse(likelihood(file)));
    let mut all = Vec::from_iter(files.into_iter().take(MAX_SUSPECTS).map(|file| {
        let files = Vec::from_iter(removed_original(&file, evidence).into_iter().chain([file]));
        Suspect { diagnosis: Diagnosis::of(&files, evidence), files }
    }));
    let rank = |suspect: &Suspect<'_>| likelihood(suspect.own_file());
    let mistake = |suspect: &Suspect<'_>| suspect.diagnosis.map(|it| it.mistake);
    let is_open = all.iter().any(|it| mistake(it) != mistake(&all[0]));
    let tried = &all[..if is_open { all.len().min(MAX_RESTORED_FILES) } else { 0 }];
    for equals in tried.chunk_by(|one, other| rank(one) == rank(other)) {
        let proven = equals.iter().filter(|it| (evidence.passes_with_restored)(it.own_file()));
        if let proven @ [_, ..] = &Vec::from_iter(proven.cloned())[..] {
            return proven.to_vec();
        }
    }
    let best = all.first().map(rank);
    all.retain(|it| Some(rank(it)) == best);
    all
}

impl Suspect<'_> {
    fn own_file(&self) -> &HarmedFile {
        self.files.last().expect("it has a file")
    }
}

/// The signs against a file, with the strongest first.
fn likelihood(file: &HarmedFile, evidence: &Evidence<'_>, output: &[String]) -> [bool; 4] {
    let name = file.path.file_name().map(|name| name.to_string_lossy());
    [
        name.is_some_and(|name| output.iter().any(|line| names(line, &name))),
        evidence.checked_paths.contains(&file.path),
        // Temporary files are left over at nearly every point.
        file.before.is_some() || file.expected.is_some(),
        is_damaged(file),
    ]
}

/// The files that are damaged, or that lack a change which the command has made or tried.
fn affected_files(evidence: &Evidence<'_>) -> Vec<HarmedFile> {
    let undone = evidence.operations.iter().filter(|it| it.is_lost || has_met_fault(it));
    let undone = BTreeSet::from_iter(undone.map(|it| it.path.as_path()));
    let paths = BTreeSet::from_iter(evidence.found.files.paths().chain(undone.iter().copied()));
    let expected = &evidence.undisturbed.end.files;
    let differing = paths.into_iter().filter(|it| evidence.found.files.get(it) != expected.get(it));
    let files = differing.map(|path| versions_of(path, evidence));
    files.filter(|it| it.found != it.expected).collect()
}

fn versions_of(path: &Path, evidence: &Evidence<'_>) -> HarmedFile {
    HarmedFile {
        path: path.to_owned(),
        before: bytes_of(evidence.found.files.original(path)),
        expected: bytes_of(evidence.undisturbed.end.files.get(path)),
        found: bytes_of(evidence.found.files.get(path)),
    }
}

fn bytes_of(version: Option<FileVersion>) -> Option<FileBytes> {
    version?.bytes().cloned()
}

/// The removed file of which this one is a copy: it has the same bytes, or the same path but for
/// one more or one less extension, as after compressing.
fn removed_original(copy: &HarmedFile, evidence: &Evidence<'_>) -> Option<HarmedFile> {
    let len = copy.expected.as_ref()?.len();
    let removals = evidence.operations.iter().filter(|it| it.kind == OperationKind::Remove);
    removals.filter(|it| is_kept(it) && it.path != copy.path).find_map(|removal| {
        let is_named_alike = copy.path.with_extension("") == removal.path
            || removal.path.with_extension("") == copy.path;
        let may_be_it = is_named_alike || removal.old_len == len;
        let original = may_be_it.then(|| versions_of(&removal.path, evidence))?;
        let is_gone = original.before.is_some() && original.found.is_none();
        (is_gone && (is_named_alike || original.before == copy.expected)).then_some(original)
    })
}

/// Whether a line has this name of a file, other than as a part of a longer one.
fn names(line: &str, name: &str) -> bool {
    let is_of_name = |it: char| it.is_alphanumeric() || "_-.~".contains(it);
    line.match_indices(name).any(|(at, _)| {
        let after = line[at + name.len()..].trim_start_matches('.');
        !line[..at].ends_with(is_of_name) && !after.starts_with(is_of_name)
    })
}
