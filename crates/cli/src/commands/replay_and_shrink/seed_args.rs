//! The options of `quorate run` that `quorate replay --seed` needs to draw the same run.

use std::path::Path;

use clap::Args;
use quorate_base::Error;
use quorate_base::user_text::shell_word;
use quorate_cli_core::help::heading;
use quorate_cli_core::output::Output;
use quorate_run_core::Cluster;

use crate::commands::caller_args::today_of_environment;
use crate::commands::cluster_args::{ClusterArgs, ImageArgs, cluster_names};

#[derive(Debug, Args)]
pub(super) struct SeedArgs {
    /// A further Compose file, as with 'docker compose -f'
    #[arg(short, long, value_name = "FILE", help_heading = heading::PROGRAMS)]
    file: Vec<String>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

impl SeedArgs {
    pub(super) fn read(
        &self,
        path: &Path,
        images: &ImageArgs,
        output: &Output,
    ) -> Result<Cluster, Error> {
        let names =
            cluster_names([path.display().to_string()].into_iter().chain(self.file.clone()));
        let [name] = &names[..] else {
            let what = format!("{} are several clusters", names.join(" and "));
            return Err(Error::with_remedy(what, "use --file only to merge Compose files"));
        };
        // A name is text, which not every path is.
        let path = if self.file.is_empty() { path } else { name.as_ref() };
        let mut cluster = self.cluster.read(path, images, output)?;
        self.cluster.check_placeholders(std::slice::from_ref(&cluster), name)?;
        self.cluster.apply(&mut cluster, None)?;
        if let Some(today) = self.cluster.today.or(today_of_environment()?) {
            cluster.set_today(today);
        }
        Ok(cluster)
    }

    /// The options as a command line has them, each after a space.
    pub(super) fn to_words(&self) -> String {
        let files = self.file.iter().map(|it| format!(" --file {}", shell_word(it)));
        files.chain([self.cluster.to_words()]).collect()
    }

    /// Fails if one of the options is given, for a run that is not drawn from a cluster.
    pub(super) fn refuse(&self) -> Result<(), Error> {
        match self.to_words().trim_start() {
            "" => Ok(()),
            words => Err(Error::with_remedy(
                format!("{words} needs a cluster file or a Compose file, and --seed"),
                "name those, or leave it out: a saved run keeps the options that it had",
            )),
        }
    }
}
