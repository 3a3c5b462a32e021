//! Matches patterns against lines of output, of which only the beginning may be known.
//!
//! A user writes a pattern for what a terminal shows. So a line counts also without its escape
//! sequences, and each part between its carriage returns counts as a line.

use std::sync::LazyLock;

use regex_lite::Regex;

/// The control sequences, the commands to the terminal, and the other escape sequences of ECMA-48.
static ESCAPE_SEQUENCE: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"\x1b(\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(\x07|\x1b\\)|[ -/]*[0-~])";
    Regex::new(pattern).expect("the pattern is valid")
});

/// How much of a line is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Extent {
    Whole,
    Beginning,
}

impl Extent {
    /// Whether a pattern certainly matches a line.
    pub(super) fn matches(self, pattern: &Regex, line: &str) -> bool {
        self.matching_text(pattern, line).is_some()
    }

    /// The line or the part of it that a pattern certainly matches.
    pub(super) fn matching_text(self, pattern: &Regex, line: &str) -> Option<String> {
        if line.contains(['\x1b', '\r']) {
            let shown = ESCAPE_SEQUENCE.replace_all(line, "");
            for part in shown.split_inclusive('\r') {
                let (extent, text) =
                    part.strip_suffix('\r').map_or((self, part), |text| (Extent::Whole, text));
                if !text.is_empty() && extent.matches_as_it_is(pattern, text) {
                    return Some(text.to_owned());
                }
            }
        }
        self.matches_as_it_is(pattern, line).then(|| line.to_owned())
    }

    fn matches_as_it_is(self, pattern: &Regex, line: &str) -> bool {
        // Beyond its match a pattern can see only whether a line ends, and whether a word does.
        let matches_before = |next: char| {
            let end = pattern.shortest_match(&format!("{line}{next}"));
            end.is_some_and(|end| end <= line.len())
        };
        pattern.is_match(line)
            && (self == Extent::Whole || ['a', ' '].into_iter().all(matches_before))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_matches_as_it_is_printed_and_as_it_is_shown() {
        let matches =
            |extent: Extent, pattern, line| extent.matches(&Regex::new(pattern).unwrap(), line);
        for line in ["\x1b[31mlost\x1b(B\x1b[m", "lost\r", "50%\rlost", "\x1b]0;title\x07lost"] {
            assert!(matches(Extent::Whole, "^lost$", line), "{line:?}");
        }
        assert!(matches(Extent::Whole, r"\[31m", "\x1b[31mlost"));
        assert!(matches(Extent::Beginning, "^lost$", "lost\r50%"));
        assert!(!matches(Extent::Beginning, "^lost$", "50%\rlost"));
        assert!(!matches(Extent::Whole, "^$", "\rlost"));
    }

    #[test]
    fn a_beginning_matches_only_if_no_rest_could_change_that() {
        let cases = [
            ("lost", true),
            ("^data .*t", true),
            (r"data\b", true),
            ("lost$", false),
            (r"lost\b", false),
            ("lost.", false),
            ("^[a-z ]+$", false),
        ];
        for (pattern, matches) in cases {
            let regex = Regex::new(pattern).unwrap();
            assert_eq!(Extent::Beginning.matches(&regex, "data is lost"), matches, "{pattern}");
        }
    }
}
