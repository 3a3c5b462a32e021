//! Follows `docs/tutorials/missing-fsync.md`: saves its files, runs its commands, and looks for the output that it
//! and the README show.
#![expect(clippy::disallowed_methods, reason = "it reads pages and logs")]

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::common::write;
use crate::markdown_commands::{PROGRAM, Shell, blocks};
use crate::prerequisites::{has_tools, may_trace, not_run};

fn page(name: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(name)).expect(name)
}

/// The page's blocks in a language, of which it has to have exactly `N`.
fn all<'a, const N: usize>(page: &'a str, language: &'a str) -> [&'a str; N] {
    blocks(page, language).collect::<Vec<_>>().try_into().expect(language)
}

/// The interpreter itself, and not a version manager's slow shim.
fn python() -> Option<String> {
    let ask = "import os, sys; assert sys.version_info >= (3, 9); \
               sys.stdout.write(os.path.realpath(sys.executable))";
    let said = Command::new("python3").args(["-c", ask]).output().ok();
    let said = said.filter(|said| said.status.success());
    if said.is_none() {
        not_run("the tutorial needs Python 3.9 or later as python3");
    }
    String::from_utf8(said?.stdout).ok()
}

/// Runs commands that have to exit with this code, and returns their output.
fn run(shell: &Shell, commands: &str, code: i32) -> String {
    let status = shell.run(commands, []);
    let output = fs::read_to_string(shell.folder().join("shell.log")).expect("it has a log");
    assert_eq!(status.and_then(|status| status.code()), Some(code), "{commands}{output}");
    output
}

/// The words of a line, without what depends on the interpreter: numbers, values and plurals.
fn words(line: &str) -> Vec<&str> {
    let words = line.split(|letter: char| !letter.is_alphabetic());
    let words = words.map(|word| word.trim_end_matches('s'));
    words.filter(|word| !["", "null", "m", "µ"].contains(word)).collect()
}

/// The output has each of the lines that a page shows, in their order. One that ends with `…` is cut.
fn assert_shows(output: &str, shown: &str) {
    let mut printed = output.lines().map(words);
    for line in shown.lines().filter(|line| !words(line).is_empty()) {
        let is_shown = |it: Vec<&str>| {
            it == words(line) || line.ends_with('…') && it.starts_with(&words(line))
        };
        assert!(printed.any(is_shown), "this is not printed:\n{line}\n\n{output}");
    }
}

fn apply(diff: &str, text: &str) -> String {
    let without = |sign| -> String {
        let lines = diff.split_inclusive('\n').filter(|line| !line.starts_with(sign));
        lines.map(|line| &line[1..]).collect()
    };
    assert_eq!(text.matches(&without('+')).count(), 1, "the diff fits in one place");
    text.replace(&without('+'), &without('-'))
}

#[test]
fn the_store_fails_as_the_tutorial_shows_and_passes_with_its_fix() {
    let Some(python) = python().filter(|_| has_tools(&["bash"]) && may_trace()) else { return };
    let tutorial = page("docs/tutorials/missing-fsync.md");
    let [store, client] = all(&tutorial, "python");
    let [cluster] = all(&tutorial, "toml");
    let [find, replay, confirm] = all(&tutorial, "sh");
    let [failure, pass] = all(&tutorial, "text");
    let [fix] = all(&tutorial, "diff");
    let shell = Shell::new(PROGRAM);
    for file in [store, client, &cluster.replace("python3", &format!("'{python}'"))] {
        let name = file.lines().next().and_then(|line| line.strip_prefix("# "));
        write(shell.folder(), name.expect("a file begins with its name"), file);
    }

    assert_shows(&run(&shell, find, 1), failure);
    run(&shell, "test -s out/store-*/index.html", 0);
    run(&shell, replay, 1);
    write(shell.folder(), "store.py", &apply(fix, store));
    let passed = run(&shell, confirm, 0);
    assert_shows(&passed, pass);
    assert!(passed.contains("covered      store.py: "), "{passed}");
    run(&shell, "quorate view out --as lcov && grep -x FNDA:1,recover lcov.info", 0);
    run(&shell, "quorate run --merge out --lcov merged.info && cmp merged.info lcov.info", 0);
    run(&shell, "quorate view out && grep -q '<b>store.py</b>' page.html", 0);
}

#[test]
fn the_readme_shows_lines_of_the_tutorials_failure() {
    let tutorial = page("docs/tutorials/missing-fsync.md");
    let readme = page("README.md");
    let [failure, _] = all(&tutorial, "text");
    let [of_test, shown] = all(&readme, "text");
    let (_, report) = of_test.split_once('\n').expect("the command comes first");
    assert!(page("docs/guides/flaky-tests.md").contains(report), "the guide lacks:\n{report}");
    for line in shown.lines() {
        assert!(failure.lines().any(|it| it == line), "the tutorial lacks this line:\n{line}");
    }
}
