//! Follows the pages of the manual as a reader would: saves their files, runs their commands, and
//! looks for the output that they show. CONTRIBUTING.md says how to write such a page.
#![expect(clippy::disallowed_methods, clippy::disallowed_types, reason = "it runs real processes")]

mod excerpt;
mod reader;
mod steps;

use std::path::{Path, PathBuf};
use std::{env, fs};

use quorate_testing::{repository, require};

/// The pages that are followed, or their folders. `.ci/run changed` reads the list too.
/// `operators_guide` has the pages on the store.
const PAGES: &str = include_str!("pages.txt");

fn all_pages() -> Vec<PathBuf> {
    let mut pages = Vec::new();
    for line in PAGES.lines() {
        let path = repository().join(line);
        match fs::read_dir(&path) {
            Ok(entries) => pages.extend(entries.map(|entry| entry.expect(line).path())),
            Err(_) => pages.push(path),
        }
    }
    pages.sort();
    pages
}

fn assert_all_pass(pages: &[PathBuf], check: impl Fn(&Path) -> Result<(), String>) {
    let problems: Vec<String> = pages.iter().filter_map(|page| check(page).err()).collect();
    assert!(problems.is_empty(), "{}", problems.join("\n\n"));
}

#[test]
fn every_block_is_tested_or_says_why_not() {
    assert_all_pass(&all_pages(), |page| steps::read(page).map(drop));
}

#[test]
fn the_readme_and_the_tutorial_on_fsync_do_what_they_show() {
    let pages = ["README.md", "docs/tutorials/missing-fsync.md"];
    assert_all_pass(&pages.map(|page| repository().join(page)), reader::follow);
}

/// `QUORATE_PAGES` chooses some of the pages, by their paths in the repository.
#[test]
#[ignore = "it downloads packages and takes minutes; `.ci/run manual` runs it"]
fn every_page_does_what_it_shows() {
    let pages = match env::var("QUORATE_PAGES") {
        Ok(chosen) => chosen.split_whitespace().map(|page| repository().join(page)).collect(),
        Err(_) => all_pages(),
    };
    assert_all_pass(&pages, reader::follow);
}

/// `.ci/fixed-examples` gets its files from this test, in the folder `QUORATE_EXPORT`.
#[test]
fn each_fixed_example_has_a_long_campaign() {
    require!(quorate_testing::need_programs(&["bash"]));
    let scratch = tempfile::tempdir().unwrap();
    let folder = env::var_os("QUORATE_EXPORT").map_or(scratch.path().to_owned(), PathBuf::from);
    assert_all_pass(&all_pages(), |page| reader::export_fixed_examples(page, &folder));
    let script = fs::read_to_string(repository().join(".ci/fixed-examples")).unwrap();
    for example in fs::read_dir(&folder).unwrap() {
        let name = example.unwrap().file_name().into_string().unwrap();
        assert!(script.contains(&format!("    {name})")), ".ci/fixed-examples lacks {name}");
    }
    assert!(fs::read_to_string(folder.join("store/store.py")).unwrap().contains("os.fsync(log"));
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
#[ignore = "it downloads packages; `.ci/run containers` runs it as an ordinary user"]
fn the_tutorials_on_programs_work_in_a_default_container() {
    let folder = crate::terminal::readers_repository().join("docs/tutorials");
    let names = ["flaky-test.md", "lost-file.md", "missing-fsync.md", "partition.md", "compose.md"];
    let pages = names.map(|name| folder.join(name));
    quorate_testing::seccomp::Profile::docker().confine(|| assert_all_pass(&pages, reader::follow));
}

#[test]
fn a_page_that_is_wrong_fails_at_its_line() {
    require!(crate::prerequisites::need_ptrace());
    let folder = tempfile::tempdir().unwrap();
    let page = folder.path().join("page.md");
    for (text, problem) in [
        ("```sh\nfalse\ntrue\n```", ":1: expected the exit code 0"),
        ("<!-- test: exit 1 -->\n```sh\ntrue\n```", ":2: expected the exit code 1"),
        ("```sh\necho b; echo a\n```\n```text\na\nb\n```", ":4: this line is missing"),
        ("```toml\nlength = 1\n```", ":1: nothing tests this block"),
        ("```c\n// a.c\nint a;\n```\n```diff\n// a.c\n-int b;\n```", ":5: this has to be in"),
        (
            "```c\n// a.c\na = 1;\n```\n<!-- test: excerpt a.c -->\n```c\na = 2;\n```",
            ":6: this line",
        ),
    ] {
        fs::write(&page, text).unwrap();
        let found = reader::follow(&page).expect_err(text);
        assert!(found.contains(problem), "{found}");
    }
}
