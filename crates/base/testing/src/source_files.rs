//! Finds the files of the repository.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// What a build leaves beside the programs in `tests/` must not change the seed.
const BUILD_FOLDERS: [&str; 2] = ["node_modules", "target"];

/// The repository's root.
pub fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .ancestors()
        .nth(3)
        .expect("this crate is in `crates/base`")
}

/// All `.rs` files below `folder`, in the order of their paths.
pub fn rust_files(folder: &Path) -> Vec<PathBuf> {
    files_with_extension(folder, "rs")
}

/// The code of a package's tests, and of all crates of ours that they can reach. Its order does not
/// depend on where the repository lies.
pub(crate) fn sources_of_tests(repository: &Path, package: &Path) -> Vec<PathBuf> {
    let mut crates = BTreeSet::new();
    let mut open = dependencies(repository, package, "dev-dependencies");
    open.push(package.to_owned());
    while let Some(folder) = open.pop() {
        if crates.insert(folder.canonicalize().expect("a crate has its folder")) {
            open.extend(dependencies(repository, &folder, "dependencies"));
        }
    }
    let mut folders = vec![(package.join("tests"), "rs")];
    for folder in crates {
        // `sim` embeds its scenarios.
        folders.extend([(folder.join("src"), "rs"), (folder.join("scenarios"), "toml")]);
    }
    folders.retain(|(folder, _)| folder.is_dir());
    folders.iter().flat_map(|(folder, extension)| files_with_extension(folder, extension)).collect()
}

/// The folders of those that a table of the manifest names, on any platform.
fn dependencies(repository: &Path, package: &Path, table: &str) -> Vec<PathBuf> {
    let workspace = &manifest(repository)["workspace"]["dependencies"];
    let own = manifest(package);
    let platforms = own["target"].as_object().into_iter().flat_map(|all| all.values());
    let entries = platforms.chain([&own]).filter_map(|part| part[table].as_object()).flatten();
    let folders = entries.filter_map(|(name, entry)| match entry["path"].as_str() {
        Some(path) => Some(package.join(path)),
        None => Some(repository.join(workspace[name]["path"].as_str()?)),
    });
    folders.collect()
}

/// As JSON, in which a missing key is just null.
fn manifest(folder: &Path) -> serde_json::Value {
    let text = fs::read_to_string(folder.join("Cargo.toml")).expect("a crate has a manifest");
    toml::from_str(&text).expect("cargo has read it")
}

fn files_with_extension(folder: &Path, extension: &str) -> Vec<PathBuf> {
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
