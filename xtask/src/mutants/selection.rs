//! Selects the mutants to hunt: by file, by changed lines, and by a random sample.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;
use std::process::Command;

use diffy::Line;
use diffy::patch_set::{FileOperation, ParseOptions, PatchKind, PatchSet};

use super::mutation_operators::Mutant;
use crate::Error;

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

/// The lines that a diff adds. `given` is an argument for `git diff`, or a file with its output.
pub(crate) fn changed_lines(root: &Path, given: &str) -> Result<Lines, Error> {
    let path = Path::new(given);
    if path.is_file() {
        let diff = std::fs::read_to_string(path).map_err(Error::io("read", path))?;
        return added_lines(given, &diff);
    }
    let arguments = ["diff", "--no-ext-diff", "--no-color", given, "--", "crates"];
    let output = Command::new("git").args(arguments).current_dir(root).output();
    let output = output.map_err(Error::io("start git in", root))?;
    if !output.status.success() {
        let problem = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        return Err(Error::Diff { given: given.to_owned(), problem });
    }
    added_lines(given, &String::from_utf8_lossy(&output.stdout))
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
    numbers.sort_by_cached_key(|&number| {
        let Mutant { file, function, change, .. } = &mutants[number];
        let mut hasher = DefaultHasher::new();
        (seed, file, function, change).hash(&mut hasher);
        hasher.finish()
    });
    numbers.truncate(count);
    numbers
}
