//! An error's remedy has a line of its own, whatever semicolons the user's paths and values have.

use quorate_testing::require;

use crate::common::{Workdir, finish};
use crate::run_programs::folder_with;

/// The texts after `error:` and after `help:`.
fn error_and_remedy(folder: &Workdir, args: &[&str]) -> (String, String) {
    let run = finish(folder.command("").args(args), "").expect_code(2);
    let after = |label: &str| {
        let rest = run.stderr.lines().find_map(|line| line.strip_prefix(label));
        rest.unwrap_or_else(|| panic!("{run:#?}")).trim().to_owned()
    };
    (after("error:"), after("help:"))
}

#[test]
fn a_remedy_that_quotes_a_path_with_a_semicolon_stays_whole() {
    let folder = Workdir::with("a; b.toml", "[expected]\n");
    let (error, remedy) = error_and_remedy(&folder, &["sim", "a; b.toml"]);
    assert_eq!(error, "a; b.toml: this is a repro file, not a scenario");
    assert_eq!(remedy, "run it again with: quorate replay 'a; b.toml'");
}

#[test]
fn a_semicolon_in_a_value_of_a_cluster_file_does_not_begin_the_remedy() {
    let cluster = "[nodes]\ncommand = 'true'\n[clients]\nconsistency = 'a; b'\n";
    let folder = require!(folder_with(cluster));
    let (error, remedy) = error_and_remedy(&folder, &["run", "cluster.toml"]);
    assert!(error.starts_with("cluster.toml:4:15: \"a; b\" is not a consistency level"), "{error}");
    assert!(remedy.starts_with("choose from read-uncommitted, "), "{remedy}");
}

#[test]
fn a_run_that_cannot_begin_keeps_its_remedy_apart_from_the_name_of_its_cluster() {
    let cluster = "[nodes]\nprepare = 'exit 3'\ncommand = 'sleep 9'\n[clients]\ncommand = 'true'\n";
    let folder = require!(folder_with(cluster));
    folder.write("a; b.toml", cluster);
    let (error, remedy) = error_and_remedy(&folder, &["run", "a; b.toml", "--seed", "1"]);
    assert!(
        error.starts_with("a; b, seed 1: `prepare` on n0 has ended with exit code 3"),
        "{error}"
    );
    assert_eq!(remedy, "correct the command in the cluster file, or install what it lacks");
}
