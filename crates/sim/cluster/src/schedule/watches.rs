//! The plans of watchers, as entries of a schedule.
//!
//! Each watch is one line of text. `k1..k4 back 12 prev_kv no_put` asks for the changes of these
//! keys from 12 revisions before the newest that the watcher knows of, with the previous values,
//! without puts.

use std::fmt;
use std::str::FromStr;

use quorate_engine::{Nanos, NodeId};
use serde::{Deserialize, Serialize};

use crate::schedule::Key;
use crate::schedule::syntax::serde_as_string;

/// A client that watches keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WatcherPlan {
    /// When the watcher begins.
    #[serde(rename = "begin_at_ns")]
    pub begin_at: Nanos,
    /// The member that the watcher asks first; then it asks the next one, and so on.
    pub member: NodeId,
    /// The watcher's flow-control credit, in bytes.
    pub room: u32,
    /// The watcher returns credit only in pieces of at least this many bytes, as the server does.
    #[serde(default)]
    pub piece: u32,
    /// How long the watcher takes to read a response.
    #[serde(rename = "reading_ns")]
    pub reading: Nanos,
    /// After this time the watcher leaves, and goes on at another member.
    #[serde(rename = "stays_ns")]
    pub stays: Nanos,
    /// The user as which the watcher logs in, if authentication is on: `root` if no user is named.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The watches, all on one stream.
    pub watches: Vec<PlannedWatch>,
}

/// One watch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedWatch {
    /// The watched keys.
    pub keys: WatchedKeys,
    /// Where the watch begins the first time. Later it resumes where it was.
    pub start: WatchStart,
    /// Events come with the previous value of the key.
    pub prev_kv: bool,
    /// Large responses may come in parts.
    pub fragment: bool,
    /// The watch leaves out puts.
    pub no_put: bool,
    /// The watch leaves out deletes.
    pub no_delete: bool,
    /// The watcher cancels this watch as soon as it is created, and keeps the others.
    pub passing: bool,
}

/// The keys of a watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchedKeys {
    /// One key.
    One(Key),
    /// The half-open range between the keys; all keys from the first on if the two are equal.
    Range(Key, Key),
    /// All keys of the workload.
    All,
}

/// Where a watch begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchStart {
    /// With the next change.
    Now,
    /// This many revisions before the newest that the watcher knows of, and not before the first.
    Back(u32),
    /// This many revisions after the newest that the watcher knows of.
    Ahead(u32),
}

impl WatchedKeys {
    /// The keys that the watch names, and whether they are the ends of a range.
    #[doc(hidden)]
    pub fn keys_mut(&mut self) -> (Vec<&mut Key>, bool) {
        match self {
            WatchedKeys::One(key) => (vec![key], false),
            WatchedKeys::Range(from, to) => (vec![from, to], true),
            WatchedKeys::All => (Vec::new(), false),
        }
    }
}

const FLAGS: [&str; 5] = ["prev_kv", "fragment", "no_put", "no_delete", "passing"];

impl fmt::Display for PlannedWatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.keys {
            WatchedKeys::One(key) => write!(f, "{key}")?,
            WatchedKeys::Range(from, to) => write!(f, "{from}..{to}")?,
            WatchedKeys::All => f.write_str("all")?,
        }
        match self.start {
            WatchStart::Now => f.write_str(" now")?,
            WatchStart::Back(revisions) => write!(f, " back {revisions}")?,
            WatchStart::Ahead(revisions) => write!(f, " ahead {revisions}")?,
        }
        let set = [self.prev_kv, self.fragment, self.no_put, self.no_delete, self.passing];
        let mut flags = FLAGS.iter().zip(set).filter(|(_, is_set)| *is_set);
        flags.try_for_each(|(flag, _)| write!(f, " {flag}"))
    }
}

impl FromStr for PlannedWatch {
    type Err = String;

    fn from_str(text: &str) -> Result<PlannedWatch, String> {
        PlannedWatch::parse(text).map_err(|error| error.to_string())
    }
}

impl PlannedWatch {
    fn parse(text: &str) -> Result<PlannedWatch, quorate_base::Error> {
        let wrong = |what: &str| {
            quorate_base::Error::with_remedy(
                format!("'{text}' is not a watch: {what}"),
                "write it like 'k1..k4 back 12 prev_kv no_put', with one key, two of them or 'all', \
                 and 'now', 'back' or 'ahead'",
            )
        };
        let key = |text: &str| {
            let number = text.strip_prefix('k').and_then(|number| number.parse().ok());
            number.map(Key).ok_or_else(|| wrong("a key is 'k' and a number"))
        };
        let mut words = text.split(' ');
        let keys = match words.next().unwrap_or_default() {
            "all" => WatchedKeys::All,
            keys => match keys.split_once("..") {
                Some((from, to)) => WatchedKeys::Range(key(from)?, key(to)?),
                None => WatchedKeys::One(key(keys)?),
            },
        };
        let revisions = |words: &mut std::str::Split<'_, char>| {
            let number = words.next().and_then(|number| number.parse().ok());
            number.ok_or_else(|| wrong("a number of revisions is missing"))
        };
        let start = match words.next() {
            Some("now") => WatchStart::Now,
            Some("back") => WatchStart::Back(revisions(&mut words)?),
            Some("ahead") => WatchStart::Ahead(revisions(&mut words)?),
            _ => return Err(wrong("it does not say where it begins")),
        };
        let mut set = [false; FLAGS.len()];
        for word in words {
            let flag = FLAGS.iter().position(|flag| *flag == word);
            set[flag.ok_or_else(|| wrong(&format!("there is no flag '{word}'")))?] = true;
        }
        let [prev_kv, fragment, no_put, no_delete, passing] = set;
        Ok(PlannedWatch { keys, start, prev_kv, fragment, no_put, no_delete, passing })
    }
}

serde_as_string!(PlannedWatch, PlannedWatch::parse);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_watch_is_read_as_it_was_written() {
        for text in ["k3 now", "k1..k4 back 12 prev_kv no_put", "all ahead 3 fragment passing"] {
            assert_eq!(text.parse::<PlannedWatch>().expect("it is one").to_string(), text);
        }
        for wrong in ["", "k1", "x1 now", "k1 back", "k1 now loudly", "k1..x now"] {
            let error = wrong.parse::<PlannedWatch>().expect_err("it is none");
            assert!(error.contains("write it like"), "{error}");
        }
    }
}
