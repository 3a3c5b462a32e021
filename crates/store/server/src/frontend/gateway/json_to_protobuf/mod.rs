//! Turns a JSON object into a protobuf message, by the message's descriptor.
//!
//! The parser accepts what etcd accepts, which is more than `prost-reflect` does: both forms of a
//! field's name, numbers in strings and with exponents, both alphabets of base64 with or without
//! padding and line breaks, null for a missing field, and unknown fields and enumerators, which it
//! skips. It writes the wire format directly, so a request takes no more memory as JSON than over
//! gRPC.

use std::fmt;

use base64::Engine as _;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use prost::encoding::{WireType, encode_key, encode_varint};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use serde::de::{self, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use tonic::Status;

use crate::net::codec::PREFIX_BYTES;

/// From this number on, a float may be the rounded form of another integer.
const MAX_EXACT_FLOAT: f64 = (1_u64 << f64::MANTISSA_DIGITS) as f64;

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

/// Encodes a JSON object as a protobuf message with gRPC's prefix.
pub(super) fn to_message(kind: &MessageDescriptor, object: &[u8]) -> Result<Vec<u8>, Status> {
    let mut bytes = vec![0; PREFIX_BYTES];
    serde_json::Deserializer::from_slice(object)
        .deserialize_map(Message { kind, bytes: &mut bytes })
        .map_err(|error| Status::invalid_argument(error.to_string()))?;
    // A length that does not fit is beyond every limit, and is refused as such.
    let length = u32::try_from(bytes.len() - PREFIX_BYTES).unwrap_or(u32::MAX);
    bytes[1..PREFIX_BYTES].copy_from_slice(&length.to_be_bytes());
    Ok(bytes)
}

/// Appends the fields of an object to `bytes`.
struct Message<'a> {
    kind: &'a MessageDescriptor,
    bytes: &'a mut Vec<u8>,
}

impl<'de> Visitor<'de> for Message<'_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "an object for {}", self.kind.name())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<(), A::Error> {
        let (mut fields, mut oneofs) = (Vec::new(), Vec::new());
        while let Some(name) = object.next_key::<String>()? {
            let field = self.kind.get_field_by_json_name(&name);
            let Some(field) = field.or_else(|| self.kind.get_field_by_name(&name)) else {
                object.next_value::<IgnoredAny>()?;
                continue;
            };
            if fields.contains(&field.number()) {
                return Err(de::Error::custom(format!("duplicate field \"{name}\"")));
            }
            fields.push(field.number());
            let before = self.bytes.len();
            object.next_value_seed(Value { field: &field, in_list: false, bytes: self.bytes })?;
            if let Some(oneof) = field.containing_oneof().filter(|_| self.bytes.len() > before) {
                if oneofs.contains(&oneof) {
                    let what = format!("\"{name}\" is the second field of {}", oneof.name());
                    return Err(de::Error::custom(what));
                }
                oneofs.push(oneof);
            }
        }
        Ok(())
    }
}

/// Appends a field's value, or an element of its list, to `bytes`.
struct Value<'a> {
    field: &'a FieldDescriptor,
    in_list: bool,
    bytes: &'a mut Vec<u8>,
}

impl Value<'_> {
    /// The kind of the value, or `None` if it has to be a list.
    fn kind(&self) -> Option<Kind> {
        (self.in_list || !self.field.is_list()).then(|| self.field.kind())
    }

    fn invalid<E: de::Error>(&self) -> E {
        E::custom(format_args!("invalid value: expected {}", self as &dyn de::Expected))
    }

    fn integer<E: de::Error>(self, number: Option<i128>) -> Result<(), E> {
        let range = match self.kind() {
            Some(Kind::Int64) => i64::MIN.into()..=i64::MAX.into(),
            Some(Kind::Uint64) => 0..=u64::MAX.into(),
            Some(Kind::Enum(_)) => i32::MIN.into()..=i32::MAX.into(),
            _ => return Err(self.invalid()),
        };
        let number = number.filter(|number| range.contains(number));
        // On the wire, a negative number is its two's complement.
        let number = number.ok_or_else(|| self.invalid())? as u64;
        self.varint(number);
        Ok(())
    }

    fn varint(self, number: u64) {
        encode_key(self.field.number(), WireType::Varint, self.bytes);
        encode_varint(number, self.bytes);
    }

    fn delimited(self, content: &[u8]) {
        encode_key(self.field.number(), WireType::LengthDelimited, self.bytes);
        encode_varint(content.len() as u64, self.bytes);
        self.bytes.extend_from_slice(content);
    }
}

impl<'de> DeserializeSeed<'de> for Value<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<(), D::Error> {
        json.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Value<'_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.kind() {
            None => "a list",
            Some(Kind::Message(_)) => "an object",
            Some(Kind::Bytes) => "a string in base64",
            Some(Kind::String) => "a string",
            Some(Kind::Bool) => "true or false",
            Some(Kind::Enum(_)) => "the name or the number of an enumerator",
            Some(Kind::Uint64) => "an unsigned integer of 64 bits",
            Some(_) => "an integer of 64 bits",
        };
        write!(formatter, "{what} for the field \"{}\"", self.field.name())
    }

    fn visit_unit<E: de::Error>(self) -> Result<(), E> {
        if self.in_list { Err(self.invalid()) } else { Ok(()) }
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<(), E> {
        let Some(Kind::Bool) = self.kind() else { return Err(self.invalid()) };
        self.varint(value.into());
        Ok(())
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<(), E> {
        self.integer(Some(number.into()))
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<(), E> {
        self.integer(Some(number.into()))
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<(), E> {
        self.integer(exact(number))
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<(), E> {
        match self.kind() {
            Some(Kind::String) => self.delimited(text.as_bytes()),
            Some(Kind::Bytes) => {
                let bytes = from_base64(text).ok_or_else(|| self.invalid())?;
                self.delimited(&bytes);
            }
            Some(Kind::Enum(kind)) => {
                let known = kind.get_value_by_name(text);
                return known.map_or(Ok(()), |known| self.integer(Some(known.number().into())));
            }
            _ => return self.integer(text.parse().ok().or_else(|| exact(text.parse().ok()?))),
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        if self.kind().is_some() {
            return Err(self.invalid());
        }
        let Value { field, bytes, .. } = self;
        while list.next_element_seed(Value { field, in_list: true, bytes })?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, object: A) -> Result<(), A::Error> {
        let Some(Kind::Message(kind)) = self.kind() else { return Err(self.invalid()) };
        let mut content = Vec::new();
        Message { kind: &kind, bytes: &mut content }.visit_map(object)?;
        self.delimited(&content);
        Ok(())
    }
}

/// Converts a float to an integer, unless it has a fraction or may have been rounded.
fn exact(number: f64) -> Option<i128> {
    (number.fract() == 0.0 && number.abs() < MAX_EXACT_FLOAT).then_some(number as i128)
}

fn from_base64(text: &str) -> Option<Vec<u8>> {
    let standard = text.bytes().filter_map(|byte| match byte {
        b'\r' | b'\n' => None,
        b'-' => Some(b'+'),
        b'_' => Some(b'/'),
        byte => Some(byte),
    });
    BASE64.decode(text).or_else(|_| BASE64.decode(standard.collect::<Vec<u8>>())).ok()
}

#[cfg(test)]
mod tests;
