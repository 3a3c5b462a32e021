//! The cluster file, which describes a cluster in TOML. `docs/guides/cluster.md` explains it.

mod describe;
mod images;
mod layout;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod lifecycle;
mod planner;
#[cfg(test)]
pub(crate) mod schema_tests;
#[cfg(test)]
mod tests;
mod toml_tables;

use std::path::Path;

use quorate_engine::campaign::Shrinker;
use quorate_engine::document::{self, DocumentError, Misfit};

pub use self::images::ImageSources;
pub(crate) use self::toml_tables::ClusterFile;
use crate::cluster::{Cluster, Description};
use crate::plan::project_folder::{resolved, way_between};
use crate::plan::{FrontEnd, Plan, RunSetup};
use crate::secret_files::{self, Kind};
use crate::shrinking;

/// Nodes that run commands, and must not end.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct PlainCluster;

impl FrontEnd for PlainCluster {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    fn set_up(&self, plan: &Plan) -> RunSetup {
        lifecycle::set_up(plan)
    }

    fn shrink(&self, shrinker: &mut Shrinker<Plan>) {
        shrinking::shrink(shrinker, shrinking::reduce_all);
    }
}

impl Cluster {
    /// Whether `text` is meant as a cluster file, valid or not.
    #[must_use]
    pub fn is_meant_by(text: &str) -> bool {
        text.parse::<toml::Table>()
            .is_ok_and(|file| file.contains_key("nodes") || file.contains_key("group"))
    }

    /// Reads the text of the file at `path`. Its commands start in the file's folder, and find
    /// programs by the present `PATH`.
    ///
    /// # Errors
    /// The errors in the file.
    pub fn from_text(path: &Path, text: &str) -> Result<Cluster, DocumentError> {
        Cluster::from_text_with(path, text, ImageSources::default())
    }

    /// Like [`Cluster::from_text`], with further places in which to look for images.
    ///
    /// # Errors
    /// The errors in the file, or an image that cannot be had.
    pub fn from_text_with(
        path: &Path,
        text: &str,
        images: ImageSources<'_>,
    ) -> Result<Cluster, DocumentError> {
        let shown = path.display().to_string();
        let locate = |it: Misfit| document::error_at(&shown, text, &it.path, it.what, it.remedy);
        let misplaced = layout::mistakes(&document::read(&shown, text)?);
        let mut errors = Vec::from_iter(misplaced.into_iter().map(locate));
        errors.sort_by_key(|error| error.place.line);
        if let Some((first, others)) = errors.split_first() {
            return Err(DocumentError { others: others.to_vec(), ..first.clone() });
        }
        let folder = resolved(path.parent().unwrap_or(path));
        let describe = |file: &ClusterFile| {
            let directory = file.directory_from(&folder)?;
            let described = file.clone().describe(&directory, Description::default());
            let mut description = described.map_err(Misfit::depending_on_all)?;
            if description.names_images() {
                let finder = images.finder(&directory, &file.images)?;
                description.find_images(&finder, &directory).map_err(Misfit::depending_on_all)?;
            }
            description.check()?;
            Ok((description, file.planner()?))
        };
        let file = document::read_all(&shown, text, |file| describe(file).map(drop))?;
        // This fails only if the folder of the templates has just changed.
        let (description, planner) = describe(&file).map_err(locate)?;
        let warnings = description.warnings().into_iter().map(locate).collect();
        let directory = file.directory_from(&folder).map_err(locate)?;
        let file_name = path.file_name().unwrap_or_default();
        let way_to_file = match &file.directory {
            Some(_) => way_between(&directory, &folder).join(file_name),
            None => file_name.into(),
        };
        secret_files::read_env_files(&directory);
        secret_files::read(&directory, path, Kind::Text);
        let mut cluster = Cluster::new(description, planner, text, directory, &way_to_file);
        cluster.warnings = warnings;
        Ok(cluster)
    }
}
