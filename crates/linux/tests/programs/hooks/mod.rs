//! Threads of Java and Python interleave in their own code, and only where their runtime lets them.

use std::process::Command;
use std::sync::LazyLock;

use libtest_mimic::Trial;
use quorate_engine::Nanos;
use quorate_engine::campaign::subject::Subject as _;
use quorate_engine::campaign::{Found, shrink_schedule};
use quorate_run_core::{Cluster, Plan};
use quorate_run_test::deciding_switches;
use quorate_testing::{NotRun, need, need_programs, require};

use crate::search::search;
use crate::{assert_replays_from_its_file, cluster, interleavings, output, run, test};

const JAVA_SOURCE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/programs/hooks/Races.java");
const PYTHON_SOURCE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/programs/hooks/races.py");
const FOLDER: &str = env!("CARGO_TARGET_TMPDIR");

pub(crate) struct Program {
    source: &'static str,
    /// All but the last, which names the race.
    words: Vec<String>,
}

fn java() -> Result<Program, NotRun> {
    static CLASSES: LazyLock<String> = LazyLock::new(|| {
        // nextest runs each test in a process of its own.
        let classes = format!("{FOLDER}/classes-{}", std::process::id());
        std::fs::create_dir_all(&classes).unwrap();
        let status = Command::new("javac").args(["-g", "-d", &classes, JAVA_SOURCE]).status();
        assert!(status.unwrap().success());
        classes
    });
    need_programs(&["java", "javac"])?;
    let words = ["java", "-cp", &CLASSES, "Races"].map(str::to_owned).into();
    Ok(Program { source: JAVA_SOURCE, words })
}

pub(crate) fn python() -> Result<Program, NotRun> {
    need_programs(&["python3"])?;
    let question = "import sys; assert sys.version_info >= (3, 8); print(sys.executable, end='')";
    let answer = Command::new("python3").args(["-c", question]).output().unwrap();
    need("Python 3.8 or later", answer.status.success())?;
    let words = [str::from_utf8(&answer.stdout).unwrap(), "-IS", PYTHON_SOURCE].map(str::to_owned);
    Ok(Program { source: PYTHON_SOURCE, words: words.into() })
}

pub(crate) fn tests() -> Vec<Trial> {
    let mut tests = Vec::new();
    let mut add =
        |language: &'static str, claim, body: fn(&Program, &str), races: &[&'static str]| {
            let program = if language == "java" { java } else { python };
            tests.extend(races.iter().map(|&race| {
                test(&format!("hooks_of_{language}_{claim}::{race}"), move || {
                    body(&require!(program()), race);
                })
            }));
        };
    add("java", "tell_a_race_by_its_lines", is_told_by_its_lines, &["field", "list"]);
    add("java", "find_a_race", is_found, &["array", "atomic", "monitor", "deadlock"]);
    add("java", "let_correct_code_pass", passes, &["locked", "busy"]);
    add("java", "print_nothing", prints_only_its_own_line, &["locked"]);
    add("python", "tell_a_race_by_its_lines", is_told_by_its_lines, &["function", "builtin"]);
    add("python", "let_correct_code_pass", passes, &["locked", "atomic", "busy"]);
    add("python", "print_nothing", prints_only_its_own_line, &["locked"]);
    add(
        "python",
        "are_a_setting_of_cluster_files",
        is_found_in_a_node_that_asks_for_hooks,
        &["function"],
    );
    tests
}

pub(crate) fn test_of(program: &Program, race: &str) -> Cluster {
    interleavings::test_of(&Vec::from_iter(program.words.iter().map(String::as_str).chain([race])))
}

fn find(test: &Cluster, race: &str) -> Found<Plan> {
    let found = search(test, 400, 1).0.expect("a run fails");
    let words = if race == "deadlock" { "hangs: a deadlock" } else { "an update was lost" };
    assert!(found.failure.message.contains(words), "{}", found.failure);
    found
}

fn is_found(program: &Program, race: &str) {
    find(&test_of(program, race), race);
}

fn is_told_by_its_lines(program: &Program, race: &str) {
    let test = test_of(program, race);
    let found = find(&test, race);
    let shrunk = shrink_schedule(&*found.schedule, &found.failure, test.limits().shrink).unwrap();
    let source = std::fs::read_to_string(program.source).unwrap();
    let line = source.lines().position(|it| it.ends_with(&format!(" {race}"))).unwrap() as u32 + 1;
    let switches = deciding_switches(&shrunk.schedule);
    let switch = switches.iter().find(|it| it.waiting.source.line == Some(line));
    let overtaking = switch.and_then(|it| it.overtaking.as_ref());
    assert!(overtaking.is_some_and(|it| program.source.ends_with(&it.source.path)), "{switches:?}");
    // A thread that asks for the GIL waits for 5 ms.
    assert!(switches.iter().all(|it| it.stall < Some(Nanos::from_millis(5))), "{switches:?}");
    assert_replays_from_its_file(&shrunk);
}

fn passes(program: &Program, race: &str) {
    let (found, report, _) = search(&test_of(program, race), 30, 1);
    assert!(found.is_none() && report.total().faults["stall"] > 0, "{found:?}");
}

fn prints_only_its_own_line(program: &Program, race: &str) {
    let outcome = run(&test_of(program, race), 1).unwrap();
    let mut lines = output(&outcome);
    // The JVM announces the caller's own `JAVA_TOOL_OPTIONS`.
    lines.retain(|it| !it.starts_with("Picked up") || it.contains("agentpath"));
    assert_eq!(lines, ["passed"]);
}

fn is_found_in_a_node_that_asks_for_hooks(program: &Program, race: &str) {
    let node = |setting: &str| {
        cluster(&format!(
            "length = '200ms'\ntime_unit = '20ms'\nsettle = '0s'\n[nodes]\nready = 'passed'\n\
             command = 'exec \"{}\" {race} --forever'\n{setting}\n[faults]",
            program.words.join("\" \"")
        ))
    };
    let has_hooks = |outcome| output(&outcome).contains(&"with hooks");
    assert!(!has_hooks(run(&node(""), 1).unwrap()));
    assert!(has_hooks(run(&node("hooks = true"), 1).unwrap()));
    find(&node("hooks = true"), race);
}
