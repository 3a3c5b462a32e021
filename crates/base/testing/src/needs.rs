//! What a test needs besides Rust. Without it the test says `NOT RUN` and passes, but with
//! `CI=true` it fails. `xtask/tests/repository/skipped_tests.rs` forbids other ways to skip.

use std::io::{self, Write as _};
use std::{env, thread};

/// A test cannot run here. Only [`need`] makes this value, so nothing is skipped in silence.
#[derive(Debug)]
pub struct NotRun(());

/// Gives the value of a `Result<_, NotRun>`, or ends the test.
#[macro_export]
macro_rules! require {
    ($needed:expr) => {
        match $needed {
            Ok(value) => value,
            Err($crate::NotRun { .. }) => return,
        }
    };
}

/// States that a test needs `what`, such as "root", and whether the machine has it.
///
/// # Errors
/// If it is missing.
///
/// # Panics
/// Instead of that error, with `CI=true`.
#[track_caller]
pub fn need(what: &str, is_there: bool) -> Result<(), NotRun> {
    if is_there {
        return Ok(());
    }
    let thread = thread::current();
    let test = thread.name().filter(|name| *name != "main").unwrap_or("a test");
    let is_ci = env::var_os("CI").is_some_and(|value| value == "true");
    assert!(!is_ci, "CI=true leaves nothing out, but {test} needs {what}");
    // The harness would hide a line of `eprintln!`.
    let _ = writeln!(io::stderr(), "NOT RUN: {test} needs {what}");
    Err(NotRun(()))
}

/// Calls [`need`] for each program, which is a name on `PATH` or an absolute path.
///
/// # Errors
/// If one is missing.
pub fn need_programs(programs: &[&str]) -> Result<(), NotRun> {
    let path = env::var_os("PATH").unwrap_or_default();
    for program in programs {
        need(program, env::split_paths(&path).any(|folder| folder.join(program).is_file()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn a_test_goes_on_if_it_has_its_programs() {
        require!(need_programs(&["sh", "/bin/sh"]));
        assert!(Command::new("sh").args(["-c", ":"]).status().unwrap().success());
    }

    #[test]
    fn a_missing_program_is_named_and_fails_only_in_ci() {
        let test = "needs::tests::a_test_goes_on_if_it_has_its_programs";
        let run_with_ci = |value| {
            let mut command = Command::new(env::current_exe().unwrap());
            command.arg(test).env("PATH", "/nowhere").env("CI", value).output().unwrap()
        };
        let skipped = run_with_ci("");
        assert!(skipped.status.success(), "{skipped:?}");
        let notice = String::from_utf8_lossy(&skipped.stderr);
        assert!(notice.starts_with("NOT RUN: ") && notice.ends_with(" needs sh\n"), "{notice}");
        assert!(!run_with_ci("true").status.success());
    }
}
