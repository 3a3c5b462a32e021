//! Clips users' data around the place that matters, so that a report or an error stays short.

use std::borrow::Cow;
use std::ops::Range;

/// A quotation in a sentence keeps this many characters.
const MAX_QUOTED_CHARS: usize = 120;
/// No sentence or command of our own is this long.
const MAX_LINE_CHARS: usize = 4_000;
const KEPT_CHARS_AT_EACH_END: usize = 200;

/// A name or a key for a sentence.
#[must_use]
pub fn clipped_name(name: &str) -> String {
    clipped(name, 0, MAX_QUOTED_CHARS).0
}

/// Leaves out the middle of each line that users' data has made huge. Its ends say where the data
/// is, and what is wrong with it.
#[must_use]
pub fn with_clipped_lines(text: &str) -> String {
    let clip = |line: &str| match line.chars().count() {
        ..=MAX_LINE_CHARS => line.to_owned(),
        length => {
            let end = line.chars().skip(length - KEPT_CHARS_AT_EACH_END);
            line.chars().take(KEPT_CHARS_AT_EACH_END).chain(['…']).chain(end).collect()
        }
    };
    text.split_inclusive('\n').map(clip).collect()
}

/// At most `max_chars` characters around the one at `position`, with an ellipsis for each part that
/// is left out. Also returns where that character is now.
#[must_use]
pub fn clipped(text: &str, position: usize, max_chars: usize) -> (String, usize) {
    let length = text.chars().count();
    let start = position.saturating_sub(max_chars / 4).min(length.saturating_sub(max_chars));
    let part = String::from_iter(text.chars().skip(start).take(max_chars));
    let before = if start > 0 { "…" } else { "" };
    let after = if start + max_chars < length { "…" } else { "" };
    (format!("{before}{part}{after}"), position - start + usize::from(start > 0))
}

/// The position of the first character in which two texts differ.
#[must_use]
pub fn first_difference(one: &str, other: &str) -> usize {
    one.chars().zip(other.chars()).take_while(|(one, other)| one == other).count()
}

/// Clips each long string that a sentence quotes as Rust or JSON does. It keeps the place where the
/// string differs from the most similar other one, since a sentence quotes two to compare them.
#[must_use]
pub fn with_clipped_quotations(sentence: &str) -> Cow<'_, str> {
    let is_long = |it: &Range<usize>| sentence[it.clone()].chars().nth(MAX_QUOTED_CHARS).is_some();
    let long = Vec::from_iter(quotations(sentence).filter(is_long));
    if long.is_empty() {
        return sentence.into();
    }
    let mut sorted = Vec::from_iter(long.iter().map(|it| &sentence[it.clone()]));
    sorted.sort_unstable();
    sorted.dedup();
    let (mut shown, mut done) = (String::new(), 0);
    for range in long {
        let text = &sentence[range.clone()];
        let at = sorted.partition_point(|other| *other < text);
        let neighbours = sorted.iter().take(at + 2).skip(at.saturating_sub(1));
        let others = neighbours.filter(|other| **other != text);
        let position = others.map(|other| first_difference(text, other)).max().unwrap_or(0);
        shown += &sentence[done..range.start];
        shown += &clipped(text, position, MAX_QUOTED_CHARS).0;
        done = range.end;
    }
    (shown + &sentence[done..]).into()
}

/// The parts between quotation marks, in which a backslash escapes the next character.
fn quotations(sentence: &str) -> impl Iterator<Item = Range<usize>> {
    let mut bytes = sentence.bytes().enumerate();
    std::iter::from_fn(move || {
        let (opening, _) = bytes.find(|(_, byte)| *byte == b'"')?;
        loop {
            match bytes.next()? {
                (closing, b'"') => return Some(opening + 1..closing),
                (_, b'\\') => _ = bytes.next(),
                _ => {}
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_character_that_matters_stays_wherever_it_is() {
        for (before, after) in [(0, 0), (0, 50), (3, 50), (50, 50), (50, 2), (50, 0)] {
            let text = format!("{}!{}", "é".repeat(before), "ü".repeat(after));
            let (shown, position) = clipped(&text, before, 12);
            assert_eq!(shown.chars().nth(position), Some('!'), "{shown}");
            assert!(shown.chars().count() <= 14, "{shown}");
        }
    }

    #[test]
    fn long_quotations_show_how_they_differ() {
        let [one, other] =
            ["one", "two"].map(|word| format!("{0}{word}{0}", "a\"é\\".repeat(1_000)));
        let sentence = format!("{:?} had {one:?}, not {other:?} or {:?}", "k", "z".repeat(999));
        let shown = with_clipped_quotations(&sentence);
        assert!(shown.starts_with("\"k\" had \"…") && shown.ends_with("zz…\""), "{shown}");
        assert!(shown.contains("one") && shown.contains("two") && shown.len() < 600, "{shown}");
    }
}
