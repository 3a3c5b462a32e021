//! Quotes the user's code around the lines that the report of a test names.

use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};

use quorate_base::files;
use quorate_base::user_text::printable;
use quorate_engine::trace::excerpt;

pub(super) const MAX_SOURCE_CHARACTERS: usize = 100;
/// Java's classes know their files only from one of these folders on.
const SOURCE_ROOTS: [&str; 4] = ["", "src/main/java", "src/test/java", "src"];
/// A report quotes at most so many places, and so many lines on each side of one.
const MAX_PLACES: usize = 4;
const MAX_CONTEXT_LINES: usize = 8;

/// A file, and the number of a line in it.
pub(super) type Place = (PathBuf, usize);

/// A relative path may count from the root of a workspace, above the test's folder. A bare name is
/// not looked for there, where it may be that of another file.
pub(super) fn find_source(path: &str, folder: &Path) -> Option<PathBuf> {
    if !path.contains('/') {
        // Go logs the bare names of the files of any package. Only test files have to be its own.
        let may_be_elsewhere = path.ends_with(".go") && !path.ends_with("_test.go");
        return Some(folder.join(path)).filter(|file| !may_be_elsewhere && file.is_file());
    }
    let roots = folder.ancestors().flat_map(|folder| SOURCE_ROOTS.map(|root| folder.join(root)));
    roots.map(|root| root.join(path)).find(|file| file.is_file())
}

/// A file's path from the current folder on, if it lies below that.
pub(super) fn shown_path(file: &Path) -> &Path {
    file.strip_prefix(std::env::current_dir().unwrap_or_default()).unwrap_or(file)
}

/// The places that a test's message and its stacks name as `file:line`.
pub(super) fn named_in(message: &str, folder: &Path) -> Vec<Place> {
    let words = message.split(|it: char| it.is_whitespace() || "()".contains(it));
    let place = |word: &str| {
        let mut parts = word.split(':');
        let path = parts.next()?;
        let line = parts.next()?.parse().ok()?;
        Some((find_source(path, folder)?, line))
    };
    words.filter_map(place).filter(|(file, _)| is_of_project(file, folder)).collect()
}

/// A test may print any path, and a report should not quote files from outside the project.
pub(super) fn is_of_project(file: &Path, folder: &Path) -> bool {
    let is_plain = !file.components().any(|part| part == Component::ParentDir);
    let here = std::env::current_dir().ok().filter(|here| here.parent().is_some());
    is_plain && here.as_deref().into_iter().chain([folder]).any(|it| file.starts_with(it))
}

/// The first places with as many lines around them as fit into `max_lines`.
pub(super) fn quote(places: &[Place], max_lines: usize) -> Option<String> {
    let mut seen = BTreeSet::new();
    let places = Vec::from_iter(places.iter().filter(|it| seen.insert(*it)).take(MAX_PLACES));
    (1..=places.len()).rev().find_map(|count| quote_all(&places[..count], max_lines))
}

fn quote_all(places: &[&Place], max_lines: usize) -> Option<String> {
    let paths = BTreeSet::from_iter(places.iter().map(|(file, _)| file));
    let sources = Vec::from_iter(paths.into_iter().filter_map(|file| {
        let marked = Vec::from_iter(places.iter().filter(|it| it.0 == *file).map(|it| it.1));
        Some((file, files::read_lossy(file).ok()?, marked))
    }));
    let with_context = |context| {
        let excerpts = sources.iter().flat_map(|(file, text, marked)| {
            let title = format!("{}:", shown_path(file).display());
            let lines = lines_around(text, marked, context);
            (!lines.is_empty()).then_some(title).into_iter().chain(lines)
        });
        Vec::from_iter(excerpts)
    };
    let lines = (1..=MAX_CONTEXT_LINES).rev().map(with_context).find(|it| it.len() <= max_lines)?;
    (!lines.is_empty()).then(|| printable(&lines.join("\n")).into_owned())
}

/// The marked lines and their context, with their numbers. Empty lines are left out.
fn lines_around(text: &str, marked: &[usize], context: usize) -> Vec<String> {
    let shown = text.lines().zip(1_usize..).filter(|(line, number)| {
        !line.trim().is_empty() && marked.iter().any(|it| it.abs_diff(*number) <= context)
    });
    let numbered = |(line, number): (&str, usize)| {
        let mark = if marked.contains(&number) { '>' } else { ' ' };
        let code = excerpt(&line.trim_end().replace('\t', "    "), MAX_SOURCE_CHARACTERS);
        format!("{mark} {number:>4}  {code}")
    };
    shown.map(numbered).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bare_name_is_not_taken_for_another_file_of_that_name() {
        let root = tempfile::tempdir().unwrap();
        for name in ["main.c", "retry/executor.go", "retry/executor_test.go"] {
            files::write(&root.path().join(name), b"code").unwrap();
        }
        let find = |name| find_source(name, &root.path().join("retry")).is_some();
        assert!(!find("main.c") && !find("executor.go"));
        assert!(find("executor_test.go") && find("retry/executor.go"));
    }

    #[test]
    fn the_lines_that_a_message_names_are_quoted_with_as_much_context_as_fits() {
        let folder = tempfile::tempdir().unwrap();
        files::write(&folder.path().join("a.rs"), b"one\ntwo\n\tthree\nfour\nfive\n").unwrap();
        let places = named_in("at f (a.rs:3:7), b.go:1: /etc/passwd:1 etc/passwd:1", folder.path());
        assert_eq!(places, [(folder.path().join("a.rs"), 3)]);
        let quoted = quote(&places, 5).unwrap();
        assert!(
            quoted.ends_with("a.rs:\n     2  two\n>    3      three\n     4  four"),
            "{quoted}"
        );
        assert_eq!(quote(&places, 3), None);
    }
}
