//! Turns bytes into one short line that is safe to print.

use std::borrow::Cow;

use crate::secrets;

pub(crate) const MAX_LINE_CHARS: usize = 200;
/// How much of a payload is looked at. Indented JSON still fills a line with it.
pub(crate) const MAX_SHOWN_BYTES: usize = 1024;
/// One value among several gets this much of a line.
const MAX_VALUE_CHARS: usize = 80;
/// Shorter runs of printable bytes are mostly chance. The program `strings` has the same default.
const MIN_WORD_BYTES: usize = 4;

/// The form in which every request and answer leaves this crate.
pub(crate) fn line(text: &str) -> String {
    shortened(&collapsed(&secrets::hide_in(text)), MAX_LINE_CHARS)
}

/// Has one space for each run of white space, and one dot for each run that cannot be printed.
pub(crate) fn collapsed(text: &str) -> String {
    let mut line = String::with_capacity(text.len());
    let mut last = ' ';
    for character in text.trim().chars() {
        let shown = match character {
            '!'..='~' => character,
            _ if character.is_whitespace() => ' ',
            _ if is_unprintable(character) => '·',
            _ => character,
        };
        if shown != last || !matches!(shown, ' ' | '·') {
            line.push(shown);
        }
        last = shown;
    }
    line
}

fn is_unprintable(character: char) -> bool {
    match character {
        ' '..='~' | '\t' | '\r' | '\n' => false,
        // The ranges change the direction of the text that follows.
        char::REPLACEMENT_CHARACTER | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => true,
        _ => character.is_control(),
    }
}

pub(crate) fn shortened(text: &str, max_chars: usize) -> String {
    if text.chars().count() <= max_chars {
        return text.to_owned();
    }
    text.chars().take(max_chars - 1).chain(['…']).collect()
}

/// The beginning of bytes that should be text.
pub(crate) fn lossy(bytes: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(&bytes[..bytes.len().min(MAX_SHOWN_BYTES)])
}

pub(crate) fn is_text(bytes: &[u8]) -> bool {
    str::from_utf8(bytes).is_ok_and(|it| !it.chars().take(MAX_SHOWN_BYTES).any(is_unprintable))
}

/// Allows for a fifth of other bytes, such as a length before a message in JSON.
pub(crate) fn is_mostly_text(bytes: &[u8]) -> bool {
    let text = lossy(bytes);
    5 * text.chars().filter(|it| is_unprintable(*it)).count() <= text.chars().count()
}

/// Bytes of any kind: their text, or else their size and the words in them.
pub(crate) fn payload(bytes: &[u8]) -> String {
    if is_mostly_text(bytes) { lossy(bytes).into_owned() } else { binary(bytes, bytes.len()) }
}

/// The size of binary data, and the words in its beginning.
pub(crate) fn binary(beginning: &[u8], len: usize) -> String {
    let beginning = &beginning[..beginning.len().min(MAX_SHOWN_BYTES)];
    let runs = beginning.split(|byte| !matches!(byte, b' '..=b'~'));
    let words = Vec::from_iter(runs.filter(|run| has_word(run)).map(lossy));
    let size = counted(len, "byte");
    if words.is_empty() { size } else { format!("{size}: {}", words.join("·")) }
}

pub(crate) fn has_word(run: &[u8]) -> bool {
    let mut words = run.split(|byte| !byte.is_ascii_alphanumeric() && !b"/_-.".contains(byte));
    words.any(|word| word.len() >= MIN_WORD_BYTES)
}

/// A string between quotes, or binary data. That is in hexadecimal if it is no longer than a UUID.
pub(crate) fn value(bytes: &[u8], quote: &str) -> String {
    let short = |text: &str| shortened(&secrets::hide_in(text), MAX_VALUE_CHARS);
    match bytes.len() {
        _ if is_text(bytes) => format!("{quote}{}{quote}", short(&lossy(bytes))),
        ..=16 => format!("0x{}", hex(bytes)),
        len => format!("<{}>", short(&binary(bytes, len))),
    }
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    Vec::from_iter(bytes.iter().map(|byte| format!("{byte:02x}"))).concat()
}

pub(crate) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Joins no more items than a line can show.
pub(crate) fn joined(items: impl IntoIterator<Item = String>, separator: &str) -> String {
    let mut text = String::new();
    for item in items {
        if !text.is_empty() {
            text += separator;
        }
        if text.chars().count() > MAX_LINE_CHARS {
            break;
        }
        text += &item;
    }
    text
}
