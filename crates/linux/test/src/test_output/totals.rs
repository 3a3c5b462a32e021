//! How many tests have run, by the totals that frameworks print at their ends.

use std::sync::LazyLock;

use super::line_patterns::LinePatterns;
use super::plain_text::PlainText;

/// Each has the number of tests that have passed or run.
static COUNTED: LazyLock<LinePatterns> = LazyLock::new(|| {
    let words = &["pass", "  PASSED  ", "Ran ", "OK (", "tests successful", "Tests run: "];
    LinePatterns::new(
        words,
        &[
            // libtest, nextest and GoogleTest
            r"test result: \w+\. (\d+) passed",
            r" +Summary \[.* tests? run: (\d+) passed",
            r"\[  PASSED  \] (\d+) test",
            // pytest and unittest
            r"[= ]*(?:\d+ failed, )?(\d+) passed.* in \d",
            r"Ran (\d+) tests? in ",
            // Jest, Vitest, Mocha, Node and TAP
            r" *Tests:? .*?(\d+) passed",
            r"  (\d+) passing ",
            r"[#ℹ] pass +(\d+)$",
            // JUnit and Maven, whose line for a single class goes on with a time
            r"OK \((\d+) tests?\)$",
            r"\[ +(\d+) tests successful",
            r"(?:\[\w+\] )?Tests run: (\d+), .*Skipped: \d+(?:, Flakes: \d+)?$",
        ],
    )
});
/// Each has the number of skipped tests that a total of unittest or Maven includes.
static SKIPPED: LazyLock<LinePatterns> = LazyLock::new(|| {
    LinePatterns::new(
        &["kipped"],
        &[r"OK \(skipped=(\d+)", r"(?:\[\w+\] )?Tests run: .*Skipped: (\d+)(?:, Flakes: \d+)?$"],
    )
});
static CACHED: LazyLock<LinePatterns> = LazyLock::new(|| {
    LinePatterns::new(
        &["(cached)", ":test "],
        &[
            // Go, its JSON, and gotestsum
            r"ok  \t\S+\t\(cached\)[^\[]*$",
            r#"\{.*"Output":"ok  \\t\S+\\t\(cached\)[^\[]*$"#,
            r"✓ +\S+ \(cached\)",
            // Gradle
            r"(?:> Task )?(?::[\w.-]+)*:test (?:UP-TO-DATE|FROM-CACHE)$",
        ],
    )
});

/// It is 0 if the output has no total.
pub(super) fn count(text: &PlainText) -> u64 {
    sum(&COUNTED, text).saturating_sub(sum(&SKIPPED, text))
}

/// unittest counts a skipped class or subtest as skipped, but not as run. So this asks for equal
/// numbers, and for no line of its progress with the dot of a test that has passed.
pub(super) fn are_all_skipped(text: &PlainText) -> bool {
    let has_dot = |line: &&str| line.contains('.') && line.chars().all(|it| ".sx".contains(it));
    let skipped = sum(&SKIPPED, text);
    skipped > 0 && skipped == sum(&COUNTED, text) && !text.lines().iter().any(has_dot)
}

pub(super) fn has_cached_results(text: &PlainText) -> bool {
    CACHED.first_line(text).is_some()
}

fn sum(pattern: &LinePatterns, text: &PlainText) -> u64 {
    let found = pattern.matches(text);
    let numbers = found.filter_map(|it| it.iter().flatten().nth(1)?.as_str().parse().ok());
    numbers.fold(0, u64::saturating_add)
}

#[test]
fn only_a_cached_test_is_a_cached_result() {
    for (line, expected) in [
        ("ok  \tshop\t(cached)", true),
        ("ok  \tshop\t(cached) [no tests to run]", false),
        ("> Task :app:test UP-TO-DATE", true),
        ("> Task :testClasses UP-TO-DATE", false),
        ("checking for gcc... (cached) gcc", false),
    ] {
        assert_eq!(has_cached_results(&PlainText::of([line])), expected, "{line}");
    }
}
