//! `quorate`, built from a changed copy of the code.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::resource_limits::{self, Answer};
use crate::source_tree_copy::{self, Files};
use crate::{Error, canary_patch, cargo_build, plant_canaries};

/// Runs `quorate` with these arguments.
pub(crate) type Quorate<'a> = &'a mut dyn FnMut(&[String]) -> Result<Answer, Error>;

/// How much of quorate a task needs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Build {
    /// The small program of `cargo run`.
    Simulator,
    /// All commands.
    Whole,
    /// All commands, with an optimised server.
    Server,
}

pub(crate) struct Program {
    pub(crate) binary: PathBuf,
    /// Its working directory.
    pub(crate) tree: PathBuf,
    /// The folder for its campaigns' files.
    pub(crate) out: PathBuf,
}

impl Program {
    /// Builds it with all patches of `tests/canaries/` in it.
    pub(crate) fn with_canaries(root: &Path, build: Build) -> Result<Program, Error> {
        let mut files = source_tree_copy::tracked(root)?;
        let canaries = canary_patch::load_all(root)?;
        canary_patch::refuse_repeats(&canaries, &files)?;
        plant_canaries::plant(&mut files, &canaries)?;
        println!("builds quorate with {} mistakes in it", canaries.len());
        Program::build(root, files, build)
    }

    pub(crate) fn build(root: &Path, mut files: Files, build: Build) -> Result<Program, Error> {
        let work = root.join("target").join("canaries");
        let tree = work.join("tree");
        source_tree_copy::rename_versions(&mut files, "canaries");
        source_tree_copy::write(&tree, &files)?;
        let arguments @ [.., name] = match build {
            Build::Simulator => cargo_build::SMALL_PROGRAM,
            Build::Whole | Build::Server => cargo_build::PROGRAM,
        };
        let mut cargo = cargo_build::in_copy(root, &work, &arguments);
        if build == Build::Server {
            cargo.args(cargo_build::optimised("quorate-server", 3));
            cargo.args(cargo_build::optimised("quorate-cli", 1));
        }
        if !cargo.status().map_err(Error::io("start cargo in", &tree))?.success() {
            return Err(Error::Build(": see cargo's messages above".to_owned()));
        }
        let binary = work.join("release").join(name);
        Ok(Program { binary, tree, out: work.join("out") })
    }

    /// The command that runs it with a mistake, or with none for an empty name.
    pub(crate) fn command(&self, mistake: &str, arguments: &[String]) -> Command {
        let mut command = Command::new(&self.binary);
        command
            .args(arguments)
            .current_dir(&self.tree)
            .env(plant_canaries::CHOICE_VARIABLE, mistake);
        command
    }

    pub(crate) fn run(&self, mistake: &str, arguments: &[String]) -> Result<Answer, Error> {
        let output = self.command(mistake, arguments).output();
        let output = output.map_err(Error::io("start", &self.binary))?;
        Ok(Answer {
            end: resource_limits::end_of(output.status),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        })
    }
}
