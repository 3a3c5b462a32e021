//! How runners say that they have retried a test which had failed.

use std::sync::LazyLock;

use super::line_patterns::LinePatterns;
use super::plain_text::PlainText;

static RETRIED: LazyLock<LinePatterns> = LazyLock::new(|| {
    let words = &["Flakes: ", " flaky", " runs", "rerun", "retried"];
    LinePatterns::new(
        words,
        &[
            // Surefire, nextest and gotestsum
            r"(?:\[\w+\] )?Tests run: .*, Flakes: [1-9]",
            r" +Summary \[.*[( ][1-9]\d* flaky",
            r"DONE \d+ runs, ",
            // pytest-rerunfailures, pytest-retry and flaky
            r"[= ]*\d+ passed.*, [1-9]\d* (?:rerun|retried) in \d",
            r"\S+ failed \(\d+ runs remaining out of \d+\)",
            // Playwright
            r"  [1-9]\d* flaky$",
        ],
    )
});

pub(super) fn find(text: &PlainText) -> Option<&str> {
    RETRIED.first_line(text)
}

#[test]
fn only_a_retry_that_has_happened_counts() {
    for (line, expected) in [
        ("[WARNING] Tests run: 2, Failures: 0, Errors: 0, Skipped: 0, Flakes: 1", true),
        ("[INFO] Tests run: 2, Failures: 0, Errors: 0, Skipped: 0", false),
        ("     Summary [   0.012s] 1 test run: 1 passed (1 flaky), 0 skipped", true),
        ("DONE 2 runs, 3 tests, 1 failure in 0.412s", true),
        ("DONE 3 tests in 0.412s", false),
        ("===== 1 passed, 2 rerun in 0.03s =====", true),
        ("plugins: rerunfailures-16.1, flaky-3.8.1", false),
    ] {
        assert_eq!(find(&PlainText::of([line])).is_some(), expected, "{line}");
    }
}
