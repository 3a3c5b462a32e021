//! Finds the program `quorate`, and runs its commands.

use std::env;
use std::ffi::{OsStr, OsString};
use std::io::{self, BufRead as _, BufReader, Read};
use std::path::{self, Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::options::variable;
use crate::role;
use crate::test_files::TestFiles;
use crate::vocabulary::Vocabulary;

/// A command's messages are captured with the test's output until then. Later ones are shown at once,
/// since somebody is waiting.
pub(crate) const QUIET_TIME: Duration = Duration::from_secs(20);
/// `quorate crash` passes its environment on. Without Cargo's variables, a replay from a shell has the
/// same one.
const KEPT_VARIABLES: [&str; 3] = ["HOME", "PATH", "TMPDIR"];
const HOW_TO_GET_IT: &str = "\
get it in one of these ways:
  - in a clone of quorate: cargo install --locked --path crates/cli --no-default-features
  - set QUORATE to the path of the program
  - turn on the feature `engine` of quorate-harness, which builds quorate into the test";

pub(crate) struct Program<'a> {
    files: &'a TestFiles,
    path: PathBuf,
    /// That of the built-in engine. `path` is then the shell, since Linux refuses to execute a new
    /// file while the child of another thread still has it open.
    script: Option<String>,
    vocabulary: &'static Vocabulary,
}

/// quorate's exit codes, as `docs/formats.md` has them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exit {
    Passed,
    Failed,
    Undecided,
    Error,
}

pub(crate) struct Finished {
    pub(crate) exit: Exit,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl<'a> Program<'a> {
    pub(crate) fn find(
        files: &'a TestFiles,
        vocabulary: &'static Vocabulary,
    ) -> Result<Program<'a>, String> {
        let path = match variable("QUORATE") {
            Some(name) if !name.contains('/') => name.into(),
            Some(path) => path::absolute(path).map_err(|error| format!("QUORATE: {error}"))?,
            None if cfg!(feature = "engine") => {
                let script = Some(files.write_engine_script()?);
                return Ok(Program { files, path: "/bin/sh".into(), script, vocabulary });
            }
            None => "quorate".into(),
        };
        let program = Program { files, path, script: None, vocabulary };
        program.check_version()?;
        Ok(program)
    }

    /// An older program would pass runs that this version fails.
    fn check_version(&self) -> Result<(), String> {
        let needed = env!("CARGO_PKG_VERSION");
        let problem = match self.start(["--version"]) {
            Ok(finished) if release(&finished.stdout) >= release(needed) => return Ok(()),
            Ok(finished) => format!("says that it is {:?}", finished.stdout.trim()),
            Err(error) => format!("does not start: {error}"),
        };
        let path = self.path.display();
        Err(format!("this test needs quorate {needed}, but `{path}` {problem}\n{HOW_TO_GET_IT}"))
    }

    pub(crate) fn run(
        &self,
        arguments: impl IntoIterator<Item: AsRef<OsStr>>,
    ) -> Result<Finished, String> {
        let own = arguments.into_iter().map(|word| word.as_ref().to_owned());
        self.start(self.vocabulary.arguments().map(OsString::from).chain(own))
            .map_err(|error| format!("cannot run quorate: {error}"))
    }

    fn start(&self, arguments: impl IntoIterator<Item: AsRef<OsStr>>) -> io::Result<Finished> {
        let mut command = plain_command(&self.path, self.files);
        command.args(&self.script).args(arguments).stdout(Stdio::piped()).stderr(Stdio::piped());
        // quorate keeps the secrets of its environment out of its results. The prefix keeps a
        // variable such as `LD_PRELOAD` from acting on it.
        command.envs(self.files.variables.iter().map(|(name, it)| (format!("TESTED_{name}"), it)));
        let mut child = command.spawn()?;
        let messages = child.stderr.take().expect("it is piped");
        let test = self.files.name.clone();
        let show = move |line: &str| role::log(&format!("{test}: {line}"));
        let read = move || read_messages(messages, show);
        let reader = thread::Builder::new().spawn(read)?;
        let output = child.wait_with_output()?;
        let mut stderr = reader.join().unwrap_or_default();
        let exit = match output.status.code() {
            Some(0) => Exit::Passed,
            Some(1 | 4) => Exit::Failed,
            Some(2) => Exit::Error,
            Some(3) => Exit::Undecided,
            _ => {
                stderr += &format!("quorate has ended with {}\n", output.status);
                Exit::Error
            }
        };
        Ok(Finished { exit, stdout: String::from_utf8_lossy(&output.stdout).into_owned(), stderr })
    }
}

impl Finished {
    /// All that it has printed.
    pub(crate) fn text(&self) -> String {
        format!("{}{}", self.stderr, self.stdout)
    }

    /// Its result without its progress, or the error that has come instead.
    pub(crate) fn report(self) -> String {
        if self.exit == Exit::Error { self.text() } else { self.stdout }
    }

    /// The first line of `--format json`, or null.
    pub(crate) fn first_json(&self) -> Value {
        serde_json::from_str(self.stdout.lines().next().unwrap_or_default()).unwrap_or_default()
    }
}

/// A command in the package's folder, with no input and few variables.
pub(crate) fn plain_command(program: &Path, files: &TestFiles) -> Command {
    let kept = KEPT_VARIABLES.into_iter().filter_map(|name| Some((name, env::var_os(name)?)));
    let mut command = Command::new(program);
    command.current_dir(&files.root).env_clear().envs(kept).stdin(Stdio::null());
    command
}

/// Returns all messages, and shows those that come after the quiet time.
fn read_messages(stream: impl Read, show: impl Fn(&str)) -> String {
    let begun = Instant::now();
    let mut messages = String::new();
    for line in BufReader::new(stream).split(b'\n').map_while(Result::ok) {
        let line = String::from_utf8_lossy(&line);
        if begun.elapsed() >= QUIET_TIME {
            show(&line);
        }
        messages.extend([&*line, "\n"]);
    }
    messages
}

/// The major and minor numbers of the first version in a text.
fn release(text: &str) -> Option<(u32, u32)> {
    text.split_whitespace().find_map(|word| {
        let mut numbers = word.split('.');
        Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
    })
}
