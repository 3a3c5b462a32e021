//! Shows a message of Protocol Buffers without its schema, as in `{1:"key" 2:{1:7}}`.

use std::ops::Range;

use crate::reader::Reader;
use crate::text;

/// A line has no room for more levels.
const MAX_DEPTH: usize = 6;
/// The bits of an integer rarely make a floating-point number of this size.
const LIKELY_FLOATS: Range<f64> = 1e-6..1e12;

enum Value<'a> {
    Varint(u64),
    Fixed32(u32),
    Fixed64(u64),
    Bytes(&'a [u8]),
}

pub(super) fn show(bytes: &[u8]) -> String {
    message(bytes, 0).unwrap_or_else(|| text::payload(bytes))
}

fn message(bytes: &[u8], depth: usize) -> Option<String> {
    let mut reader = Reader::new(bytes);
    let mut fields = Vec::new();
    while !reader.rest.is_empty() {
        fields.push(field(&mut reader)?);
    }
    let shown = fields.iter().map(|(number, it)| format!("{number}:{}", show_value(it, depth)));
    Some(format!("{{{}}}", text::joined(shown, " ")))
}

fn field<'a>(reader: &mut Reader<'a>) -> Option<(u32, Value<'a>)> {
    let tag = u32::try_from(reader.varint()?).ok()?;
    let value = match tag & 7 {
        0 => Value::Varint(reader.varint()?),
        1 => Value::Fixed64(reader.little_endian(8)?),
        2 => Value::Bytes(reader.varint().and_then(|len| reader.take(len as usize))?),
        5 => Value::Fixed32(reader.little_endian(4)? as u32),
        _ => return None,
    };
    (tag >> 3 > 0).then_some((tag >> 3, value))
}

fn show_value(value: &Value<'_>, depth: usize) -> String {
    match *value {
        // A huge number is more likely an unsigned id than a negative amount.
        Value::Varint(bits) => {
            i32::try_from(bits as i64).map_or(bits.to_string(), |small| small.to_string())
        }
        Value::Fixed32(bits) if LIKELY_FLOATS.contains(&f32::from_bits(bits).abs().into()) => {
            f32::from_bits(bits).to_string()
        }
        Value::Fixed64(bits) if LIKELY_FLOATS.contains(&f64::from_bits(bits).abs()) => {
            f64::from_bits(bits).to_string()
        }
        Value::Fixed32(bits) => bits.to_string(),
        Value::Fixed64(bits) => bits.to_string(),
        // The tag of a string in field 1 is a line feed, so such a message can look like text.
        Value::Bytes(bytes)
            if depth < MAX_DEPTH && (bytes.starts_with(b"\n") || !text::is_text(bytes)) =>
        {
            message(bytes, depth + 1).unwrap_or_else(|| text::value(bytes, "\""))
        }
        Value::Bytes(bytes) => text::value(bytes, "\""),
    }
}
