//! Reads a table as if it lacked some fields.
//!
//! It filters the keys while serde reads them. A detour through a `toml::Table` would lose the lines
//! of mistakes.

use std::fmt;

use serde::de::{DeserializeSeed, IgnoredAny, IntoDeserializer, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};

pub(super) fn read_without<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
    retired: &'static [&'static str],
    input: D,
) -> Result<T, D::Error> {
    T::deserialize(Without { retired, inner: input })
}

/// Wraps each of serde's layers in turn, from the deserializer down to the reader of a key.
struct Without<T> {
    retired: &'static [&'static str],
    inner: T,
}

impl<'de, D: Deserializer<'de>> Deserializer<'de> for Without<D> {
    type Error = D::Error;

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        let visitor = Without { retired: self.retired, inner: visitor };
        self.inner.deserialize_struct(name, fields, visitor)
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.inner.deserialize_any(visitor)
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit
        unit_struct newtype_struct seq tuple tuple_struct map enum identifier ignored_any
    }
}

impl<'de, V: Visitor<'de>> Visitor<'de> for Without<V> {
    type Value = V::Value;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.expecting(formatter)
    }

    fn visit_map<A: MapAccess<'de>>(self, entries: A) -> Result<V::Value, A::Error> {
        self.inner.visit_map(Without { retired: self.retired, inner: entries })
    }
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for Without<A> {
    type Error = A::Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        mut seed: S,
    ) -> Result<Option<S::Value>, A::Error> {
        loop {
            match self.inner.next_key_seed(Without { retired: self.retired, inner: seed })? {
                None => return Ok(None),
                Some(Key::Kept(key)) => return Ok(Some(key)),
                Some(Key::Retired { unused_seed }) => seed = unused_seed,
            }
            self.inner.next_value::<IgnoredAny>()?;
        }
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, A::Error> {
        self.inner.next_value_seed(seed)
    }
}

enum Key<K, S> {
    Kept(K),
    Retired { unused_seed: S },
}

// An unknown key has to fail within this seed, since only then does the error get the key's line.
impl<'de, S: DeserializeSeed<'de>> DeserializeSeed<'de> for Without<S> {
    type Value = Key<S::Value, S>;

    fn deserialize<D: Deserializer<'de>>(self, input: D) -> Result<Self::Value, D::Error> {
        let name = String::deserialize(input)?;
        if self.retired.contains(&name.as_str()) {
            return Ok(Key::Retired { unused_seed: self.inner });
        }
        self.inner.deserialize(name.into_deserializer()).map(Key::Kept)
    }
}
