//! Tells the failures of one test apart by the line at which it has failed.

use std::fmt;
use std::path::Path;

use quorate_engine::campaign::{Case, Finding, Signature};

use super::early_exit::{TEST_FAILED, TEST_HANGS};

/// It stands between the test and the place in a signature, and so in the name of a known failure.
const SEPARATOR: &str = " @ ";

/// A test, and where it has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Assertion<'a> {
    /// The test's name.
    pub test: &'a str,
    /// The file as the framework names it, and the line. A hang has none.
    pub place: Option<(&'a str, usize)>,
}

impl<'a> Assertion<'a> {
    /// `None` if the command's output names no test.
    #[must_use]
    pub fn of_finding(finding: &'a Finding) -> Option<Assertion<'a>> {
        Assertion::of_case(&finding.violation, finding.case()?)
    }

    /// The same for one run.
    #[must_use]
    pub fn of_signature(signature: &'a Signature) -> Option<Assertion<'a>> {
        let Case::Assertion(case) = &signature.case else { return None };
        Assertion::of_case(&signature.violation, case)
    }

    /// Reads the name of a known failure: `TEST`, or `TEST @ FILE:LINE`.
    #[must_use]
    pub fn of_name(name: &'a str) -> Assertion<'a> {
        let parts = name.rsplit_once(SEPARATOR).map(|(test, place)| (test, parse_place(place)));
        let (test, place) = parts.filter(|(_, place)| place.is_some()).unwrap_or((name, None));
        Assertion { test, place }
    }

    /// Whether this name stands for a failure, whose file may have a longer path.
    pub fn includes(self, failed: Assertion<'_>) -> bool {
        self.test == failed.test
            && self.place.is_none_or(|(file, line)| {
                failed.place.is_some_and(|(path, at)| at == line && Path::new(path).ends_with(file))
            })
    }

    /// A framework's message begins with the place, if it has one.
    pub fn of_message(test: &'a str, first_line: &'a str) -> Assertion<'a> {
        Assertion { test, place: first_line.split(": ").next().and_then(parse_place) }
    }

    pub(super) fn of_case(violation: &str, case: &'a str) -> Option<Assertion<'a>> {
        [TEST_FAILED, TEST_HANGS].contains(&violation).then(|| Assertion::of_name(case))
    }
}

impl fmt::Display for Assertion<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.place {
            Some((file, line)) => write!(f, "{}{SEPARATOR}{file}:{line}", self.test),
            None => f.write_str(self.test),
        }
    }
}

/// Reads `file:line`, which a column may follow. An address with its port is no place.
fn parse_place(text: &str) -> Option<(&str, usize)> {
    let mut parts = text.trim_start_matches("file://").split(':');
    let file = parts.next().filter(|it| !it.contains(' '))?;
    let (_, extension) = file.rsplit_once('.')?;
    let line = parts.next()?.parse().ok()?;
    extension.starts_with(char::is_alphabetic).then_some((file, line))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_has_the_place_only_if_the_message_begins_with_one() {
        for (message, expected) in [
            ("src/lib.rs:17:5: sold twice", "a @ b @ src/lib.rs:17"),
            ("a_test.go:9", "a @ b @ a_test.go:9"),
            ("127.0.0.1:4000: refused", "a @ b"),
            ("cannot reach db.test:4000", "a @ b"),
        ] {
            let assertion = Assertion::of_message("a @ b", message);
            assert_eq!(assertion.to_string(), expected);
            assert_eq!(Assertion::of_case(TEST_FAILED, expected), Some(assertion));
        }
    }
}
