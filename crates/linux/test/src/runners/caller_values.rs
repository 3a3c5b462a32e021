//! Keeps the values of the caller's variables out of what is saved, since they may be secrets.
//!
//! A wrapper expands `$TOKEN` before the recorder sees it. So the value is turned back into a
//! reference. That names a copy of the variable, since a wrapper may change or remove the original.
//!
//! A secret from elsewhere, such as a file `.env`, gets a variable too. The test's command sets
//! that, and a repro file has only a reference to the value.

use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use quorate_base::secrets;
use quorate_base::user_text::single_quoted;
use quorate_run_core::front_ends::caller::shell_line;
use quorate_run_core::plan::inherited_variables::InheritedVariables;

use crate::frameworks;

/// Shorter values, such as `true` or `pytest`, occur by chance, and a replay would lose those words.
const MIN_VALUE_BYTES: usize = 8;
const COPY_PREFIX: &str = "QUORATE_CALLER_";
const SECRET_PREFIX: &str = "QUORATE_SECRET_";

pub(super) struct CallerValues {
    values: BTreeMap<String, String>,
    /// The names to which there are references.
    used: RefCell<BTreeSet<String>>,
    /// The values of the variables that stand for other secrets, by their names.
    secrets: RefCell<BTreeMap<String, String>>,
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
        CallerValues { values, used: RefCell::default(), secrets: RefCell::default() }
    }

    /// A text as one word for a shell in `directory`.
    pub(super) fn word(&self, text: &str, directory: &Path) -> String {
        let found = self.values.iter().filter_map(|(name, value)| {
            let parts = text.split_once(value.as_str())?;
            (!is_in_path(value, text, directory)).then_some((Reverse(value.len()), name, parts))
        });
        let Some((_, name, (before, after))) = found.min() else {
            return self.word_without_secrets(text);
        };
        self.used.borrow_mut().insert(name.clone());
        let [before, after] = [before, after].map(|part| self.word(part, directory));
        format!("{before}\"${COPY_PREFIX}{name}\"{after}")
    }

    fn word_without_secrets(&self, text: &str) -> String {
        let known = secrets::known();
        let Some(range) = known.find(text.as_bytes()).into_iter().next() else {
            return shell_line(&[text.to_owned()]);
        };
        let secret = &text[range.clone()];
        // The name goes into a script that is named by its contents, so it must not depend on the
        // order in which a runner has started its programs.
        let name = format!("{SECRET_PREFIX}{:08x}", crc32c::crc32c(known.mask(secret).as_bytes()));
        self.secrets.borrow_mut().insert(name.clone(), secret.to_owned());
        let before = shell_line(&[text[..range.start].to_owned()]);
        format!("{before}\"${name}\"{}", self.word_without_secrets(&text[range.end..]))
    }

    /// The beginning of a line for the shell, which makes the copies for all words so far.
    pub(super) fn setup(&self) -> String {
        let copy = |name: &String| format!("export {COPY_PREFIX}{name}=\"${name}\"; ");
        let set =
            |(name, value): (&String, &String)| format!("export {name}={}; ", single_quoted(value));
        String::from_iter(
            self.used.borrow().iter().map(copy).chain(self.secrets.borrow().iter().map(set)),
        )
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
