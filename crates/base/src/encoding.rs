//! Turns what editors save into one form of text: UTF-8 without a byte-order mark, with line feeds.

use std::borrow::Cow;
use std::io;

use encoding_rs::UTF_8;

/// Decodes UTF-8, or UTF-16 that has a byte-order mark.
///
/// # Errors
/// If it is neither. The error has the cause and the remedy.
pub fn decode(bytes: &[u8]) -> io::Result<Cow<'_, str>> {
    let (text, encoding, is_malformed) = UTF_8.decode(bytes);
    // The zeros within wide characters are valid in narrower encodings, but no text begins with one.
    let cause = if text.chars().take(2).any(|character| character == '\0') {
        "it looks like UTF-32, or like UTF-16 without a byte-order mark".to_owned()
    } else if is_malformed {
        let before = text.split(char::REPLACEMENT_CHARACTER).next().unwrap_or_default();
        format!("line {} is not valid {}", before.split('\n').count(), encoding.name())
    } else {
        return Ok(text);
    };
    Err(io::Error::new(io::ErrorKind::InvalidData, format!("{cause}; save it as UTF-8")))
}

/// Like [`decode`], but replaces what is malformed.
pub(crate) fn decode_lossy(bytes: &[u8]) -> Cow<'_, str> {
    UTF_8.decode(bytes).0
}

/// The text with line feeds, and without the marks that Windows and DOS put at its ends.
pub fn normalized(text: &str) -> Cow<'_, str> {
    let text = text.trim_start_matches('\u{feff}').trim_end_matches('\u{1a}');
    match text.contains('\r') {
        // A file that was converted twice has two carriage returns before each line feed.
        true => text.replace("\r\r\n", "\n").replace("\r\n", "\n").replace('\r', "\n").into(),
        false => text.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf_16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(to_bytes).collect()
    }

    fn utf_32(text: &str, to_bytes: fn(u32) -> [u8; 4]) -> Vec<u8> {
        text.chars().map(u32::from).flat_map(to_bytes).collect()
    }

    #[test]
    fn each_form_gives_the_same_text() {
        let clean = "# café, 5 € – Ÿ\na = '''\nb \\\n'''\n";
        for ending in ["\n", "\r\n", "\r", "\r\r\n"] {
            let text = clean.replace('\n', ending);
            let marked = format!("\u{feff}{text}\u{1a}");
            let little = utf_16(&marked, u16::to_le_bytes);
            let big = utf_16(&marked, u16::to_be_bytes);
            for bytes in [text.as_bytes(), marked.as_bytes(), &little, &big] {
                assert_eq!(normalized(&decode(bytes).unwrap()), clean, "{bytes:?}");
            }
        }
    }

    #[test]
    fn other_encodings_are_refused_with_cause_and_remedy() {
        let wide = "it looks like UTF-32, or like UTF-16 without a byte-order mark";
        for (bytes, cause) in [
            (b"a = 1\r\n# caf\xe9\r\n".to_vec(), "line 2 is not valid UTF-8"),
            (b"\xff\xfea\0b".to_vec(), "line 1 is not valid UTF-16LE"),
            (utf_16("a = 1", u16::to_le_bytes), wide),
            (utf_16("a = 1", u16::to_be_bytes), wide),
            (utf_32("a = 1", u32::to_le_bytes), wide),
            (utf_32("\u{feff}a = 1", u32::to_le_bytes), wide),
            (utf_32("\u{feff}a = 1", u32::to_be_bytes), wide),
        ] {
            let error = decode(&bytes).unwrap_err();
            assert_eq!(error.to_string(), format!("{cause}; save it as UTF-8"));
        }
    }

    #[test]
    fn a_lossy_reading_keeps_all_that_is_valid() {
        assert_eq!(decode_lossy(b"# caf\xe9\nKEY=1"), "# caf\u{fffd}\nKEY=1");
    }
}
