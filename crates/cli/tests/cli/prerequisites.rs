//! What some tests need besides Rust. Without it a test says so and passes, but with `CI=true` it
//! fails.

use std::env;
use std::io::{self, Write as _};

/// Whether all these programs are on `PATH`.
pub(crate) fn has_tools(tools: &[&str]) -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    let is_there = |tool| env::split_paths(&path).any(|folder| folder.join(tool).is_file());
    let missing = tools.iter().find(|tool| !is_there(**tool));
    missing.inspect(|tool| not_run(&format!("{tool} is missing"))).is_none()
}

/// Whether the machine allows `quorate run`.
pub(crate) fn may_trace() -> bool {
    quorate_run::try_check_machine().inspect_err(|reason| not_run(&reason.to_string())).is_ok()
}

/// Says why a test does nothing.
pub(crate) fn not_run(reason: &str) {
    let is_ci = env::var_os("CI").is_some_and(|value| value == "true");
    assert!(!is_ci, "CI=true leaves nothing out, but {reason}");
    // The harness would hide a line of `eprintln!`.
    let _ = writeln!(io::stderr(), "NOT RUN: {reason}");
}
