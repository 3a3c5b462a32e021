//! Builds `quorate` with many mutants in it: removes the mutants that the compiler refuses, and builds again,
//! until there are no errors.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::Value;

use super::mutation_operators::Mutant;
use super::runtime_switches::{self, Switched};
use crate::source_tree_copy::{self, Files};
use crate::{Error, cargo_build};

/// The optimisation levels of the crates that cargo rebuilds when the core changes. Higher ones would take
/// longer than the hunts. No campaign runs the last three.
const OPTIMISED: [(&str, u8); 9] = [
    ("auth", 1),
    ("member", 1),
    ("mvcc", 1),
    ("raft", 1),
    ("sim", 1),
    ("wal", 1),
    ("models", 0),
    ("spec", 0),
    ("verifier", 0),
];

/// Builds all mutants in `work`, and returns the numbers of those that compile. It builds all of them even if
/// the hunt needs only some, so that the next hunt can use the same program.
pub(crate) fn build(
    root: &Path,
    work: &Path,
    files: &Files,
    mutants: &[Mutant],
) -> Result<BTreeSet<usize>, Error> {
    let mut refused = Refused::load(work)?;
    let is_left = |number: &usize| !refused.has(files, &mutants[*number]);
    let mut numbers: BTreeSet<usize> = (0..mutants.len()).filter(is_left).collect();
    loop {
        eprintln!("builds quorate with {} mutants in it", numbers.len());
        let (mut tree, switched) = plant(files, mutants, &numbers);
        source_tree_copy::rename_versions(&mut tree, "mutants");
        source_tree_copy::write(&work.join("tree"), &tree)?;
        let output = self::cargo(root, work, &cargo_build::PROGRAM)
            // So one build finds the errors of all crates.
            .args(["--message-format", "json", "--keep-going"])
            .stderr(Stdio::inherit())
            .output()
            .map_err(Error::io("start cargo in", work))?;
        if output.status.success() {
            return Ok(numbers);
        }
        let errors = errors(&String::from_utf8_lossy(&output.stdout));
        let blamed: BTreeSet<usize> =
            errors.iter().flat_map(|error| error.blamed(&switched)).collect();
        if blamed.is_empty() {
            return Err(failure(&errors));
        }
        eprintln!("{} of them do not compile", blamed.len());
        refused.add(files, blamed.iter().map(|&number| &mutants[number]))?;
        numbers.retain(|number| !blamed.contains(number));
    }
}

/// A build that has failed for these reasons.
pub(super) fn failure(errors: &[CompileError]) -> Error {
    let said: Vec<&str> = errors.iter().map(|error| error.text.as_str()).collect();
    Error::Build(format!(": {}", said.join("\n")))
}

/// Runs cargo with these arguments in the tree with the mutants.
pub(super) fn cargo(root: &Path, work: &Path, arguments: &[&str]) -> Command {
    let optimised =
        |(name, level): &(&str, u8)| cargo_build::optimised(&format!("quorate-{name}"), *level);
    let mut command = cargo_build::in_copy(root, work, arguments);
    command.args(OPTIMISED.iter().flat_map(optimised));
    command
}

/// The files with switches for the mutants in them, and these by file.
fn plant(
    files: &Files,
    mutants: &[Mutant],
    numbers: &BTreeSet<usize>,
) -> (Files, BTreeMap<String, Switched>) {
    let mut by_file: BTreeMap<&str, Vec<(usize, &Mutant)>> = BTreeMap::new();
    for &number in numbers {
        by_file.entry(&mutants[number].file).or_default().push((number, &mutants[number]));
    }
    let (mut tree, mut switched) = (files.clone(), BTreeMap::new());
    for (file, mutants) in by_file {
        let new = Switched::new(&String::from_utf8_lossy(&files[file]), &mutants);
        tree.insert(file.to_owned(), new.text.clone().into_bytes());
        switched.insert(file.to_owned(), new);
    }
    let roots = switched.keys().filter_map(|file| file.split_once("/src/"));
    let roots: BTreeSet<String> = roots.map(|(root, _)| format!("{root}/src/lib.rs")).collect();
    for root in roots {
        tree.entry(root).or_default().extend(runtime_switches::choice(mutants.len()).into_bytes());
    }
    (tree, switched)
}

/// An error of the compiler.
pub(crate) struct CompileError {
    text: String,
    /// The places in the error message, by file.
    places: BTreeMap<String, Vec<Range<usize>>>,
}

impl CompileError {
    pub(crate) fn blamed(&self, switched: &BTreeMap<String, Switched>) -> Vec<usize> {
        let files =
            self.places.iter().filter_map(|(file, places)| Some((switched.get(file)?, places)));
        files.flat_map(|(switched, places)| switched.blamed(places)).collect()
    }
}

/// The errors among the lines that cargo prints.
pub(crate) fn errors(lines: &str) -> Vec<CompileError> {
    let messages = lines.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let errors = messages.filter(|line| line["message"]["level"] == "error");
    errors
        .map(|line| {
            let message = &line["message"];
            let mut places: BTreeMap<String, Vec<Range<usize>>> = BTreeMap::new();
            for span in message["spans"].as_array().into_iter().flatten() {
                let byte = |key: &str| span[key].as_u64().unwrap_or_default() as usize;
                let file = span["file_name"].as_str().unwrap_or_default().to_owned();
                places.entry(file).or_default().push(byte("byte_start")..byte("byte_end"));
            }
            let text = message["rendered"].as_str().unwrap_or_default().to_owned();
            CompileError { text, places }
        })
        .collect()
}

/// Mutants that the compiler has refused. The next build leaves them out unless their file has changed.
struct Refused {
    path: std::path::PathBuf,
    known: BTreeSet<String>,
}

impl Refused {
    fn load(work: &Path) -> Result<Refused, Error> {
        let path = work.join("refused");
        std::fs::create_dir_all(work).map_err(Error::io("create", work))?;
        let text = if path.exists() {
            std::fs::read_to_string(&path).map_err(Error::io("read", &path))?
        } else {
            String::new()
        };
        Ok(Refused { path, known: text.lines().map(str::to_owned).collect() })
    }

    fn has(&self, files: &Files, mutant: &Mutant) -> bool {
        self.known.contains(&Refused::key(files, mutant))
    }

    fn add<'a>(
        &mut self,
        files: &Files,
        mutants: impl Iterator<Item = &'a Mutant>,
    ) -> Result<(), Error> {
        self.known.extend(mutants.map(|mutant| Refused::key(files, mutant)));
        let lines: Vec<&str> = self.known.iter().map(String::as_str).collect();
        std::fs::write(&self.path, lines.join("\n")).map_err(Error::io("write", &self.path))
    }

    fn key(files: &Files, mutant: &Mutant) -> String {
        let mut hasher = DefaultHasher::new();
        (&files[&mutant.file], &mutant.function, &mutant.change).hash(&mut hasher);
        format!("{:016x}", hasher.finish())
    }
}
