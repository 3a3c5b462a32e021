//! Turns what editors save into one form of text: UTF-8 without a byte-order mark, with line feeds.

use std::borrow::Cow;
use std::io;

/// The characters of Windows-1252 from 0x80 to 0x9f. Its others are those of Latin-1.
const WINDOWS_1252: &str = "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ";

/// Decodes UTF-8, UTF-16 or UTF-32. A byte that is not UTF-8 is taken for Windows-1252.
pub(crate) fn decode(bytes: &[u8]) -> io::Result<String> {
    let text = match bytes {
        // Without a mark, the zeros of the first character show the encoding.
        [0xff, 0xfe, 0, 0, ..] | [1..=0xff, 0, 0, 0, ..] => of_utf_32(bytes, u32::from_le_bytes),
        [0, 0, 0xfe, 0xff, ..] | [0, 0, 0, 1..=0xff, ..] => of_utf_32(bytes, u32::from_be_bytes),
        [0xff, 0xfe, ..] | [1..=0xff, 0, ..] => of_utf_16(bytes, u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=0xff, ..] => of_utf_16(bytes, u16::from_be_bytes),
        _ => Some(of_bytes(bytes)),
    };
    let reason = "it begins as UTF-16 or UTF-32 and does not go on so: save it as UTF-8";
    let text = text.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, reason))?;
    Ok(normalized(&text).into_owned())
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

fn of_utf_32(bytes: &[u8], unit: fn([u8; 4]) -> u32) -> Option<String> {
    let (units, []) = bytes.as_chunks() else { return None };
    units.iter().map(|bytes| char::from_u32(unit(*bytes))).collect()
}

fn of_utf_16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Option<String> {
    let (units, []) = bytes.as_chunks() else { return None };
    char::decode_utf16(units.iter().copied().map(unit)).map(Result::ok).collect()
}

fn of_bytes(bytes: &[u8]) -> String {
    let of_windows = |byte: &u8| {
        let special = WINDOWS_1252.chars().nth(usize::from(byte.wrapping_sub(0x80)));
        special.unwrap_or(char::from(*byte))
    };
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text += chunk.valid();
        text.extend(chunk.invalid().iter().map(of_windows));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_form_gives_the_same_text() {
        let clean = "# café, 5 € – Ÿ\na = '''\nb \\\n'''\n";
        for ending in ["\n", "\r\n", "\r", "\r\r\n"] {
            for mark in ["", "\u{feff}"] {
                let text = mark.to_owned() + &clean.replace('\n', ending);
                let forms: [Vec<u8>; 5] = [
                    text.clone().into(),
                    text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
                    text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
                    text.chars().map(u32::from).flat_map(u32::to_le_bytes).collect(),
                    text.chars().map(u32::from).flat_map(u32::to_be_bytes).collect(),
                ];
                for bytes in forms {
                    assert_eq!(decode(&bytes).unwrap(), clean, "{bytes:?}");
                }
            }
        }
        let windows = b"# caf\xe9, 5 \x80 \x96 \x9f\r\na = '''\r\nb \\\r\n'''\r\n\x1a";
        assert_eq!(decode(windows).unwrap(), clean);
    }

    #[test]
    fn half_a_character_of_utf_16_is_refused() {
        assert!(decode(b"\xff\xfea\0b").unwrap_err().to_string().contains("save it as UTF-8"));
    }
}
