//! Writes a schema with standard keywords only, and with descriptions that suit a tooltip.

use serde_json::{Value, json};

use super::fields::{
    ALIAS, DEFAULT_IN_WORDS, description, fields, for_each_schema, is_required, remove,
};
use crate::assert_generated;

/// Checks or rewrites `docs/schemas/NAME.json`, as [`assert_generated`] does.
#[track_caller]
pub fn assert_schema_file(name: &str, title: &str, mut schema: Value) {
    for_each_schema(&mut schema, write_tooltip);
    for_each_schema(&mut schema, add_aliases);
    // Editors support this draft best.
    schema["$schema"] = "http://json-schema.org/draft-07/schema#".into();
    schema["title"] = title.into();
    assert_generated(format!("docs/schemas/{name}.json"), format!("{schema:#}\n"));
}

fn write_tooltip(schema: &mut Value) {
    let mut text = without_links(description(schema));
    if let Some(Value::String(words)) = remove(schema, DEFAULT_IN_WORDS) {
        text += &format!("\n\nDefault: {words}.");
    } else if let Some(value) = schema.get("default") {
        text += &format!("\n\nDefault: `{value}`.");
    }
    if !text.is_empty() {
        schema["description"] = text.into();
    }
}

/// The links are relative to the manual, which an editor cannot find.
fn without_links(text: &str) -> String {
    let Some((start, end)) = text.split_once("](") else { return text.to_owned() };
    let (before, label) = start.rsplit_once('[').expect("a link has a label");
    let (_, after) = end.split_once(')').expect("a link has a target");
    format!("{before}{label}{}", without_links(after))
}

fn add_aliases(table: &mut Value) {
    for name in Vec::from_iter(fields(table).map(|(name, _)| name.clone())) {
        let field = &mut table["properties"][&name];
        let Some(Value::String(alias)) = remove(field, ALIAS) else { continue };
        table["properties"][&alias] = field.clone();
        if is_required(table, &name) {
            table["required"].as_array_mut().expect("it is a list").retain(|other| *other != name);
            table["oneOf"] = json!([{ "required": [name] }, { "required": [alias] }]);
        }
    }
}
