//! The options that tell a repro file of `quorate run` where its programs are.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::Args;
use quorate_base::Error;
use quorate_base::user_text::shell_path;
use quorate_cli_core::help::heading;
use quorate_cli_core::output::Output;
use quorate_run_core::Plan;

use crate::commands::cluster_args::ImageArgs;

#[derive(Debug, Args)]
pub(crate) struct ProjectArgs {
    /// Start the tested programs in this folder [default: the original folder, located relative to
    /// the repro file]
    #[arg(long, value_name = "DIR", help_heading = heading::PROGRAMS)]
    directory: Option<PathBuf>,
    /// Give the tested programs this PATH, which may make the run diverge [default: the recorded
    /// one]
    #[arg(long, value_name = "PATH", help_heading = heading::PROGRAMS)]
    path: Option<OsString>,
    #[command(flatten)]
    pub(super) sources: ImageArgs,
}

impl ProjectArgs {
    pub(super) fn is_given(&self) -> bool {
        !self.to_words().is_empty()
    }

    /// The options as a command line has them, each after a space.
    pub(super) fn to_words(&self) -> String {
        let directory = self.directory.iter().map(|it| format!(" --directory {}", shell_path(it)));
        let path = self.path.iter().map(|it| format!(" --path {}", shell_path(it)));
        directory.chain(path).chain([self.sources.to_words()]).collect()
    }

    /// Fails if one of the options is given, for a run that has no programs.
    pub(super) fn refuse(&self) -> Result<(), Error> {
        match self.is_given() {
            false => Ok(()),
            true => Err(Error::with_remedy(
                "only a run of 'quorate run' has programs to find",
                format!("leave out{}", self.to_words()),
            )),
        }
    }

    /// Changes the plan, and returns the folder of its programs. A message names that folder unless
    /// it is the working directory.
    pub(crate) fn apply(&self, plan: &mut Plan, output: &Output) -> Result<PathBuf, Error> {
        if let Some(folder) = &self.directory {
            plan.set_directory(folder);
        }
        if let Some(path) = &self.path {
            plan.set_path(path);
        }
        if !self.sources.images.is_empty() {
            plan.open_images_in(&self.sources.images)?;
        }
        let folder = plan.directory();
        let is_here = std::env::current_dir().is_ok_and(|here| here == folder);
        if !is_here && folder.is_dir() && !output.is_json() {
            output.message(format_args!(
                "running the programs in {}; --directory names another folder",
                folder.display()
            ));
        }
        Ok(folder.to_owned())
    }
}
