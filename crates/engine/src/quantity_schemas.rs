//! The JSON Schemas of quantities, as cluster files and scenarios write them. Each `title` is the
//! name of the type in the reference pages.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

use crate::Nanos;
use crate::quantity::{Bytes, Choices, Ppm, Within};

/// Implements the schemas of a quantity with a unit, and of its ranges.
macro_rules! with_unit {
    ($type:ty, $title:literal, $pattern:literal, $example:literal) => {
        impl JsonSchema for $type {
            fn schema_name() -> Cow<'static, str> {
                $title.into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                string_schema($title, concat!("^", $pattern, "$"), $example)
            }
        }

        range_of!($type);
    };
}

/// Implements the schema of a quantity's ranges.
macro_rules! range_of {
    ($type:ty) => {
        impl JsonSchema for Within<$type> {
            fn schema_name() -> Cow<'static, str> {
                format!("{} or range", <$type>::schema_name()).into()
            }

            fn json_schema(generator: &mut SchemaGenerator) -> Schema {
                range_schema(&Self::schema_name(), <$type>::json_schema(generator))
            }
        }
    };
}

range_of!(Nanos);
with_unit!(Bytes, "size", r"\d+(\.\d+)? *([KMGkmg][Ii]?)?[Bb] *", "64MiB");
with_unit!(Ppm, "share", r"\d+(\.\d+)? *(%|ppm) *", "10%");

fn string_schema(title: &str, pattern: &str, example: &str) -> Schema {
    json_schema!({ "title": title, "type": "string", "pattern": pattern, "examples": [example] })
}

/// Extends the schema of one quantity by an optional upper end.
fn range_schema(title: &str, mut schema: Schema) -> Schema {
    let pattern = schema.get("pattern").and_then(|it| it.as_str()).expect("a quantity has one");
    let one = pattern.trim_start_matches('^').trim_end_matches('$');
    let pattern = format!(r"^{one}(\.\. *{one})?$");
    schema.insert("title".to_owned(), title.into());
    schema.insert("pattern".to_owned(), pattern.into());
    schema
}

impl JsonSchema for Within<u32> {
    fn schema_name() -> Cow<'static, str> {
        "integer or range".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "title": Self::schema_name(),
            "type": ["integer", "string"],
            "minimum": 0,
            "pattern": r"^\d+( *\.\. *\d+)?$",
            "examples": ["1..3"],
        })
    }
}

impl<T: JsonSchema> JsonSchema for Choices<T> {
    fn schema_name() -> Cow<'static, str> {
        format!("choices of {}", T::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let one = generator.subschema_for::<T>();
        json_schema!({ "anyOf": [one, { "type": "array", "items": one, "minItems": 1 }] })
    }
}
