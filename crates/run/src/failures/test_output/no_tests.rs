//! How frameworks say that they have not got to any test.

use std::sync::LazyLock;

use regex_lite::Regex;

static NO_TESTS: LazyLock<Regex> = LazyLock::new(|| {
    let patterns = [
        // Go, libtest, unittest and GoogleTest
        r"testing: warning: no tests to run$",
        r"ok  \t.* \[no tests to run\]$",
        r"test result: ok\. 0 passed; 0 failed; \d+ ignored; 0 measured",
        r"Ran 0 tests in ",
        r"\[=+\] 0 tests from 0 test",
        // pytest
        r"[= ]*(no tests ran|(\d+ (deselected|skipped|warnings?)(, )?)+) in ",
        r"!+ Interrupted: \d+ errors? during collection",
        r"ERROR: usage: ",
        // Jest, Vitest, ctest, Mocha and Node
        r"(Error: )?No (tests found|test files found|tests were found)",
        r"  0 passing |[#ℹ] tests 0$",
        // Maven
        r"\[ERROR\] .*(No tests (matching|were executed)| in offline mode )",
        r"\[INFO\] (No tests to run|Tests are skipped)\.",
    ];
    Regex::new(&format!("^(?:{})", patterns.join("|"))).expect("the patterns are valid")
});
/// A command may run several programs, of which only some have no tests.
static SOME_TESTS: LazyLock<Regex> = LazyLock::new(|| {
    let patterns = [
        r"\b[1-9]\d* (passed|passing|failed|failing)\b",
        r"(Tests run:|^Ran|[#ℹ] tests) [1-9]",
        r"^(--- FAIL|FAIL\t|ok  \t[^\[]*$|ERROR: setUp(Class|Module)|\[INFO\] Running )",
    ];
    Regex::new(&patterns.join("|")).expect("the patterns are valid")
});

pub(super) fn is_said_in(lines: &[&str]) -> bool {
    let count = lines.iter().filter(|line| NO_TESTS.is_match(line)).count();
    // Each binary of Go ends with this line, with or without tests.
    let binaries_of_go = lines.iter().filter(|line| **line == "PASS").count();
    count >= binaries_of_go.max(1) && !lines.iter().any(|line| SOME_TESTS.is_match(line))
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
        ("ERROR: setUpClass (a.B)\nRan 0 tests in 0.000s", false),
        ("", false),
    ] {
        assert_eq!(is_said_in(&Vec::from_iter(output.lines())), expected, "{output}");
    }
}
