//! Recognises the output of the frameworks that have an adapter.

use std::sync::LazyLock;

use super::line_patterns::LinePatterns;
use super::plain_text::PlainText;

static FRAMEWORKS: LazyLock<[(&str, LinePatterns); 6]> = LazyLock::new(|| {
    [
        ("pytest", LinePatterns::new(&[" passed"], &[r"[= ]*\d+ passed.* in \d+\.\d+s"])),
        ("Jest", LinePatterns::new(&["Test Suites: "], &["Test Suites: "])),
        ("Vitest", LinePatterns::new(&[" Test Files  "], &[" Test Files  "])),
        ("Mocha", LinePatterns::new(&[" passing "], &[r"  \d+ passing \("])),
        (
            "JUnit",
            LinePatterns::new(
                &["JUnit ", " successful"],
                &["JUnit version ", r"\[ +\d+ tests successful"],
            ),
        ),
        (
            "Surefire",
            LinePatterns::new(&["Tests run: "], &[r"(?:\[\w+\] )?Tests run: \d+, Failures: "]),
        ),
    ]
});

/// With another reporter, only the words of the command tell.
pub(super) fn find(command: &str, text: &PlainText) -> Option<&'static str> {
    let programs = Vec::from_iter(command.split(' ').filter_map(|word| word.rsplit('/').next()));
    let is_used = |(name, totals): &&(&str, LinePatterns)| {
        programs.contains(&name.to_lowercase().as_str()) || totals.first_line(text).is_some()
    };
    FRAMEWORKS.iter().find(is_used).map(|(name, _)| *name)
}
