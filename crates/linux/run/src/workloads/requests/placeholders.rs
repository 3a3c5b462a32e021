//! The placeholders of requests, and the words that tell one write from all others.

use std::ops::Range;

pub(super) const UNIQUE: &str = "unique";
pub(super) const UUID: &str = "uuid";
pub(super) const NEW: &str = "new";
pub(super) const ID: &str = "id";
pub(super) const PAGE: &str = "page";
pub(super) const OFFSET: &str = "offset";
/// It stands for a `{`, so that a text can have what looks like a placeholder.
pub(super) const BRACE: &str = "brace";

/// Each word is one of these and the number of its write. None has capitals, since applications make
/// slugs of titles.
const PREFIXES: [(&str, &str); 3] =
    [(UNIQUE, "uniq"), (NEW, "edit"), (UUID, "5eed0000-0000-4000-8000-00000000")];
const DIGITS: usize = 4;

/// A word in an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Word {
    pub(super) range: Range<usize>,
    pub(super) placeholder: &'static str,
    pub(super) item: usize,
}

/// Each placeholder with its braces, and its name. No object of JSON looks like one.
pub(super) fn find(text: &str) -> impl Iterator<Item = (Range<usize>, &str)> {
    text.match_indices('{').filter_map(|(start, _)| {
        let rest = &text[start + 1..];
        let length = rest.find(|it: char| !it.is_ascii_alphanumeric() && !"_.-".contains(it))?;
        let is_name = rest.starts_with(|it: char| it.is_ascii_alphabetic() || it == '_');
        (is_name && rest[length..].starts_with('}'))
            .then(|| (start..start + length + 2, &rest[..length]))
    })
}

/// The error is the name that has no value.
pub(super) fn expand(
    text: &str,
    value_of: &dyn Fn(&str) -> Option<String>,
) -> Result<String, String> {
    let mut expanded = String::new();
    let mut end = 0;
    for (range, name) in find(text) {
        expanded += &text[end..range.start];
        let value = if name == BRACE { Some("{".to_owned()) } else { value_of(name) };
        expanded += &value.ok_or_else(|| name.to_owned())?;
        end = range.end;
    }
    Ok(expanded + &text[end..])
}

/// The text that expands to this one.
pub(super) fn escape(text: &str) -> String {
    let mut escaped = text.to_owned();
    for (range, _) in Vec::from_iter(find(text)).into_iter().rev() {
        escaped.insert_str(range.start + 1, &format!("{BRACE}}}"));
    }
    escaped
}

/// Whether a placeholder stands for one write, whatever fields a login has.
pub(super) fn is_of_write(placeholder: &str) -> bool {
    placeholder == ID || PREFIXES.iter().any(|(name, _)| *name == placeholder)
}

/// The value of a placeholder for the write with this number, if that is a word.
pub(super) fn word(placeholder: &str, item: usize) -> Option<String> {
    let (_, prefix) = PREFIXES.iter().find(|(name, _)| *name == placeholder)?;
    Some(format!("{prefix}{item:0DIGITS$}"))
}

/// All words in a text, in their order and in any case.
pub(super) fn words_in(text: &str) -> Vec<Word> {
    let lower = text.to_ascii_lowercase();
    let mut words = Vec::new();
    for (placeholder, prefix) in PREFIXES {
        for (start, _) in lower.match_indices(prefix) {
            let range = start..start + prefix.len() + DIGITS;
            let digits = lower.get(start + prefix.len()..range.end);
            let digits = digits.filter(|it| it.bytes().all(|byte| byte.is_ascii_digit()));
            let item = digits.and_then(|it| it.parse().ok());
            words.extend(item.map(|item| Word { range, placeholder, item }));
        }
    }
    words.sort_by_key(|word| word.range.start);
    words
}

/// A text with the placeholder in the place of each word, so that it is the same for all writes.
pub(super) fn without_words(text: &str) -> String {
    let mut text = text.to_owned();
    for word in words_in(&text).into_iter().rev() {
        text.replace_range(word.range, &format!("{{{}}}", word.placeholder));
    }
    text
}
