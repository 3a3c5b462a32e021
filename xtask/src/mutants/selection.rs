//! Selects the mutants to hunt: by file, by changed lines, by halves, and by a random sample.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use clap::ValueEnum;
use diffy::Line;
use diffy::patch_set::{FileOperation, ParseOptions, PatchKind, PatchSet};
use sha2::{Digest as _, Sha256};

use super::mutation_operators::Mutant;
use crate::{Error, git};

/// Checks that are written for known survivors catch those, which says little about new mistakes. So
/// one half of the mutants steers the work, and the other measures it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Half {
    Working,
    HeldOut,
}

impl Half {
    pub(crate) fn of(mutant: &Mutant) -> Half {
        // The folder that groups the crates does not count: moving them must not mix the halves.
        let name = mutant.name().replacen("crates/store/", "crates/", 1);
        if stable_hash([name]).is_multiple_of(2) { Half::Working } else { Half::HeldOut }
    }
}

/// A hash that is the same on each machine, and with each version of Rust.
pub(crate) fn stable_hash(parts: impl IntoIterator<Item = impl AsRef<[u8]>>) -> u64 {
    let digest = parts.into_iter().fold(Sha256::new(), Sha256::chain_update).finalize();
    u64::from_be_bytes(*digest.first_chunk().expect("it has 32 bytes"))
}

/// Whether a path has this form, where `*` stands for anything.
pub(crate) fn fits(form: &str, path: &str) -> bool {
    match form.split_once('*') {
        None => form == path,
        Some((start, rest)) => path.strip_prefix(start).is_some_and(|path| {
            let ends = path.char_indices().map(|(at, _)| at).chain([path.len()]);
            ends.into_iter().any(|at| fits(rest, &path[at..]))
        }),
    }
}

/// Lines by file.
pub(crate) type Lines = BTreeMap<String, BTreeSet<usize>>;

/// The numbers of the mutants on the lines that a diff adds.
pub(crate) fn in_diff(
    root: &Path,
    given: &str,
    mutants: &[Mutant],
) -> Result<BTreeSet<usize>, Error> {
    let lines = changed_lines(root, given)?;
    let new_files = untracked_files(root, given)?;
    let is_new = |it: &Mutant| {
        new_files.contains(&it.file)
            || lines.get(&it.file).is_some_and(|lines| lines.contains(&it.line))
    };
    Ok((0..mutants.len()).filter(|number| is_new(&mutants[*number])).collect())
}

/// The lines that a diff adds. `given` is an argument for `git diff`, or a file with its output.
fn changed_lines(root: &Path, given: &str) -> Result<Lines, Error> {
    let path = Path::new(given);
    if path.is_file() {
        let diff = std::fs::read_to_string(path).map_err(Error::io("read", path))?;
        return added_lines(given, &diff);
    }
    let diff = git::output(root, &["diff", "--no-ext-diff", "--no-color", given, "--", "crates"])
        .map_err(bad_diff(given))?;
    added_lines(given, &diff)
}

/// The new files that `git diff` leaves out when it compares one commit with the working tree.
fn untracked_files(root: &Path, given: &str) -> Result<BTreeSet<String>, Error> {
    if Path::new(given).is_file() {
        return Ok(BTreeSet::new());
    }
    let commits =
        git::output(root, &["rev-parse", "--revs-only", given]).map_err(bad_diff(given))?;
    if commits.lines().count() != 1 {
        return Ok(BTreeSet::new());
    }
    git::files(root, &["--others"]).map(BTreeSet::from_iter).map_err(bad_diff(given))
}

fn bad_diff(given: &str) -> impl Fn(String) -> Error {
    move |problem| Error::Diff { given: given.to_owned(), problem }
}

pub(crate) fn added_lines(given: &str, diff: &str) -> Result<Lines, Error> {
    let mut lines = Lines::new();
    if diff.trim().is_empty() {
        return Ok(lines);
    }
    for patch in PatchSet::parse(diff, ParseOptions::gitdiff()) {
        let patch = patch
            .map_err(|error| Error::Diff { given: given.to_owned(), problem: error.to_string() })?;
        let (FileOperation::Create(file)
        | FileOperation::Modify { modified: file, .. }
        | FileOperation::Rename { to: file, .. }) = patch.operation().strip_prefix(1)
        else {
            continue;
        };
        let PatchKind::Text(text) = patch.patch() else { continue };
        let added = lines.entry(file.into_owned()).or_default();
        for hunk in text.hunks() {
            let new = hunk.lines().iter().filter(|line| !matches!(line, Line::Delete(_)));
            let numbered = (hunk.new_range().start()..).zip(new);
            added
                .extend(numbered.filter_map(|(number, line)| {
                    matches!(line, Line::Insert(_)).then_some(number)
                }));
        }
    }
    Ok(lines)
}

/// Draws some of `numbers` by `seed`, in random order, so that an interrupted hunt has covered a random
/// sample as well. Small changes of the code change the sample little.
pub(crate) fn sample(
    mutants: &[Mutant],
    mut numbers: Vec<usize>,
    count: usize,
    seed: u64,
) -> Vec<usize> {
    numbers.sort_by_cached_key(|&number| stable_hash([seed.to_string(), mutants[number].name()]));
    numbers.truncate(count);
    numbers
}
