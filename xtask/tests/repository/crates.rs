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
    let map = fs::read_to_string(repository().join("crates/README.md")).expect("the map is there");
    assert_eq!(missing_from(&map), [""; 0], "crates/README.md lacks these");
    assert_eq!(missing_from(&map.replace("`drills/wal`", "")), ["sim/drills/wal"]);
}

fn missing_from(map: &str) -> Vec<String> {
    let top = repository().join("crates");
    let paths = packages().into_iter().filter_map(|package| {
        Some(package.manifest_path.parent()?.strip_prefix(&top).ok()?.to_string())
    });
    paths.filter(|path| !is_on(map, path)).collect()
}

/// Each folder of `crates` has a row, which names the crates within it.
fn is_on(map: &str, path: &str) -> bool {
    let (folder, within) = path.split_once('/').unwrap_or((path, path));
    let mut rows = map.lines().map(|line| line.trim_start_matches(['|', ' ', '*']));
    rows.any(|row| row.starts_with(&format!("`{folder}`")) && row.contains(&format!("`{within}`")))
}

/// Cargo would silently leave out the first test of a crate that says `test = false`.
#[test]
fn no_test_program_is_empty_and_none_is_missing() {
    let targets = packages().into_iter().flat_map(|package| package.targets);
    for target in targets.filter(|target| target.is_lib() || target.is_bin()) {
        let folder = target.src_path.parent().expect("a source lies in a folder");
        let code = code_in(folder.as_std_path());
        assert_eq!(target.test, has_test(&code), "correct `test` in the manifest of {folder}");
        let has_examples = target.is_lib() && has_doctest(&code);
        assert_eq!(target.doctest, has_examples, "correct `doctest` in the manifest of {folder}");
    }
}

#[test]
fn planted_tests_and_examples_are_seen() {
    assert!(has_test("mod tests {\n    #[test]\n    fn it() {}\n}"));
    assert!(has_test("#[tokio::test(start_paused = true)]"));
    assert!(!has_test("// A #[test] would not run here."));
    assert!(has_doctest("/// ```\n/// run();\n/// ```"));
    assert!(!has_doctest("//! ```text\n//! a picture\n//! ```"));
}

fn has_test(code: &str) -> bool {
    let starts = ["#[test]", "#[tokio::test"];
    code.lines().any(|line| starts.iter().any(|start| line.trim().starts_with(start)))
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
