//! A module with submodules is `name/mod.rs`, so that all of it lies in one folder.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_testing::{repository, rust_files};

#[test]
fn no_module_lies_beside_its_folder() {
    let folders = ["benches", "crates", "tests", "xtask"];
    let files = folders.map(|folder| rust_files(&repository().join(folder))).concat();
    assert!(files.len() > 100, "the test found only {} files", files.len());
    let beside = beside_their_folders(&files);
    assert!(beside.is_empty(), "move each of these into its folder, as mod.rs: {beside:#?}");
}

#[test]
fn a_planted_module_beside_its_folder_is_seen() {
    let files = ["log.rs", "log/tests/mod.rs", "logs.rs", "vote/mod.rs", "vote/tests.rs"];
    assert_eq!(beside_their_folders(&files.map(PathBuf::from)), [Path::new("log.rs")]);
}

fn beside_their_folders(files: &[PathBuf]) -> Vec<&Path> {
    let folders = BTreeSet::from_iter(files.iter().flat_map(|file| file.ancestors().skip(1)));
    let has_folder = |file: &&Path| folders.contains(file.with_extension("").as_path());
    files.iter().map(PathBuf::as_path).filter(has_folder).collect()
}
