//! Keeps the values of the caller's variables out of what is saved, since they may be secrets.
//!
//! A wrapper expands `$TOKEN` before the recorder sees it. So the value is turned back into a
//! reference. That names a copy of the variable, since a wrapper may change or remove the original.

use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use quorate_run_core::front_ends::caller::shell_line;
use quorate_run_core::plan::inherited_variables::InheritedVariables;

use crate::frameworks;

/// Shorter values, such as `true` or `pytest`, occur by chance, and a replay would lose those words.
const MIN_VALUE_BYTES: usize = 8;
const COPY_PREFIX: &str = "QUORATE_CALLER_";

pub(super) struct CallerValues {
    values: BTreeMap<String, String>,
    /// The names to which there are references.
    used: RefCell<BTreeSet<String>>,
}

impl CallerValues {
    /// The user's own `words` and `environment` are saved anyway.
    pub(super) fn new(words: &[String], environment: &BTreeMap<String, String>) -> CallerValues {
        let adapters = frameworks::adapters();
        let mut values = BTreeMap::new();
        for name in InheritedVariables::of_caller(environment).names {
            let value = std::env::var(&name).unwrap_or_default();
            let may_be_secret = value.len() >= MIN_VALUE_BYTES
                && !Path::new(&value).exists()
                && !words.iter().any(|word| word.contains(value.as_str()));
            let is_same_in_runs = adapters.iter().all(|it| it.suffix_of(&name).is_none());
            if may_be_secret && is_same_in_runs && is_shell_name(&name) {
                values.insert(name, value);
            }
        }
        CallerValues { values, used: RefCell::default() }
    }

    /// A text as one word for a shell in `directory`.
    pub(super) fn word(&self, text: &str, directory: &Path) -> String {
        let found = self.values.iter().filter_map(|(name, value)| {
            let parts = text.split_once(value.as_str())?;
            (!is_in_path(value, text, directory)).then_some((Reverse(value.len()), name, parts))
        });
        let Some((_, name, (before, after))) = found.min() else {
            return shell_line(&[text.to_owned()]);
        };
        self.used.borrow_mut().insert(name.clone());
        let [before, after] = [before, after].map(|part| self.word(part, directory));
        format!("{before}\"${COPY_PREFIX}{name}\"{after}")
    }

    /// The beginning of a line for the shell, which makes the copies for all words so far.
    pub(super) fn setup(&self) -> String {
        let copy = |name: &String| format!("export {COPY_PREFIX}{name}=\"${name}\"; ");
        String::from_iter(self.used.borrow().iter().map(copy))
    }
}

/// A path may have the name of the user or the project, and has to stay the same for every caller.
fn is_in_path(value: &str, text: &str, directory: &Path) -> bool {
    let parts = text.split([' ', ':', ';', '=', '\'']);
    let mut paths = parts.flat_map(|part| Path::new(part).ancestors());
    paths.any(|path| path.to_string_lossy().contains(value) && directory.join(path).exists())
}

pub(super) fn is_shell_name(name: &str) -> bool {
    !name.starts_with(|it: char| it.is_ascii_digit())
        && name.chars().all(|it| it.is_ascii_alphanumeric() || it == '_')
}
