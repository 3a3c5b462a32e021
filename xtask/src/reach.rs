//! Measures, for each branch of the core, the share of the simulator's runs that take it.
//!
//! A mistake in a branch that few runs take stays unseen, whatever the checks. So the rare branches are the
//! list of work, and nobody has to know a mistake beforehand. Each run is a process of a copy with
//! [probes](crate::branch_probes).

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use clap::Args;

use crate::branch_probes::{self, Branch};
use crate::mutants::selection::fits;
use crate::program::{Build, Program};
use crate::{Error, in_parallel, root, scenarios, source_tree_copy};

/// A branch is rare if less than one run in this many takes it.
const RARE_ONE_IN: u64 = 200;
/// By reason, the functions that no simulation can call, as patterns of `file: function`.
const UNREACHABLE: &str = "tests/canaries/unreachable.toml";

#[derive(Args)]
pub(crate) struct Options {
    /// Runs of each scenario
    #[arg(long, value_name = "N", default_value = "100", value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// Runs at the same time
    #[arg(long, value_name = "J", default_value = "2")]
    jobs: NonZeroUsize,
    /// List every branch, and not only the rare ones
    #[arg(long)]
    all: bool,
}

pub(crate) fn run(options: &Options) -> Result<bool, Error> {
    let root = root();
    let unreachable = read_unreachable(&root)?;
    let mut files = source_tree_copy::tracked(&root)?;
    let (scenarios, branches) = (scenarios(&files), branch_probes::insert(&mut files)?);
    // The probes take the place of the canaries, so that the crates without either are built once.
    let program = Program::build(&root, files, Build::Simulator)?;
    let runs = (1..=options.seeds).flat_map(|seed| scenarios.iter().map(move |name| (name, seed)));
    let (runs, counts) = (Vec::from_iter(runs), Mutex::new(vec![0; branches.len()]));
    in_parallel(options.jobs, &runs, |(scenario, seed)| {
        let taken = taken(&program, scenario, *seed)?;
        let mut counts = counts.lock().unwrap_or_else(PoisonError::into_inner);
        taken.into_iter().for_each(|branch| counts[branch] += 1);
        Ok(())
    })?;
    let counts = counts.into_inner().unwrap_or_else(PoisonError::into_inner);
    print!("{}", report(&branches, &counts, runs.len() as u64, &unreachable, options.all));
    Ok(true)
}

fn read_unreachable(root: &Path) -> Result<BTreeMap<String, Vec<String>>, Error> {
    let path = root.join(UNREACHABLE);
    let text = std::fs::read_to_string(&path).map_err(Error::io("read", &path))?;
    toml::from_str(&text).map_err(|error| Error::Called { program: path, said: error.to_string() })
}

/// The numbers of the branches that one run takes.
fn taken(program: &Program, scenario: &str, seed: u64) -> Result<Vec<usize>, Error> {
    let output = Command::new(&program.binary)
        .args(["sim", scenario, "--seed", &seed.to_string(), "--no-shrink", "--out"])
        .arg(program.out.join(format!("reach-{:?}", std::thread::current().id())))
        .current_dir(&program.tree)
        .output()
        .map_err(Error::io("start", &program.binary))?;
    let said = String::from_utf8_lossy(&output.stderr);
    if !matches!(output.status.code(), Some(0 | 3)) {
        return Err(Error::Original(format!(
            "fails in {scenario}, seed {seed}: {}",
            output.status
        )));
    }
    Ok(said
        .lines()
        .filter_map(|line| line.strip_prefix(branch_probes::TAKEN)?.parse().ok())
        .collect())
}

fn report(
    branches: &[Branch],
    counts: &[u64],
    runs: u64,
    unreachable: &BTreeMap<String, Vec<String>>,
    lists_all: bool,
) -> String {
    let (mut text, mut excused) = (String::new(), BTreeMap::<&str, u64>::new());
    let (mut rare, mut never) = (0, 0);
    for (Branch { file, line, function, code }, &count) in branches.iter().zip(counts) {
        let name = format!("{file}: {function}");
        let reason = unreachable.iter().find(|(_, forms)| forms.iter().any(|it| fits(it, &name)));
        if let Some((reason, _)) = reason.filter(|_| count == 0) {
            *excused.entry(reason).or_default() += 1;
            continue;
        }
        let is_rare = count * RARE_ONE_IN < runs;
        (rare, never) = (rare + u64::from(is_rare), never + u64::from(count == 0));
        if is_rare || lists_all {
            let share = 100.0 * count as f64 / runs as f64;
            text += &format!("{share:6.2} %  {file}:{line}  {function}  {code}\n");
        }
    }
    for (reason, count) in excused {
        text += &format!("{count} branches are out of reach: {reason}\n");
    }
    let all = branches.len();
    text + &format!(
        "{rare} other branches of {all} are taken by less than 1 in {RARE_ONE_IN} of {runs} runs, {never} by none\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_branches_that_no_run_takes_are_excused() {
        let branch = |function: &str| Branch {
            file: "a.rs".into(),
            line: 7,
            function: function.into(),
            code: "if x".into(),
        };
        let branches = ["backup", "backup", "often", "seldom", "never"].map(branch);
        let unreachable = [("a command calls it".to_owned(), vec!["*: back*".to_owned()])].into();
        assert_eq!(
            report(&branches, &[0, 1, 5, 4, 0], 1_000, &unreachable, false),
            "  0.10 %  a.rs:7  backup  if x\n  0.40 %  a.rs:7  seldom  if x\n  0.00 %  a.rs:7  never  if x\n\
             1 branches are out of reach: a command calls it\n\
             3 other branches of 5 are taken by less than 1 in 200 of 1000 runs, 1 by none\n"
        );
    }
}
