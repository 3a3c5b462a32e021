//! The cluster file: which programs run, and what may happen to them. `docs/testing/any-program.md`
//! describes it.

mod bursts;
mod fork_plan;
mod generate_plan;
mod groups;
mod toml_tables;
mod validate;
mod validate_commands;
mod validate_nodes;

use std::path::{Path, PathBuf};

use quorate_engine::document::{self, DocumentError};

use self::toml_tables::ClusterFile;
pub(crate) use self::toml_tables::output_pattern;
use crate::maelstrom::FiguresLog;
use crate::project_folder::{SHOWN_FOLDER, resolved, shown_search_path, way_between};
use crate::test_template::Template;

/// A cluster file that has been read and checked.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub(crate) name: String,
    file_name: String,
    pub(crate) text: String,
    unlisted: Vec<PathBuf>,
    directory: PathBuf,
    /// Where the commands look for programs.
    path: Option<String>,
    file: ClusterFile,
    figures: FiguresLog,
    pub(crate) templates: Vec<Template>,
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
        let folder = resolved(path.parent().unwrap_or(path));
        let directory =
            |file: &ClusterFile| resolved(&folder.join(file.directory.as_deref().unwrap_or(".")));
        let templates = |file: &ClusterFile| {
            let folder = file.clients.templates.as_ref();
            let read = folder.map_or(Ok(Vec::new()), |it| Template::read_all(&directory(file), it));
            read.or_else(|[what, remedy]| document::misfit("clients.templates", what, remedy))
        };
        let check = |file: &ClusterFile| file.check().and_then(|()| templates(file).map(drop));
        let file = document::read_all(&path.display().to_string(), text, check)?;
        let (directory, file_name) = (directory(&file), path.file_name().unwrap_or_default());
        let file_name = match &file.directory {
            Some(_) => way_between(&directory, &folder).join(file_name),
            None => file_name.into(),
        };
        let search_path = std::env::var_os("PATH");
        let cluster = Cluster {
            name: path.file_stem().unwrap_or_default().to_string_lossy().into_owned(),
            text: text.to_owned(),
            figures: FiguresLog::default(),
            file_name: file_name.to_string_lossy().into_owned(),
            path: search_path.map(|it| shown_search_path(&it, &directory, SHOWN_FOLDER.as_ref())),
            templates: templates(&file).unwrap_or_default(),
            directory,
            unlisted: Vec::new(),
            file,
        };
        Ok(cluster.without_listing(Path::new("out")))
    }

    pub(crate) fn speaks_maelstrom(&self) -> bool {
        self.file.maelstrom.is_some()
    }

    /// The figures of its runs so far, if its nodes are Maelstrom's.
    #[must_use]
    pub fn figures(&self) -> &FiguresLog {
        &self.figures
    }

    /// Gives a placeholder of `[vary]` one value in all runs. Returns false if the file has no such
    /// placeholder.
    pub fn set(&mut self, name: &str, value: &str) -> bool {
        let Some(values) = self.file.vary.get_mut(name) else { return false };
        *values = vec![value.into()];
        // A resumed campaign compares this source to detect a changed cluster.
        self.text += &format!("\n# {name} = {value:?}");
        true
    }

    /// Keeps a folder out of the programs' listings, since the caller will write to it. A program
    /// that lists its own folder, as Python does, would otherwise not repeat.
    #[must_use]
    pub fn without_listing(mut self, folder: &Path) -> Cluster {
        let folder = std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned());
        // The folder may be a link out of the project, or be named by a link into it.
        let mut paths = folder
            .ancestors()
            .map(|it| resolved(it.parent().unwrap_or(it)).join(it.file_name().unwrap_or_default()));
        let first = paths.find_map(|it| {
            Some(it.strip_prefix(&self.directory).ok()?.iter().next()?.display().to_string())
        });
        self.unlisted.extend(first.map(PathBuf::from));
        self.unlisted.dedup();
        self
    }
}
