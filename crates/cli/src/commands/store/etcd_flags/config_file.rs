//! Reads etcd's YAML config file as leniently as etcd does.
//!
//! Its keys are the flags' names. Those for certificates and sockets have sections of their own.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_base::{Error, files};
use quorate_engine::document::Lookalike;
use serde_json::{Map, Value};

use super::table::{self, Handling};

/// A real file has a few kB.
const MAX_MIB: u64 = 1;
/// The parser's time grows with the square of their nesting.
const MAX_BRACKETS: usize = 1_000;

/// A number for a flag with one of these endings is a duration in nanoseconds.
const DURATION_SUFFIXES: &[&str] = &[
    "-notify-interval",
    "-check-time",
    "-keepalive-interval",
    "-keepalive-timeout",
    "-keepalive-min-time",
];

/// Each section, and the prefix that turns its keys into flags.
const SECTIONS: &[(&str, &str)] = &[
    ("client-transport-security", ""),
    ("peer-transport-security", "peer-"),
    ("socket-options", "socket-"),
    ("discovery-config", "discovery-"),
];

/// The keys, with their section's prefix, whose flags have another name.
const RENAMED_KEYS: &[(&str, &str)] = &[
    ("allowed-cn", "client-cert-allowed-cn"),
    ("allowed-hostname", "client-cert-allowed-hostname"),
    ("crl-file", "client-crl-file"),
    ("peer-allowed-cn", "peer-cert-allowed-cn"),
    ("peer-allowed-hostname", "peer-cert-allowed-hostname"),
    ("experimental-snapshot-catch-up-entries", "snapshot-catchup-entries"),
];

/// The flags that a file stands for.
#[derive(Debug, Default)]
pub(super) struct FileSettings {
    pub(super) given: BTreeMap<String, String>,
    /// One warning for each unknown key, which etcd would ignore.
    pub(super) warnings: Vec<String>,
}

pub(super) fn read(file: &Path) -> Result<FileSettings, Error> {
    let in_file = |what: &String| format!("{}: {what}", file.display());
    let wrong = |what: String| {
        Error::with_remedy(in_file(&what), "write it as etcd's: 'name: value' on each line")
    };
    let text =
        files::read_within(file, MAX_MIB).map_err(|error| Error::unreadable(file, &error))?;
    if text.matches(['[', '{']).count() > MAX_BRACKETS {
        return Err(wrong(format!("it opens more than {MAX_BRACKETS} brackets")));
    }
    // YAML takes these characters for letters, and so would start another server than was meant.
    for (line, number) in text.lines().zip(1..) {
        if let Some(found) = Lookalike::as_syntax(line) {
            return Err(Error::with_remedy(
                format!("{}:{number}: this line has {}", file.display(), found.name()),
                format!("{}; if it is meant, put the value in straight quotes", found.remedy()),
            ));
        }
    }
    let mut settings = FileSettings::default();
    match serde_yaml_ng::from_str(&text).map_err(|error| wrong(error.to_string()))? {
        Value::Object(keys) => settings.add_all("", keys).map_err(wrong)?,
        Value::Null => {}
        _ => return Err(wrong("it names no settings".to_owned())),
    }
    settings.warnings = settings.warnings.iter().map(in_file).collect();
    Ok(settings)
}

impl FileSettings {
    fn add_all(&mut self, prefix: &str, mut keys: Map<String, Value>) -> Result<(), String> {
        // YAML's merge key comes first, so that the mapping's own keys override it.
        if let Some(Value::Object(merged)) = keys.remove("<<") {
            self.add_all(prefix, merged)?;
        }
        let mut sections = Vec::new();
        for (key, value) in keys {
            let key = key.to_ascii_lowercase();
            match (SECTIONS.iter().find(|(section, _)| *section == key), value) {
                (Some((_, prefix)), Value::Object(keys)) => sections.push((prefix, keys)),
                (Some(_), Value::Null) => {}
                (Some(_), value) => return Err(format!("'{key}' is {value}, and not a section")),
                (None, value) => self.add(prefix, &key, &value)?,
            }
        }
        // A section's keys override the same flags at the top level, which etcd does not read.
        sections.into_iter().try_for_each(|(prefix, keys)| self.add_all(prefix, keys))
    }

    fn add(&mut self, prefix: &str, key: &str, value: &Value) -> Result<(), String> {
        let name = format!("{prefix}{}", key.strip_prefix(prefix).unwrap_or(key));
        let renamed = RENAMED_KEYS.iter().find(|(written, _)| *written == name);
        let name = renamed.map_or(name, |(_, flag)| (*flag).to_owned());
        let Some(handling) = Handling::of(&name) else {
            let hint = table::closest(&name).map_or(String::new(), |close| {
                format!("; did you mean '{}'?", close.strip_prefix(prefix).unwrap_or(close))
            });
            self.warnings.push(format!("there is no setting '{key}'{hint}"));
            return Ok(());
        };
        if !value.is_null() {
            let text =
                to_flag_value(&name, handling, value).ok_or(format!("'{key}' is {value}"))?;
            self.given.insert(name, text);
        }
        Ok(())
    }
}

/// Converts a YAML value to the value of a flag.
fn to_flag_value(name: &str, handling: Handling, value: &Value) -> Option<String> {
    Some(match value {
        Value::Bool(is_set) => is_set.to_string(),
        Value::Number(number) => {
            // Templates write large numbers with an exponent.
            let float = number.as_f64().filter(|_| number.is_f64());
            let number = float.map_or_else(|| number.to_string(), |float| float.to_string());
            let is_duration = DURATION_SUFFIXES.iter().any(|ending| name.ends_with(ending));
            if is_duration { number + "ns" } else { number }
        }
        // etcd reads YAML 1.1, which has more words for on and off.
        Value::String(text) if handling.is_switch() => match &text.to_ascii_lowercase()[..] {
            "y" | "yes" | "on" => "true".to_owned(),
            "n" | "no" | "off" => "false".to_owned(),
            _ => text.clone(),
        },
        Value::String(text) => text.clone(),
        Value::Array(items) => {
            // A name with a comma would become two names, each of which is allowed.
            let is_whole = |item: &&str| !(name.ends_with("-allowed-cn") && item.contains(','));
            let items = items.iter().map(|item| item.as_str().filter(is_whole));
            items.collect::<Option<Vec<&str>>>()?.join(",")
        }
        Value::Null | Value::Object(_) => return None,
    })
}
