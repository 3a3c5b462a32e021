//! Small projects, many to a text file.
//!
//! `=== title` begins one and its `compose.yaml`, and `--- path` a further file of it. The file
//! `environment` has the variables of the process.

use std::path::PathBuf;

use quorate_compose::{Options, Problem, Project};
use tempfile::TempDir;

/// Docker reads these, and in the same way.
pub(crate) const VALID: &str = include_str!("valid.txt");
/// Docker refuses these too.
pub(crate) const INVALID: &str = include_str!("invalid.txt");
/// These are about what is simulated, or about what Docker checks only when it starts a container.
pub(crate) const UNJUDGED: &str = include_str!("unjudged.txt");

pub(crate) struct Case {
    pub(crate) folder: PathBuf,
    pub(crate) options: Options,
    _temporary: TempDir,
}

pub(crate) fn cases(text: &str) -> impl Iterator<Item = (&str, Case)> {
    text.split("=== ").skip(1).map(|case| {
        let (title, files) = case.split_once('\n').expect("a case has a title");
        (title, Case::new(files))
    })
}

impl Case {
    pub(crate) fn new(files: &str) -> Case {
        let temporary = tempfile::tempdir().expect("a temporary folder");
        let folder = temporary.path().canonicalize().expect("it exists").join("My.Shop");
        let options = Options { files: vec![folder.clone()], ..Options::default() };
        let mut case = Case { folder, options, _temporary: temporary };
        case.options.environment.insert("HOME".to_owned(), "/home/user".to_owned());
        for file in format!("compose.yaml\n{files}").split("--- ") {
            match file.split_once('\n').expect("a file has a name") {
                ("environment", text) => {
                    let pairs = text.lines().filter_map(|line| line.split_once('='));
                    case.options
                        .environment
                        .extend(pairs.map(|(name, value)| (name.into(), value.into())));
                }
                (name, text) => case.write(name, text.as_bytes()),
            }
        }
        case
    }

    pub(crate) fn write(&self, name: &str, bytes: &[u8]) {
        let path = self.folder.join(name);
        std::fs::create_dir_all(path.parent().expect("it is in a folder")).expect("a folder");
        std::fs::write(path, bytes).expect("the folder is writable");
    }

    pub(crate) fn load(&self) -> Result<Project, Problem> {
        quorate_compose::load(&self.options)
    }
}
