//! What the tests that simulate programs need of the machine.

use quorate_testing::{NotRun, need};

pub(crate) fn need_ptrace() -> Result<(), NotRun> {
    quorate_run_core::check_machine().or_else(|reason| need(&format!("ptrace: {reason}"), false))
}
