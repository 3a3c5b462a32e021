//! Marks, which the manual calls coverage points: all that a campaign counts in its runs by name.
//!
//! [`Outcome::marks`](super::Outcome::marks), a [`Tally`](crate::campaign::Tally) and a campaign's
//! file have a text as the key of each mark. Only this module knows how a key is made, and no two
//! marks have the same.

use std::collections::BTreeMap;
use std::fmt;

use super::ANSWERED;

/// Begins the key of a [`MarkKind::Named`] mark whose name alone would be the key of another.
const ESCAPE: &str = "named:";

/// Something that a run can reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mark<'a> {
    /// What reaching it means.
    pub kind: MarkKind,
    /// Any text. It is empty if the kind has only one mark.
    pub name: &'a str,
}

/// What a [`Mark`] counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum MarkKind {
    /// A point that the tested system has named, as in an assertion.
    Named,
    /// An operation was answered.
    Answered,
    /// The command with this path in a test template has succeeded.
    CommandSucceeded,
    /// A check has made this exception.
    Exception,
    /// A transient state has met a kind of input, or a feature.
    Pair,
    /// A failure that the user has set aside. Each run has the mark, if only with a count of 0.
    KnownFailure,
    /// An SDK of Antithesis has reported this error.
    SdkError,
    /// A program has asked for this name or address, which no machine in its reach has.
    UnknownHost,
    /// This system call has failed for lack of a simulation.
    UnsimulatedCall,
    /// It was written from a front end's [findings](super::Findings). Its name is its whole key.
    Finding,
}

/// How a kind makes the key of a name.
#[derive(Clone, Copy)]
enum KeyForm {
    Fixed(&'static str),
    Prefix(&'static str),
    AfterPath(&'static str),
}

/// These are part of the format of campaigns. The first that fits a key tells its kind.
const KEY_FORMS: [(MarkKind, KeyForm); 9] = [
    (MarkKind::Named, KeyForm::Prefix(ESCAPE)),
    (MarkKind::Answered, KeyForm::Fixed(ANSWERED)),
    (MarkKind::Exception, KeyForm::Prefix("exception:")),
    (MarkKind::Pair, KeyForm::Prefix("during:")),
    (MarkKind::KnownFailure, KeyForm::Prefix("known-failure:")),
    (MarkKind::SdkError, KeyForm::Prefix("sdk-error:")),
    (MarkKind::UnknownHost, KeyForm::Prefix("unknown-host:")),
    (MarkKind::UnsimulatedCall, KeyForm::Prefix("unsimulated-call:")),
    (MarkKind::CommandSucceeded, KeyForm::AfterPath(" succeeds")),
];

/// The format reserves these for findings, so that no assertion of a user is counted with one.
const FINDING_KEYS: [KeyForm; 9] = [
    KeyForm::Prefix("test-passed:"),
    KeyForm::Prefix("test-failed:"),
    KeyForm::Prefix("test-simple-schedule:"),
    KeyForm::Prefix("test-margin:"),
    KeyForm::Prefix("restarted-service:"),
    KeyForm::Prefix("unchecked-service:"),
    KeyForm::Fixed("outside-network-wanted"),
    KeyForm::Fixed("unsimulated-call-wanted"),
    KeyForm::Fixed("node-was-a-test"),
];

impl MarkKind {
    /// The kinds whose names a summary lists. A run reaches each of their marks at most once.
    pub const LISTED: [MarkKind; 2] = [MarkKind::UnknownHost, MarkKind::UnsimulatedCall];

    /// The key of the mark with this name.
    #[must_use]
    pub fn key_of(self, name: &str) -> String {
        if Mark::of_key(name) == (Mark { kind: self, name }) {
            return name.to_owned();
        }
        let form = KEY_FORMS.iter().find(|(kind, _)| *kind == self).expect("each kind has a form");
        match form.1 {
            KeyForm::Fixed(key) => key.to_owned(),
            KeyForm::Prefix(prefix) => format!("{prefix}{name}"),
            KeyForm::AfterPath(suffix) => format!("{name}{suffix}"),
        }
    }

    /// Whether its marks only tell in how many runs something has happened. None has to be reached.
    #[must_use]
    pub fn only_counts_runs(self) -> bool {
        matches!(self, MarkKind::KnownFailure | MarkKind::SdkError) || Self::LISTED.contains(&self)
    }
}

impl Mark<'_> {
    /// The mark that has this key.
    #[must_use]
    pub fn of_key(key: &str) -> Mark<'_> {
        if FINDING_KEYS.iter().any(|form| form.name_in(key).is_some()) {
            return Mark { kind: MarkKind::Finding, name: key };
        }
        let mut marks = KEY_FORMS
            .iter()
            .filter_map(|&(kind, form)| Some(Mark { kind, name: form.name_in(key)? }));
        marks.next().unwrap_or(Mark { kind: MarkKind::Named, name: key })
    }

    /// Counts by the words that a summary has for their marks. Two marks can have the same, as the
    /// old and the new key of an assertion do.
    pub fn sum_as_shown(counts: impl Iterator<Item = (Self, u64)>) -> BTreeMap<String, u64> {
        let mut sums = BTreeMap::<String, u64>::new();
        for (mark, count) in counts {
            let sum = sums.entry(mark.to_string()).or_default();
            *sum = sum.saturating_add(count);
        }
        sums
    }
}

impl KeyForm {
    fn name_in(self, key: &str) -> Option<&str> {
        match self {
            KeyForm::Fixed(own) => (key == own).then_some(""),
            KeyForm::Prefix(prefix) => key.strip_prefix(prefix),
            KeyForm::AfterPath(suffix) => key.strip_suffix(suffix).filter(|it| it.contains('/')),
        }
    }
}

/// A mark as a summary shows it.
impl fmt::Display for Mark<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            MarkKind::Named => f.write_str(self.name),
            kind => f.write_str(&kind.key_of(self.name)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_name_of_a_user_is_taken_for_a_mark_of_ours() {
        let named = KEY_FORMS.map(|(kind, _)| (kind, "POST /orders"));
        let findings =
            ["test-passed:a/b succeeds", "node-was-a-test"].map(|key| (MarkKind::Finding, key));
        for (kind, name) in named.into_iter().chain(findings) {
            let ours = kind.key_of(name);
            assert_eq!(Mark::of_key(&ours).kind, kind);
            for name in [&ours, &MarkKind::Named.key_of(&ours)] {
                let key = MarkKind::Named.key_of(name);
                assert_eq!(Mark::of_key(&key), Mark { kind: MarkKind::Named, name });
                assert_eq!(Mark::of_key(&key).to_string(), *name);
            }
        }
    }

    #[test]
    fn marks_with_the_same_words_are_added_up() {
        let counts = ["a/b succeeds", "named:a/b succeeds"].map(|key| (Mark::of_key(key), 1));
        assert_eq!(Mark::sum_as_shown(counts.into_iter())["a/b succeeds"], 2);
    }

    #[test]
    fn an_ordinary_name_is_its_own_key() {
        assert_eq!(MarkKind::Named.key_of("a retry succeeds"), "a retry succeeds");
    }
}
