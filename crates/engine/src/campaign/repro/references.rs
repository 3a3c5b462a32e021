//! Keeps the values of secrets out of a repro file, and puts them back for a replay.
//!
//! This works on each string by itself, since TOML has four ways to write one. The rest of the file
//! stays as it is.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use quorate_base::secrets::{self, labels_in, variable_of};
use serde::{Deserialize, Serialize};
use toml::de::{DeTable, DeValue};

/// The table `[secrets]`. A file without it has no references, whatever its strings look like.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct SecretSources {
    /// The labels of the values that the schedule needs.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    needed: BTreeSet<String>,
    /// Those of them that are not hidden in other texts.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    visible: BTreeSet<String>,
    /// The files from which the campaign knew secrets, each with the way to read it.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) files: BTreeMap<String, String>,
}

impl SecretSources {
    /// Keeps the values out of what a replay saves in turn.
    pub(super) fn restore(&self) {
        secrets::learn(|known| {
            self.needed.iter().for_each(|it| known.restore(it, !self.visible.contains(it)));
        });
    }

    /// What is wrong and its remedy, if a value is not known.
    pub(super) fn lack(&self) -> Option<(String, String)> {
        let known = secrets::known();
        let missing = Vec::from_iter(self.needed.iter().filter(|it| known.value(it).is_none()));
        let names = Vec::from_iter(missing.iter().map(|it| variable_of(it))).join(", ");
        let files = missing.iter().filter_map(|it| Some(it.split_once('@')?.1));
        let files = Vec::from_iter(BTreeSet::from_iter(files)).join(", ");
        let or_files = if files.is_empty() { files } else { format!(", or bring back {files}") };
        let what = format!("the run needs the value of {names}, which a repro file does not hold");
        let remedy = format!("set {names} in the environment{or_files}");
        (!missing.is_empty()).then_some((what, remedy))
    }
}

/// The text of a repro file with references in place of secrets, and with their sources.
pub(super) fn with_references(text: &str) -> String {
    let known = secrets::known();
    let mut sources = SecretSources { files: known.files().clone(), ..SecretSources::default() };
    let mut has_references = false;
    let masked = with_strings(text, &mut |table, string| {
        let masked =
            if table == "schedule" { known.mask_in_plan(string) } else { known.mask(string) };
        has_references |= masked != string;
        if table == "schedule" {
            let added = &labels_in(&masked) - &labels_in(string);
            sources.needed.extend(added.into_iter().map(str::to_owned));
        }
        masked
    });
    if !has_references && sources.files.is_empty() {
        return masked;
    }
    sources.visible = sources.needed.iter().filter(|it| !known.is_hidden(it)).cloned().collect();
    let table = BTreeMap::from([("secrets", sources)]);
    let table = toml::to_string(&table).expect("names fit into a TOML document");
    format!("{masked}\n# A replay takes these from its environment, and from the files.\n{table}")
}

/// Undoes [`with_references`].
pub(super) fn with_values(text: &str) -> String {
    let known = secrets::known();
    with_strings(text, &mut |_, string| known.reveal(string))
}

/// Gets the name of the outermost table, and a string in it.
type Change<'c> = dyn for<'a> FnMut(&str, &'a str) -> Cow<'a, str> + 'c;

fn with_strings(text: &str, change: &mut Change<'_>) -> String {
    let document = DeTable::parse(text).expect("the text has been written or read as TOML");
    let mut changed = Vec::new();
    for (table, value) in document.get_ref() {
        visit(value, &mut |span, string| {
            if let Cow::Owned(new) = change(table.get_ref(), string) {
                changed.push((span, toml::Value::String(new).to_string()));
            }
        });
    }
    changed.sort_by_key(|(span, _)| span.start);
    let mut text = text.to_owned();
    changed.into_iter().rev().for_each(|(span, new)| text.replace_range(span, &new));
    text
}

fn visit(value: &toml::Spanned<DeValue<'_>>, on_string: &mut dyn FnMut(Range<usize>, &str)) {
    match value.get_ref() {
        DeValue::String(string) => on_string(value.span(), string),
        DeValue::Array(items) => items.iter().for_each(|item| visit(item, on_string)),
        DeValue::Table(table) => table.values().for_each(|item| visit(item, on_string)),
        _ => {}
    }
}
