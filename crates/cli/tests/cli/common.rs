//! Runs the real binary.

use std::env;
use std::ffi::OsStr;
use std::io::Write;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use serde_json::Value;
use tempfile::TempDir;

/// The variables that change the colors or the width of the output.
const TERMINAL_VARIABLES: [&str; 4] = ["CLICOLOR_FORCE", "COLUMNS", "LINES", "NO_COLOR"];

/// The result of a run of the binary. It is displayed as a [transcript](crate::transcript).
#[derive(Debug)]
pub(crate) struct Run {
    /// The name of the program, and its arguments.
    pub(crate) words: Vec<String>,
    /// The folder in which it ran, if the test has chosen one.
    pub(crate) folder: Option<PathBuf>,
    pub(crate) code: i32,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Run {
    pub(crate) fn new(command: &Command, output: Output) -> Self {
        let program = Path::new(command.get_program()).file_name();
        let words = program.into_iter().chain(command.get_args());
        Self {
            words: words.map(|word| word.display().to_string()).collect(),
            folder: command.get_current_dir().map(Path::to_owned),
            code: output.status.code().expect("no signal ended the binary"),
            stdout: String::from_utf8(output.stdout).expect("the output is UTF-8"),
            stderr: String::from_utf8(output.stderr).expect("the messages are UTF-8"),
        }
    }

    /// Standard output as JSON Lines.
    pub(crate) fn json_lines(&self) -> Vec<Value> {
        let parse = |line| serde_json::from_str(line).unwrap_or_else(|e| panic!("{line}: {e}"));
        self.stdout.lines().map(parse).collect()
    }

    /// Fails the test, and shows the whole output, unless the exit code is `code`.
    #[track_caller]
    pub(crate) fn expect_code(self, code: i32) -> Self {
        assert_eq!(self.code, code, "\n{self}");
        self
    }

    /// Fails the test unless the exit code is 2, and standard output is empty.
    #[track_caller]
    pub(crate) fn expect_refusal(self) -> Self {
        assert!(self.stdout.is_empty(), "\n{self}");
        self.expect_code(2)
    }
}

/// A temporary folder in which commands run, so that their output has relative paths.
pub(crate) struct Workdir(TempDir);

impl Workdir {
    pub(crate) fn new() -> Self {
        Self(TempDir::new().expect("there is room for a folder"))
    }

    /// A folder with one file.
    pub(crate) fn with(name: &str, text: &str) -> Self {
        let workdir = Self::new();
        workdir.write(name, text);
        workdir
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    pub(crate) fn join(&self, name: impl AsRef<Path>) -> PathBuf {
        self.path().join(name)
    }

    pub(crate) fn read(&self, name: &str) -> String {
        read(&self.join(name))
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        write(self.path(), name, text);
    }

    /// The binary with these arguments, which spaces separate.
    pub(crate) fn command(&self, args: &str) -> Command {
        let mut command = quorate();
        command.current_dir(self.path()).args(args.split_whitespace());
        command
    }

    /// Runs the binary with these arguments, which spaces separate.
    pub(crate) fn run(&self, args: &str) -> Run {
        finish(&mut self.command(args), "")
    }
}

/// No campaign of a test may depend on the real day. This one is an ordinary Wednesday, and lies in
/// the future, so that no file is newer than the simulated clock.
pub(crate) const FIXED_DAY: [(&str, &str); 1] = [("QUORATE_TODAY", "2033-01-12")];

/// The binary, with an environment of its own so that the caller's settings do not reach it.
pub(crate) fn quorate() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    // The commands that it suggests then are those of an installed program.
    command.arg0("quorate");
    let names = env::vars_os().map(|(name, _)| name);
    let of_etcd = names.filter(|name| name.as_encoded_bytes().starts_with(b"ETCD"));
    for name in of_etcd.chain(TERMINAL_VARIABLES.map(Into::into)) {
        command.env_remove(name);
    }
    command.env("TERM", "xterm").envs(FIXED_DAY);
    command
}

/// Runs the binary with these arguments.
pub(crate) fn run<S: AsRef<OsStr>>(args: impl IntoIterator<Item = S>) -> Run {
    run_with_input(args, "")
}

/// Runs the binary with these arguments and this standard input.
pub(crate) fn run_with_input<S: AsRef<OsStr>>(
    args: impl IntoIterator<Item = S>,
    input: &str,
) -> Run {
    finish(quorate().args(args), input)
}

/// Runs the binary in the repository's folder `histories`. Spaces separate the arguments.
pub(crate) fn run_in_corpus(args: &str) -> Run {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../histories");
    finish(quorate().current_dir(corpus).args(args.split_whitespace()), "")
}

/// Runs a prepared command.
pub(crate) fn finish(command: &mut Command, input: &str) -> Run {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the binary starts");
    // A command that takes no input may be gone before it is written.
    let _ = child.stdin.take().expect("it was piped").write_all(input.as_bytes());
    Run::new(command, child.wait_with_output().expect("the binary ends"))
}

#[expect(clippy::disallowed_methods, reason = "tests look at what was written")]
pub(crate) fn read(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Writes a file for a test.
#[expect(clippy::disallowed_methods, reason = "tests write their inputs")]
pub(crate) fn write(dir: &Path, name: &str, text: &str) -> PathBuf {
    let path = dir.join(name);
    std::fs::create_dir_all(path.parent().unwrap_or(dir)).expect("its folder can be made");
    std::fs::write(&path, text).expect("the test's folder can be written");
    path
}
