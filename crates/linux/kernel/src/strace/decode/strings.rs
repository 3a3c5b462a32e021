//! The formats of paths and buffers: C's string literals, with `...` after one that is cut.

use super::value::{Value, list};

pub(super) fn quote(bytes: &[u8], limit: usize) -> String {
    let shown = &bytes[..bytes.len().min(limit)];
    let mut text = String::from('"');
    for (at, byte) in shown.iter().enumerate() {
        match byte {
            b'"' | b'\\' | b'\t' | b'\n' | b'\r' => {
                text.extend(byte.escape_ascii().map(char::from))
            }
            0x0b => text += "\\v",
            0x0c => text += "\\f",
            b' '..=b'~' => text.push(char::from(*byte)),
            // The next digit would look like a part of a shorter escape.
            _ if matches!(shown.get(at + 1), Some(b'0'..=b'7')) => text += &format!("\\{byte:03o}"),
            _ => text += &format!("\\{byte:o}"),
        }
    }
    text + if bytes.len() > limit { "\"..." } else { "\"" }
}

/// Paths are never cut.
pub(super) fn path(value: Value) -> Option<String> {
    Some(quote(&value.memory?.read_c_string(value.raw).ok()?, usize::MAX))
}

pub(super) fn string(value: Value) -> Option<String> {
    let bytes = value.memory?.read_mapped(&[(value.raw, value.string_limit + 1)]).ok()?;
    Some(quote(bytes.split(|byte| *byte == 0).next()?, value.string_limit))
}

pub(super) fn buffer(value: Value) -> Option<String> {
    let len = (value.next as usize).min(value.string_limit + 1);
    Some(quote(&value.read(len)?, value.string_limit))
}

pub(super) fn filled_buffer(value: Value) -> Option<String> {
    buffer(value.with_len(value.result.min(value.next)))
}

pub(super) fn iovecs(value: Value) -> Option<String> {
    filled_iovecs(Value { result: u64::MAX, ..value })
}

pub(super) fn filled_iovecs(value: Value) -> Option<String> {
    let mut left = value.result;
    let parts = value.items::<[u64; 2]>(value.next)?.map(|[base, len]| {
        let filled = len.min(left);
        left -= filled;
        format!("{{iov_base={}, iov_len={len}}}", value.with(base).with_len(filled).show(buffer))
    });
    Some(list(parts, value.string_limit))
}
