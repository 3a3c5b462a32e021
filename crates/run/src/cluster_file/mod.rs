//! The cluster file, which describes a cluster in TOML. `docs/testing/any-program.md` explains it.

mod describe;
mod toml_tables;

use std::path::Path;

use quorate_engine::document::{self, DocumentError};

use self::toml_tables::ClusterFile;
use crate::cluster::Cluster;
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
        let folder = resolved(path.parent().unwrap_or(path));
        let directory_of =
            |file: &ClusterFile| resolved(&folder.join(file.directory.as_deref().unwrap_or(".")));
        let describe = |file: &ClusterFile| {
            let description = file.clone().describe(&directory_of(file))?;
            description.check().map(|()| description)
        };
        let file = document::read_all(&shown, text, |file| describe(file).map(drop))?;
        // This fails only if the folder of the templates has just changed.
        let description = describe(&file)
            .map_err(|it| document::error_at(&shown, text, &it.path, it.what, it.remedy))?;
        let directory = directory_of(&file);
        let file_name = path.file_name().unwrap_or_default();
        let way_to_file = match &file.directory {
            Some(_) => way_between(&directory, &folder).join(file_name),
            None => file_name.into(),
        };
        Ok(Cluster::new(description, text, directory, &way_to_file))
    }
}
