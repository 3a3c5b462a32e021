//! Hunts, with the scripts of `testdata` in the place of the built programs.

use std::num::NonZeroUsize;
use std::path::Path;

use super::find;
use crate::hunt::Limits;
use crate::mutants::baseline::{self, Baseline};
use crate::mutants::mutation_operators::Mutant;
use crate::mutants::outcome::{Judged, Outcome};
use crate::mutants::run_tests::{Program, Tests};
use crate::mutants::runner::Runner;
use crate::mutants::simulation::Simulation;
use crate::mutants::{passes, report};
use crate::root;

const ONE_JOB: NonZeroUsize = NonZeroUsize::MIN;

fn mutants() -> Vec<Mutant> {
    find("fn new() { a(); b(); c(); d(); e(); f(); g(); h(); x < y }")
}

fn hunt(script: &str, folder: &Path, numbers: &[usize], runs: u64, shard: &str) -> Vec<Judged> {
    let runner = &Runner(root().join("xtask/testdata").join(script));
    let scenarios = ["alone", "swarm"].map(str::to_owned);
    let originals = baseline::measure(runner, &scenarios, 12, ONE_JOB, &folder.join("baseline"));
    let mutants = mutants();
    let baseline = &Baseline::new(originals.expect("the original runs"), &mutants);
    let limits = Limits { seconds: 1, runs, jobs: ONE_JOB };
    let simulation = Simulation { runner, baseline, limits };
    let shard = shard.parse().expect("it is one");
    passes::simulate(&simulation, numbers, &folder.join("hunts"), shard).expect("the hunts run")
}

#[test]
fn each_mutant_is_sorted_by_the_runs_that_reach_it() {
    let folder = tempfile::tempdir().unwrap();
    let judged = hunt("runner.sh", folder.path(), &Vec::from_iter(0..9), 100, "1/1");
    let caught =
        Outcome::Caught { violation: "ReadSafety".into(), scenario: "swarm".into(), seed: 11 };
    // The run that the original fails is left out.
    let expected = [
        (Outcome::NoEffect, 23),
        (caught, 11),
        (Outcome::Died("signal 6".into()), 0),
        (Outcome::Died("exit code 101".into()), 0),
        (Outcome::Hung, 0),
        (Outcome::Caught { violation: "Panic".into(), scenario: "swarm".into(), seed: 1 }, 1),
        (Outcome::NotReached, 0),
        (Outcome::Unreported { changed_runs: 2, scenario: "swarm".into(), seed: 2 }, 23),
        (Outcome::NoEffect, 0),
    ];
    let found = Vec::from_iter(judged.iter().map(|it| (it.hunt.outcome.clone(), it.hunt.runs)));
    assert_eq!(found, expected);

    let text = report::text(&mutants(), &judged, &judged);
    for line in [
        "g(); is dropped  [6]: never reached",
        "h(); is dropped  [7]: changed 2 of 23 runs, such as swarm:2",
        "     5           1          2            1           0  vote.rs",
        "     0           0          1            0           0  boundary",
        "caught 5 of 9 mutants",
    ] {
        assert!(text.contains(line), "{line} is not in {text}");
    }
    let lines = report::json_lines(&mutants(), &judged, &[], 0);
    let summary: serde_json::Value = serde_json::from_str(&lines).unwrap();
    assert_eq!(summary["survived"], 4);
}

#[test]
fn hunts_go_on_where_they_were_cut_off_and_shards_add_up() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    assert!(hunt("runner.sh", folder, &[1], 5, "1/2")[0].has_survived());
    let journal = folder.join("hunts/1-of-2.jsonl");
    let cut_off = std::fs::read_to_string(&journal).unwrap() + "\n{\"number\":";
    std::fs::write(journal, cut_off).unwrap();
    hunt("runner.sh", folder, &[1], 100, "1/2");
    hunt("runner.sh", folder, &[7], 100, "2/2");

    let merged = hunt("nothing-is-run", folder, &[1, 7], 100, "1/1");
    let found = Vec::from_iter(merged.iter().map(|it| (it.hunt.outcome.name(), it.hunt.runs)));
    assert_eq!(found, [("caught", 11), ("unreported", 23)]);
}

#[test]
fn a_mutant_gets_only_the_tests_that_reach_it() {
    let folder = tempfile::tempdir().unwrap();
    let file = root().join("xtask/testdata/tests.sh");
    let program = Program { name: "wal".to_owned(), file, folder: root() };
    let tests = Tests::measure(vec![program], ONE_JOB, folder.path()).unwrap();
    assert_eq!(tests.first_failure(1, u64::MAX).unwrap(), None);
    assert_eq!(tests.first_failure(2, u64::MAX).unwrap().as_deref(), Some("wal torn"));
}
