//! Reads the names of types that are no enums to serde.

use std::fmt;

use serde::de::{self, Deserializer, Visitor};

/// Reads a string, which the caller looks up. Any other value is answered with the `known` names.
#[doc(hidden)]
pub fn read_name<'de, D: Deserializer<'de>>(from: D, known: &[&str]) -> Result<String, D::Error> {
    from.deserialize_str(OneOf(known))
}

pub(super) struct OneOf<'a>(pub(super) &'a [&'a str]);

impl Visitor<'_> for OneOf<'_> {
    type Value = String;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "one of these names: {}", self.0.join(", "))
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<String, E> {
        Ok(name.to_owned())
    }
}
