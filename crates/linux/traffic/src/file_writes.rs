//! Turns the bytes of a write to a file into one line, by which a reader can recognise it.
//!
//! A file has no protocol that says where its credentials are, so more is hidden than in a request.
//!
//! `quorate test` and `quorate crash` quote no writes, since their commands work with the user's
//! own files and variables.

use std::sync::Arc;

use quorate_trace::TraceEvent;

use crate::secrets::{self, HIDDEN};
use crate::text;

/// A long text keeps both ends: a page of a log grows at its end, and one of a table at its start.
const MAX_CHARS_AT_EACH_END: usize = 400;
/// Binary data of up to this size is taken for one record, whose key may be as short as `k0`.
const MAX_RECORD_BYTES: usize = 64;
const MIN_KEY_BYTES: usize = 2;
/// Stands for a line break, and for bytes that are no text.
const SEPARATOR: &str = " · ";
/// A file or a folder with one of these words in its name exists to hold credentials.
const WORDS_OF_SECRET_FILES: [&str; 11] = [
    "credentials",
    "env",
    "htpasswd",
    "key",
    "netrc",
    "pem",
    "pgpass",
    "secrets",
    "shadow",
    "ssh",
    "token",
];
/// A key of 120 bits has so many characters in Base64, and an AWS key's id has too.
const MIN_RANDOM_KEY_CHARS: usize = 20;
/// A UUID without its hyphens has 32 digits, and has to stay.
const MIN_HEX_KEY_CHARS: usize = 33;

/// Gives the write in each of these steps its text.
pub fn add_written_texts(writes: &[(u64, Arc<[u8]>)], events: &mut [TraceEvent]) {
    for event in events {
        if let [write] = &mut event.disk[..]
            && let Ok(index) = writes.binary_search_by_key(&event.step, |(step, _)| Some(*step))
            && let Some(text) = describe(&write.path, &writes[index].1)
        {
            write.set_text(text);
        }
    }
}

fn describe(path: &str, bytes: &[u8]) -> Option<String> {
    if is_secret_file(path) {
        return None;
    }
    let readable = readable_lines(bytes);
    if readable.contains("PRIVATE KEY") {
        return None;
    }
    let shown = hide_words(&secrets::hide_in(&readable));
    let lines = Vec::from_iter(shown.lines().map(text::collapsed).filter(|it| !it.is_empty()));
    (!lines.is_empty()).then(|| both_ends(&lines.join(SEPARATOR)))
}

fn is_secret_file(path: &str) -> bool {
    path.to_ascii_lowercase().split(|it: char| !it.is_ascii_alphanumeric()).any(|word| {
        WORDS_OF_SECRET_FILES.contains(&word) || secrets::is_secret_name(word.as_bytes())
    })
}

/// Text as it is, and of binary data a line for each run of printable bytes that is hardly chance.
fn readable_lines(bytes: &[u8]) -> String {
    if text::is_text(bytes) {
        return String::from_utf8_lossy(bytes).into_owned();
    }
    let is_record = bytes.len() <= MAX_RECORD_BYTES;
    let runs = bytes
        .split(|byte| !matches!(byte, b' '..=b'~'))
        .filter(|run| run.len() >= MIN_KEY_BYTES && (is_record || text::has_word(run)));
    Vec::from_iter(runs.map(String::from_utf8_lossy)).join("\n")
}

/// Hides the words that look like keys, and all that follows the name of a credential whose value
/// has not been found, as in `requirepass x` or below the head of a table.
fn hide_words(text: &str) -> String {
    let ends_word = |it: char| !it.is_ascii_alphanumeric() && !matches!(it, '_' | '-' | '+' | '/');
    let mut shown = String::with_capacity(text.len());
    let mut rest = text;
    for piece in text.split_inclusive(ends_word) {
        let word = piece.trim_end_matches(ends_word);
        rest = &rest[piece.len()..];
        shown += if looks_like_key(word) { HIDDEN } else { word };
        shown += &piece[word.len()..];
        if secrets::is_secret_name(word.as_bytes()) && !begins_with_hidden_value(rest) {
            return shown + HIDDEN;
        }
    }
    shown
}

/// A value that opens a list or a block goes on beyond what has been hidden. Only a closing quote or
/// the next parameter of a query shows for sure that it is over.
fn begins_with_hidden_value(text: &str) -> bool {
    let after = text.trim_start_matches([' ', '"', '\'', ':', '=']).strip_prefix(HIDDEN);
    after.is_some_and(|it| it.starts_with(['"', '\'', '&']))
}

fn looks_like_key(word: &str) -> bool {
    let is_random = word.len() >= MIN_RANDOM_KEY_CHARS
        && word.contains(|it: char| it.is_ascii_uppercase())
        && word.contains(|it: char| it.is_ascii_digit());
    is_random || word.len() >= MIN_HEX_KEY_CHARS && word.bytes().all(|it| it.is_ascii_hexdigit())
}

/// Cuts between words, since a part of a number would read as another number.
fn both_ends(text: &str) -> String {
    let head_end = text.char_indices().nth(MAX_CHARS_AT_EACH_END);
    let tail_start = text.char_indices().nth_back(MAX_CHARS_AT_EACH_END);
    match head_end.zip(tail_start) {
        Some(((end, _), (start, _))) if end < start => {
            let head = text[..end].trim_end_matches(|it: char| it.is_ascii_alphanumeric());
            let tail = text[start..].trim_start_matches(|it: char| it.is_ascii_alphanumeric());
            format!("{head}…{tail}")
        }
        _ => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_shows_its_words_and_none_of_its_credentials() {
        for (bytes, expected) in [
            (&b"put k0 7\r\nput k1 8\n"[..], Some("put k0 7 · put k1 8")),
            (b"\x02\0k3\0\0\x1b\xff", Some("k3")),
            (b"\0\x01\n", None),
            (br#"{"password": "a b", "id": 7}"#, Some(r#"{"password": "***", "id": 7}"#)),
            (b"url=db://me:hunter2@db/shop", Some("url=db://me:***@db/shop")),
            (b"port 1\nrequirepass hunter2\n", Some("port 1 · requirepass ***")),
            (b"id,password\n7,hunter2\n", Some("id,password · ***")),
            (b"secret: |\n  hunter2\n", Some("secret:***")),
            (b"\x08password\x07hunter2", Some("password · ***")),
            (b"7 Zm9vYmFyYmF6/cXV4MTIz+NDU2", Some("7 ***")),
            (b"-----BEGIN PRIVATE KEY-----\nabc", None),
        ] {
            assert_eq!(describe("log", bytes).as_deref(), expected);
        }
        for path in ["app/.env", "jwt/private.pem.tmp", "/run/secrets/db", "db_password.txt"] {
            assert_eq!(describe(path, b"hunter2"), None, "{path}");
        }
    }

    #[test]
    fn a_long_write_keeps_whole_words_at_both_ends() {
        let rows = String::from_iter((1000..2000).map(|row| format!("é{row},")));
        let shown = describe("rows", rows.as_bytes()).unwrap();
        assert!(shown.starts_with("é1000,") && shown.ends_with("é1999,"), "{shown}");
        assert!(shown.chars().count() <= 2 * MAX_CHARS_AT_EACH_END + 2);
        assert!(shown.split(['é', ',', '…']).all(|it| matches!(it.len(), 0 | 4)), "{shown}");
    }
}
