//! The kills within a case. The engine then runs in a process of its own, and after each kill in a new
//! one. So its threads end, its locks are freed, and its process id is gone.

use std::env;
use std::fs::OpenOptions;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::process::{self, Command, Stdio};

use super::progress::Progress;
use crate::error::Result;
use crate::platform;

/// Each process of the engine has this. After a kill it has the progress so far.
const PROGRESS_VARIABLE: &str = "QUORATE_HARNESS_PROGRESS";
/// The exit code of a process that the case has killed.
const KILLED: i32 = 99;
/// A shell adds this to the number of the signal that has ended a command.
pub(super) const SIGNAL_STATUS_BASE: i32 = 128;

/// Returns only in a process that is to run the engine. The first process starts those, and exits as
/// the last of them has.
pub(super) fn enter_process_of_engine() -> Result {
    if env::var_os(PROGRESS_VARIABLE).is_some() {
        platform::end_with_parent();
        return Ok(());
    }
    let mut progress = String::new();
    loop {
        // The test's standard output is taken, so the progress comes back by its input.
        let (reader, writer) = io::pipe()?;
        let mut words = env::args_os();
        let status = Command::new(words.next().unwrap_or_default())
            .args(words)
            .env(PROGRESS_VARIABLE, progress.trim_end())
            .stdin(writer)
            .stdout(Stdio::null())
            .status()?;
        if status.code() != Some(KILLED) {
            let of_signal = || platform::signal_of(status).map(|it| SIGNAL_STATUS_BASE + it);
            process::exit(status.code().or_else(of_signal).unwrap_or(1));
        }
        progress.clear();
        if BufReader::new(reader).read_line(&mut progress)? == 0 {
            process::exit(KILLED);
        }
    }
}

pub(super) fn progress_before_kill() -> Option<Progress> {
    Progress::parse(&env::var(PROGRESS_VARIABLE).ok()?)
}

/// Ends the process without any destructor. It returns only if it cannot hand the progress on.
pub(super) fn die(progress: &Progress) -> Result {
    let mut parent = OpenOptions::new().write(true).open("/dev/fd/0")?;
    parent.write_all(format!("{progress}\n").as_bytes())?;
    process::exit(KILLED)
}
