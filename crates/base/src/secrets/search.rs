//! Finds all spellings of all secrets in one pass, since a trace can have many megabytes.
//!
//! Reports shorten long lines, and so do test frameworks. So a piece of a secret counts too, if the
//! mark of a cut stands where the rest is missing.

use std::collections::BTreeMap;
use std::ops::Range;

use super::{OPENING, Value, recognition, reference_len, spellings};

/// The search looks up each stretch of this many bytes.
const KEY_BYTES: usize = 4;
/// A shorter piece tells little, and occurs by chance.
const MIN_PIECE_BYTES: usize = 6;
/// A shorter secret may be a part of another word or number.
const MIN_UNBOUNDED_BYTES: usize = 8;
/// Some programs have the dots after the closing quote.
const MARKS_AFTER: [&str; 5] = ["…", " …", "...", "\"...", "'..."];
const MARKS_BEFORE: [&str; 3] = ["…", "...", END_OF_COUNT];
/// Python's unittest writes `[12 chars]`.
const END_OF_COUNT: &str = " chars]";
/// The size of the table that rules out most places of a text.
const FILTER_LEN: usize = 65_521;

pub(super) struct Index {
    spellings: Vec<Spelling>,
    /// For each stretch, the numbers of the spellings that have it, and where.
    places: BTreeMap<u32, Vec<(usize, usize)>>,
    filter: Vec<bool>,
}

struct Spelling {
    text: String,
    /// Its label and its steps.
    reference: String,
    /// Whether it counts only as a whole word.
    is_word: bool,
}

pub(super) struct Occurrence {
    pub(super) range: Range<usize>,
    pub(super) replacement: String,
    pub(super) is_whole: bool,
}

impl Index {
    /// Each value comes with whether all of it is a secret.
    pub(super) fn of<'a>(values: impl Iterator<Item = (&'a Value, bool)>) -> Index {
        let mut secrets = Vec::new();
        for (value, is_secret) in values {
            let parts = recognition::secret_parts(&value.text, is_secret);
            secrets.extend(parts.into_iter().map(|(number, text)| (number, &value.label, text)));
        }
        // A password is named after its own variable, and not after the URL that has it too.
        secrets.sort_by_key(|(number, ..)| number.is_some());
        let filter = vec![false; FILTER_LEN];
        let mut index = Index { spellings: Vec::new(), places: BTreeMap::new(), filter };
        for (number, label, secret) in secrets {
            let part = number.map(|it| format!(":part{it}")).unwrap_or_default();
            for (steps, text) in spellings::all(secret) {
                let is_word = text.len() < MIN_UNBOUNDED_BYTES
                    || text.bytes().all(|it| it.is_ascii_digit())
                    || steps.is_empty() && text.bytes().all(|it| it.is_ascii_lowercase());
                index.add(Spelling { text, reference: format!("{label}{part}{steps}"), is_word });
            }
        }
        index
    }

    fn add(&mut self, spelling: Spelling) {
        for (offset, stretch) in spelling.text.as_bytes().windows(KEY_BYTES).enumerate() {
            let key = stretch.iter().fold(0, |key, byte| (key << 8) | u32::from(*byte));
            self.filter[key as usize % FILTER_LEN] = true;
            self.places.entry(key).or_default().push((self.spellings.len(), offset));
        }
        self.spellings.push(spelling);
    }

    /// The secrets of a text from left to right. Of those that begin at one place, the longest wins.
    pub(super) fn find(&self, text: &[u8]) -> Vec<Occurrence> {
        let mut found = Vec::new();
        if self.spellings.is_empty() {
            return found;
        }
        let filter = &self.filter[..];
        let len = text.len();
        let mut key = 0_u32;
        let mut start = 0;
        let mut next = 0;
        while next < len {
            key = (key << 8) | u32::from(text[next]);
            next += 1;
            if next < start + KEY_BYTES {
                continue;
            }
            if text[start] == b'['
                && let Some(skipped) = reference_len(&text[start..])
            {
                start += skipped;
            } else if filter[key as usize % FILTER_LEN]
                && let Some(secret) = self.at(text, start, key)
            {
                start = secret.range.end;
                found.push(secret);
            } else {
                start += 1;
            }
        }
        found
    }

    fn at(&self, text: &[u8], start: usize, key: u32) -> Option<Occurrence> {
        let places = self.places.get(&key)?;
        let is_after_cut = MARKS_BEFORE.iter().any(|it| text[..start].ends_with(it.as_bytes()));
        let possible = places.iter().filter(|(_, offset)| *offset == 0 || is_after_cut);
        let all = possible
            .filter_map(|(number, offset)| self.spellings[*number].at(text, start, *offset));
        all.min_by_key(|it| (std::cmp::Reverse(it.range.end), !it.is_whole))
    }
}

impl Spelling {
    /// Whether the text has this spelling at `start`, from its byte `offset` on.
    fn at(&self, text: &[u8], start: usize, offset: usize) -> Option<Occurrence> {
        let own = &self.text.as_bytes()[offset..];
        let common = own.iter().zip(&text[start..]).take_while(|(one, other)| one == other).count();
        let is_cut = |len: &usize| begins_with_mark(&text[start + len..]);
        // The secret may go on as the mark begins.
        let mut lengths = (MIN_PIECE_BYTES.max(common.saturating_sub(3))..=common).rev();
        let len = if common == own.len() { common } else { lengths.find(is_cut)? };
        let range = start..start + len;
        let is_whole = len == self.text.len();
        if is_whole && self.is_word && !is_whole_word(text, &range) {
            return None;
        }
        if is_whole {
            return Some(Occurrence {
                range,
                replacement: format!("{OPENING}{}]", self.reference),
                is_whole,
            });
        }
        self.text.get(offset..offset + len).filter(|it| it.len() >= MIN_PIECE_BYTES)?;
        let replacement = format!("{OPENING}{}:{offset}-{}]", self.reference, offset + len);
        Some(Occurrence { range, replacement, is_whole })
    }
}

fn begins_with_mark(text: &[u8]) -> bool {
    let is_count = |rest: &[u8]| {
        let digits = rest.iter().take_while(|it| it.is_ascii_digit()).count();
        rest[digits..].starts_with(END_OF_COUNT.as_bytes())
    };
    MARKS_AFTER.iter().any(|it| text.starts_with(it.as_bytes()))
        || text.strip_prefix(b"[").is_some_and(is_count)
}

fn is_whole_word(text: &[u8], range: &Range<usize>) -> bool {
    let is_apart = match text[..range.start] {
        // An escape ends with a letter or a digit, too.
        [] | [.., b'\\', _] | [.., b'%', _, _] => true,
        [.., last] => !last.is_ascii_alphanumeric(),
    };
    is_apart && !text.get(range.end).is_some_and(u8::is_ascii_alphanumeric)
}
