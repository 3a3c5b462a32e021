//! Renders a schema as Markdown, with a heading, and so an anchor, for each table and field.

use std::fs;

use serde_json::Value;

use super::fields::{
    ALIAS, DEFAULT_IN_WORDS, Nesting, description, elements, fields, is_required, table_in,
};
use crate::{assert_generated, repository};

const MARKER: &str = "<!-- The rest is generated from the doc comments of the fields. \
                      To update it: INSTA_UPDATE=always cargo test --workspace --lib schema_tests -->\n";
/// A longer list of values is left to an editor's completion.
const MAX_LISTED_VALUES: usize = 40;
/// A table with fewer fields fits on a screen, and needs no index.
const MIN_INDEXED_FIELDS: usize = 5;

/// Checks or rewrites what follows the introduction of `docs/reference/NAME.md`, as
/// [`assert_generated`] does.
///
/// # Panics
/// If the page is missing or out of date.
#[track_caller]
pub fn assert_page(name: &str, generated: &str) {
    let path = format!("docs/reference/{name}.md");
    let page = fs::read_to_string(repository().join(&path)).expect("the page exists");
    let introduction = page.split(MARKER).next().unwrap_or_default();
    assert_generated(path, format!("{introduction}{MARKER}{generated}"));
}

/// Renders all fields of a file. The tables in `first` come before the others, in that order.
#[must_use]
pub fn render_file(schema: &Value, first: &[&str]) -> String {
    format!("\n## Top-level fields\n{}", render_table("", schema, first))
}

/// Renders the fields of one table, with `prefix` before each name.
#[must_use]
pub fn render_fields(prefix: &str, table: &Value) -> String {
    render_table(prefix, table, &[])
}

fn render_table(prefix: &str, table: &Value, first: &[&str]) -> String {
    let mut sorted = Vec::from_iter(fields(table));
    sorted.sort_by_key(|(name, field)| {
        let rank = first.iter().position(|other| other == name).unwrap_or(first.len());
        (table_in(field).is_some(), rank, !is_required(table, name))
    });
    let mut links = Vec::new();
    let mut text = String::new();
    for (name, field) in sorted {
        let mut path = format!("{prefix}{name}");
        let Some((nesting, inner)) = table_in(field) else {
            links.push(link(name, &path));
            text += &render_field(&path, field, is_required(table, name));
            continue;
        };
        if let Nesting::Named = nesting {
            path = format!("{path}.{}", field["propertyNames"]["title"].as_str().unwrap_or("NAME"));
        }
        let header = match nesting {
            Nesting::List => format!("[[{path}]]"),
            Nesting::Single | Nesting::Named => format!("[{path}]"),
        };
        links.push(link(&header, &path));
        text += &format!("\n## `{header}`\n\n{}\n", description(field));
        text += &render_fields(&format!("{path}."), inner);
    }
    if links.len() < MIN_INDEXED_FIELDS {
        text
    } else {
        format!("\n{}\n{text}", links.join(" · "))
    }
}

fn link(label: &str, path: &str) -> String {
    format!("[`{label}`](#{})", path.replace('.', "").to_lowercase())
}

fn render_field(path: &str, field: &Value, is_required: bool) -> String {
    let mut facts = vec![format!("**Type:** {}", type_name(field))];
    facts.push(match field.get("default") {
        _ if is_required => "**Required**".to_owned(),
        Some(value) => format!("**Default:** `{}`", literal(value)),
        None => format!("**Default:** {}", field[DEFAULT_IN_WORDS].as_str().unwrap_or("empty")),
    });
    facts.extend(field[ALIAS].as_str().map(|alias| format!("**Alias:** `{alias}`")));
    format!("\n### `{path}`\n\n{}\n\n{}\n{}", facts.join(" · "), description(field), values(field))
}

fn literal(value: &Value) -> String {
    match value {
        Value::Array(all) => format!("[{}]", Vec::from_iter(all.iter().map(literal)).join(", ")),
        _ => value.to_string(),
    }
}

fn type_name(schema: &Value) -> String {
    if let Some(title) = schema["title"].as_str() {
        return title.to_owned();
    }
    if let Some(one) = schema.pointer("/anyOf/0") {
        return format!("{}, or a list of choices", type_name(one));
    }
    match schema["type"].as_str() {
        Some("array") => format!("list of {}", plural_type_name(&schema["items"])),
        Some("object") => format!("table of {}", plural_type_name(&schema["additionalProperties"])),
        Some(name) => name.to_owned(),
        None if schema["oneOf"].is_array() => "string".to_owned(),
        None => panic!("this type needs a title: {schema}"),
    }
}

fn plural_type_name(schema: &Value) -> String {
    let name = type_name(schema);
    match name.split_once(" of ") {
        Some((outer @ ("list" | "table"), inner)) => format!("{outer}s of {inner}"),
        _ => format!("{name}s"),
    }
}

/// Lists the values of an enum, unless the field's description names them all.
fn values(field: &Value) -> String {
    let one = field.pointer("/anyOf/0").or(field.get("items")).unwrap_or(field);
    if let Some(variants) = one["oneOf"].as_array() {
        let item =
            |variant: &Value| format!("- `{}`: {}\n", variant["const"], description(variant));
        return format!("\n{}", String::from_iter(variants.iter().map(item)));
    }
    let names = Vec::from_iter(elements(&one["enum"]).iter().map(|name| format!("`{name}`")));
    if names.len() > MAX_LISTED_VALUES || names.iter().all(|it| description(field).contains(it)) {
        return String::new();
    }
    format!("\nValues: {}.\n", names.join(", "))
}
