//! How frameworks say that they have not got to any test.

use std::sync::LazyLock;

use regex_lite::Regex;

use super::line_patterns::LinePatterns;
use super::plain_text::PlainText;
use super::totals;

static NO_TESTS: LazyLock<LinePatterns> = LazyLock::new(|| {
    let patterns = [
        // Go, libtest, unittest and GoogleTest
        r"testing: warning: no tests to run$",
        r"ok  \t.* \[no tests to run\]$",
        r"test result: ok\. 0 passed; 0 failed; \d+ ignored; 0 measured",
        r"\?   \t.*\[no test files\]$",
        r"\[  PASSED  \] 0 tests",
        r"Ran 0 tests in ",
        r"\[=+\] 0 tests from 0 test",
        // pytest
        r"[= ]*(no tests ran|(\d+ (deselected|skipped|warnings?)(, )?)+) in ",
        r"!+ Interrupted: \d+ errors? during collection",
        r"ERROR: usage: ",
        // Jest, Vitest, ctest, Mocha and Node
        r"(Error: )?No (tests found|test files found|tests were found)",
        r"  0 passing |[#ℹ] (tests|pass) 0$",
        r" *Tests:? +(\d+ (skipped|todo)(, | \| | ))+(\d+ total|\(\d+\))$",
        // Maven
        r"\[ERROR\] .*(No tests (matching|were executed)| in offline mode )",
        r"\[INFO\] (No tests to run|Tests are skipped)\.",
        // TAP, RSpec, minitest, PHPUnit, Catch2 and make
        r"1\.\.0( #|$)",
        r"0 (examples, 0 failures|runs, 0 assertions)",
        r"No tests (executed!|ran)$",
        r"make: (Nothing to be done for .(test|check).|.(test|check). is up to date)\.$",
    ];
    #[rustfmt::skip]
    let words = &[
        "est", "pass", "skipped", "deselected", "warning", "collection", "usage: ", "offline", "1..0",
        "examples", "assertions", "make: ",
    ];
    LinePatterns::new(words, &patterns)
});
/// A command may run several programs, of which only some have no tests.
static SOME_TESTS: LazyLock<Regex> = LazyLock::new(|| {
    let patterns = [
        r"\b[1-9]\d* (passed|passing|failed|failing)\b",
        r"(Tests run:|^Ran|[#ℹ] (pass|fail|cancelled)|^\[  (PASSED|FAILED)  \]) +[1-9]",
        r"^[1-9]\d* (examples?|runs), ",
        r"^(--- FAIL|FAIL\t|ok  \t[^\[]*$|ERROR: setUp(Class|Module)|\[INFO\] Running )",
    ];
    Regex::new(&patterns.join("|")).expect("the patterns are valid")
});

pub(super) fn is_said_in(text: &PlainText) -> bool {
    let count = NO_TESTS.matches(text).count();
    // Each binary of Go ends with this line, with or without tests.
    let binaries_of_go = text.lines_with(&["PASS"]).iter().filter(|line| **line == "PASS").count();
    count >= binaries_of_go.max(1) && !text.lines().iter().any(|line| SOME_TESTS.is_match(line))
}

/// Whether a command that has succeeded has skipped each test, in the formats that count those as run.
pub(super) fn has_skipped_all(text: &PlainText) -> bool {
    let lines = text.lines_with(&["--- "]);
    let mut verdicts_of_go = lines.iter().filter_map(|line| line.strip_prefix("--- ")).peekable();
    let has_go_skipped_all =
        verdicts_of_go.peek().is_some() && verdicts_of_go.all(|it| it.starts_with("SKIP: "));
    has_go_skipped_all || totals::are_all_skipped(text)
}

pub(super) fn has_failed_import(text: &PlainText) -> bool {
    text.lines_with(&[" during collection "]).iter().any(|line| line.starts_with('!'))
}

#[test]
fn skipped_tests_have_not_run() {
    for (output, expected) in [
        ("--- SKIP: TestA (0.00s)\nPASS", true),
        ("--- SKIP: TestA (0.00s)\n--- PASS: TestB (0.00s)\nPASS", false),
        ("ss\nRan 2 tests in 0.000s\n\nOK (skipped=2)", true),
        ("s.\nRan 1 test in 0.000s\n\nOK (skipped=1)", false),
        ("[WARNING] Tests run: 2, Failures: 0, Errors: 0, Skipped: 2", true),
        ("[WARNING] Tests run: 2, Failures: 0, Errors: 0, Skipped: 1", false),
        ("", false),
    ] {
        assert_eq!(has_skipped_all(&PlainText::of(output.lines())), expected, "{output}");
    }
}

#[test]
fn a_command_has_no_tests_only_if_none_of_its_programs_has_any() {
    for (output, expected) in [
        ("=== 3 skipped, 1 deselected in 0.10s ===", true),
        ("=== 1 passed, 3 skipped in 0.10s ===", false),
        ("ok  \ta\t0.1s [no tests to run]", true),
        ("ok  \ta\t0.1s [no tests to run]\nok  \tb\t0.1s", false),
        ("testing: warning: no tests to run\nPASS", true),
        ("testing: warning: no tests to run\nPASS\nPASS", false),
        ("Tests:       2 skipped, 2 total", true),
        ("      Tests  2 skipped | 1 todo (3)", true),
        ("# tests 2\n# pass 0\n# fail 0\n# skipped 2", true),
        ("# tests 2\n# pass 0\n# fail 2", false),
        ("[  PASSED  ] 0 tests.\n[  FAILED  ] 1 test, listed below:", false),
        ("ERROR: setUpClass (a.B)\nRan 0 tests in 0.000s", false),
        ("1..0 # SKIP no database", true),
        ("0 examples, 0 failures", true),
        ("10 examples, 0 failures", false),
        ("make: Nothing to be done for 'test'.", true),
        ("make: Nothing to be done for 'all'.", false),
        ("", false),
    ] {
        assert_eq!(is_said_in(&PlainText::of(output.lines())), expected, "{output}");
    }
}
