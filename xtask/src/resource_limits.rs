//! Runs a program that may hang or take all memory, with limits that stop it.
#![expect(
    clippy::disallowed_types,
    reason = "a process that waits for ever is stopped by the clock, and its output goes to a file"
)]

use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use crate::Error;
use crate::hunt_canary::Answer;

/// More than any campaign needs.
const MAX_MEMORY_KIB: u64 = 4 << 20;
/// A program that hangs while it waits uses no processor time, so the clock limits it as well. The limit is
/// generous, because programs also wait on a busy machine.
const WALL_PER_CPU: u32 = 20;
/// The signals with which the system stops a program that has used up its processor time.
const OUT_OF_TIME: [i32; 2] = [9, 24];

/// How a program ended.
pub(crate) enum End {
    Answered(Answer),
    /// A limit stopped it.
    Hung,
    /// This signal ended it.
    Died(i32),
}

/// Runs a command for at most `cpu_s` seconds of processor time. Its output goes through the file
/// `stdout`, so that it never waits for us.
pub(crate) fn run(command: &Command, cpu_s: u64, stdout: &Path) -> Result<End, Error> {
    let file = std::fs::File::create(stdout).map_err(Error::io("write", stdout))?;
    let limits = format!("ulimit -t {cpu_s}; ulimit -v {MAX_MEMORY_KIB}; exec \"$0\" \"$@\"");
    let mut confined = Command::new("sh");
    confined.arg("-c").arg(limits).arg(command.get_program()).args(command.get_args());
    for (key, value) in command.get_envs() {
        match value {
            Some(value) => confined.env(key, value),
            None => confined.env_remove(key),
        };
    }
    if let Some(folder) = command.get_current_dir() {
        confined.current_dir(folder);
    }
    let started = Instant::now();
    let mut child = confined
        .stdout(file)
        .stderr(Stdio::null())
        .spawn()
        .map_err(Error::io("start", Path::new(command.get_program())))?;
    let status = loop {
        if let Some(status) = child.try_wait().map_err(Error::io("wait for", stdout))? {
            break status;
        }
        if started.elapsed() > Duration::from_secs(cpu_s) * WALL_PER_CPU {
            // It may have ended by itself just now.
            let _ = child.kill();
        }
        std::thread::sleep(Duration::from_millis(5));
    };
    Ok(match status.signal() {
        Some(signal) if OUT_OF_TIME.contains(&signal) => End::Hung,
        Some(signal) => End::Died(signal),
        None => End::Answered(Answer {
            code: status.code(),
            stdout: std::fs::read_to_string(stdout).map_err(Error::io("read", stdout))?,
            stderr: String::new(),
        }),
    })
}
