//! Recognises the output of the frameworks that have an adapter.

use std::sync::LazyLock;

use regex_lite::Regex;

use super::totals::any_line_of;

static FRAMEWORKS: LazyLock<[(&str, Regex); 6]> = LazyLock::new(|| {
    [
        ("pytest", any_line_of(&[r"[= ]*\d+ passed.* in \d+\.\d+s"])),
        ("Jest", any_line_of(&["Test Suites: "])),
        ("Vitest", any_line_of(&[" Test Files  "])),
        ("Mocha", any_line_of(&[r"  \d+ passing \("])),
        ("JUnit", any_line_of(&["JUnit version ", r"\[ +\d+ tests successful"])),
        ("Surefire", any_line_of(&[r"(?:\[\w+\] )?Tests run: \d+, Failures: "])),
    ]
});

/// With another reporter, only the words of the command tell.
pub(super) fn find(command: &str, lines: &[&str]) -> Option<&'static str> {
    let programs = Vec::from_iter(command.split(' ').filter_map(|word| word.rsplit('/').next()));
    let is_used = |(name, totals): &&(&str, Regex)| {
        programs.contains(&name.to_lowercase().as_str())
            || lines.iter().any(|line| totals.is_match(line))
    };
    FRAMEWORKS.iter().find(is_used).map(|(name, _)| *name)
}
