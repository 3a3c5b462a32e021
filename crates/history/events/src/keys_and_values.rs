//! Keys and values. A history writes bytes as a JSON string if they are UTF-8, and otherwise as
//! `{"b64":"…"}`. A register may also hold a number, a boolean or null.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::de::{self, MapAccess, Visitor};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::ids::as_whole;

/// A key or a value: bytes that are cheap to clone. Most of a history is short keys and values, so
/// those are stored inline, without an allocation.
#[derive(Clone)]
pub struct Data(Bytes);

/// The longest inline data for which `Data` is no larger than its `Arc<[u8]>` variant needs.
const MAX_INLINE_BYTES: usize = 22;
const _: () = assert!(size_of::<Data>() == 24);

#[derive(Clone)]
enum Bytes {
    Short { len: u8, bytes: [u8; MAX_INLINE_BYTES] },
    Long(Arc<[u8]>),
}

impl Data {
    /// Stores up to 22 bytes inline.
    ///
    /// # Panics
    /// If `bytes` is longer.
    #[must_use]
    pub const fn short(bytes: &[u8]) -> Self {
        let mut short = [0; MAX_INLINE_BYTES];
        let (short_bytes, _) = short.split_at_mut(bytes.len());
        short_bytes.copy_from_slice(bytes);
        Self(Bytes::Short { len: bytes.len() as u8, bytes: short })
    }
}

impl Deref for Data {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match &self.0 {
            Bytes::Short { len, bytes } => &bytes[..usize::from(*len)],
            Bytes::Long(bytes) => bytes,
        }
    }
}

impl AsRef<[u8]> for Data {
    fn as_ref(&self) -> &[u8] {
        self
    }
}

impl Default for Data {
    fn default() -> Self {
        Self::short(&[])
    }
}

/// Inline bytes as three big-endian words. Equal data has one representation, and inline bytes are
/// padded with zeros, so the words compare as the bytes do.
#[inline]
const fn numbers(bytes: &[u8; MAX_INLINE_BYTES]) -> [u64; 3] {
    let [a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v] = *bytes;
    [
        u64::from_be_bytes([a, b, c, d, e, f, g, h]),
        u64::from_be_bytes([i, j, k, l, m, n, o, p]),
        u64::from_be_bytes([q, r, s, t, u, v, 0, 0]),
    ]
}

impl PartialEq for Data {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (Bytes::Short { len, bytes }, Bytes::Short { len: other_len, bytes: other }) => {
                len == other_len && bytes == other
            }
            _ => self[..] == other[..],
        }
    }
}

impl Eq for Data {}

impl PartialOrd for Data {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Data {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        match (&self.0, &other.0) {
            (Bytes::Short { len, bytes }, Bytes::Short { len: other_len, bytes: other }) => {
                numbers(bytes).cmp(&numbers(other)).then(len.cmp(other_len))
            }
            _ => self[..].cmp(&other[..]),
        }
    }
}

impl Hash for Data {
    #[inline]
    fn hash<H: Hasher>(&self, state: &mut H) {
        match &self.0 {
            Bytes::Short { len, bytes } => {
                // The length goes into the padding.
                let [first, second, third] = numbers(bytes);
                if *len < 8 {
                    state.write_u64(first | u64::from(*len));
                } else {
                    state.write_u64(first);
                    state.write_u64(second);
                    state.write_u64(third | u64::from(*len));
                }
            }
            Bytes::Long(bytes) => bytes.hash(state),
        }
    }
}

impl From<&[u8]> for Data {
    fn from(bytes: &[u8]) -> Self {
        if bytes.len() <= MAX_INLINE_BYTES {
            Self::short(bytes)
        } else {
            Self(Bytes::Long(bytes.into()))
        }
    }
}

impl From<Vec<u8>> for Data {
    fn from(bytes: Vec<u8>) -> Self {
        Self::from(&bytes[..])
    }
}

impl From<String> for Data {
    fn from(text: String) -> Self {
        Self::from(text.as_bytes())
    }
}

impl From<&str> for Data {
    fn from(text: &str) -> Self {
        Self::from(text.as_bytes())
    }
}

/// As in the file: quoted text, or the base64 form.
impl fmt::Display for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match std::str::from_utf8(self) {
            Ok(text) => write!(f, "{text:?}"),
            Err(_) => write!(f, "{{\"b64\":\"{}\"}}", STANDARD.encode(self)),
        }
    }
}

impl fmt::Debug for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Serialize for Data {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if let Ok(text) = std::str::from_utf8(self) {
            return serializer.serialize_str(text);
        }
        let mut map = serializer.serialize_map(Some(1))?;
        map.serialize_entry("b64", &STANDARD.encode(self))?;
        map.end()
    }
}

impl<'de> Deserialize<'de> for Data {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match deserializer.deserialize_any(ValueVisitor)? {
            Value::Data(data) => Ok(data),
            other => Err(de::Error::custom(format_args!(
                "expected a string or {{\"b64\":\"…\"}}, found {other}"
            ))),
        }
    }
}

/// The value of a register.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Value {
    /// The value of every register before its first write.
    #[default]
    Null,
    /// A boolean.
    Bool(bool),
    /// A whole number.
    Integer(i64),
    /// Text or other bytes.
    Data(Data),
}

impl Value {
    /// Adds `more`. A value that is not a number counts as 0, and the sum wraps around, as in most
    /// stores.
    #[must_use]
    pub const fn plus(&self, more: i64) -> Self {
        match self {
            Self::Integer(held) => Self::Integer(held.wrapping_add(more)),
            _ => Self::Integer(more),
        }
    }
}

impl From<i64> for Value {
    fn from(number: i64) -> Self {
        Self::Integer(number)
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::Data(text.into())
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => f.write_str("null"),
            Self::Bool(value) => value.fmt(f),
            Self::Integer(value) => value.fmt(f),
            Self::Data(value) => value.fmt(f),
        }
    }
}

impl Serialize for Value {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Null => serializer.serialize_unit(),
            Self::Bool(value) => serializer.serialize_bool(*value),
            Self::Integer(value) => serializer.serialize_i64(*value),
            Self::Data(value) => value.serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ValueVisitor)
    }
}

struct ValueVisitor;

impl<'de> Visitor<'de> for ValueVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("null, true, false, a whole number, a string or {\"b64\":\"…\"}")
    }

    fn visit_unit<E: de::Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_none<E: de::Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<Value, E> {
        Ok(Value::Bool(value))
    }

    fn visit_i64<E: de::Error>(self, value: i64) -> Result<Value, E> {
        Ok(Value::Integer(value))
    }

    fn visit_u64<E: de::Error>(self, value: u64) -> Result<Value, E> {
        i64::try_from(value).map(Value::Integer).map_err(|_| {
            E::custom(format_args!("{value} is above the largest value, {}", i64::MAX))
        })
    }

    fn visit_f64<E: de::Error>(self, value: f64) -> Result<Value, E> {
        let whole = as_whole(value).map(Value::Integer);
        whole.ok_or_else(|| E::invalid_type(de::Unexpected::Float(value), &self))
    }

    fn visit_str<E: de::Error>(self, value: &str) -> Result<Value, E> {
        Ok(Value::Data(value.into()))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Value, A::Error> {
        let mut data = None;
        while let Some(name) = map.next_key::<String>()? {
            if name != "b64" {
                return Err(de::Error::unknown_field(&name, &["b64"]));
            }
            let text: String = map.next_value()?;
            let bytes = STANDARD.decode(text.as_bytes()).map_err(|error| {
                de::Error::custom(format_args!("\"b64\" does not hold base64: {error}"))
            })?;
            data = Some(Value::Data(bytes.into()));
        }
        data.ok_or_else(|| de::Error::missing_field("b64"))
    }
}
