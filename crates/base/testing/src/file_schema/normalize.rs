//! Adapts a derived schema to TOML, and reads the defaults from its doc comments.

use serde_json::Value;

use super::fields::{
    DEFAULT_IN_WORDS, description, elements, fields, for_each_schema, is_required, remove,
};

/// Prepares a derived schema, with inlined subschemas, for the other functions of this module.
///
/// # Panics
/// If a field has no description, or has a default that it does not state.
#[must_use]
pub fn normalize(mut schema: Value) -> Value {
    for_each_schema(&mut schema, |schema| {
        // Validators do not know formats like `uint32`.
        remove(schema, "format");
        let is_option = remove_null(schema);
        join_lines(schema);
        read_default(schema, is_option);
        assert_documented(schema);
    });
    schema
}

/// TOML has no null: an `Option` is a field that may be left out. Returns whether this is one.
fn remove_null(schema: &mut Value) -> bool {
    if schema["anyOf"][1]["type"] == "null" {
        let mut inner = schema["anyOf"][0].take();
        inner["description"] = schema["description"].take();
        *schema = inner;
        return true;
    }
    let Some(Value::Array(types)) = schema.get_mut("type") else { return false };
    let is_option = types.pop_if(|name| *name == "null").is_some();
    if let [only] = types.as_mut_slice() {
        schema["type"] = only.take();
    }
    is_option
}

/// Undoes the wrapping of a doc comment, but keeps its paragraphs and lists.
fn join_lines(schema: &mut Value) {
    let Some(Value::String(text)) = schema.get_mut("description") else { return };
    let join_item = |item: &str| Vec::from_iter(item.split_whitespace()).join(" ");
    let join =
        |paragraph: &str| Vec::from_iter(paragraph.split("\n- ").map(join_item)).join("\n- ");
    *text = Vec::from_iter(text.split("\n\n").map(join)).join("\n\n");
}

fn read_default(schema: &mut Value, is_option: bool) {
    // A duration serializes as a number, which is not how a file writes it.
    let derived = remove(schema, "default")
        .filter(|value| !value.is_null() && schema.get("pattern").is_none());
    let text = description(schema).to_owned();
    if let Some((meaning, stated)) = text.split_once("\n\nDefault: ") {
        schema["description"] = meaning.into();
        let stated = stated.trim_end_matches('.');
        match serde_json::from_str(stated.trim_matches('`')) {
            Ok(value) => schema["default"] = value,
            Err(_) => schema[DEFAULT_IN_WORDS] = stated.into(),
        }
    } else if let Some(value) = derived.filter(|_| !is_collection(schema)) {
        schema["default"] = value;
    } else if is_option && !is_collection(schema) {
        schema[DEFAULT_IN_WORDS] = "none".into();
    }
}

fn is_collection(schema: &Value) -> bool {
    schema["type"] == "object" || schema["type"] == "array"
}

fn assert_documented(table: &Value) {
    for (name, field) in fields(table) {
        // A field without a comment inherits that of its type, which for a table is no sentence.
        assert!(description(field).ends_with('.'), "`{name}` needs a doc comment: {field}");
        let has_default = field.get("default").or(field.get(DEFAULT_IN_WORDS)).is_some();
        assert!(
            has_default || is_required(table, name) || is_collection(field),
            "the doc comment of `{name}` has to end with a paragraph `Default: …`: {field}"
        );
    }
    for variant in elements(&table["oneOf"]) {
        assert!(!description(variant).is_empty(), "a variant needs a doc comment: {variant}");
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    #[should_panic(expected = "`count` needs a doc comment")]
    fn a_field_without_a_description_is_refused() {
        _ = normalize(json!({ "properties": { "count": { "default": 1 } } }));
    }

    #[test]
    #[should_panic(expected = "has to end with a paragraph")]
    fn a_field_that_hides_its_default_is_refused() {
        _ = normalize(json!({ "properties": { "count": { "description": "How many." } } }));
    }
}
