//! Hides passwords and other credentials, which it knows by the names before them.
//!
//! # Limits
//!
//! It misses a password that SQL gives as a number, that an error message repeats, or that a write
//! to a file has without its name. The report of a hang also shows a program's first argument.

use std::ops::Range;

pub(crate) const HIDDEN: &str = "***";

/// A plain `token` is not among them, since it is as often a fencing token or a cursor.
const NAME_ENDINGS: &[&str] = &[
    "password",
    "passwd",
    "passphrase",
    "secret",
    "secretkey",
    "apikey",
    "accesstoken",
    "authtoken",
    "refreshtoken",
    "sessiontoken",
    "authorization",
    "cookie",
    "requirepass",
    "masterauth",
    "authpass",
];
/// The longest ending fits in this, with its separators.
const MAX_NAME_BYTES: usize = 16;

/// Whether a field, a header or a column of this name holds a credential.
pub(crate) fn is_secret_name(name: &[u8]) -> bool {
    let mut end = name[name.len().saturating_sub(MAX_NAME_BYTES)..].to_ascii_lowercase();
    end.retain(|byte| !matches!(byte, b'_' | b'-'));
    end == b"pass" || NAME_ENDINGS.iter().any(|ending| end.ends_with(ending.as_bytes()))
}

/// Hides the values in `password=x`, `"password": "x"`, `Cookie: x` and `scheme://user:x@host`.
pub fn hide_in(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    let mut copied = 0;
    for separator in memchr::memchr2_iter(b':', b'=', text.as_bytes()) {
        if separator >= copied
            && let Some(secret) =
                password_of_url(text, separator).or_else(|| named_secret(text, separator))
        {
            shown += &text[copied..secret.start];
            shown += HIDDEN;
            copied = secret.end;
        }
    }
    shown + &text[copied..]
}

fn password_of_url(text: &str, separator: usize) -> Option<Range<usize>> {
    let rest = text[separator..].strip_prefix("://")?;
    let start = text.len() - rest.len();
    let (user_info, _) = rest.split(['/', ' ', '"', '\'']).next()?.rsplit_once('@')?;
    Some(start + user_info.find(':')? + 1..start + user_info.len())
}

fn named_secret(text: &str, separator: usize) -> Option<Range<usize>> {
    let before = text[..separator].trim_end_matches([' ', '"', '\'', '\\']).as_bytes();
    let name = before.rsplit(|it| !it.is_ascii_alphanumeric() && !b"_-".contains(it)).next()?;
    if !is_secret_name(name) {
        return None;
    }
    let value = text[separator + 1..].trim_start_matches(' ');
    let start = text.len() - value.len();
    let ends: &[char] = match value.chars().next()? {
        quote @ ('"' | '\'') => return Some(start + 1..start + 1 + quoted_len(&value[1..], quote)),
        _ if text[separator..].starts_with('=') => &['&', ' ', '"', '\'', '\r', '\n'],
        // This is a header, whose value may have several words.
        _ if before.len() == separator && start > separator + 1 => &['\r', '\n'],
        _ => &[',', '}', ' ', '\r', '\n'],
    };
    Some(start..start + value.find(ends).unwrap_or(value.len()))
}

/// The length of a string up to its closing quote.
pub(crate) fn quoted_len(text: &str, quote: char) -> usize {
    let mut is_escaped = false;
    let closes = |character| {
        let closes = character == quote && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        closes
    };
    text.find(closes).unwrap_or(text.len())
}
