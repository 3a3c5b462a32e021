//! Mutants: changes of the core's code by rule. Those that survive show what no check covers.
//!
//! [`mutation_operators`] finds them, and [`building`] makes one program with a switch for each. The
//! [`baseline`] notes which runs reach which mutant, and [`simulation`] gives each mutant only those.
//! `docs/internals/mutants.md` says how to use the command.
//!
//! # Why it is cheap
//! A build and a campaign for each mutant would take weeks. This does far less:
//!
//! 1. There is one build. Each mutation is compiled in behind a switch, and `QUORATE_MUTANT`
//!    chooses one at run time. The program has only the mutants of the last command; any other
//!    number runs the original.
//! 2. One pass without a mutant runs the schedules of `quorate sim --from 1`, and notes each one's
//!    trace hash and how often it reaches each switch. For `<` against `<=`, it notes how often
//!    both sides are equal.
//! 3. A run is deterministic, so a mutant cannot change one that never reaches it. Of the other
//!    runs, a mutant gets the most promising first, until the first report or the end of
//!    `--seconds`. Drills get half of that time.
//! 4. With `--tests`, a survivor gets the tests that reach it, the quickest first.
//!
//! # Halves, resuming and shards
//! A hash of its description puts each mutant into one of two halves. Survivors of the `held-out`
//! half are listed only with `--reveal`, or for a diff. The exit code is 1 if a mutant survives.
//!
//! Each result is saved at once, in a folder of `target/mutants/results` whose name is a hash of
//! the core, the simulator and the scenarios. The same command resumes after an interruption, and
//! with more `--seconds` it tests only the survivors again. For several machines, give each
//! `--shard K/N`. Then copy their folders into one, and run the command without `--shard`.
//!
//! # Limits
//! The rates leave out the following:
//!
//! - A mutant in common code gets a few dozen of the thousands of runs that reach it. A whole
//!   campaign catches more.
//! - Only the tests of the core's crates and of `backup` are run, and without `--in-diff` only the
//!   quick ones if many reach a mutant. `cargo test --workspace` also has those of the simulator,
//!   the models and the server.
//! - A mutant also counts as caught if the program crashes, or if one run takes three seconds more
//!   than ten times the original's time. A mutant that only keeps a campaign from reaching a
//!   required coverage point counts as missed, although the campaign would fail.
//! - Arithmetic wraps, as in a release build. In the campaign of `cargo test`, an overflow panics.
//! - The campaigns are limited by processor time, so a few results differ between machines.
//! - The rules leave out constants and macros, and make no design errors. Canaries cover those.

mod baseline;
mod building;
mod equivalent;
mod journal;
mod mutation_operators;
mod options;
mod outcome;
mod passes;
mod report;
mod run_tests;
mod runner;
mod runtime_switches;
pub(crate) mod selection;
mod simulation;

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::Path;

use crate::hunt::Limits;
use crate::results::Results;
use crate::source_tree_copy::{self, Files};
use crate::{Error, root, scenarios};
use baseline::Baseline;
use mutation_operators::Mutant;
pub(crate) use options::Options;
use outcome::Judged;
use report::Format;
use run_tests::Tests;
use selection::Half;
use simulation::Simulation;

/// The folders of the crates whose code is changed, below `crates`.
const CORE: [&str; 5] = ["store/auth", "store/member", "store/mvcc", "store/raft", "store/wal"];
/// The other folders on whose crates the verdict of a run depends.
const SIMULATOR: [&str; 7] = ["base", "checker", "engine", "history", "sim", "store/proto", "vfs"];
/// The other files that decide what becomes of a mutant, by the beginnings of their paths.
const METHOD: [&str; 5] = [
    "Cargo.",
    "xtask/mutant-",
    "xtask/src/mutants/mutation_operators.rs",
    "xtask/src/mutants/runtime_switches.rs",
    "xtask/src/mutants/simulation.rs",
];
/// The crates whose tests run against mutants. Those of the server wait for real time.
const TESTED: [&str; 6] = ["auth", "backup", "member", "mvcc", "raft", "wal"];
/// The list of missed mutants. It is not committed, since each change of a check outdates it.
const MISSED: &str = "target/mutants/missed.tsv";

/// Hunts the mutants that the options choose. True if none survived.
pub(crate) fn run(options: &Options) -> Result<bool, Error> {
    let root = root();
    let files = source_tree_copy::tracked(&root)?;
    let mutants = of_core(&files)?;
    let equivalent = equivalent::names(&root)?;
    let mut chosen = choose(&root, &mutants, &equivalent, options)?;
    // A diff is hunted once. Other hunts get all switches, and so share their program and their baseline.
    let planted = match &options.in_diff {
        Some(diff) => selection::in_diff(&root, diff, &mutants)?,
        None => (0..mutants.len()).collect(),
    };
    let mut judged = Vec::new();
    if chosen.iter().any(|number| planted.contains(number)) {
        let work = root.join("target").join("mutants");
        let built = building::plant_what_compiles(&root, &work, &files, &mutants, planted)?;
        chosen.retain(|number| built.contains(number));
        let count = options.sample.unwrap_or(usize::MAX);
        let mut hunted = selection::sample(&mutants, chosen, count, options.seed);
        let mut takes_next = options.shard.selector();
        hunted.retain(|_| takes_next());
        let results = work.join("results").join(simulator_digest(&files, &built, options.seeds));
        eprintln!("keeps its results in {}", results.display());
        judged = hunt(options, &files, &mutants, &hunted, &work, &results)?;
    }
    judged.sort_by_key(|it| it.hunt.number);
    let mut shown = judged.clone();
    if !options.reveal && options.in_diff.is_none() {
        shown.retain(|it| Half::of(&mutants[it.hunt.number]) == Half::Working);
    }
    match options.format {
        Format::Text if judged.is_empty() => println!("the chosen code has no mutants"),
        Format::Text => print!("{}", report::text(&mutants, &judged, &shown)),
        Format::Json => print!("{}", report::json_lines(&mutants, &judged, &shown, options.seed)),
    }
    if options.record && !judged.is_empty() {
        record(&root, &mutants, &equivalent, &judged)?;
    }
    Ok(!judged.iter().any(Judged::has_survived))
}

fn hunt(
    options: &Options,
    files: &Files,
    mutants: &[Mutant],
    numbers: &[usize],
    work: &Path,
    results: &Path,
) -> Result<Vec<Judged>, Error> {
    let Options { limits, seeds, shard, .. } = *options;
    let runner = &building::runner(&root(), work)?;
    let folder = results.join("baseline");
    let runs = baseline::measure(runner, &scenarios(files), seeds, limits.jobs, &folder)?;
    let simulation = Simulation { runner, baseline: &Baseline::new(runs, mutants), limits };
    let mut judged = passes::simulate(&simulation, numbers, &results.join("hunts"), shard)?;
    if options.tests && judged.iter().any(Judged::has_survived) {
        let digest =
            digest_of_files(files, |file| is_of(&TESTED, file) || is_of(&["testing"], file));
        let results = results.join(format!("tests-{digest:016x}"));
        let programs = building::tests(&root(), work, &TESTED)?;
        let tests = Tests::measure(programs, limits.jobs, &results.join("baseline"))?;
        // The times of tests depend on the machine's load, and the verdict on a change must not.
        let seconds = if options.in_diff.is_some() { u32::MAX } else { limits.seconds };
        let limits = Limits { seconds, ..limits };
        passes::test(&tests, &mut judged, limits, &results.join("hunts"), shard)?;
    }
    Ok(judged)
}

/// Changes with all that the simulator's results depend on, but not with a new test.
fn simulator_digest(files: &Files, built: &BTreeSet<usize>, seeds: u64) -> String {
    let sources = digest_of_files(files, |file| {
        let is_code = file.contains("/src/") && !is_test(file);
        let is_scenario = Path::new(file).parent() == Some(Path::new("sim-scenarios"));
        is_code && (is_of(&CORE, file) || is_of(&SIMULATOR, file))
            || is_scenario && file.ends_with(".toml")
            || METHOD.iter().any(|path| file.starts_with(path))
    });
    format!("{:016x}", selection::stable_hash([format!("{sources} {built:?} {seeds}")]))
}

fn digest_of_files(files: &Files, counts: impl Fn(&str) -> bool) -> u64 {
    selection::stable_hash(files.iter().filter(|(file, _)| counts(file)).map(|(_, bytes)| bytes))
}

fn is_of(folders: &[&str], file: &str) -> bool {
    folders.iter().any(|folder| file.starts_with(&format!("crates/{folder}/")))
}

/// Updates the list of work. It leaves out the held-out half, of which only the rate may be known.
fn record(
    root: &Path,
    mutants: &[Mutant],
    equivalent: &BTreeSet<String>,
    judged: &[Judged],
) -> Result<(), Error> {
    let path = root.join(MISSED);
    let mut results = match path.exists() {
        true => Results::read_file(path)?,
        false => Results::empty(path, &["mutant", "simulator", "tests"]),
    };
    let names = BTreeSet::from_iter(mutants.iter().map(Mutant::name));
    results.rows.retain(|name, _| names.contains(name) && !equivalent.contains(name));
    for Judged { hunt, failing_test } in judged {
        let mutant = &mutants[hunt.number];
        if hunt.outcome.is_caught() {
            results.rows.remove(&mutant.name());
        } else if Half::of(mutant) == Half::Working {
            let tests = if failing_test.is_some() { "caught" } else { "missed" };
            results.rows.insert(mutant.name(), vec![hunt.outcome.name().into(), tests.into()]);
        }
    }
    results.write()
}

/// All mutants of the core, by file.
fn of_core(files: &Files) -> Result<Vec<Mutant>, Error> {
    let mut mutants = Vec::new();
    for (file, content) in files {
        let is_core = CORE.iter().any(|folder| file.starts_with(&format!("crates/{folder}/src/")));
        if is_core && file.ends_with(".rs") && !is_test(file) {
            let found = mutation_operators::mutants(file, &String::from_utf8_lossy(content));
            mutants.extend(found.map_err(|error| Error::Mutants(format!("{file}: {error}")))?);
        }
    }
    assert!(mutants.len() <= mutant_switches::MAX_MUTANTS, "raise MAX_MUTANTS");
    Ok(mutants)
}

/// Whether a file contains only tests.
fn is_test(file: &str) -> bool {
    file.ends_with("tests.rs") || file.contains("/tests/")
}

/// The numbers of the mutants that the options choose, without those that are known to be equivalent.
fn choose(
    root: &Path,
    mutants: &[Mutant],
    equivalent: &BTreeSet<String>,
    options: &Options,
) -> Result<Vec<usize>, Error> {
    for name in equivalent.difference(&mutants.iter().map(Mutant::name).collect()) {
        eprintln!("tests/canaries/equivalent.toml: no mutant matches any more: {name}");
    }
    for form in &options.files {
        if !mutants.iter().any(|mutant| selection::fits(form, &mutant.file)) {
            return Err(Error::Mutants(format!("{form}: no file of the core has this name")));
        }
    }
    let missed = options.missed.then(|| Results::read_file(root.join(MISSED))).transpose()?;
    let is_chosen = |mutant: &Mutant| {
        let fits = |form: &String| selection::fits(form, &mutant.file);
        (options.files.is_empty() || options.files.iter().any(fits))
            && options.half.is_none_or(|half| half == Half::of(mutant))
            && missed.as_ref().is_none_or(|missed| missed.rows.contains_key(&mutant.name()))
            && !equivalent.contains(&mutant.name())
    };
    let numbered = mutants.iter().enumerate();
    Ok(numbered.filter(|(_, mutant)| is_chosen(mutant)).map(|(number, _)| number).collect())
}
