//! Shows a version of a file in one line.

use std::fmt;
use std::ops::Range;

use quorate_base::counts::plural;
use quorate_base::secrets::{self, assignments};
use serde::{Deserialize, Serialize};

/// With its label and its length, such an excerpt fits 100 columns.
const MAX_COLUMNS: usize = 60;
/// An excerpt begins at least so many bytes before the first difference.
const CONTEXT_BYTES: usize = 8;
/// A secret that reaches into an excerpt has its name and its end within this distance.
const SEARCHED_BYTES: usize = 4096;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Contents {
    bytes: usize,
    /// The excerpt has the bytes from `start` up to `end`.
    start: usize,
    end: usize,
    #[serde(flatten)]
    excerpt: Excerpt,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Excerpt {
    Text(String),
    Hex(String),
}

impl Contents {
    /// The same part of each version: where `found` stops being like either of the others.
    pub(super) fn of_versions(versions: [Option<&[u8]>; 3]) -> [Option<Contents>; 3] {
        let [before, expected, found] = versions.map(Option::unwrap_or_default);
        let others = [before, expected].into_iter().filter(|other| *other != found);
        let same = others.map(|other| common_prefix(other, found)).max().unwrap_or(0);
        let start = if same < 2 * CONTEXT_BYTES { 0 } else { same - CONTEXT_BYTES };
        // Zeros within a damaged text are best seen as a part of that text.
        let as_text = is_text(before) && is_text(expected);
        let near = start.saturating_sub(SEARCHED_BYTES)..start + SEARCHED_BYTES;
        let hidden = without_secrets([before, expected, found], &near);
        std::array::from_fn(|at| versions[at].map(|_| Contents::new(&hidden[at], start, as_text)))
    }

    fn new(all: &[u8], start: usize, as_text: bool) -> Contents {
        let start = if start < all.len() { start } else { 0 };
        let text = as_text.then(|| Contents::of_text(all, start)).flatten();
        text.unwrap_or_else(|| Contents::of_binary(all, start))
    }

    fn of_text(all: &[u8], start: usize) -> Option<Contents> {
        let valid = all.utf8_chunks().next()?.valid();
        let start = (start.saturating_sub(3)..=start).rfind(|at| valid.is_char_boundary(*at))?;
        let mut columns = 0;
        let text = String::from_iter(valid[start..].chars().take_while(|character| {
            columns += escaped(*character).chars().count();
            columns <= MAX_COLUMNS
        }));
        let end = start + text.len();
        (end > start).then_some(Contents {
            bytes: all.len(),
            start,
            end,
            excerpt: Excerpt::Text(text),
        })
    }

    fn of_binary(all: &[u8], start: usize) -> Contents {
        let end = all.len().min(start + MAX_COLUMNS / "00 ".len());
        let digits = Vec::from_iter(all[start..end].iter().map(|byte| format!("{byte:02x}")));
        Contents { bytes: all.len(), start, end, excerpt: Excerpt::Hex(digits.join(" ")) }
    }

    /// For a file of which only the first part was read.
    pub(super) fn with_size(self, bytes: usize) -> Contents {
        Contents { bytes, ..self }
    }

    pub(super) fn size(&self) -> String {
        if self.bytes == 0 { "empty".to_owned() } else { plural(self.bytes as u64, "byte") }
    }
}

impl fmt::Display for Contents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.start > 0 {
            write!(f, "at {}: …", self.start)?;
        }
        match &self.excerpt {
            Excerpt::Text(text) => f.write_str(&String::from_iter(text.chars().map(escaped)))?,
            Excerpt::Hex(digits) => f.write_str(digits)?,
        }
        f.write_str(if self.end < self.bytes { "…" } else { "" })
    }
}

/// The versions with a star for each byte of a secret, so that all offsets stay. These are the user's
/// real files, which may have secrets that nothing else has.
fn without_secrets(versions: [&[u8]; 3], near: &Range<usize>) -> [Vec<u8>; 3] {
    // A version that ends before the excerpt of the others is shown from its beginning.
    let parts_of = |all: &[u8]| {
        [&(0..SEARCHED_BYTES), near].map(|it| it.start.min(all.len())..it.end.min(all.len()))
    };
    let mut known = secrets::known().copy();
    for all in versions {
        for part in parts_of(all) {
            let text = String::from_utf8_lossy(&all[part]);
            assignments(&text).iter().for_each(|(name, value)| known.add(name, None, value, true));
            if text.contains("PRIVATE KEY") {
                known.add("key", None, &text, true);
            }
        }
    }
    let mut hidden = versions.map(<[u8]>::to_vec);
    for all in versions {
        for part in parts_of(all) {
            let found = known.find(&all[part.clone()]).into_iter().flatten();
            for at in found.map(|offset| part.start + offset) {
                // A damaged version may have only a piece of the secret, at the same place.
                let same = hidden.iter_mut().filter_map(|it| it.get_mut(at));
                same.filter(|byte| **byte == all[at]).for_each(|byte| *byte = b'*');
            }
        }
    }
    hidden
}

fn escaped(character: char) -> String {
    match character {
        '"' | '\'' => character.to_string(),
        _ => character.escape_debug().to_string(),
    }
}

fn is_text(bytes: &[u8]) -> bool {
    !bytes.contains(&0) && str::from_utf8(bytes).is_ok()
}

fn common_prefix(one: &[u8], other: &[u8]) -> usize {
    one.iter().zip(other).take_while(|(one, other)| one == other).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(versions: [&[u8]; 3]) -> Vec<String> {
        Contents::of_versions(versions.map(Some))
            .iter()
            .flatten()
            .map(Contents::to_string)
            .collect()
    }

    #[test]
    fn text_is_escaped_and_other_bytes_are_hexadecimal() {
        assert_eq!(shown([b"\x1b[2J\n", b"\"a\"", b"\0\0"]), [r"\u{1b}[2J\n", "\"a\"", r"\0\0"]);
        assert_eq!(shown([b"\xff\x01", b"a", b""]), ["ff 01", "61", ""]);
    }

    #[test]
    fn a_long_file_is_shown_where_it_is_damaged_even_within_a_character() {
        let text = "é".repeat(1000);
        let lines = shown([b"old", text.as_bytes(), &text.as_bytes()[..501]]);
        assert_eq!(lines, ["old", &format!("at 492: …{}…", "é".repeat(60)), "at 492: …éééé…"]);
    }
}
