//! Finds a line of a file again after the file was edited.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

/// A test often has the same line several times, such as `t.Fatal(err)`. Its neighbours tell which.
const CONTEXT_LINES: usize = 4;

/// A line and its neighbours, without their indentation.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Anchor {
    line: usize,
    code: String,
    /// Both begin with the nearest.
    before: Vec<String>,
    after: Vec<String>,
}

impl Anchor {
    /// Lines count from 1.
    pub(super) fn at(text: &str, line: usize) -> Option<Anchor> {
        let lines = Vec::from_iter(text.lines().map(str::trim));
        let (before, rest) = lines.split_at_checked(line.checked_sub(1)?)?;
        let (code, after) = rest.split_first()?;
        Some(Anchor {
            line,
            code: (*code).to_owned(),
            before: context(before.iter().rev().copied()),
            after: context(after.iter().copied()),
        })
    }

    /// `None` if the line itself has changed.
    pub(super) fn find_in(&self, text: &str) -> Option<usize> {
        let equal = text.lines().zip(1..).filter(|(code, _)| code.trim() == self.code);
        let best = equal.filter_map(|(_, line)| Anchor::at(text, line)).max_by_key(|it| {
            let common = likeness(&self.before, &it.before) + likeness(&self.after, &it.after);
            (common, Reverse(it.line.abs_diff(self.line)))
        });
        best.map(|it| it.line)
    }
}

fn context<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<String> {
    lines.filter(|it| !it.is_empty()).take(CONTEXT_LINES).map(str::to_owned).collect()
}

/// A line that has kept its distance counts twice.
fn likeness(old: &[String], new: &[String]) -> usize {
    let unmoved = old.iter().zip(new).filter(|(old, new)| old == new).count();
    unmoved + old.iter().filter(|line| new.contains(line)).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_found_although_an_equal_one_has_taken_its_number() {
        let anchor = Anchor::at("if a\nfail\nif b\nfail\nend", 4).unwrap();
        assert_eq!(anchor.find_in("new\nnew\nif a\nfail\nif b\n  fail\nend"), Some(6));
        assert_eq!(anchor.find_in("if b\nabort\nend"), None);
    }
}
