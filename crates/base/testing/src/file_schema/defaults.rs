//! Checks the defaults that a schema states against the code that reads the file.

use serde_json::{Value, json};

use super::fields::{Nesting, fields, is_required, table_in};

/// Checks that writing out a field's default has the same effect as leaving the field out, and
/// returns the number of defaults. `read` gets a file with nothing else but the required fields, and
/// returns what that means.
///
/// # Panics
/// If a default is wrong.
pub fn assert_defaults<T: PartialEq>(schema: &Value, read: impl Fn(Value) -> T) -> usize {
    let pairs = pairs(schema);
    for [implicit, explicit] in &pairs {
        let is_same = read(implicit.clone()) == read(explicit.clone());
        assert!(is_same, "a documented default is wrong: {explicit} differs from {implicit}");
    }
    pairs.len()
}

/// For each default within a table: the table without it, and with it.
fn pairs(table: &Value) -> Vec<[Value; 2]> {
    let required = fields(table).filter(|(name, _)| is_required(table, name));
    let minimal = Value::from_iter(required.map(|(name, field)| (name, example(field))));
    let mut all = Vec::new();
    for (name, field) in fields(table) {
        let with = |value: Value| {
            let mut table = minimal.clone();
            table[name] = value;
            table
        };
        if let Some((nesting, inner)) = table_in(field) {
            let nest = |inner: Value| match nesting {
                Nesting::Single => with(inner),
                Nesting::Named => with(json!({ "example": inner })),
                Nesting::List => with(json!([inner])),
            };
            all.extend(pairs(inner).into_iter().map(|pair| pair.map(nest)));
        } else if let Some(default) = field.get("default") {
            all.push([minimal.clone(), with(default.clone())]);
        }
    }
    all
}

fn example(field: &Value) -> Value {
    let field = field.pointer("/anyOf/0").unwrap_or(field);
    let found =
        ["/examples/0", "/enum/0", "/oneOf/0/const"].iter().find_map(|at| field.pointer(at));
    found.cloned().unwrap_or_else(|| "example".into())
}

#[test]
#[should_panic(expected = "a documented default is wrong")]
fn a_wrong_default_is_noticed() {
    let nodes = json!({ "properties": { "count": { "default": 3 } } });
    let schema = json!({ "properties": { "nodes": nodes } });
    assert_defaults(&schema, |file| file["nodes"]["count"].as_u64().unwrap_or(1));
}
