//! Runs a program that may hang or take all memory, with limits that stop it.
#![expect(
    clippy::disallowed_types,
    reason = "a process that waits for ever is stopped by the clock, and its output goes to a file"
)]

use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use tempfile::{NamedTempFile, TempPath};

use crate::Error;

/// More than any campaign needs.
const MAX_MEMORY_KIB: u64 = 4 << 20;
/// A program that hangs while it waits uses no processor time, so the clock limits it as well. The limit is
/// generous, because programs also wait on a busy machine.
const WALL_PER_CPU: u32 = 20;
/// The signals with which the system stops a program that has used up its processor time.
const OUT_OF_TIME: [i32; 2] = [9, 24];
/// SIGHUP, SIGINT and SIGTERM, which say nothing about the program.
const FROM_OUTSIDE: [i32; 3] = [1, 2, 15];

/// How a program has ended, and what it has printed.
pub(crate) struct Answer {
    pub(crate) end: End,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    Code(i32),
    Signal(i32),
    /// A limit has stopped it.
    Hung,
}

impl std::fmt::Display for End {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            End::Code(code) => write!(f, "exit code {code}"),
            End::Signal(signal) => write!(f, "signal {signal}"),
            End::Hung => write!(f, "no end in time"),
        }
    }
}

impl Answer {
    pub(crate) fn json_lines(&self) -> Result<Vec<serde_json::Value>, String> {
        let parse =
            |line| serde_json::from_str(line).map_err(|it| format!("prints {line:?}: {it}"));
        self.stdout.lines().map(parse).collect()
    }
}

/// Runs a command for at most `cpu_s` seconds of processor time. Its output goes through the file
/// `stdout`, so that it never waits for us.
pub(crate) fn run(command: &Command, cpu_s: u64, stdout: &Path) -> Result<Answer, Error> {
    let file = std::fs::File::create(stdout).map_err(Error::io("write", stdout))?;
    let limits =
        format!("ulimit -c 0; ulimit -t {cpu_s}; ulimit -v {MAX_MEMORY_KIB}; exec \"$0\" \"$@\"");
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
        std::thread::sleep(Duration::from_millis(2));
    };
    let stdout = std::fs::read(stdout).map_err(Error::io("read", stdout))?;
    let stdout = String::from_utf8_lossy(&stdout).into_owned();
    Ok(Answer { end: end_of(status), stdout, stderr: String::new() })
}

/// Like [`run`], for thousands of programs whose output nobody looks at afterwards.
pub(crate) fn run_and_keep_nothing(command: &Command, cpu_s: u64) -> Result<Answer, Error> {
    let answer = run(command, cpu_s, &temporary_file()?)?;
    if matches!(answer.end, End::Signal(signal) if FROM_OUTSIDE.contains(&signal)) {
        let said = format!("interrupted by {}", answer.end);
        return Err(Error::Called { program: command.get_program().into(), said });
    }
    Ok(answer)
}

pub(crate) fn temporary_file() -> Result<TempPath, Error> {
    let file = NamedTempFile::new().map_err(Error::io("write into", &std::env::temp_dir()))?;
    Ok(file.into_temp_path())
}

pub(crate) fn end_of(status: ExitStatus) -> End {
    match status.signal() {
        Some(signal) if OUT_OF_TIME.contains(&signal) => End::Hung,
        Some(signal) => End::Signal(signal),
        None => End::Code(status.code().unwrap_or_default()),
    }
}
