//! Keeps a committed file equal to what its generator makes.

use std::{env, fs, path::Path};

use crate::repository;

/// Checks that the file at `path`, relative to the repository's root, contains exactly `text`.
/// With `INSTA_UPDATE=always`, which also updates snapshots, it rewrites the file instead.
///
/// # Panics
/// If the file differs, is missing, or cannot be rewritten.
#[track_caller]
pub fn assert_generated(path: impl AsRef<Path>, text: impl AsRef<str>) {
    let path = path.as_ref();
    let text = text.as_ref();
    let file = repository().join(path);
    let committed = fs::read_to_string(&file).unwrap_or_default();
    if committed == text {
        return;
    }
    let equal_lines = committed.lines().zip(text.lines()).take_while(|(a, b)| a == b).count();
    assert!(
        env::var("INSTA_UPDATE").is_ok_and(|mode| mode == "always"),
        "{} is generated, and out of date from line {} on\n  committed: {}\n  generated: {}\n\
         Run this test with INSTA_UPDATE=always, and commit the file.",
        path.display(),
        equal_lines + 1,
        committed.lines().nth(equal_lines).unwrap_or("(the end)"),
        text.lines().nth(equal_lines).unwrap_or("(the end)"),
    );
    let folder = file.parent().expect("the file is inside the repository");
    fs::create_dir_all(folder).expect("the generated file's folder can be created");
    fs::write(&file, text).expect("the generated file can be written");
}
