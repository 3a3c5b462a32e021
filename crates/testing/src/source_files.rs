//! Finds the files of the repository.

use std::fs;
use std::path::{Path, PathBuf};

/// What a build leaves beside the programs in `tests/` must not change the seed.
const BUILD_FOLDERS: [&str; 2] = ["node_modules", "target"];

/// The repository's root.
pub fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).expect("this crate is in `crates`")
}

/// All `.rs` files below `folder`, in the order of their paths.
pub fn rust_files(folder: &Path) -> Vec<PathBuf> {
    files_with_extension(folder, "rs")
}

pub(crate) fn files_with_extension(folder: &Path, extension: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).expect("a source folder is readable") {
        let entry = entry.expect("a folder entry is readable");
        let path = entry.path();
        if BUILD_FOLDERS.iter().any(|name| path.ends_with(name)) {
            continue;
        }
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            files.extend(files_with_extension(&path, extension));
        } else if path.extension().is_some_and(|own| own == extension) {
            files.push(path);
        }
    }
    files.sort();
    files
}
