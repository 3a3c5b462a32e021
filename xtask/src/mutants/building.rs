//! Builds programs with many mutants in them. It removes the mutants that the compiler refuses, and tries
//! again, until there are no errors.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;
use std::path::Path;

use serde_json::Value;

use super::mutation_operators::Mutant;
use super::run_tests::Program;
use super::runner::Runner;
use super::runtime_switches::Switched;
use crate::source_tree_copy::{self, Files};
use crate::{Error, cargo_build};

/// Hunts spend no time in these crates.
const UNOPTIMISED: [&str; 3] = ["quorate-judge", "quorate-page", "quorate-verifier"];
const SWITCHES_DEPENDENCY: &str =
    "\n[dependencies.mutant-switches]\npath = \"../../../xtask/mutant-switches\"\n";

/// Leaves a tree with switches in `work`, and returns those of the `numbers` that compile.
pub(crate) fn plant_what_compiles(
    root: &Path,
    work: &Path,
    files: &Files,
    mutants: &[Mutant],
    mut numbers: BTreeSet<usize>,
) -> Result<BTreeSet<usize>, Error> {
    let mut refused = Refused::load(work)?;
    numbers.retain(|number| !refused.has(files, &mutants[*number]));
    loop {
        eprintln!("checks the core with {} mutants in it", numbers.len());
        let (mut tree, switched) = plant(files, mutants, &numbers);
        source_tree_copy::rename_versions(&mut tree, "mutants");
        source_tree_copy::write(&work.join("tree"), &tree)?;
        // The member depends on all of the core.
        let check = ["check", "--package=quorate-member", "--keep-going"];
        let Err(errors) = cargo(root, work, &check)? else { return Ok(numbers) };
        let blamed = BTreeSet::from_iter(errors.iter().flat_map(|error| error.blamed(&switched)));
        if blamed.is_empty() {
            return Err(failure(errors));
        }
        refused.add(files, blamed.iter().map(|&number| &mutants[number]))?;
        numbers.retain(|number| !blamed.contains(number));
    }
}

pub(crate) fn runner(root: &Path, work: &Path) -> Result<Runner, Error> {
    eprintln!("builds the simulator");
    cargo(root, work, &["build", "--package=mutant-runner"])?.map_err(failure)?;
    Ok(Runner(work.join("release/mutant-runner")))
}

pub(crate) fn tests(root: &Path, work: &Path, crates: &[&str]) -> Result<Vec<Program>, Error> {
    eprintln!("builds the tests");
    let packages = Vec::from_iter(crates.iter().map(|name| format!("--package=quorate-{name}")));
    let mut arguments = vec!["test", "--no-run", "--tests"];
    arguments.extend(packages.iter().map(String::as_str));
    if crates.contains(&"mvcc") {
        arguments.push("--features=quorate-mvcc/slow-assertions");
    }
    // As in `cargo test`, an overflow panics. More optimisation would take longer than the hunts.
    arguments.push("--config=profile.release.overflow-checks=true");
    arguments.push("--config=profile.release.opt-level=1");
    let lines = cargo(root, work, &arguments)?.map_err(failure)?;
    Ok(lines.lines().filter_map(test_program).collect())
}

/// The program that a line of cargo's output names, if it names one.
fn test_program(line: &str) -> Option<Program> {
    let line: Value = serde_json::from_str(line).ok()?;
    let name = line["target"]["name"].as_str().filter(|_| line["profile"]["test"] == true)?;
    Some(Program {
        name: name.to_owned(),
        file: line["executable"].as_str()?.into(),
        folder: Path::new(line["manifest_path"].as_str()?).parent()?.to_owned(),
    })
}

/// A build that has failed for these reasons.
fn failure(errors: Vec<CompileError>) -> Error {
    Error::Build(format!(":\n{}", String::from_iter(errors.into_iter().map(|error| error.text))))
}

/// Runs cargo in the tree with the mutants. Returns its lines of JSON, or its errors.
fn cargo(
    root: &Path,
    work: &Path,
    arguments: &[&str],
) -> Result<Result<String, Vec<CompileError>>, Error> {
    let output = cargo_build::in_copy(root, work, arguments)
        .args(UNOPTIMISED.iter().flat_map(|package| cargo_build::optimised(package, 0)))
        .args(["--quiet", "--message-format", "json"])
        .output()
        .map_err(Error::io("start cargo in", work))?;
    let lines = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.success() {
        return Ok(Ok(lines));
    }
    let mut errors = errors(&lines);
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    errors.push(CompileError { text, places: BTreeMap::new() });
    Ok(Err(errors))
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
    for manifest in BTreeSet::from_iter(roots.map(|(root, _)| format!("{root}/Cargo.toml"))) {
        tree.entry(manifest).or_default().extend(SWITCHES_DEPENDENCY.bytes());
    }
    // The switches would draw thousands of warnings, and a mutant may well overflow.
    let allowed = ["unused_braces", "unused_parens", "arithmetic_overflow", "unconditional_panic"];
    for lint in allowed {
        let table = format!("\n[workspace.lints.rust.{lint}]\nlevel = \"allow\"\n");
        tree.entry("Cargo.toml".to_owned()).or_default().extend(table.bytes());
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
