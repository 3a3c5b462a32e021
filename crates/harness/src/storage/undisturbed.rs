//! Runs a case on the real machine, without any fault.

use std::fs::File;
use std::process::Stdio;
use std::thread;
use std::time::{Duration, Instant};

use super::case::Case;
use super::roles::{UNDISTURBED_ROLE, without_names};
use crate::program::plain_command;
use crate::test_files::TestFiles;

/// A case that takes longer is left to the simulation, which can tell a hang from a slow machine.
const TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(1);
/// A report has so many of the last lines that the engine and its check have printed.
const MAX_LINES: usize = 40;

pub(super) enum Undisturbed {
    Passed,
    /// With what it has printed.
    Failed(String),
    Overdue,
}

/// `data` is an empty folder for the engine.
pub(super) fn run(files: &TestFiles, data: &str, case: &Case) -> Result<Undisturbed, String> {
    let cannot_start = |error| format!("cannot start the test again: {error}");
    let log = files.path("undisturbed.log");
    let words = [&files.role_script(), UNDISTURBED_ROLE, data, &case.to_string()];
    let mut command = plain_command("/bin/sh".as_ref(), files);
    let stderr = File::create(files.root.join(&log)).map_err(cannot_start)?;
    let child = command.args(words).stdout(Stdio::null()).stderr(stderr).spawn();
    let mut child = child.map_err(cannot_start)?;
    let begun = Instant::now();
    let status = loop {
        match child.try_wait().map_err(cannot_start)? {
            Some(status) => break status,
            None if begun.elapsed() < TIMEOUT => thread::sleep(POLL_INTERVAL),
            None => {
                child.kill().and_then(|()| child.wait()).map_err(cannot_start)?;
                return Ok(Undisturbed::Overdue);
            }
        }
    };
    if status.success() {
        return Ok(Undisturbed::Passed);
    }
    let printed = std::fs::read(files.root.join(&log)).map_err(cannot_start)?;
    let printed = without_names(&String::from_utf8_lossy(&printed));
    let lines = Vec::from_iter(printed.split_inclusive('\n'));
    let last = lines[lines.len().saturating_sub(MAX_LINES)..].concat();
    Ok(Undisturbed::Failed(format!("{last}({status})\n")))
}
