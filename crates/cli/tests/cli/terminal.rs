//! One bash that runs a page's blocks in turn, so that its folder and variables carry over.
#![expect(clippy::disallowed_methods, reason = "it runs real processes")]

use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::fs::symlink;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;
use std::{env, fs, thread};

use quorate_testing::repository;
use rustix::process::{Pid, Signal, kill_process_group};
use tempfile::TempDir;

pub(crate) const PROGRAM: &str = env!("CARGO_BIN_EXE_quorate");
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(600);

/// A version manager's shim would start a shell script for each simulated process, so `python3`
/// becomes the interpreter itself. Cargo's settings for our own tests must not reach an example.
const PRELUDE: &str = r#"
python=$(python3 -c 'import os, sys; print(os.path.realpath(sys.executable))' 2>/dev/null) &&
    ln -s "$python" "$SCRATCH/bin/python3"
PATH=$SCRATCH/bin:$PATH
unset CARGO_TARGET_DIR CARGO_BUILD_BUILD_DIR GITHUB_ACTIONS "${!CARGO_PROFILE_@}"
trap 'failed_with+=($?)' ERR
"#;

/// Runs a block, and answers with the exit codes of the commands that failed and with the folder.
const RUN_BLOCK: &str = r#"
failed_with=()
source "$SCRATCH/block.sh" </dev/null >"$SCRATCH/block.log" 2>&1
echo "${failed_with[*]}:$PWD"
"#;

/// The repository, or the copy in `QUORATE_REPOSITORY` for a user who may not read it.
pub(crate) fn readers_repository() -> PathBuf {
    env::var_os("QUORATE_REPOSITORY").map_or(repository().to_owned(), PathBuf::from)
}

/// A shell in an empty folder. Dropping it ends all that it has started.
pub(crate) struct Terminal {
    bash: Child,
    answers: Receiver<String>,
    /// The shell's current folder.
    pub(crate) folder: PathBuf,
    scratch: TempDir,
}

impl Terminal {
    /// The commands get the program in `QUORATE` as `quorate`, or else the one of this build.
    pub(crate) fn open() -> Terminal {
        let scratch = TempDir::new().expect("a temporary folder");
        let folder = scratch.path().join("work");
        let program = env::var_os("QUORATE").unwrap_or(PROGRAM.into());
        fs::create_dir(&folder).expect("the folder can be written");
        fs::create_dir(scratch.path().join("bin")).expect("the folder can be written");
        symlink(program, scratch.path().join("bin/quorate")).expect("the folder can be written");
        let mut bash = Command::new("bash")
            .current_dir(&folder)
            .env("SCRATCH", scratch.path())
            .envs(crate::common::FIXED_DAY)
            .env("REPOSITORY", readers_repository())
            .env("QUORATE_CACHE", scratch.path().join("cache"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .process_group(0)
            .spawn()
            .expect("bash starts");
        let lines = BufReader::new(bash.stdout.take().expect("it is piped")).lines();
        let (sender, answers) = mpsc::channel();
        thread::spawn(move || lines.map_while(Result::ok).try_for_each(|line| sender.send(line)));
        let mut terminal = Terminal { bash, answers, folder, scratch };
        terminal.enter(PRELUDE);
        terminal
    }

    /// Runs commands, and returns their output. Those that fail have to end with `exit_code`, and
    /// unless that is 0, one of them has to.
    pub(crate) fn run(&mut self, commands: &str, exit_code: u8) -> Result<String, String> {
        let log = self.scratch.path().join("block.log");
        fs::write(log.with_extension("sh"), commands).expect("the folder can be written");
        self.enter(RUN_BLOCK);
        let answer = self.answers.recv_timeout(SCRIPT_TIMEOUT);
        let output = String::from_utf8_lossy(&fs::read(&log).expect("it has a log")).into_owned();
        // A command in the background must not write into the next block's output.
        fs::remove_file(log).expect("the folder can be written");
        let answer =
            answer.map_err(|_| format!("bash hangs or has ended:\n{commands}\n{output}"))?;
        let (codes, folder) = answer.split_once(':').expect("an answer has two parts");
        self.folder = folder.into();
        let codes = if codes.is_empty() { "0" } else { codes };
        match codes.split(' ').find(|code| code.parse() != Ok(exit_code)) {
            Some(code) => Err(format!(
                "expected the exit code {exit_code}, but got {code}:\n{commands}\n{output}"
            )),
            None => Ok(output),
        }
    }

    fn enter(&mut self, lines: &str) {
        let input = self.bash.stdin.as_mut().expect("it is piped");
        input.write_all(lines.as_bytes()).expect("bash reads its input");
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        let _ = kill_process_group(Pid::from_child(&self.bash), Signal::KILL);
        let _ = self.bash.wait();
    }
}
