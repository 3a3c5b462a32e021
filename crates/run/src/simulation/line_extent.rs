//! Matches patterns against lines of output, of which only the beginning may be known.

use regex_lite::Regex;

/// How much of a line is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Extent {
    Whole,
    Beginning,
}

impl Extent {
    /// Whether a pattern certainly matches a line.
    pub(super) fn matches(self, pattern: &Regex, line: &str) -> bool {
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
