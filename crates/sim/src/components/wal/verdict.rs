//! How the log's drill fails.

use std::fmt::{Debug, Display};

use crate::consensus::{Breach, Checked, ensure};

pub(super) const NAME: &str = "LogAsWritten";

/// A report shows this much of a value, which may hold whole payloads.
const MAX_SHOWN_CHARS: usize = 700;

pub(super) fn demand(holds: bool, case: &str, message: impl FnOnce() -> String) -> Checked {
    ensure(holds, NAME, case, &[], message)
}

pub(super) fn same<T: PartialEq + Debug>(case: &str, found: T, expected: T) -> Checked {
    if found == expected { Ok(()) } else { Err(mismatch(case, &found, &expected)) }
}

pub(super) fn mismatch(case: &str, found: &dyn Debug, expected: &dyn Debug) -> Breach {
    let [found, expected] = [found, expected].map(|value| format!("{value:?}"));
    let message = format!(
        "{case}: the log has {found:.MAX_SHOWN_CHARS$}\n  and not {expected:.MAX_SHOWN_CHARS$}"
    );
    Breach::new(NAME, case, &[], message)
}

pub(super) fn at_most(case: &str, cost: usize, limit: usize) -> Checked {
    demand(cost <= limit, case, || format!("{case}: {cost}, where {limit} are enough"))
}

/// The breach for an error that nothing in the drill has caused.
pub(super) fn failed(error: impl Display) -> Breach {
    Breach::new(NAME, "fails", &[], format!("an operation fails without a cause: {error}"))
}
