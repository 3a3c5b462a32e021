//! The variables that a test takes from whoever runs it. Environments hold secrets, so a plan has
//! only their names, and a replay takes the values from its own caller.
//!
//! Linux puts the environment on the stack, so its size moves every address there. To let a run
//! repeat in another terminal, each gets as many variables and as many bytes as the first had.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// A shell changes these from one command to the next, and the test's own shell sets them anew.
const SET_BY_SHELL: [&str; 4] = ["_", "OLDPWD", "PWD", "SHLVL"];
const PADDING: &str = "QUORATE_PADDING";
/// The size is a multiple of this, and leaves at least as much for values that grow.
const SPARE_BYTES: usize = 2048;
/// Linux refuses a variable of 128 KiB.
const MAX_PADDING_BYTES: usize = 100_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct InheritedVariables {
    pub names: BTreeSet<String>,
    /// The size to which names and values are padded.
    bytes: usize,
    /// In an archive: those that stay unset, and those that have these values, for every caller.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    unset: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    values: BTreeMap<String, String>,
}

impl InheritedVariables {
    /// Those of this process that are text, except for the ones that the plan sets itself.
    pub fn of_caller(own: &BTreeMap<String, String>) -> InheritedVariables {
        let variables = std::env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()))
            .filter(|(name, _)| !is_set_by_shell(name) && !own.contains_key(name))
            // The machine has an empty `/tmp`, while the files in the caller's folder come and go.
            .filter(|(name, _)| name != "TMPDIR");
        InheritedVariables::of(variables.collect())
    }

    fn of(variables: BTreeMap<String, String>) -> InheritedVariables {
        let bytes = (bytes_of(&variables) + SPARE_BYTES).next_multiple_of(SPARE_BYTES);
        InheritedVariables {
            names: variables.into_keys().collect(),
            bytes,
            unset: BTreeSet::new(),
            values: BTreeMap::new(),
        }
    }

    /// Makes a variable the same for every caller.
    pub(crate) fn fix(&mut self, name: &str, value: Option<String>) {
        match value {
            Some(value) => _ = self.values.insert(name.to_owned(), value),
            None => _ = self.unset.insert(name.to_owned()),
        }
    }

    /// Those that are not [fixed](InheritedVariables::fix).
    pub(crate) fn open_names(&self) -> impl Iterator<Item = &String> {
        self.names.iter().filter(|it| !self.values.contains_key(*it) && !self.unset.contains(*it))
    }

    /// The variables for a run. An empty one of another name stands in for each that has no value.
    pub(crate) fn with_values(
        &self,
        value_of: impl Fn(&str) -> Option<String>,
    ) -> BTreeMap<String, String> {
        let value_of = |name: &str| {
            let fixed = self.values.get(name).cloned();
            fixed.or_else(|| value_of(name)).filter(|_| !self.unset.contains(name))
        };
        let variable = |name: &String| match value_of(name) {
            Some(value) => (name.clone(), value),
            None => (format!("UNSET_{name}"), String::new()),
        };
        let mut variables = BTreeMap::from_iter(self.names.iter().map(variable));
        let missing_bytes = self.bytes.saturating_sub(bytes_of(&variables));
        variables.insert(PADDING.to_owned(), "x".repeat(missing_bytes.min(MAX_PADDING_BYTES)));
        variables
    }
}

pub fn is_set_by_shell(name: &str) -> bool {
    SET_BY_SHELL.contains(&name)
}

fn bytes_of(variables: &BTreeMap<String, String>) -> usize {
    variables.iter().map(|(name, value)| name.len() + value.len()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_caller_gives_its_own_values_in_an_environment_of_the_same_size() {
        let first = [("TERM", "vt100"), ("TOKEN", "secret")];
        let first = BTreeMap::from(first.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let inherited = InheritedVariables::of(first.clone());
        let then = inherited.with_values(|name| first.get(name).cloned());
        let now = inherited.with_values(|name| (name != "TOKEN").then(|| "xterm-color".to_owned()));
        assert_eq!(now["TERM"], "xterm-color");
        assert_eq!(now.get("TOKEN"), None);
        assert_eq!(now.len(), then.len());
        assert_eq!(bytes_of(&now), bytes_of(&then));
    }
}
