//! Each crate is on the map, and cargo builds a test program for it exactly if it has tests.

use std::fs;
use std::path::Path;

use cargo_metadata::{MetadataCommand, Package};
use quorate_testing::{repository, rust_files};

fn packages() -> Vec<Package> {
    MetadataCommand::new().no_deps().exec().expect("cargo metadata runs").packages
}

#[test]
fn the_map_has_each_crate() {
    let top = repository().join("crates");
    let map = fs::read_to_string(top.join("README.md")).expect("the map is there");
    for package in packages() {
        let folder = package.manifest_path.parent().expect("a manifest lies in a folder");
        if let Ok(path) = folder.strip_prefix(&top) {
            assert!(map.contains(&format!("`{path}`")), "crates/README.md lacks `{path}`");
        }
    }
}

/// Cargo would silently leave out the first test of a crate that says `test = false`.
#[test]
fn no_test_program_is_empty_and_none_is_missing() {
    let targets = packages().into_iter().flat_map(|package| package.targets);
    for target in targets.filter(|target| target.is_lib() || target.is_bin()) {
        let folder = target.src_path.parent().expect("a source lies in a folder");
        let code = code_in(folder.as_std_path());
        let has_tests = code.lines().any(|line| {
            ["#[test]", "#[tokio::test"].iter().any(|start| line.trim().starts_with(start))
        });
        assert_eq!(target.test, has_tests, "correct `test` in the manifest of {folder}");
        let has_examples = target.is_lib() && has_doctest(&code);
        assert_eq!(target.doctest, has_examples, "correct `doctest` in the manifest of {folder}");
    }
}

fn code_in(folder: &Path) -> String {
    rust_files(folder).iter().map(|file| fs::read_to_string(file).expect("it is text")).collect()
}

fn has_doctest(code: &str) -> bool {
    let comments = code
        .lines()
        .map(str::trim)
        .filter_map(|line| line.strip_prefix("///").or(line.strip_prefix("//!")));
    let fences = comments.filter_map(|text| text.trim().strip_prefix("```"));
    // Every second fence closes a block.
    let mut languages = fences.step_by(2);
    code.contains("doc = include_str!")
        || languages
            .any(|name| ["", "rust", "no_run", "should_panic", "compile_fail"].contains(&name))
}
