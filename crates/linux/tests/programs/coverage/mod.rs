//! A campaign tells which lines and functions of the project's own files have run.

use std::process::Command;

use libtest_mimic::Trial;
use quorate_engine::campaign::SourceFile;
use quorate_run_core::Cluster;
use quorate_testing::{need_programs, require};

use crate::interleavings::test_of;
use crate::search::search;
use crate::{cluster, test};

const SOURCES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/programs/coverage");
/// Each source with the command that builds it into the folder `OUT`, and the one that runs it.
/// `-trimpath` leaves no path that exists, as a build in an image does.
const PROGRAMS: [[&str; 3]; 5] = [
    ["lines.c", "cc -g -o OUT/lines lines.c", "OUT/lines"],
    ["lines.rs", "rustc -g -o OUT/lines lines.rs", "OUT/lines"],
    ["lines.go", "go build -trimpath -o OUT/lines lines.go", "OUT/lines"],
    ["Lines.java", "javac -d OUT Lines.java", "java -cp OUT Lines"],
    ["lines.py", "/usr/bin/python3 -V", "/usr/bin/python3 -IS SOURCES/lines.py"],
];

pub(crate) fn tests() -> Vec<Trial> {
    let of_program = |program: [&'static str; 3]| {
        test(&format!("coverage_has_the_lines_that_ran::{}", program[0]), move || check(program))
    };
    let mut tests = crate::tests![coverage_is_whole_or_unmeasured_if_python_traces_itself];
    tests.extend(PROGRAMS.map(of_program));
    tests
}

fn check([source, build, command]: [&str; 3]) {
    let out = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let fill =
        |word: &str| word.replace("SOURCES", SOURCES).replace("OUT", out.path().to_str().unwrap());
    let [build, command] = [build, command].map(|it| Vec::from_iter(it.split(' ').map(fill)));
    require!(need_programs(&[&build[0]]));
    let built = Command::new(&build[0]).args(&build[1..]).current_dir(SOURCES).output().unwrap();
    assert!(built.status.success(), "{built:?}");

    let as_test = test_of(&Vec::from_iter(command.iter().map(String::as_str)));
    let file = only_file(&as_test, 1);
    assert!(file.path.ends_with(source), "{file:?}");
    assert_as_commented(&file);
    // Here the program runs without hooks, and only while the cluster starts.
    let as_node = cluster(&format!(
        "length = '10ms'\nsettle = '0s'\n[nodes]\nready = 'is up'\n\
         command = '\"{}\" && echo is up && exec sleep 1000'\n[faults]",
        command.join("\" \"")
    ));
    assert_eq!(only_file(&as_node, 2).coverage, file.coverage);
}

fn only_file(cluster: &Cluster, jobs: usize) -> SourceFile {
    let (found, _, searches) = search(cluster, 3, jobs);
    assert!(found.is_none(), "{found:?}");
    let files = &searches.values().next().unwrap().sources().files;
    assert_eq!(files.len(), 1, "{files:?}");
    files[0].clone()
}

fn assert_as_commented(file: &SourceFile) {
    assert!(!file.coverage.is_unmeasured);
    for (number, line) in (1..).zip(std::fs::read_to_string(&file.path).unwrap().lines()) {
        let expected = match line.rsplit(' ').next() {
            Some("runs") => Some(&true),
            Some("never") => Some(&false),
            Some("vanishes") => file.coverage.lines.get(&number).and(Some(&true)),
            Some("" | "}") => None,
            _ => continue,
        };
        assert_eq!(file.coverage.lines.get(&number), expected, "{number}: {line}");
    }
    let functions = &file.coverage.functions;
    let has_run = |name| functions.values().find(|it| it.0.ends_with(name)).map(|it| it.1);
    assert_eq!([has_run("work"), has_run("unused")], [Some(true), Some(false)], "{functions:?}");
}

/// From 3.12 on, a trace function does not get in the way.
fn coverage_is_whole_or_unmeasured_if_python_traces_itself() {
    require!(need_programs(&["/usr/bin/python3"]));
    let test = test_of(&["/usr/bin/python3", "-IS", &format!("{SOURCES}/lines.py"), "--trace"]);
    let coverage = only_file(&test, 1).coverage;
    let has_last_line = coverage.lines.values().next_back() == Some(&true);
    assert_ne!(coverage.is_unmeasured, has_last_line);
}
