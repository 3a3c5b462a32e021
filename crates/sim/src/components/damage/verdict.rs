//! The failure of a drill. Its component gives it the name of the violation.

use crate::consensus::{Checked, ensure};

pub(super) fn require(holds: bool, case: &str, message: impl FnOnce() -> String) -> Checked {
    ensure(holds, "Damage", case, &[], message)
}
