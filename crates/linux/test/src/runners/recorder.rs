//! Stands in for the programs that a runner starts, and turns its calls into targets.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use quorate_base::{Error, secrets};
use quorate_linux::host_check::require_executable_folder;
use quorate_run_core::front_ends::caller::{file_name, shell_line};
use quorate_run_core::plan::inherited_variables::is_set_by_shell;
use quorate_run_core::plan::test_harness::Harness;
use tempfile::{NamedTempFile, TempDir};

use super::PROGRAMS_FOLDER;
use super::build::{Build, Finished, no_temporary_files};
use super::caller_values::is_shell_name;
use crate::target::{Target, listing_flag};

const SCRIPT: &str = include_str!("recorder.sh");
const START_SCRIPT: &str = "start.sh";
/// Such variables repeat the project's manifest, so they have a caller's value only by chance.
const MANIFEST_PREFIXES: [&str; 2] = ["CARGO_PKG_", "npm_package_"];

pub(super) struct Recorder {
    /// Only its owner can read it, since the notes have whole environments.
    folder: TempDir,
}

/// One start of a program.
pub(super) struct Call {
    pub(super) words: Vec<String>,
    /// The variables that the runner has added or changed.
    pub(super) variables: BTreeMap<String, String>,
    /// Those that it has not passed on.
    pub(super) removed: BTreeSet<String>,
    /// The last line that the runner had printed.
    pub(super) announcement: String,
    pub(super) directory: PathBuf,
    /// A copy of the program, which lasts as long as the recorder.
    copy: PathBuf,
}

impl Recorder {
    /// `pass_through` is a line of shell that executes a call after all, if that is no test.
    pub(super) fn new(pass_through: &str) -> Result<Recorder, Error> {
        let create = || {
            let private = Permissions::from_mode(0o700);
            let folder = tempfile::Builder::new().permissions(private).tempdir()?;
            fs::create_dir(folder.path().join("calls"))?;
            fs::write(folder.path().join("order"), "")?;
            fs::write(
                folder.path().join("settings"),
                format!("pass_through() {{ {pass_through}; }}"),
            )?;
            keep(&folder.path().join("record"), SCRIPT.as_bytes())?;
            Ok(Recorder { folder })
        };
        create().map_err(no_temporary_files)
    }

    /// For code that writes the same notes as `recorder.sh`.
    pub(super) fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// The program through which the runner is to start its tests.
    pub(super) fn program(&self) -> String {
        self.folder.path().join("record").display().to_string()
    }

    /// The words that record the command after them.
    pub(super) fn words(&self) -> [String; 2] {
        ["/bin/sh".to_owned(), self.program()]
    }

    /// Runs a command that uses the recorder, with further variables, and returns its calls in their
    /// order.
    pub(super) fn run(
        &self,
        build: &Build<'_>,
        words: &[String],
        variables: &[(&str, String)],
    ) -> Result<(Finished, Vec<Call>), Error> {
        let finished = build.run(words, variables, &self.folder.path().join("log"))?;
        let is_of_runner = |name: &str, value: &str| {
            !is_set_by_shell(name)
                && !value.contains(&self.program())
                && variables.iter().all(|(ours, _)| *ours != name)
                && build.variable(name).as_deref() != Some(value)
        };
        let mut calls = Vec::new();
        let order =
            fs::read_to_string(self.folder.path().join("order")).map_err(no_temporary_files)?;
        for folder in order.lines() {
            let mut call = Call::read(Path::new(folder)).map_err(no_temporary_files)?;
            call.removed = build.variable_names();
            call.removed.retain(|name| {
                is_shell_name(name) && !is_set_by_shell(name) && !call.variables.contains_key(name)
            });
            call.variables.retain(|name, value| is_of_runner(name, value));
            calls.push(call);
        }
        Ok((finished, calls))
    }

    /// The contents of a file that `pass_through` has written to `$folder`.
    pub(super) fn note(&self, name: &str) -> Option<String> {
        fs::read_to_string(self.folder.path().join(name)).ok()
    }
}

impl Call {
    fn read(folder: &Path) -> io::Result<Call> {
        let text =
            |name| fs::read(folder.join(name)).map(|it| String::from_utf8_lossy(&it).into_owned());
        let environment = fs::read(folder.join("environment"))?;
        let variables = environment
            .split(|byte| *byte == 0)
            .filter_map(|entry| str::from_utf8(entry).ok()?.split_once('='))
            .map(|(name, value)| (name.to_owned(), value.to_owned()));
        Ok(Call {
            words: text("words")?.split_terminator('\0').map(str::to_owned).collect(),
            variables: variables.collect(),
            removed: BTreeSet::new(),
            announcement: text("announcement")?,
            directory: fs::read_link(folder.join("directory"))?,
            copy: folder.join("program"),
        })
    }

    pub(super) fn into_target(self, name: String, build: &Build<'_>) -> Result<Target, Error> {
        if self.is_program_removed() {
            require_executable_folder(&build.programs, "--out")?;
        }
        self.write_script(name, build).map_err(|error| build.cannot_keep(&error))
    }

    fn is_program_removed(&self) -> bool {
        !self.directory.join(&self.words[0]).exists()
    }

    /// The runner's variables stand in a script, since a repro file holds no values. Its folder is
    /// named by its contents, so a later build leaves the programs of earlier failures alone.
    fn write_script(mut self, name: String, build: &Build<'_>) -> io::Result<Target> {
        let assignments = self.variables.iter().map(|(name, value)| assignment(name, value, build));
        let assignments = String::from_iter(assignments.map(|it| format!("  {it} \\\n")));
        let program_name = file_name(&self.words[0]).to_owned();
        let identity = format!("{program_name} {}", shell_line(&self.words[1..]));
        if self.is_program_removed() {
            let bytes = fs::read(&self.copy)?;
            let kept = build.programs.join(checksum(&bytes)).join(program_name);
            keep(&kept, &bytes)?;
            self.words[0] = kept.display().to_string();
        }
        // nextest starts a program for each test, and so does rustdoc.
        let is_suite = !["NEXTEST", "RUSTDOC_DOCTEST_BIN_PATH"]
            .iter()
            .any(|it| self.variables.contains_key(*it));
        let binary = is_suite.then(|| self.directory.join(&self.words[0]));
        let harness = binary.and_then(|it| Harness::of(&it, &self.words[1..]));
        let program = build.saved_line(&self.words) + harness.map_or("", |_| r#" "$@""#);
        // `env` takes any name, but it makes a replay depend on the caller's locale.
        let script = match self.variables.keys().all(|name| is_shell_name(name)) {
            true => format!("export \\\n{assignments}  PWD\nexec {program}\n"),
            false => format!("exec /usr/bin/env \\\n{assignments}  {program}\n"),
        };
        let command = keep_script(&script, build)?;
        Ok(Target {
            name,
            command,
            directory: self.directory,
            identity,
            has_launcher: true,
            harness,
            listing_flag: listing_flag(harness, &self.words[1..]),
            ..Target::default()
        })
    }
}

/// Saves a script, and returns the command by which a shell reads it.
pub(super) fn keep_script(script: &str, build: &Build<'_>) -> io::Result<String> {
    let path = build.programs.join(checksum(script.as_bytes())).join(START_SCRIPT);
    keep(&path, script.as_bytes())?;
    Ok(shell_line(&[".".to_owned(), path.display().to_string()]))
}

/// A runner extends variables such as `PATH`. The caller's part of the value stays with the caller.
pub(super) fn assignment(name: &str, value: &str, build: &Build<'_>) -> String {
    let is_of_manifest = MANIFEST_PREFIXES.iter().any(|it| name.starts_with(*it));
    if !is_of_manifest {
        secrets::learn(|known| known.add_variable_of_program(name, value));
    }
    let inherited = build.variable(name).filter(|it| !it.is_empty() && is_shell_name(name));
    match inherited.and_then(|inherited| value.split_once(&inherited)) {
        Some((before, after)) => {
            let before = build.saved_line(&[format!("{name}={before}")]);
            format!("{before}\"${name}\"{}", build.saved_line(&[after.to_owned()]))
        }
        None if is_of_manifest => shell_line(&[format!("{name}={value}")]),
        None => build.saved_line(&[format!("{name}={value}")]),
    }
}

/// Whether this is a campaign's copy of a test binary: `programs/CHECKSUM/NAME`.
pub(crate) fn is_saved_binary(path: &Path) -> bool {
    let is_checksum = |name: &str| name.len() == 8 && u32::from_str_radix(name, 16).is_ok();
    let mut names = path.iter().rev().filter_map(|name| name.to_str());
    names.next() != Some(START_SCRIPT)
        && names.next().is_some_and(is_checksum)
        && names.next() == Some(PROGRAMS_FOLDER)
}

pub(super) fn checksum(bytes: &[u8]) -> String {
    format!("{:08x}", crc32c::crc32c(bytes))
}

/// Writes an executable file unless it is there. Another shard may be running it, and a new time of
/// its last change could alter a replay.
pub(super) fn keep(path: &Path, contents: &[u8]) -> io::Result<()> {
    if fs::read(path).is_ok_and(|present| present == contents) {
        return Ok(());
    }
    let folder = path.parent().unwrap_or(path);
    fs::create_dir_all(folder)?;
    let mut file = NamedTempFile::new_in(folder)?;
    file.write_all(contents)?;
    // A script may have values from a file such as `.env`.
    let mode = if path.ends_with(START_SCRIPT) { 0o700 } else { 0o755 };
    file.as_file().set_permissions(Permissions::from_mode(mode))?;
    Ok(file.persist(path).map(drop)?)
}
