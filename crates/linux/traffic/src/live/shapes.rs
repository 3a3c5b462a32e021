//! What a request has in common with its repeats: a verb and a name, with `*` for ids and secrets.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::http::headers::Headers;
use crate::redis::is;
use crate::secrets::is_secret_name;
use crate::text;

/// A shape fits on a line beside the names of two services.
const MAX_SHAPE_CHARS: usize = 80;
/// A longer run of letters was drawn at random, most likely.
const MAX_WORD_BYTES: usize = 24;
/// The first part of a UUID. No common word of this length has only the letters from a to f.
const MIN_HEX_BYTES: usize = 8;
/// Words in camel case have at least this many letters for each capital. Random text has two.
const LETTERS_PER_CAPITAL: usize = 3;
/// Each shape costs a campaign several runs. A server gets more than these if its ids are words.
const MAX_SHAPES_OF_VERB: usize = 24;
const MAX_SHAPES: usize = 128;

/// Bounds the number of shapes over all connections of a server.
#[derive(Clone, Debug, Default)]
pub struct Shapes(BTreeSet<Arc<str>>);

impl Shapes {
    /// The shape itself, or once there are too many, a pattern that matches it: `GET *`, then `*`.
    pub fn bounded(&mut self, shape: &Arc<str>) -> Arc<str> {
        if self.0.contains(shape) {
            return shape.clone();
        }
        let verb = shape.split_inclusive(' ').next().unwrap_or_default();
        let alike = self.0.iter().filter(|it| it.starts_with(verb)).count();
        let shape =
            if alike < MAX_SHAPES_OF_VERB { shape.clone() } else { format!("{verb}*").into() };
        if self.0.len() < MAX_SHAPES {
            self.0.insert(shape.clone());
        }
        if self.0.contains(&shape) { shape } else { "*".into() }
    }
}

pub(super) fn of_http(headers: &Headers) -> Arc<str> {
    let target = headers.text(":path");
    let mut path = target.split(['?', '#', ';']).next().unwrap_or_default();
    if headers.is_grpc() {
        return finished(path.trim_start_matches('/'));
    }
    // A request to a proxy has a whole URL, which may hold a password.
    if let Some((_, rest)) = path.split_once("://").filter(|_| !path.starts_with('/')) {
        path = rest.find('/').map_or("/", |start| &rest[start..]);
    }
    finished(&format!("{} {}", headers.text(":method"), of_name(path)))
}

pub(super) fn of_redis(words: &[&[u8]]) -> Option<Arc<str>> {
    let command = text::lossy(words.first()?).to_ascii_uppercase();
    let key = match command.trim_end_matches("_RO") {
        "ECHO" | "SCAN" | "WAIT" | "WAITAOF" | "MIGRATE" | "AUTH" => None,
        "EVAL" | "EVALSHA" | "FCALL" | "BLMPOP" | "BZMPOP" => {
            words.get(3).filter(|_| words[2] != b"0")
        }
        "LMPOP" | "ZMPOP" => words.get(2),
        "XREAD" | "XREADGROUP" => words.iter().skip_while(|word| !is(&[word], "STREAMS")).nth(1),
        _ => words.get(1),
    };
    let key = key.map(|key| of_name(&text::lossy(key))).unwrap_or_default();
    Some(finished(&format!("{command} {key}")))
}

/// Makes a shape short and printable.
pub(super) fn finished(shape: &str) -> Arc<str> {
    let shape = text::collapsed(shape);
    match shape.char_indices().nth(MAX_SHAPE_CHARS) {
        Some((end, _)) => format!("{}*", shape[..end].trim_end_matches('*')).into(),
        None => shape.into(),
    }
}

/// The shape of a path or a key.
fn of_name(name: &str) -> String {
    const SEPARATORS: [char; 2] = ['/', ':'];
    if name.contains(char::REPLACEMENT_CHARACTER) {
        return "*".to_owned();
    }
    let mut shape = String::new();
    let mut is_secret = false;
    for part in name.split_inclusive(SEPARATORS) {
        let segment = part.trim_end_matches(SEPARATORS);
        let kept = if is_secret { "" } else { leading_words(segment) };
        shape += kept;
        shape += if kept == segment { "" } else { "*" };
        shape += &part[segment.len()..];
        is_secret = is_secret_name(segment.as_bytes());
    }
    shape
}

fn leading_words(segment: &str) -> &str {
    const JOINERS: [char; 5] = ['-', '_', '.', '{', '}'];
    // An address of e-mail, or text that a person has entered.
    if segment.contains(['@', '%', ' ']) {
        return "";
    }
    let parts = segment.split_inclusive(JOINERS);
    let words = parts.take_while(|part| is_word(part.trim_end_matches(JOINERS).as_bytes()));
    &segment[..words.map(str::len).sum()]
}

fn is_word(token: &[u8]) -> bool {
    let is_version = matches!(token, [b'v', b'0'..=b'9']);
    let is_hex = token.len() >= MIN_HEX_BYTES && token.iter().all(u8::is_ascii_hexdigit);
    let capitals = token.iter().filter(|it| it.is_ascii_uppercase()).count();
    let has_usual_case = capitals == token.len() || capitals * LETTERS_PER_CAPITAL <= token.len();
    let is_letters = token.len() <= MAX_WORD_BYTES && token.iter().all(u8::is_ascii_alphabetic);
    is_version || is_letters && has_usual_case && !is_hex
}
