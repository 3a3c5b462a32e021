//! Which lines and functions of the tested project's own source files have run.
//!
//! This is only reported, and never guides the search. Results are joined as sets, so they do not
//! depend on the order of the runs.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hasher as _;
use std::sync::Arc;

use quorate_world::DigestHasher;
use serde::{Deserialize, Serialize};

/// The lines and functions of one file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileCoverage {
    /// Whether each line that has code has run, by its number.
    pub lines: BTreeMap<u32, bool>,
    /// The name of each function by its first line, and whether it has run. Those that begin on one
    /// line, such as the instances of a generic one, count as one.
    pub functions: BTreeMap<u32, (String, bool)>,
    /// Whether some of the file may have run unobserved, so that its figures mean nothing.
    pub is_unmeasured: bool,
}

impl FileCoverage {
    /// Adds a line that has code. Once it is reached it stays so.
    pub fn add_line(&mut self, line: u32, is_reached: bool) {
        *self.lines.entry(line).or_default() |= is_reached;
    }

    /// The same for a function.
    pub fn add_function(&mut self, line: u32, name: &str, is_reached: bool) {
        let function = self.functions.entry(line).or_insert_with(|| (name.to_owned(), false));
        if name < function.0.as_str() {
            name.clone_into(&mut function.0);
        }
        function.1 |= is_reached;
    }

    /// Adds what other runs have reached of the same file.
    pub fn add(&mut self, other: &FileCoverage) {
        for (line, is_reached) in &other.lines {
            self.add_line(*line, *is_reached);
        }
        for (line, (name, is_reached)) in &other.functions {
            self.add_function(*line, name, *is_reached);
        }
        self.is_unmeasured |= other.is_unmeasured;
    }
}

/// What runs have observed, before the subject has looked for the source files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineHits {
    /// The paths of the compiled programs that have some of the project's lines.
    pub programs: BTreeSet<String>,
    /// The subject's ids for their lines that have run. Later runs get these among the common
    /// features, and need not watch them.
    pub ids: BTreeSet<u64>,
    /// The files that an interpreter has loaded, by their paths on the host.
    pub scripts: BTreeMap<String, Arc<FileCoverage>>,
    /// The paths that programs saw for those, as in an image.
    pub shown_paths: BTreeMap<String, String>,
    /// The sources of a virtual machine's classes, by paths of which only the end is right.
    pub classes: BTreeMap<String, Arc<FileCoverage>>,
}

impl LineHits {
    /// Adds what other runs have observed.
    pub fn add(&mut self, other: LineHits) {
        self.programs.extend(other.programs);
        self.ids.extend(other.ids);
        self.shown_paths.extend(other.shown_paths);
        for (own, theirs) in
            [(&mut self.scripts, other.scripts), (&mut self.classes, other.classes)]
        {
            for (path, file) in theirs {
                Arc::make_mut(own.entry(path).or_default()).add(&file);
            }
        }
    }
}

/// One of the project's files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceFile {
    /// Its path within the project, if it lies there.
    pub name: String,
    /// Its absolute path on the machine of the campaign.
    pub path: String,
    /// What has run of it.
    pub coverage: FileCoverage,
    digest: u64,
}

impl SourceFile {
    /// A file whose contents are `text`.
    #[must_use]
    pub fn new(name: String, path: String, text: &[u8], coverage: FileCoverage) -> SourceFile {
        SourceFile { name, path, coverage, digest: digest_of(text) }
    }

    /// Whether the file had these contents when the campaign ended.
    #[must_use]
    pub fn has_text(&self, text: &[u8]) -> bool {
        self.digest == digest_of(text)
    }
}

fn digest_of(text: &[u8]) -> u64 {
    let mut hasher = DigestHasher::new();
    hasher.write(text);
    hasher.finish()
}

/// The coverage of all of the project's files that were loaded.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceCoverage {
    /// In the order of their names. Two versions of a file stay apart.
    pub files: Vec<SourceFile>,
    /// The names of the compiled programs that were built from them.
    pub programs: BTreeSet<String>,
}

impl SourceCoverage {
    /// Adds a file, or what was reached of it if it is there.
    pub fn add_file(&mut self, file: SourceFile) {
        let key = (&file.name, file.digest);
        match self.files.binary_search_by_key(&key, |it| (&it.name, it.digest)) {
            Ok(position) => self.files[position].coverage.add(&file.coverage),
            Err(position) => self.files.insert(position, file),
        }
    }

    /// Adds the coverage of another scenario or shard.
    pub fn add(&mut self, other: &SourceCoverage) {
        other.files.iter().for_each(|file| self.add_file(file.clone()));
        self.programs.extend(other.programs.iter().cloned());
    }
}
