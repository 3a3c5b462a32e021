//! Mutants: changes of the core's code by rule. A campaign hunts each; survivors show code that no check
//! covers.

mod building;
mod equivalent;
mod mutation_operators;
mod report;
mod run_campaigns;
mod run_tests;
mod runtime_switches;
pub(crate) mod selection;

#[cfg(test)]
mod tests;

use std::hash::{BuildHasher, RandomState};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use clap::Args;

use crate::hunt::{Hunter, Limits};
use crate::program::Program;
use crate::source_tree_copy::{self, Files};
use crate::{Error, in_parallel, root, scenarios};
use mutation_operators::Mutant;
use report::Format;
use run_campaigns::{Original, Outcome};
use run_tests::Tests;

/// The crates whose code is changed.
const CORE: [&str; 5] = ["auth", "member", "mvcc", "raft", "wal"];

#[derive(Args)]
pub(crate) struct Options {
    /// Only mutants of these files; '*' stands for anything, also for several folders
    #[arg(long = "file", value_name = "GLOB")]
    files: Vec<String>,
    /// Only mutants on lines that a diff adds: what 'git diff' takes, or a file with its output
    #[arg(long, value_name = "RANGE|FILE")]
    in_diff: Option<String>,
    /// Hunt this number of them, drawn by the seed
    #[arg(long, value_name = "N", default_value = "100")]
    sample: usize,
    /// Draws the sample [default: a fresh one, which is printed]
    #[arg(long, value_name = "S")]
    seed: Option<u64>,
    #[command(flatten)]
    limits: Limits,
    /// Run the core's tests against the mutants that campaigns miss or do not reach
    #[arg(long)]
    tests: bool,
    /// The form of the results
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
}

/// Builds the code with many mutants in it, and hunts one after the other. True if none survived.
pub(crate) fn run(options: &Options) -> Result<bool, Error> {
    let root = root();
    let files = source_tree_copy::tracked(&root)?;
    let mutants = of_core(&files)?;
    let chosen = choose(&root, &mutants, options)?;
    if chosen.is_empty() {
        eprintln!("the chosen code has no mutants");
        return Ok(true);
    }
    let work = root.join("target").join("mutants");
    let built = building::build(&root, &work, &files, &mutants)?;
    let hunted = chosen.into_iter().filter(|number| built.contains(number)).collect();
    let seed = options.seed.unwrap_or_else(|| RandomState::new().hash_one("mutants") >> 32);
    let sample = selection::sample(&mutants, hunted, options.sample, seed);
    eprintln!("hunts {} of them, drawn by --seed {seed}", sample.len());

    let out = work.join("out");
    if out.exists() {
        std::fs::remove_dir_all(&out).map_err(Error::io("remove", &out))?;
    }
    std::fs::create_dir_all(&out).map_err(Error::io("create", &out))?;
    let tests = options.tests.then(|| Tests::build(&root, &work, out.clone())).transpose()?;
    let (binary, tree) = (work.join("release/quorate"), work.join("tree"));
    let program = Program { binary, tree, out, choice: runtime_switches::CHOICE_VARIABLE };
    let hunter = Hunter { program, limits: options.limits };
    let original = Original::measure(&hunter, &scenarios(&files))?;
    let judged = Mutex::new(Vec::new());
    in_parallel(options.limits.jobs, &sample, |&number| {
        let mut outcome = run_campaigns::hunt(&hunter, number, &original)?;
        if let Some(tests) = tests.as_ref().filter(|_| !outcome.is_caught())
            && let Some(test) = tests.first_failure(number, &mutants[number].file)?
        {
            outcome = Outcome::FailsTest { test, is_reached: outcome != Outcome::NotReached };
        }
        println!("{}", report::line(number, &mutants[number], &outcome, options.format));
        judged.lock().unwrap_or_else(PoisonError::into_inner).push((number, outcome));
        Ok(())
    })?;
    let mut judged = judged.into_inner().unwrap_or_else(PoisonError::into_inner);
    judged.sort_by_key(|(number, _)| *number);
    println!("{}", report::summary(&mutants, &judged, seed, options.format));
    Ok(report::are_all_caught(&judged))
}

/// All mutants of the core, by file.
fn of_core(files: &Files) -> Result<Vec<Mutant>, Error> {
    let mut mutants = Vec::new();
    for (file, content) in files {
        let is_core = CORE.iter().any(|name| file.starts_with(&format!("crates/{name}/src/")));
        if is_core && file.ends_with(".rs") && !is_test(file) {
            let found = mutation_operators::mutants(file, &String::from_utf8_lossy(content));
            mutants.extend(found.map_err(|error| Error::Mutants(format!("{file}: {error}")))?);
        }
    }
    Ok(mutants)
}

/// Whether a file contains only tests.
fn is_test(file: &str) -> bool {
    file.ends_with("/tests.rs") || file.contains("/tests/")
}

/// The numbers of the mutants that the options choose, without those that are known to be equivalent.
fn choose(root: &Path, mutants: &[Mutant], options: &Options) -> Result<Vec<usize>, Error> {
    let equivalent = equivalent::load(root)?;
    for known in &equivalent {
        if !mutants.iter().any(|mutant| known.is(mutant)) {
            let (function, change) = (&known.function, &known.change);
            eprintln!("canaries/equivalent.toml: no mutant matches any more: {function}: {change}");
        }
    }
    for form in &options.files {
        if !mutants.iter().any(|mutant| selection::fits(form, &mutant.file)) {
            return Err(Error::Mutants(format!("{form}: no file of the core has this name")));
        }
    }
    let changed = match &options.in_diff {
        Some(given) => Some(selection::changed_lines(root, given)?),
        None => None,
    };
    let is_chosen = |mutant: &Mutant| {
        let Mutant { file, line, .. } = mutant;
        (options.files.is_empty() || options.files.iter().any(|form| selection::fits(form, file)))
            && changed
                .as_ref()
                .is_none_or(|lines| lines.get(file).is_some_and(|lines| lines.contains(line)))
            && !equivalent.iter().any(|known| known.is(mutant))
    };
    let numbered = mutants.iter().enumerate();
    Ok(numbered.filter(|(_, mutant)| is_chosen(mutant)).map(|(number, _)| number).collect())
}
