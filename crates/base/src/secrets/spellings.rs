//! The forms that a value takes on its way into a file. Each step has a name, which references use.
//! Repro files hold those names, so their meanings must not change.

use std::fmt::Write as _;

use super::recognition;

/// What a tested program may make of a value.
const OF_PROGRAMS: &str = "json ascii python shell url path component form base64 base64-0 \
    base64-1 base64-2 base64url hex";
/// What a message or a file makes of that. A string of TOML is escaped like one of JSON.
const OF_FILES: &str = "json xml html attribute";
const BASE64: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// The different spellings of a value, each after its steps as in `:url:xml`. The plainest come first.
pub(super) fn all(value: &str) -> Vec<(String, String)> {
    let mut all = vec![(String::new(), value.to_owned())];
    // JSON within a string of JSON is common, as when a trace quotes a request.
    for steps in [OF_PROGRAMS, OF_FILES, "json"] {
        for (before, text) in all.clone() {
            for step in steps.split_whitespace() {
                let spelled = apply(step, &text).filter(|it| all.iter().all(|own| own.1 != *it));
                all.extend(spelled.map(|it| (format!("{before}:{step}"), it)));
            }
        }
    }
    all
}

/// `None` if there is no such step, or the text lacks what it names.
pub(super) fn apply(step: &str, text: &str) -> Option<String> {
    let markup = || text.replace('&', "&amp;").replace('<', "&lt;");
    Some(match step {
        "json" => escaped(text, '"', false),
        "ascii" => escaped(text, '"', true),
        "python" => escaped(text, '\'', false),
        "shell" => text.replace('\'', r"'\''"),
        "url" => percent_encoded(text, ""),
        "path" => percent_encoded(text, "/"),
        "component" => percent_encoded(text, "!*'()"),
        "form" => percent_encoded(text, " ").replace(' ', "+"),
        "xml" => markup().replace('>', "&gt;").replace('"', "&quot;").replace('\'', "&apos;"),
        "html" => markup(),
        "attribute" => markup().replace('>', "&gt;").replace('"', "&quot;"),
        "base64" => base64(text.as_bytes()),
        "base64url" => base64(text.as_bytes()).replace('+', "-").replace('/', "_").replace('=', ""),
        "base64-0" => within_base64(text, 0)?,
        "base64-1" => within_base64(text, 1)?,
        "base64-2" => within_base64(text, 2)?,
        "hex" => text.bytes().fold(String::new(), |hex, byte| hex + &format!("{byte:02x}")),
        _ => match step.strip_prefix("part") {
            Some(number) => {
                let index = number.parse::<usize>().ok()?.checked_sub(1)?;
                recognition::parts(text).get(index)?.0.to_owned()
            }
            None => {
                let (start, end) = step.split_once('-')?;
                text.get(start.parse().ok()?..end.parse().ok()?)?.to_owned()
            }
        },
    })
}

fn escaped(text: &str, quote: char, is_ascii: bool) -> String {
    let mut escaped = String::new();
    for character in text.chars() {
        match character {
            '\n' => escaped += r"\n",
            '\r' => escaped += r"\r",
            '\t' => escaped += r"\t",
            _ if character == quote || character == '\\' => escaped.extend(['\\', character]),
            _ if character < ' ' || is_ascii && !character.is_ascii() => {
                for unit in character.encode_utf16(&mut [0; 2]) {
                    let _ = write!(escaped, "\\u{unit:04x}");
                }
            }
            _ => escaped.push(character),
        }
    }
    escaped
}

fn percent_encoded(text: &str, kept: &str) -> String {
    let mut encoded = String::new();
    for byte in text.bytes() {
        let character = char::from(byte);
        match byte.is_ascii_alphanumeric() || "-_.~".contains(character) || kept.contains(character)
        {
            true => encoded.push(character),
            false => _ = write!(encoded, "%{byte:02X}"),
        }
    }
    encoded
}

/// The verifier depends on this crate, which therefore does without a library for these few lines.
fn base64(bytes: &[u8]) -> String {
    let mut encoded = String::new();
    for group in bytes.chunks(3) {
        let bits =
            (0..3).fold(0, |bits, at| (bits << 8) | usize::from(*group.get(at).unwrap_or(&0)));
        let digit = |at: usize| char::from(BASE64[(bits >> (18 - 6 * at)) & 63]);
        encoded.extend((0..4).map(|at| if at <= group.len() { digit(at) } else { '=' }));
    }
    encoded
}

/// The digits that depend on this text alone, if it comes after so many other bytes. That is how a
/// password appears in `Authorization: Basic`.
fn within_base64(text: &str, offset: usize) -> Option<String> {
    let encoded = base64(&[&vec![0; offset], text.as_bytes()].concat());
    encoded.get((offset * 8).div_ceil(6)..(offset + text.len()) * 8 / 6).map(str::to_owned)
}
