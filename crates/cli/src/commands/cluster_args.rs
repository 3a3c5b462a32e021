//! How the names on a command line become clusters.

use std::path::{Path, PathBuf};

use clap::Args;
use quorate_base::user_text::shell_word;
use quorate_base::{Error, files};
use quorate_cli_core::help::heading;
use quorate_cli_core::output::Output;
use quorate_engine::campaign::Record;
use quorate_run_core::{Cluster, ClusterFindings, ComposeFiles, ImageSources};
use quorate_run_test::Today;
use serde::Deserialize as _;

use super::doctor::warn_of_host;
use super::known_failures::KnownFailureArgs;

/// A campaign stores one name for each cluster. That of several Compose files has this between
/// their paths.
const SEPARATOR: &str = " + ";

#[derive(Debug, Default, Args)]
pub(crate) struct ImageArgs {
    /// Look for images in this archive, OCI layout, or folder of archives and layouts before asking
    /// docker or podman; may be given several times
    #[arg(long, value_name = "PATH", help_heading = heading::PROGRAMS)]
    pub(crate) images: Vec<PathBuf>,
}

impl ImageArgs {
    /// The options as a command line has them, each after a space.
    pub(crate) fn to_words(&self) -> String {
        self.images.iter().map(|it| format!(" --images {}", shell_word(it))).collect()
    }
}

/// The options that decide which run a seed stands for.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct ClusterArgs {
    /// Enable this profile of the Compose files; may be given several times
    #[arg(long, value_name = "NAME", help_heading = heading::PROGRAMS)]
    profile: Vec<String>,
    /// Read the Compose files' variables from this file instead of .env; may be given
    /// several times
    #[arg(long, value_name = "FILE", help_heading = heading::PROGRAMS)]
    env_file: Vec<PathBuf>,
    /// Run these end-to-end tests against the Compose files' published ports; they have to pass
    /// before and after the faults
    #[arg(long, value_name = "COMMAND", value_parser = parse_command, help_heading = heading::PROGRAMS)]
    workload: Option<String>,
    /// Upgrade the services to those of this Compose file, under the workload; may be given
    /// several times, for files that are merged
    #[arg(long, value_name = "FILE", help_heading = heading::PROGRAMS)]
    upgrade_to: Vec<PathBuf>,
    /// In some runs go back to the old version, after the upgrade or from half way
    #[arg(long, help_heading = heading::PROGRAMS)]
    rollback: bool,
    /// Set a placeholder from the 'vary' table to this value; may be given several times
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_setting)]
    #[arg(help_heading = heading::PROGRAMS)]
    set: Vec<(String, String)>,
    /// Count dates from this day, such as 2031-07-24 [default: $QUORATE_TODAY, or the real day]
    #[arg(long, value_name = "DATE", help_heading = heading::PROGRAMS)]
    pub(crate) today: Option<Today>,
    #[command(flatten)]
    known_failures: KnownFailureArgs,
}

impl ClusterArgs {
    /// The options with the workload of the campaign that is resumed, unless they have their own.
    pub(crate) fn resuming(&self, record: Option<&Record>) -> ClusterArgs {
        let mut findings = record.into_iter().flat_map(|it| it.findings.values());
        let recorded =
            findings.find_map(|it| ClusterFindings::deserialize(it).ok()?.workload_command);
        ClusterArgs { workload: self.workload.clone().or(recorded), ..self.clone() }
    }

    /// Reads a cluster, if this machine can run it.
    pub(crate) fn read(
        &self,
        name: &Path,
        images: &ImageArgs,
        output: &Output,
    ) -> Result<Cluster, Error> {
        let images = ImageSources { paths: &images.images, progress: &|line| output.message(line) };
        let paths = match name.to_str().filter(|_| !name.exists()) {
            Some(names) => names.split(SEPARATOR).map(PathBuf::from).collect(),
            None => vec![name.to_owned()],
        };
        let mut cluster = if ComposeFiles::is_meant_by(&paths[0]) {
            let files =
                ComposeFiles { files: &paths, profiles: &self.profile, env_files: &self.env_file };
            let next = ComposeFiles { files: &self.upgrade_to, ..files };
            let next = Some(next).filter(|it| !it.files.is_empty());
            Cluster::from_compose_with(files, next, self.workload.as_deref(), images)?
        } else if self.workload.is_some() {
            return Err(Error::with_remedy(
                format!("--workload is for Compose files, and {} is none", name.display()),
                "give the command in its table [clients]",
            ));
        } else if !self.upgrade_to.is_empty() {
            return Err(Error::with_remedy(
                format!("--upgrade-to is for Compose files, and {} is none", name.display()),
                "describe the new version in its table [nodes.upgrade]",
            ));
        } else {
            let text =
                files::read_document(name).map_err(|error| Error::unreadable(name, &error))?;
            Cluster::from_text_with(name, &text, images)?
        };
        if self.rollback {
            cluster.add_rollback()?;
        }
        quorate_run_core::check_machine()?;
        warn_of_host(output);
        Ok(cluster)
    }

    /// Fails if `--set` names a placeholder that none of the clusters in these files has.
    pub(crate) fn check_placeholders(
        &self,
        clusters: &[Cluster],
        files: &str,
    ) -> Result<(), Error> {
        for (name, value) in &self.set {
            if !clusters.iter().any(|cluster| cluster.clone().set(name, value)) {
                return Err(Error::with_remedy(
                    format!("there is no placeholder '{name}' to set in {files}"),
                    "name one of the table [vary]",
                ));
            }
        }
        Ok(())
    }

    /// Gives a cluster its placeholders' values and its known failures.
    pub(crate) fn apply(
        &self,
        cluster: &mut Cluster,
        resumed: Option<&Record>,
    ) -> Result<(), Error> {
        for (name, value) in &self.set {
            cluster.set(name, value);
        }
        self.known_failures.apply(cluster, resumed)
    }

    /// The options as a command line has them, each after a space.
    pub(crate) fn to_words(&self) -> String {
        let mut words = String::new();
        words.extend(self.profile.iter().map(|it| format!(" --profile {}", shell_word(it))));
        words.extend(self.env_file.iter().map(|it| format!(" --env-file {}", shell_word(it))));
        words.extend(self.workload.iter().map(|it| format!(" --workload {}", shell_word(it))));
        words.extend(self.upgrade_to.iter().map(|it| format!(" --upgrade-to {}", shell_word(it))));
        words.extend(self.rollback.then_some(" --rollback"));
        words.extend(self.today.map(|today| format!(" --today {today}")));
        words += &self.known_failures.repeated();
        for (name, value) in &self.set {
            words += &format!(" --set {}", shell_word(format!("{name}={value}")));
        }
        words
    }
}

fn parse_command(text: &str) -> Result<String, &'static str> {
    if text.trim().is_empty() { Err("give a command") } else { Ok(text.to_owned()) }
}

fn parse_setting(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.split_once('=').ok_or("write NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Each cluster file is a cluster, and all Compose files together are one.
pub(crate) fn cluster_names(files: impl Iterator<Item = String>) -> Vec<String> {
    let (compose, mut names): (Vec<_>, Vec<_>) =
        files.partition(|it| ComposeFiles::is_meant_by(it.as_ref()));
    names.extend((!compose.is_empty()).then(|| compose.join(SEPARATOR)));
    names
}

/// Reads a cluster without any options.
pub(crate) fn read_cluster(path: &Path, output: &Output) -> Result<Cluster, Error> {
    ClusterArgs::default().read(path, &ImageArgs::default(), output)
}

/// Whether a file describes a cluster rather than a scenario.
pub(crate) fn is_cluster_file(path: &Path) -> bool {
    ComposeFiles::is_meant_by(path)
        || files::skim_document(path).is_ok_and(|text| Cluster::is_meant_by(&text))
}
