//! Keeps users' text from acting: on the terminal that shows it, and on the shell into which a
//! printed command is pasted.

use std::borrow::Cow;
use std::ffi::OsStr;
use std::fmt::Write as _;
use std::path::Path;

/// Replaces each character that could steer a terminal by its escape, such as `\u001b`. Tabs and
/// line feeds stay. A line of JSON keeps its meaning, since JSON has the same escapes.
#[must_use]
pub fn printable(text: &str) -> Cow<'_, str> {
    if !text.contains(steers_terminal) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::with_capacity(text.len());
    for character in text.chars() {
        match steers_terminal(character) {
            true => _ = write!(shown, "\\u{:04x}", u32::from(character)),
            false => shown.push(character),
        }
    }
    Cow::Owned(shown)
}

/// Whether this is a control character, a separator of lines, or changes the direction of text.
fn steers_terminal(character: char) -> bool {
    match character {
        '\t' | '\n' => false,
        '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
            true
        }
        _ => character.is_control(),
    }
}

/// Quotes a word for a POSIX shell, if it needs that. The result is [`printable`].
pub fn shell_word(word: impl AsRef<OsStr>) -> String {
    let word = word.as_ref();
    let is_plain = |it: char| it.is_alphanumeric() || "/._-+:,@=".contains(it);
    let is_hidden = |it: char| it.is_control() || steers_terminal(it);
    match word.to_str().filter(|text| !text.contains(is_hidden)) {
        // zsh expands a word that begins with `=`.
        Some(text) if text.chars().all(is_plain) && text.starts_with(|it| it != '=') => text.into(),
        Some(text) => single_quoted(text),
        None => spelled_in_octal(word.as_encoded_bytes()),
    }
}

/// Quotes a word for a script, in which it need not be [`printable`].
#[doc(hidden)]
pub fn single_quoted(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}

/// Like [`shell_word`], for a path, which a program must not take for an option.
pub fn shell_path(path: impl AsRef<Path>) -> String {
    let path = path.as_ref();
    match path.as_os_str().as_encoded_bytes() {
        [b'-', ..] => shell_word(Path::new(".").join(path)),
        _ => shell_word(path),
    }
}

/// Has `printf` make the bytes, since not every `sh` knows `$'…'`.
fn spelled_in_octal(bytes: &[u8]) -> String {
    // A command substitution drops the line feeds at its end.
    let end = bytes.iter().rposition(|byte| *byte != b'\n').map_or(0, |last| last + 1);
    let mut format = String::new();
    for &byte in &bytes[..end] {
        let is_dash_within = byte == b'-' && !format.is_empty();
        match byte.is_ascii_alphanumeric() || b"/._".contains(&byte) || is_dash_within {
            true => format.push(byte.into()),
            false => _ = write!(format, "\\{byte:03o}"),
        }
    }
    format!("\"$(printf '{format}'){}\"", "\n".repeat(bytes.len() - end))
}

/// The lines of a table. A column that is empty in all rows takes no room.
#[doc(hidden)]
pub fn aligned<const N: usize>(rows: &[[String; N]]) -> Vec<String> {
    let widths: [usize; N] = std::array::from_fn(|column| {
        rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0)
    });
    let line_of = |row: &[String; N]| {
        let mut line = String::new();
        for (cell, width) in row.iter().zip(widths).filter(|(_, width)| *width > 0) {
            // A width in a format has only 16 bits, and a test's name may be longer.
            line += cell;
            line += &" ".repeat(width - cell.chars().count() + 2);
        }
        line.trim_end().to_owned()
    };
    rows.iter().map(line_of).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_steers_a_terminal_is_shown_as_the_escape_of_json() {
        let text = "é\t\u{1b}[2J\r\u{9b}\u{7f}\u{202e}\u{2066}\n";
        assert_eq!(printable(text), "é\t\\u001b[2J\\u000d\\u009b\\u007f\\u202e\\u2066\n");
        let json = serde_json::to_string(text).expect("a text is JSON");
        assert_eq!(serde_json::from_str::<String>(&printable(&json)).expect("it stays JSON"), text);
    }

    #[test]
    fn plain_words_are_not_quoted() {
        assert_eq!(shell_word("n1=http://a:1,out/café-1"), "n1=http://a:1,out/café-1");
        assert_eq!(shell_path("-out/a"), "./-out/a");
    }

    #[cfg(unix)]
    #[test]
    fn a_shell_reads_each_word_back() {
        use std::os::unix::ffi::OsStrExt as _;

        let texts = ["", "a b", "it's", "$(echo a)`echo b`", "~", "*", "{a,b}", "a;b", "#", "\\\""];
        let hidden = ["-\u{1b}[2J%s\\1", "a\nb\n\n", "\u{202e}'!", "\t"];
        let words = texts.into_iter().chain(hidden).map(str::as_bytes).chain([&b"caf\xe91"[..]]);
        for word in words {
            let quoted = shell_word(OsStr::from_bytes(word));
            assert_eq!(printable(&quoted), quoted);
            let script = format!("set -- {quoted}; printf '%s%s' $# \"$1\"");
            let said = std::process::Command::new("sh").args(["-c", &script]).output();
            assert_eq!(said.expect("sh runs").stdout, [b"1", word].concat(), "{quoted}");
        }
    }
}
