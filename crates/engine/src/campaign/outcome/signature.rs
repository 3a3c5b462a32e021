//! The signatures by which failures are grouped: a bug that a thousand seeds meet is one line of a
//! report, and shrinking does not turn it into another.
//!
//! A signature is the name of the violated rule and a [`Case`]. The code that finds a failure sets
//! its case, so no message of ours has a part in it.
//!
//! | failure | grouped by |
//! | --- | --- |
//! | an invalid history | the kind of anomaly |
//! | an assertion | its message |
//! | a program that exits | the program, the signal, and the words of its error |
//! | a panic in a program | its words |
//! | a panic in simulated Rust code | its source location |
//! | a user's invariant or judge in Rust | its message, without the values |
//! | an invariant of `quorate sim` | the condition that did not hold |
//!
//! Signatures may change between versions.

use std::fmt;

use quorate_checker::AnomalyClass;

use super::foreign_text::{self, Source};

/// What the failures of one bug have in common, as far as a campaign can tell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signature {
    /// The name of the invariant or guarantee, as in [`Failure::violation`](crate::campaign::Failure::violation).
    pub violation: String,
    /// The way in which it was violated.
    #[doc(hidden)]
    pub case: Case,
}

/// One of the ways in which a rule can be violated.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Case {
    /// All violations of the rule count as one bug.
    Any,
    /// The condition of this name did not hold. The names of situations may come before it, each
    /// with a `/`: `quiet/no-leader`.
    Named(String),
    /// The checker found such an anomaly.
    Anomaly(AnomalyClass),
    /// A panic at this file, line and column.
    Place(String),
    /// The tested program's assertion of this name.
    Assertion(String),
    /// A tested program has ended.
    Exit {
        /// The name of the program or the command.
        program: String,
        /// The signal that ended it, unless it exited.
        signal: Option<i32>,
        /// The error that it printed, without its values.
        error: String,
    },
    /// Only text that is not ours says more. Its values have been removed.
    Foreign(String),
}

impl Case {
    /// The case of a program that has ended with this last error of its own.
    #[must_use]
    pub fn of_exit(program: &str, signal: Option<i32>, error: &str) -> Case {
        let error = foreign_text::normalise(error, Source::Output);
        Case::Exit { program: program.to_owned(), signal, error }
    }

    /// The case of a failure that only this text from outside quorate describes.
    #[must_use]
    pub fn of_foreign_text(text: &str, source: Source) -> Case {
        Case::Foreign(foreign_text::normalise(text, source))
    }
}

impl Signature {
    /// The case within the stored form of a signature of this violation, unless it is [`Case::Any`].
    pub(crate) fn stored_case<'a>(stored: &'a str, violation: &str) -> Option<&'a str> {
        stored.strip_prefix(violation)?.strip_prefix(": ")
    }
}

/// The form in which records of campaigns store a signature.
impl fmt::Display for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let violation = &self.violation;
        match &self.case {
            Case::Any => f.write_str(violation),
            Case::Anomaly(class) => write!(f, "{violation}: {class}"),
            Case::Exit { program, signal: Some(signal), error } => {
                write!(f, "{violation}: {program} gets signal {signal}: {error}")
            }
            Case::Exit { program, signal: None, error } => {
                write!(f, "{violation}: {program} exits: {error}")
            }
            Case::Named(case) | Case::Place(case) | Case::Assertion(case) | Case::Foreign(case) => {
                write!(f, "{violation}: {case}")
            }
        }
    }
}
