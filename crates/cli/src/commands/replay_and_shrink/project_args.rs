//! The options that tell a repro file of `quorate run` where its programs are.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::Args;
use quorate_cli_core::output::Output;
use quorate_history::Error;
use quorate_history::user_text::shell_path;
use quorate_run::Plan;

#[derive(Debug, Args)]
pub(crate) struct ProjectArgs {
    /// Start the tested programs in this folder [default: the original folder, located relative to
    /// the repro file]
    #[arg(long, value_name = "DIR")]
    directory: Option<PathBuf>,
    /// Give the tested programs this PATH, which may make the run diverge [default: the recorded
    /// one]
    #[arg(long, value_name = "PATH")]
    path: Option<OsString>,
}

impl ProjectArgs {
    pub(super) fn is_given(&self) -> bool {
        self.directory.is_some() || self.path.is_some()
    }

    /// The options as a command line has them, each after a space.
    pub(super) fn to_words(&self) -> String {
        let directory = self.directory.iter().map(|it| format!(" --directory {}", shell_path(it)));
        let path = self.path.iter().map(|it| format!(" --path {}", shell_path(it)));
        directory.chain(path).collect()
    }

    /// Fails if one of the options is given, for a run that has no programs.
    pub(super) fn refuse(&self) -> Result<(), Error> {
        match self.is_given() {
            false => Ok(()),
            true => Err(Error::with_remedy(
                "only a run of 'quorate run' has programs to find",
                "leave out --directory and --path",
            )),
        }
    }

    /// Changes the plan, and returns the folder of its programs. A message names that folder unless
    /// it is the working directory.
    pub(crate) fn apply(&self, plan: &mut Plan, output: &Output) -> PathBuf {
        if let Some(folder) = &self.directory {
            plan.set_directory(folder);
        }
        if let Some(path) = &self.path {
            plan.set_path(path);
        }
        let folder = plan.directory();
        let is_here = std::env::current_dir().is_ok_and(|here| here == folder);
        if !is_here && folder.is_dir() && !output.is_json() {
            output.message(format_args!(
                "running the programs in {}; --directory names another folder",
                folder.display()
            ));
        }
        folder.to_owned()
    }
}
