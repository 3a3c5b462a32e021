//! What the output of any framework comes down to.

use std::collections::BTreeSet;

use super::text::shorten;

/// How the output of one framework is read.
pub(super) struct Format {
    /// An output that has none of these has no results.
    pub(super) words: &'static [&'static str],
    pub(super) read: fn(&[&str]) -> TestResults,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TestResults {
    pub(crate) failed: Vec<FailedTest>,
    /// Those that the output names. Surefire names only classes.
    pub(crate) passed: Vec<String>,
    /// Those that have begun and not ended. Most frameworks say so only when they are verbose, and
    /// some on a last line that has no line feed yet.
    pub(crate) unfinished: Vec<String>,
    pub(crate) skipped: Vec<String>,
    /// Those of the failed tests that are named as passed too.
    pub(crate) retried: BTreeSet<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FailedTest {
    pub(crate) name: String,
    /// The most telling line comes first, as `file:line: text` if the output has the place.
    /// It is empty if the test printed nothing.
    pub(crate) message: Vec<String>,
}

impl TestResults {
    pub(super) fn begin(&mut self, name: &str) {
        self.end(name);
        self.unfinished.push(name.to_owned());
    }

    pub(super) fn end(&mut self, name: &str) {
        self.unfinished.retain(|other| other != name);
    }

    pub(super) fn pass(&mut self, name: &str) {
        self.end(name);
        self.passed.push(name.to_owned());
    }

    pub(super) fn skip(&mut self, name: &str) {
        self.end(name);
        self.skipped.push(name.to_owned());
    }

    /// Frameworks name a failure several times. Its first message that is not empty stays.
    pub(super) fn fail(&mut self, name: &str, message: Vec<String>) {
        self.end(name);
        let message = shorten(message);
        match self.failed.iter_mut().find(|test| test.name == name) {
            Some(test) if test.message.is_empty() => test.message = message,
            Some(_) => {}
            None => self.failed.push(FailedTest { name: name.to_owned(), message }),
        }
    }

    /// Adds another format's results. A repeated test counts once, and as failed if it ever did.
    pub(super) fn append(&mut self, other: TestResults) {
        self.failed.extend(other.failed);
        self.passed.extend(other.passed);
        self.unfinished.extend(other.unfinished);
        self.skipped.extend(other.skipped);
        self.retried.extend(other.retried);
        let mut seen = BTreeSet::from_iter(self.failed.iter().map(|test| test.name.clone()));
        self.retried.extend(self.passed.iter().filter(|name| seen.contains(*name)).cloned());
        self.passed.retain(|name| seen.insert(name.clone()));
    }
}
