//! How the names on a command line become clusters.

use std::path::{Path, PathBuf};

use clap::Args;
use quorate_engine::files;
use quorate_history::Error;
use quorate_history::user_text::shell_word;
use quorate_run::{Cluster, ComposeFiles, ImageSources};

/// A campaign stores one name for each cluster. That of several Compose files has this between
/// their paths.
const SEPARATOR: &str = " + ";

#[derive(Debug, Default, Args)]
pub(crate) struct ClusterArgs {
    /// Look for images in this archive, OCI layout, or folder of archives and layouts before asking
    /// docker or podman; may be given several times
    #[arg(long, value_name = "PATH", conflicts_with = "merge")]
    images: Vec<PathBuf>,
    /// Enable this profile of the Compose files; may be given several times
    #[arg(long, value_name = "NAME", conflicts_with = "merge")]
    profile: Vec<String>,
    /// Read the Compose files' variables from this file instead of .env; may be given
    /// several times
    #[arg(long, value_name = "FILE", conflicts_with = "merge")]
    env_file: Vec<PathBuf>,
}

impl ClusterArgs {
    /// Reads a cluster, if this machine can run it.
    pub(crate) fn read(&self, name: &Path, progress: &dyn Fn(&str)) -> Result<Cluster, Error> {
        let images = ImageSources { paths: &self.images, progress };
        let paths = match name.to_str().filter(|_| !name.exists()) {
            Some(names) => names.split(SEPARATOR).map(PathBuf::from).collect(),
            None => vec![name.to_owned()],
        };
        let cluster = if ComposeFiles::is_meant_by(&paths[0]) {
            let files =
                ComposeFiles { files: &paths, profiles: &self.profile, env_files: &self.env_file };
            Cluster::from_compose(files, images)?
        } else {
            let text = files::read(name).map_err(|error| Error::unreadable(name, &error))?;
            Cluster::from_text_with(name, &text, images)?
        };
        quorate_run::try_check_machine()?;
        Ok(cluster)
    }

    /// The options that `--resume` needs again, each after a space.
    pub(crate) fn repeated(&self) -> String {
        let images = self.images.iter().map(|it| format!(" --images {}", shell_word(it)));
        let profiles = self.profile.iter().map(|it| format!(" --profile {}", shell_word(it)));
        let files = self.env_file.iter().map(|it| format!(" --env-file {}", shell_word(it)));
        images.chain(profiles).chain(files).collect()
    }
}

/// Each cluster file is a cluster, and all Compose files together are one.
pub(crate) fn cluster_names(files: impl Iterator<Item = String>) -> Vec<String> {
    let (compose, mut names): (Vec<_>, Vec<_>) =
        files.partition(|it| ComposeFiles::is_meant_by(it.as_ref()));
    names.extend((!compose.is_empty()).then(|| compose.join(SEPARATOR)));
    names
}

/// Reads a cluster without any options.
pub(crate) fn read_cluster(path: &Path) -> Result<Cluster, Error> {
    ClusterArgs::default().read(path, &|_| {})
}

/// Whether a file describes a cluster rather than a scenario.
pub(crate) fn is_cluster_file(path: &Path) -> bool {
    ComposeFiles::is_meant_by(path)
        || files::read(path).is_ok_and(|text| Cluster::is_meant_by(&text))
}
