//! The cluster file, which describes a cluster in TOML. `docs/testing/any-program.md` explains it.

mod describe;
mod layout;
#[cfg(test)]
mod tests;
mod toml_tables;

use std::path::Path;

use quorate_engine::document::{self, DocumentError, Misfit};

use self::toml_tables::ClusterFile;
use crate::cluster::{Cluster, require};
use crate::project_folder::{resolved, way_between};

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
        let shown = path.display().to_string();
        let locate = |it: Misfit| document::error_at(&shown, text, &it.path, it.what, it.remedy);
        let misplaced = layout::mistakes(&document::read(&shown, text)?);
        let mut errors = Vec::from_iter(misplaced.into_iter().map(locate));
        errors.sort_by_key(|error| error.place.line);
        if let Some((first, others)) = errors.split_first() {
            return Err(DocumentError { others: others.to_vec(), ..first.clone() });
        }
        let folder = resolved(path.parent().unwrap_or(path));
        let directory_of =
            |file: &ClusterFile| resolved(&folder.join(file.directory.as_deref().unwrap_or(".")));
        let describe = |file: &ClusterFile| {
            let directory = directory_of(file);
            require(
                file.directory.is_none() || directory.is_dir(),
                "directory",
                format!("there is no folder {}", directory.display()),
                "name one, from the folder of this file on",
            )?;
            let description =
                file.clone().describe(&directory).map_err(Misfit::depending_on_all)?;
            description.check().map(|()| description)
        };
        let file = document::read_all(&shown, text, |file| describe(file).map(drop))?;
        // This fails only if the folder of the templates has just changed.
        let description = describe(&file).map_err(locate)?;
        let warnings = description.warnings().into_iter().map(locate).collect();
        let directory = directory_of(&file);
        let file_name = path.file_name().unwrap_or_default();
        let way_to_file = match &file.directory {
            Some(_) => way_between(&directory, &folder).join(file_name),
            None => file_name.into(),
        };
        let mut cluster = Cluster::new(description, text, directory, &way_to_file);
        cluster.warnings = warnings;
        Ok(cluster)
    }
}
