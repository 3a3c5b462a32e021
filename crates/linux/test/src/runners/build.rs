//! Runs a variant of the user's command natively, for what it builds.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::rc::Rc;

use quorate_base::Error;
use quorate_base::user_text::shell_word;
use quorate_run_core::failures::printed_errors::quote;
use quorate_run_core::front_ends::caller::shell_line;
use quorate_run_core::plan::project_folder::resolved;

use super::PROGRAMS_FOLDER;
use super::caller_values::CallerValues;
use crate::target::Target;

/// A compiler's errors come last, and this many lines fit a screen.
const QUOTED_LINES: usize = 30;

/// The user's command or one that a wrapper starts, and its surroundings.
pub(super) struct Build<'a> {
    pub(super) words: &'a [String],
    /// It is added to the caller's.
    pub(super) environment: &'a BTreeMap<String, String>,
    /// The caller's variables that a wrapper has not passed on.
    pub(super) removed: BTreeSet<String>,
    pub(super) directory: PathBuf,
    /// The folder for what has to outlast the build.
    pub(super) programs: PathBuf,
    /// The command that the user has typed.
    pub(super) outermost: &'a [String],
    pub(super) caller_values: Rc<CallerValues>,
    pub(super) say: &'a dyn Fn(&str),
}

/// How a native command has ended.
pub(super) struct Finished {
    pub(super) status: ExitStatus,
    /// Both of its streams.
    pub(super) output: String,
}

impl<'a> Build<'a> {
    /// The command as the user has given it. `out` is the campaign's folder.
    pub(super) fn new(
        words: &'a [String],
        environment: &'a BTreeMap<String, String>,
        out: &Path,
        say: &'a dyn Fn(&str),
    ) -> Result<Build<'a>, Error> {
        if words.is_empty() {
            let remedy = "give one after --, as in: quorate test -- go test ./...";
            return Err(Error::with_remedy("there is no command to run", remedy));
        }
        let build = Build {
            words,
            outermost: words,
            caller_values: Rc::new(CallerValues::new(words, environment)),
            environment,
            removed: BTreeSet::new(),
            directory: resolved(Path::new(".")),
            programs: resolved(out).join(PROGRAMS_FOLDER),
            say,
        };
        build.require_program()?;
        Ok(build)
    }

    /// The position of the first of these words among the runner's own arguments.
    pub(super) fn position_of(&self, wanted: &[&str]) -> Option<usize> {
        self.words.iter().take_while(|it| *it != "--").position(|it| wanted.contains(&it.as_str()))
    }

    /// The runner's own arguments that are no options, each with its position. The `valued` options
    /// take the next word.
    pub(super) fn operands(&self, valued: &[&str]) -> Vec<(usize, &str)> {
        let own = self.words.windows(2).zip(1..).take_while(|(pair, _)| pair[1] != "--");
        let operands = own.filter(|(pair, _)| {
            !pair[1].starts_with(['-', '+']) && !valued.contains(&pair[0].as_str())
        });
        operands.map(|(pair, at)| (at, pair[1].as_str())).collect()
    }

    /// The value of a variable for the command.
    pub(super) fn variable(&self, name: &str) -> Option<String> {
        let inherited = std::env::var(name).ok().filter(|_| !self.removed.contains(name));
        self.environment.get(name).cloned().or(inherited)
    }

    pub(super) fn variable_names(&self) -> BTreeSet<String> {
        let inherited = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
        let names = inherited.chain(self.environment.keys().cloned());
        names.filter(|name| self.variable(name).is_some()).collect()
    }

    /// The words as a line for the shell, with references in place of the caller's values.
    pub(super) fn saved_line(&self, words: &[String]) -> String {
        let words = words.iter().map(|word| self.caller_values.word(word, &self.directory));
        Vec::from_iter(words).join(" ")
    }

    /// A command that is simulated as it is, and is saved without the caller's values.
    pub(super) fn target(&self, words: &[String], directory: &Path) -> Target {
        let mut target = Target::of_words(words, directory);
        target.command = target.command.replacen(&shell_line(words), &self.saved_line(words), 1);
        target
    }

    pub(super) fn cannot_keep(&self, error: &io::Error) -> Error {
        let what = format!("cannot write below {}: {error}", self.programs.display());
        Error::with_remedy(what, "name another folder with --out")
    }

    fn require_program(&self) -> Result<(), Error> {
        let program = &self.words[0];
        let path = self.variable("PATH").unwrap_or_else(|| "/usr/bin:/bin".to_owned());
        let is_here = Path::new(program).is_file();
        let is_in_path = std::env::split_paths(&path).any(|folder| folder.join(program).is_file());
        let word = shell_word(program);
        let remedy = match program.contains('/') {
            true if is_here => return Ok(()),
            false if is_in_path => return Ok(()),
            false if is_here => format!("write ./{word} for the one in this folder"),
            _ if program.contains(' ') => format!("leave out the quotes, or write: sh -c {word}"),
            _ if program.contains('=') => format!("set the variable before --, with --env {word}"),
            _ => "check its name and the PATH, or build it first".to_owned(),
        };
        Err(Error::with_remedy(format!("cannot run here: there is no program {word}"), remedy))
    }

    /// What a command that changes nothing prints. `None` if it fails.
    pub(super) fn query(&self, words: &[impl AsRef<OsStr>]) -> Option<String> {
        let output = self.command(words).output().ok().filter(|it| it.status.success())?;
        Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
    }

    fn command(&self, words: &[impl AsRef<OsStr>]) -> Command {
        let mut command = Command::new(&words[0]);
        for name in &self.removed {
            command.env_remove(name);
        }
        command
            .args(&words[1..])
            .current_dir(&self.directory)
            .envs(self.environment)
            .stdin(Stdio::null());
        command
    }

    /// Runs a command with further variables. Its output goes to the file `log`.
    pub(super) fn run(
        &self,
        words: &[String],
        variables: &[(&str, String)],
        log: &Path,
    ) -> Result<Finished, Error> {
        (self.say)(&format!("building the tests of `{}`", shell_line(self.outermost)));
        let run = || -> io::Result<Finished> {
            let file = File::create(log)?;
            let status = self
                .command(words)
                .envs(variables.iter().cloned())
                .stdout(file.try_clone()?)
                .stderr(file)
                .status()?;
            Ok(Finished { status, output: String::from_utf8_lossy(&std::fs::read(log)?).into() })
        };
        run().map_err(|error| {
            let what =
                format!("cannot run here: {} does not start: {error}", shell_word(&words[0]));
            Error::with_remedy(what, "check that the command runs without quorate")
        })
    }
}

impl Finished {
    pub(super) fn require_success(&self) -> Result<(), Error> {
        if self.status.success() {
            return Ok(());
        }
        let lines = Vec::from_iter(self.output.trim_end().lines());
        let last = &lines[lines.len().saturating_sub(QUOTED_LINES)..];
        let quoted = String::from_iter(last.iter().map(|line| format!("\n  | {}", quote(line))));
        Err(Error::with_remedy(
            format!("cannot run here: the build of the tests has failed ({}){quoted}", self.status),
            "make the command work without quorate first",
        ))
    }
}

pub(super) fn no_temporary_files(error: io::Error) -> Error {
    let folder = std::env::temp_dir();
    let what = format!("cannot use temporary files in {}: {error}", folder.display());
    Error::with_remedy(what, "name another folder in TMPDIR")
}
