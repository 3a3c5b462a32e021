//! How a drill fails. Each check has a `case`, by which campaigns tell failures apart.
//!
//! A check bounds an outcome: an answer, what is durable, bytes, messages, memory or time. It does not
//! restate a branch, copy a constant or compare private state, since it would then reject any change.
//!
//! Configured limits, guarantees and formats are outcomes, and are checked exactly. Other bounds
//! leave slack, and say why. For memory, the drills rely on the sizes that `Store::footprint`
//! reports.
//!
//! If a check rejects a change that harms nobody, the check is wrong. Turn it into a bound, and
//! keep the change as a control in `tests/canaries/`.

use std::fmt::{Debug, Display};

use crate::differences::{abridged, differences};

/// A longer first line is a detail, and no headline.
const MAX_HEADLINE: usize = 100;

/// A check that does not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Breach {
    /// The name of the check, such as `acknowledged-entry-lost`. It has no values.
    pub case: String,
    /// A short headline, and then a line for each detail.
    pub text: String,
}

/// The result of a check.
pub type Checked = Result<(), Breach>;

/// Fails with a message of the caller's. Its first line is the headline, so values go in later ones.
pub fn require(holds: bool, case: &str, message: impl FnOnce() -> String) -> Checked {
    if holds { Ok(()) } else { Err(breach(case, message())) }
}

/// Like [`require`], where the case and the offending value say enough.
pub fn require_of(holds: bool, case: &str, subject: &dyn Debug) -> Checked {
    if holds { Ok(()) } else { Err(breach_by(case, subject)) }
}

/// Fails with the fields in which two values differ.
pub fn same<T: PartialEq + Debug>(case: &str, found: T, expected: T) -> Checked {
    compared(found == expected, case, &found, &expected)
}

/// Fails if a cost exceeds its bound.
pub fn at_most<T: Ord + Debug>(case: &str, found: T, limit: T) -> Checked {
    require(found <= limit, case, || {
        format!("the check '{case}' finds {found:?}, and allows at most {limit:?}")
    })
}

/// Like [`same`], for values that the caller has compared in its own way.
pub fn compared(agree: bool, case: &str, found: &dyn Debug, expected: &dyn Debug) -> Checked {
    if agree { Ok(()) } else { Err(mismatch(case, found, expected)) }
}

/// The failure of [`require`].
pub fn breach(case: &str, message: String) -> Breach {
    let is_long = message.lines().next().is_some_and(|line| line.chars().count() > MAX_HEADLINE);
    let headline = is_long.then(|| format!("the check '{case}' fails"));
    let lines = Vec::from_iter(headline.into_iter().chain(message.lines().map(abridged)));
    Breach { case: case.to_owned(), text: lines.join("\n") }
}

/// The failure of [`require_of`].
pub fn breach_by(case: &str, subject: &dyn Debug) -> Breach {
    breach(case, format!("the check '{case}' fails\nfor {subject:?}"))
}

/// The failure of [`same`].
pub fn mismatch(case: &str, found: &dyn Debug, expected: &dyn Debug) -> Breach {
    let differences = differences(found, expected).join("\n");
    breach(case, format!("the check '{case}' finds a wrong value\n{differences}"))
}

/// The breach for an error that nothing in the drill has caused.
pub fn failed(error: impl Display) -> Breach {
    breach("fails", format!("an operation fails without a cause\n{error}"))
}
