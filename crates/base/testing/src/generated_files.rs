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
    let may_rewrite = env::var("INSTA_UPDATE").is_ok_and(|mode| mode == "always");
    check(path.as_ref(), text.as_ref(), may_rewrite);
}

#[track_caller]
fn check(path: &Path, text: &str, may_rewrite: bool) {
    let file = repository().join(path);
    let committed = fs::read_to_string(&file).unwrap_or_default();
    if committed == text {
        return;
    }
    let equal_lines = committed.lines().zip(text.lines()).take_while(|(a, b)| a == b).count();
    assert!(
        may_rewrite,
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

#[cfg(test)]
mod tests {
    use std::panic::catch_unwind;

    use super::*;

    #[test]
    fn a_missing_or_stale_file_fails_at_its_line_until_it_is_rewritten() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("new/page.md");
        for (text, problem) in [
            ("a\nb\n", "line 1 on\n  committed: (the end)\n  generated: a\n"),
            ("a\nc\n", "line 2 on\n  committed: b\n  generated: c\n"),
            ("a\n", "line 2 on\n  committed: c\n  generated: (the end)\n"),
        ] {
            let before = fs::read(&file).ok();
            let panic = catch_unwind(|| check(&file, text, false)).unwrap_err();
            let message = panic.downcast::<String>().unwrap();
            assert!(message.contains(problem), "{message}");
            assert_eq!(fs::read(&file).ok(), before);

            check(&file, text, true);
            assert_eq!(fs::read_to_string(&file).unwrap(), text);
            check(&file, text, false);
        }
    }
}
