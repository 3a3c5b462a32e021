//! The secrets that this process knows, and how they are kept out of all that it saves or prints.
//!
//! It knows those of its environment from the start, and a front end [adds](learn) those of its
//! user's files. [`mask`] replaces each by a *reference* such as `[secret:API_KEY]`, which needs no
//! escape in JSON, TOML or XML. A reference also says how the value was spelled, as in
//! `[secret:API_KEY:url]`, so [`reveal`] gives the very text back to whoever has the value.
//!
//! The list belongs to the process, like the environment that it comes from. So no writer can be
//! handed an empty one.
//!
//! | module | owns |
//! | --- | --- |
//! | `recognition` | which names and values are those of secrets |
//! | `spellings` | the escapes and encodings in which a value may appear |
//! | `search` | finds the spellings in a text, also if they were cut short |

mod recognition;
mod search;
mod spellings;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, OnceLock, PoisonError};

pub use self::recognition::{assignments, is_plain_word, is_secret, is_secret_by_name};
use self::search::{Index, Occurrence};

const OPENING: &str = "[secret:";

static KNOWN: LazyLock<Mutex<Arc<Secrets>>> =
    LazyLock::new(|| Mutex::new(Arc::new(Secrets::of_environment())));

/// Variables and other named values, of which some are secrets.
#[derive(Default)]
pub struct Secrets {
    /// If two have the same text, a reference names the first.
    values: Vec<Value>,
    /// The files that have secrets, each with the way to read it.
    files: BTreeMap<String, String>,
    for_texts: OnceLock<Index>,
    for_plans: OnceLock<Index>,
    list: OnceLock<Vec<(String, String, bool)>>,
}

#[derive(Clone, PartialEq, Eq)]
struct Value {
    /// `NAME`, or `NAME@FILE`.
    label: String,
    text: String,
    is_secret: bool,
    in_plans: InPlans,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum InPlans {
    /// A plan has a reference to it if it is a secret.
    AsElsewhere,
    ByName,
    ByValue,
}

/// What is known now.
pub fn known() -> Arc<Secrets> {
    Arc::clone(&lock())
}

/// Adds to what this process knows.
pub fn learn(change: impl FnOnce(&mut Secrets)) {
    let mut known = lock();
    let mut changed = known.copy();
    change(&mut changed);
    // The indexes are costly, so they stay if they can.
    if changed.values != known.values || changed.files != known.files {
        *known = Arc::new(changed);
    }
}

fn lock() -> MutexGuard<'static, Arc<Secrets>> {
    KNOWN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The text with a reference in place of each known secret.
pub fn mask(text: &str) -> Cow<'_, str> {
    known().mask(text)
}

/// Undoes [`mask`] for the references whose values are known.
pub fn reveal(text: &str) -> Cow<'_, str> {
    known().reveal(text)
}

impl Secrets {
    fn of_environment() -> Secrets {
        let mut secrets = Secrets::default();
        for (name, text) in std::env::vars_os() {
            if let (Some(name), Some(text)) = (name.to_str(), text.to_str()) {
                secrets.add(name, None, text, is_secret(name, text));
            }
        }
        secrets
    }

    /// The same values, to which others can be added.
    #[must_use]
    pub fn copy(&self) -> Secrets {
        Secrets { values: self.values.clone(), files: self.files.clone(), ..Secrets::default() }
    }

    /// Adds a value. One that is no secret may still have one in it, such as the password of a URL.
    pub fn add(&mut self, name: &str, file: Option<&str>, text: &str, is_secret: bool) {
        let plain = |text: &str, others: &str| {
            text.replace(|it: char| !it.is_ascii_alphanumeric() && !others.contains(it), "_")
        };
        let name = plain(name, "");
        let place = file.map(|file| format!("@{}", plain(file, "./-"))).unwrap_or_default();
        let mut label = format!("{name}{place}");
        let mut number = 1;
        while let Some(other) = self.values.iter_mut().find(|it| it.label == label) {
            if other.text == text {
                other.is_secret |= is_secret;
                return;
            }
            number += 1;
            label = format!("{name}_{number}{place}");
        }
        // A file is more likely than a variable to be there for a replay.
        let of_files = self.values.iter().take_while(|it| it.label.contains('@')).count();
        let at = if file.is_some() { of_files } else { self.values.len() };
        let in_plans = InPlans::AsElsewhere;
        self.values.insert(at, Value { label, text: text.to_owned(), is_secret, in_plans });
    }

    /// Adds a secret that a program is given. If it is a variable's, that stays its source.
    pub fn add_given(&mut self, name: &str, text: &str) {
        if !recognition::is_distinct(text) {
            return;
        }
        let mut same = Vec::from_iter(self.values.iter_mut().filter(|it| it.text == text));
        same.iter_mut().for_each(|it| it.is_secret = true);
        if same.is_empty() && self.copy().mask(text) == text {
            self.add(name, None, text, true);
        }
    }

    /// Adds a variable that a program is given, if it has a secret. Its looks do not count: a tool
    /// may have made it up, and then nobody could give it to a replay.
    pub fn add_variable_of_program(&mut self, name: &str, text: &str) {
        if is_secret_by_name(name, text) {
            self.add_given(name, text);
        } else if !assignments(text).is_empty() && self.copy().mask(text) == text {
            self.add(name, None, text, false);
        }
    }

    /// Notes how a file is read, so that a replay can read it again.
    pub fn add_file(&mut self, file: &str, kind: &str) {
        self.files.insert(file.to_owned(), kind.to_owned());
    }

    /// The files that have been [noted](Secrets::add_file).
    pub fn files(&self) -> &BTreeMap<String, String> {
        &self.files
    }

    /// Has plans refer to the variables that `is_chosen` accepts by their labels, even if they do not
    /// look like secrets. Only common words, numbers and paths stay as they are.
    pub fn refer_in_plans(&mut self, is_chosen: impl Fn(&str) -> bool) {
        for value in self.values.iter_mut().filter(|it| is_chosen(&it.label)) {
            if recognition::may_be_secret(variable_of(&value.label), &value.text) {
                value.in_plans = InPlans::ByName;
            }
        }
    }

    /// Lets plans, and nothing else, have a value that the user has asked to store.
    pub fn store_in_plans(&mut self, text: &str) {
        let same = self.values.iter_mut().filter(|it| it.text == text);
        same.for_each(|it| it.in_plans = InPlans::ByValue);
    }

    /// The values that are secrets or have some in them, each with its label and with which of the
    /// two it is.
    pub fn list(&self) -> &[(String, String, bool)] {
        let has_secret =
            |it: &&Value| !recognition::secret_parts(&it.text, it.is_secret).is_empty();
        let entry = |it: &Value| (it.label.clone(), it.text.clone(), it.is_secret);
        self.list.get_or_init(|| self.values.iter().filter(has_secret).map(entry).collect())
    }

    /// Whether all of a label's value is a secret.
    pub fn is_hidden(&self, label: &str) -> bool {
        self.values.iter().any(|it| it.label == label && it.is_secret)
    }

    /// Treats a value that a repro file refers to as its campaign did, whatever it looks like.
    pub fn restore(&mut self, label: &str, is_hidden: bool) {
        self.refer_in_plans(|other| variable_of(other) == variable_of(label));
        if let Some(text) = self.value(label).filter(|_| is_hidden).map(str::to_owned) {
            self.add_given(label, &text);
        }
    }

    /// Where the text has secrets.
    pub fn find(&self, text: &[u8]) -> Vec<Range<usize>> {
        self.found_in(text).into_iter().map(|it| it.range).collect()
    }

    fn found_in(&self, text: &[u8]) -> Vec<Occurrence> {
        let secrets = self.values.iter().map(|it| (it, it.is_secret));
        self.for_texts.get_or_init(|| Index::of(secrets)).find(text)
    }

    /// See [`mask`].
    pub fn mask<'a>(&self, text: &'a str) -> Cow<'a, str> {
        replaced(text, self.found_in(text.as_bytes()))
    }

    /// The same for contents that need not be text.
    pub fn mask_bytes<'a>(&self, bytes: &'a [u8]) -> Cow<'a, [u8]> {
        spliced(bytes, self.found_in(bytes))
    }

    /// The same for a string of a plan.
    pub fn mask_in_plan<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let values = self.values.iter().filter(|it| it.in_plans != InPlans::ByValue);
        let secrets = values.map(|it| (it, it.is_secret || it.in_plans == InPlans::ByName));
        let mut found = self.for_plans.get_or_init(|| Index::of(secrets)).find(text.as_bytes());
        // Nothing in a plan is cut short, so these are the user's own words.
        found.retain(|it| it.is_whole);
        replaced(text, found)
    }

    /// The text with `filler` in place of each secret, for a text that is changed further.
    pub fn hide<'a>(&self, text: &'a str, filler: &str) -> Cow<'a, str> {
        let mut found = self.found_in(text.as_bytes());
        found.iter_mut().for_each(|it| filler.clone_into(&mut it.replacement));
        replaced(text, found)
    }

    /// See [`reveal`].
    pub fn reveal<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let found = references(text).filter_map(|(range, reference)| {
            let mut steps = reference.split(':');
            let value = self.value(steps.next()?)?.to_owned();
            let replacement = steps.try_fold(value, |text, step| spellings::apply(step, &text))?;
            Some(Occurrence { range, replacement, is_whole: true })
        });
        replaced(text, found.collect())
    }

    /// The value of a label. If its file lacks it, the variable of its name stands in.
    pub fn value(&self, label: &str) -> Option<&str> {
        let of =
            |label: &str| self.values.iter().find(|it| it.label == label && !it.text.is_empty());
        let name = variable_of(label);
        let of_any_file = || self.values.iter().find(|it| variable_of(&it.label) == name);
        let value =
            of(label).or_else(|| of(name)).or_else(|| of_any_file().filter(|_| label == name));
        value.map(|it| it.text.as_str()).filter(|text| !text.is_empty())
    }
}

/// The labels to which a text refers.
pub fn labels_in(text: &str) -> BTreeSet<&str> {
    references(text).filter_map(|(_, reference)| reference.split(':').next()).collect()
}

/// The variable that can give the value of a label.
pub fn variable_of(label: &str) -> &str {
    label.split_once('@').map_or(label, |(name, _)| name)
}

/// Each reference, with what stands between its opening and its end.
fn references(text: &str) -> impl Iterator<Item = (Range<usize>, &str)> {
    text.match_indices(OPENING).filter_map(|(start, _)| {
        let end = start + reference_len(&text.as_bytes()[start..])?;
        Some((start..end, &text[start + OPENING.len()..end - 1]))
    })
}

/// The length of the reference with which a text begins.
fn reference_len(text: &[u8]) -> Option<usize> {
    let rest = text.strip_prefix(OPENING.as_bytes())?;
    let end = rest.iter().position(|it| !it.is_ascii_alphanumeric() && !b"_@./-:".contains(it))?;
    (end > 0 && rest[end] == b']').then_some(OPENING.len() + end + 1)
}

fn replaced(text: &str, found: Vec<Occurrence>) -> Cow<'_, str> {
    match spliced(text.as_bytes(), found) {
        Cow::Borrowed(_) => Cow::Borrowed(text),
        Cow::Owned(bytes) => Cow::Owned(String::from_utf8_lossy(&bytes).into_owned()),
    }
}

fn spliced(text: &[u8], found: Vec<Occurrence>) -> Cow<'_, [u8]> {
    if found.is_empty() {
        return Cow::Borrowed(text);
    }
    let mut result = Vec::with_capacity(text.len());
    let mut copied = 0;
    for Occurrence { range, replacement, .. } in found {
        result.extend_from_slice(&text[copied..range.start]);
        result.extend_from_slice(replacement.as_bytes());
        copied = range.end;
    }
    result.extend_from_slice(&text[copied..]);
    Cow::Owned(result)
}
