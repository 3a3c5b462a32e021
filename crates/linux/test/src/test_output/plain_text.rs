//! A command's output as one text, so that a search for a word need not visit each line.
//!
//! Nearly all lines are a test's own. Each reader therefore names words of which it needs one, and
//! gets only the outputs or the lines that have them.

use std::collections::BTreeMap;

use memchr::memmem;

/// Lines without their colours and their trailing spaces, each with a line feed.
pub(super) struct PlainText(String);

impl PlainText {
    pub(super) fn of(lines: impl IntoIterator<Item = impl AsRef<str>>) -> PlainText {
        let mut text = String::new();
        for line in lines {
            let start = text.len();
            push_without_colours(&mut text, line.as_ref());
            text.truncate(start + text[start..].trim_end().len());
            text.push('\n');
        }
        PlainText(text)
    }

    pub(super) fn lines(&self) -> Vec<&str> {
        self.0.split_terminator('\n').collect()
    }

    /// All lines, unless none has one of these words.
    pub(super) fn lines_if_any_has(&self, words: &[&str]) -> Vec<&str> {
        let has = |word: &&str| memmem::find(self.0.as_bytes(), word.as_bytes()).is_some();
        if words.iter().any(has) { self.lines() } else { Vec::new() }
    }

    /// The lines that have one of these words, in their order.
    pub(super) fn lines_with(&self, words: &[&str]) -> Vec<&str> {
        let bytes = self.0.as_bytes();
        let mut by_start = BTreeMap::new();
        for finder in words.iter().map(memmem::Finder::new) {
            let mut end = 0;
            while let Some(at) = finder.find(&bytes[end..]).map(|offset| end + offset) {
                let start = memchr::memrchr(b'\n', &bytes[..at]).map_or(0, |it| it + 1);
                end = at + memchr::memchr(b'\n', &bytes[at..]).expect("each line has its end");
                by_start.insert(start, &self.0[start..end]);
            }
        }
        by_start.into_values().collect()
    }
}

fn push_without_colours(text: &mut String, line: &str) {
    if !line.as_bytes().contains(&0x1b) {
        return text.push_str(line);
    }
    let mut parts = line.split("\x1b[");
    text.extend(parts.next());
    // A control sequence ends with its first letter.
    text.extend(parts.filter_map(|it| Some(it.split_once(|c: char| c.is_ascii_alphabetic())?.1)));
}

#[test]
fn a_line_with_several_words_comes_once_and_in_its_order() {
    let text = PlainText::of(["b a a", "", "c", "\x1b[1ma\x1b[m \r", "b"]);
    assert_eq!(text.lines_with(&["a", "b"]), ["b a a", "a", "b"]);
    assert_eq!(text.lines_if_any_has(&["c"]), ["b a a", "", "c", "a", "b"]);
    assert!(text.lines_if_any_has(&["d"]).is_empty());
}
