//! Finds the fields and tables of a schema whose subschemas are all inlined.

use serde_json::Value;

/// The key of a default that is given in words.
pub(super) const DEFAULT_IN_WORDS: &str = "x-default";
/// The key of a field's second name.
pub(super) const ALIAS: &str = "x-alias";

/// The fields of a table, in alphabetical order.
pub(super) fn fields(table: &Value) -> impl Iterator<Item = (&String, &Value)> {
    table["properties"].as_object().into_iter().flatten()
}

/// The elements of a list that may be missing.
pub(super) fn elements(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn is_required(table: &Value, name: &str) -> bool {
    elements(&table["required"]).iter().any(|required| required == name)
}

pub(super) fn description(schema: &Value) -> &str {
    schema["description"].as_str().unwrap_or_default()
}

/// How a field holds tables.
#[derive(Clone, Copy)]
pub(super) enum Nesting {
    /// `[field]`
    Single,
    /// `[field.NAME]`
    Named,
    /// `[[field]]`
    List,
}

/// The schema of the tables that a field holds, if it holds any.
pub(super) fn table_in(field: &Value) -> Option<(Nesting, &Value)> {
    let candidates = [
        (Nesting::Single, field),
        (Nesting::Named, &field["additionalProperties"]),
        (Nesting::List, &field["items"]),
    ];
    candidates.into_iter().find(|(_, table)| table["properties"].is_object())
}

/// The field at a path like `nodes.count`. A `*` stands for each entry of a map or a list.
///
/// # Panics
/// If there is no such field.
pub fn field_mut<'a>(schema: &'a mut Value, path: &str) -> &'a mut Value {
    path.split('.').fold(schema, |outer, name| {
        let pointer = match name {
            "*" if outer["type"] == "array" => "/items".to_owned(),
            "*" => "/additionalProperties".to_owned(),
            _ => format!("/properties/{name}"),
        };
        outer.pointer_mut(&pointer).unwrap_or_else(|| panic!("there is no field {path}"))
    })
}

/// Changes a schema and all schemas within it, the inner ones first.
pub fn for_each_schema(schema: &mut Value, change: fn(&mut Value)) {
    let Some(keywords) = schema.as_object_mut() else { return };
    for (keyword, value) in keywords {
        let inner = match (keyword.as_str(), value) {
            ("properties" | "definitions", Value::Object(named)) => named.values_mut().collect(),
            ("anyOf" | "oneOf", Value::Array(listed)) => listed.iter_mut().collect(),
            ("items" | "additionalProperties", single) => vec![single],
            _ => Vec::new(),
        };
        inner.into_iter().for_each(|inner| for_each_schema(inner, change));
    }
    change(schema);
}

pub(super) fn remove(schema: &mut Value, keyword: &str) -> Option<Value> {
    schema.as_object_mut()?.remove(keyword)
}
