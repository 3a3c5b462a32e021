//! The cluster file that a test's builder stands for.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::RangeInclusive;

use serde_json::{Value, json};

/// quorate has a lower limit. This one only keeps a mistake from writing thousands of files.
const MAX_NODES: usize = 256;

/// Its values by their dotted keys. With those, TOML needs no headers and no order.
#[derive(Clone, Debug, Default)]
pub(super) struct ClusterFile {
    values: BTreeMap<String, Value>,
    /// The keys that take each value of a range in turn.
    sizes: BTreeMap<String, RangeInclusive<usize>>,
}

impl ClusterFile {
    /// A table adds its fields to those that are there.
    pub(super) fn set(&mut self, key: &str, value: impl Into<Value>) {
        match value.into() {
            Value::Object(fields) if !fields.is_empty() => {
                for (name, field) in fields {
                    self.set(&format!("{key}.{}", key_text(&name)), field);
                }
            }
            value => _ = self.values.insert(key.to_owned(), value),
        }
    }

    pub(super) fn set_sizes(&mut self, key: &str, sizes: RangeInclusive<usize>) {
        self.set(key, *sizes.start());
        self.sizes.remove(key);
        if sizes.start() != sizes.end() {
            self.sizes.insert(key.to_owned(), sizes);
        }
    }

    /// A file for each size of the longest range, with what tells its name from the others.
    pub(super) fn for_each_size(&self) -> Result<Vec<(String, ClusterFile)>, String> {
        if let Some(sizes) = self.sizes.values().find(|it| it.is_empty() || *it.end() > MAX_NODES) {
            return Err(format!(
                "a cluster cannot have {sizes:?} nodes; give a range such as 3..=7"
            ));
        }
        let turns = self.sizes.values().map(|it| it.clone().count()).max().unwrap_or(1);
        let of_turn = |turn| {
            let (mut suffix, mut file) = (String::new(), self.clone());
            for (key, sizes) in &self.sizes {
                let size = sizes.clone().cycle().nth(turn).expect("the range is not empty");
                file.set(key, size);
                suffix += &format!("-{size}");
            }
            (suffix, file)
        };
        Ok((0..turns).map(of_turn).collect())
    }

    pub(super) fn set_default(&mut self, key: &str, value: impl Into<Value>) {
        self.values.entry(key.to_owned()).or_insert(value.into());
    }

    pub(super) fn remove(&mut self, key: &str) {
        self.values.remove(key);
    }

    pub(super) fn push(&mut self, key: &str, item: impl Into<Value>) {
        match self.values.entry(key.to_owned()).or_insert_with(|| json!([])) {
            Value::Array(items) => items.push(item.into()),
            other => *other = json!([item.into()]),
        }
    }

    /// A setting may have added them, as it does for a server that is no closure.
    pub(super) fn has_nodes(&self) -> bool {
        let mut keys = self.values.keys().map(|key| Vec::from_iter(key.split('.')));
        keys.any(|key| match key[..] {
            ["nodes", field, ..] | ["group", _, field, ..] => {
                ["command", "program", "image"].contains(&field)
            }
            _ => false,
        })
    }

    /// False only if the default mixture is off, and nothing else disturbs the nodes.
    pub(super) fn has_faults(&self) -> bool {
        let disturbs = |key: &String| {
            let is_of_faults =
                |name| ["triggered", "actions", "upgrade", "network", "disk"].contains(&name);
            key.starts_with("faults.") || key.split('.').any(is_of_faults)
        };
        !self.values.contains_key("faults") || self.values.keys().any(disturbs)
    }

    pub(super) fn to_toml(&self) -> String {
        let mut text = String::new();
        for (key, value) in &self.values {
            // An empty table only says that it is there, which a key within it does too.
            let prefix = format!("{key}.");
            if !value.is_object() || !self.values.keys().any(|other| other.starts_with(&prefix)) {
                let _ = writeln!(text, "{key} = {}", value_text(value));
            }
        }
        text
    }
}

/// Whether TOML takes it without quotes.
pub(super) fn is_bare_key(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|it| it.is_ascii_alphanumeric() || it == '_' || it == '-')
}

fn key_text(name: &str) -> String {
    if is_bare_key(name) { name.to_owned() } else { json!(name).to_string() }
}

/// TOML reads JSON's strings, numbers and booleans.
fn value_text(value: &Value) -> String {
    match value {
        Value::Array(items) => {
            format!("[{}]", Vec::from_iter(items.iter().map(value_text)).join(", "))
        }
        Value::Object(fields) => {
            let fields =
                fields.iter().map(|(name, it)| format!("{} = {}", key_text(name), value_text(it)));
            format!("{{ {} }}", Vec::from_iter(fields).join(", "))
        }
        other => other.to_string(),
    }
}
