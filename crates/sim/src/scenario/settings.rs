//! Replaces fields of a scenario's file by the settings in a [variant's](Variant) name.

use toml::{Table, Value};

use crate::schedule::Variant;

/// The text of a valid file with the variant's settings.
pub(super) fn apply(text: &str, variant: &Variant<'_>) -> Result<String, String> {
    let mut file: Table = text.parse().map_err(|error: toml::de::Error| error.to_string())?;
    for (path, value) in &variant.settings {
        let mut names = Vec::from_iter(path.split('.'));
        let field = names.pop().expect("a split has one part at least");
        let mut table = &mut file;
        for name in names {
            let inner = table.entry(name).or_insert_with(|| Table::new().into());
            table = inner.as_table_mut().ok_or_else(|| format!("'{name}' is no table"))?;
        }
        let mut value = parse(value);
        // As with `--without`, each further name adds to the others.
        if let Some(earlier) = table.remove(field).filter(|_| *path == "checks.without") {
            value = Value::Array([earlier, value].into_iter().flat_map(items).collect());
        }
        table.insert(field.to_owned(), value);
    }
    Ok(file.to_string())
}

fn items(value: Value) -> Vec<Value> {
    match value {
        Value::Array(items) => items,
        single => vec![single],
    }
}

/// A command line needs no quotes around a text, and no brackets around a list.
fn parse(value: &str) -> Value {
    match value.contains(',') {
        true => Value::Array(value.split(',').map(parse).collect()),
        false => value.parse().unwrap_or_else(|_| value.into()),
    }
}
