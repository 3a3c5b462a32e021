//! How the drill of Raft fails.

use std::fmt::Debug;

use crate::consensus::{Checked, ensure};

pub(super) const NAME: &str = "RaftDuties";

/// `subject` is the output that breaks the rule.
pub(super) fn require(holds: bool, case: &str, subject: &dyn Debug) -> Checked {
    ensure(holds, NAME, case, &[], || format!("{}: {subject:?}", case.replace('-', " ")))
}

pub(super) fn same<T: PartialEq + Debug>(case: &str, found: T, due: T) -> Checked {
    require(found == due, case, &format_args!("found {found:?}, expected {due:?}"))
}
