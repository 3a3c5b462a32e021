//! The values of RESP2 and RESP3, the protocol of Redis.
//!
//! The parser of `redis-protocol` 6 recurses without a limit, and no peer's bytes may exhaust the
//! stack of a report. The format is small, so it is parsed here.

use crate::reader::{Reader, decimal};
use crate::secrets::{HIDDEN, is_secret_name};
use crate::text;

/// Each level takes a frame of the stack, so a peer must not choose their number.
const MAX_DEPTH: usize = 32;

pub(crate) enum Value<'a> {
    Null,
    /// A status, a number or a truth value.
    Plain(&'a [u8]),
    String(&'a [u8]),
    Error(&'a [u8]),
    Array(Vec<Value<'a>>),
    /// Keys and values in turn.
    Map(Vec<Value<'a>>),
    Push(Vec<Value<'a>>),
}

/// The words of a command, which is an array or an inline one. There is at least one.
pub(crate) fn command<'a>(reader: &mut Reader<'a>) -> Option<Vec<&'a [u8]>> {
    let words: Vec<_> = if reader.rest.starts_with(b"*") {
        value(reader)?.items().iter().map(Value::bytes).collect::<Option<_>>()?
    } else {
        reader.rest.first().filter(|first| first.is_ascii_alphabetic())?;
        let line = reader.line().filter(|line| text::is_text(line))?;
        line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()).collect()
    };
    (!words.is_empty()).then_some(words)
}

pub(crate) fn value<'a>(reader: &mut Reader<'a>) -> Option<Value<'a>> {
    nested(reader, 0)
}

/// The type of a value, and the rest of its first line.
pub(crate) fn header<'a>(reader: &mut Reader<'a>) -> Option<(u8, &'a [u8])> {
    let kind = reader.byte().filter(|kind| b"+-:$*_#,(!=%|~>".contains(kind))?;
    Some((kind, reader.line()?))
}

fn nested<'a>(reader: &mut Reader<'a>, depth: usize) -> Option<Value<'a>> {
    let (kind, line) = header(reader).filter(|_| depth < MAX_DEPTH)?;
    let mut items = |width: usize| -> Option<Vec<Value<'a>>> {
        (0..decimal(line)?.checked_mul(width)?).map(|_| nested(reader, depth + 1)).collect()
    };
    Some(match (kind, line) {
        (b'_', _) | (b'$' | b'*', b"-1") => Value::Null,
        (b'#', b"t") => Value::Plain(b"true"),
        (b'#', _) => Value::Plain(b"false"),
        (b'-', _) => Value::Error(line),
        (b'$', _) => Value::String(bulk(reader, line)?),
        (b'=', _) => Value::String(bulk(reader, line)?.get("txt:".len()..)?),
        (b'!', _) => Value::Error(bulk(reader, line)?),
        (b'*' | b'~', _) => Value::Array(items(1)?),
        (b'>', _) => Value::Push(items(1)?),
        (b'%', _) => Value::Map(items(2)?),
        // Attributes precede the value that they describe.
        (b'|', _) => items(2).and_then(|_| nested(reader, depth + 1))?,
        _ => Value::Plain(line),
    })
}

fn bulk<'a>(reader: &mut Reader<'a>, len: &[u8]) -> Option<&'a [u8]> {
    let bytes = reader.take(decimal(len)?)?;
    (reader.take(2)? == b"\r\n").then_some(bytes)
}

impl<'a> Value<'a> {
    pub(crate) fn bytes(&self) -> Option<&'a [u8]> {
        match self {
            Value::Plain(bytes) | Value::String(bytes) => Some(bytes),
            _ => None,
        }
    }

    pub(crate) fn items(&self) -> &[Value<'a>] {
        match self {
            Value::Array(items) | Value::Map(items) | Value::Push(items) => items,
            _ => &[],
        }
    }

    pub(crate) fn has_error(&self) -> bool {
        matches!(self, Value::Error(_)) || self.items().iter().any(Value::has_error)
    }

    pub(crate) fn show(&self) -> String {
        match self {
            Value::Null => "nil".to_owned(),
            Value::Plain(bytes) | Value::Error(bytes) => text::lossy(bytes).into_owned(),
            Value::String(bytes) => text::value(bytes, "\""),
            Value::Array(items) | Value::Push(items) => {
                let shown = (0..items.len()).map(|index| show_item(items, index));
                format!("[{}]", text::joined(shown, ", "))
            }
            Value::Map(items) => {
                let entry = |it: &[Value<'_>]| format!("{}: {}", it[0].show(), show_item(it, 1));
                format!("{{{}}}", text::joined(items.chunks_exact(2).map(entry), ", "))
            }
        }
    }
}

/// In RESP2 a map is an array, so any item may be the name of the next.
fn show_item(items: &[Value<'_>], index: usize) -> String {
    let name = items[..index].last().and_then(Value::bytes);
    if name.is_some_and(is_secret_name) { HIDDEN.to_owned() } else { items[index].show() }
}
