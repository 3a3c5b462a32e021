//! How a drill fails. Each check has a `case`, by which campaigns tell failures apart.

use std::fmt::{Debug, Display};

use quorate_oracle::consensus::{Breach, Checked};

/// A report shows this much of a value, which may hold whole payloads.
const MAX_SHOWN_CHARACTERS: usize = 2_000;

pub(super) fn require(holds: bool, case: &str, message: impl FnOnce() -> String) -> Checked {
    if holds { Ok(()) } else { Err(breach(case, message())) }
}

/// Like [`require`], where the case and the offending value say enough.
pub(super) fn require_of(holds: bool, case: &str, subject: &dyn Debug) -> Checked {
    if holds { Ok(()) } else { Err(breach_by(case, subject)) }
}

pub(super) fn same<T: PartialEq + Debug>(case: &str, found: T, expected: T) -> Checked {
    compared(found == expected, case, &found, &expected)
}

pub(super) fn at_most<T: Ord + Debug>(case: &str, found: T, limit: T) -> Checked {
    compared(found <= limit, case, &found, &(..=limit))
}

/// Like [`same`], for values that the caller has compared in its own way.
pub(super) fn compared(
    agree: bool,
    case: &str,
    found: &dyn Debug,
    expected: &dyn Debug,
) -> Checked {
    if agree { Ok(()) } else { Err(mismatch(case, found, expected)) }
}

/// No report shows the name given here, since the drill's component names the violation.
pub(super) fn breach(case: &str, message: String) -> Breach {
    Breach::new("Drill", case, &[], message)
}

pub(super) fn breach_by(case: &str, subject: &dyn Debug) -> Breach {
    breach(case, format!("the check '{case}' fails for {}", shown(subject)))
}

pub(super) fn mismatch(case: &str, found: &dyn Debug, expected: &dyn Debug) -> Breach {
    let [found, expected] = [found, expected].map(shown);
    breach(case, format!("the check '{case}' finds {found}, and expects {expected}"))
}

/// The breach for an error that nothing in the drill has caused.
pub(super) fn failed(error: impl Display) -> Breach {
    breach("fails", format!("an operation fails without a cause: {error}"))
}

fn shown(value: &dyn Debug) -> String {
    format!("{value:?}").chars().take(MAX_SHOWN_CHARACTERS).collect()
}
