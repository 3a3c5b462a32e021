//! Asks git for the source files that differ between the working tree and a merge base.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use quorate_base::Error;
use quorate_base::user_text::shell_word;

use super::source_lines::Language;

/// Projects forget to ignore these, and they have thousands of tests.
const FOLDERS_OF_LIBRARIES: [&str; 2] = ["node_modules", "site-packages"];
/// Such a line decides whether a file of Go or Rust is compiled at all.
const BUILD_CONDITIONS: [&str; 3] = ["//go:build", "// +build", "#![cfg("];

pub(super) struct Changes {
    /// The changed ones, and then those that may use their helpers.
    pub(super) files: Vec<SourceFile>,
    /// Whether a file in another language has changed that may have tests.
    pub(super) has_other_tests: bool,
}

pub(super) struct SourceFile {
    pub(super) path: PathBuf,
    pub(super) language: Language,
    /// It is empty for a new file, and for one whose tests may not have run before.
    pub(super) old_text: String,
    /// It is empty for a deleted file.
    pub(super) text: String,
}

/// What a pull request into `base` would have, with all that is not committed yet.
pub(super) fn since(base: &str) -> Result<Changes, Error> {
    let root = git(Path::new("."), &["rev-parse", "--show-toplevel"]).map_err(|reason| {
        let what = format!("--changed cannot use git here: {reason}");
        Error::with_remedy(what, "install git, and give the command in a checkout")
    })?;
    let root = Path::new(OsStr::from_bytes(root.strip_suffix(b"\n").unwrap_or(&root)));
    let ancestor = merge_base(root, base)?;
    changed_files(root, &ancestor).map_err(|reason| {
        let what = format!("git cannot compare the files with {}: {reason}", shell_word(base));
        Error::with_remedy(what, "check that `git diff` works here")
    })
}

fn merge_base(root: &Path, base: &str) -> Result<String, Error> {
    let line = |words: &[&str]| git(root, words).map(|it| text_of(&it).trim().to_owned());
    let name = shell_word(base);
    let commit = format!("{base}^{{commit}}");
    let commit = line(&["rev-parse", "--verify", "--end-of-options", &commit]).map_err(|_| {
        let remedy = "name a branch or a commit, such as origin/main; in CI, fetch it first";
        Error::with_remedy(format!("--changed: git knows no commit {name}"), remedy)
    })?;
    line(&["merge-base", &commit, "HEAD"]).map_err(|_| {
        let remedy = match line(&["rev-parse", "--is-shallow-repository"]).as_deref() {
            Ok("true") => "the clone is shallow: get its history with `git fetch --unshallow`",
            _ => "name the branch into which this one is to be merged",
        };
        Error::with_remedy(format!("--changed: {name} and HEAD have no common ancestor"), remedy)
    })
}

fn changed_files(root: &Path, ancestor: &str) -> Result<Changes, String> {
    let listed = git(root, &["diff", "--name-status", "-z", "--find-renames", ancestor, "--"])?;
    let untracked = git(root, &["ls-files", "-z", "--others", "--exclude-standard"])?;
    let mut paths = Vec::new();
    let mut fields = fields_of(&listed);
    while let Some((status, path)) = fields.next().zip(fields.next()) {
        match status.as_bytes()[0] {
            b'A' => paths.push((None, path)),
            b'R' | b'C' => paths.extend(fields.next().map(|new| (Some(path), new))),
            _ => paths.push((Some(path), path)),
        }
    }
    paths.extend(fields_of(&untracked).map(|path| (None, path)));
    let mut files = Vec::new();
    let mut has_other_tests = false;
    for (old_path, path) in paths {
        // The fixtures of the folders above take the place of those that are gone.
        if let Some(old) = old_path
            && Path::new(old).ends_with("conftest.py")
            && !root.join(old).exists()
        {
            files.push(SourceFile {
                path: root.join(old),
                language: Language::Python,
                old_text: text_of(&old_contents(root, ancestor, old)?),
                text: String::new(),
            });
        }
        if root.join(path).join(".git").exists() {
            let inner = changes_of_submodule(root, ancestor, path)?;
            files.extend(inner.files);
            has_other_tests |= inner.has_other_tests;
        }
        let Some(file) = own_file(root, path) else { continue };
        let Some(language) = Language::of(&file) else {
            has_other_tests |= is_named_for_tests(Path::new(path));
            continue;
        };
        let old_path = old_path.filter(|it| is_named_alike(Path::new(it), Path::new(path)));
        let old_bytes = old_path.map(|it| old_contents(root, ancestor, it)).transpose()?;
        let text = read(&file)?;
        let old_text = old_bytes.map(|it| text_of(&it)).filter(|it| is_built_alike(it, &text));
        let old_text = old_text.unwrap_or_default();
        files.push(SourceFile { path: file, language, old_text, text });
    }
    files.extend(users_of_helpers(root, &files)?);
    Ok(Changes { files, has_other_tests })
}

/// All of its files are new if it was not there, or if its clone lacks the commit that it had.
fn changes_of_submodule(root: &Path, ancestor: &str, path: &OsStr) -> Result<Changes, String> {
    let folder = root.join(path);
    let line = |output: Vec<u8>| text_of(&output).trim().to_owned();
    let entry = [ancestor.as_bytes(), b":", path.as_bytes()].concat();
    let old = git(root, &[OsStr::new("rev-parse"), OsStr::from_bytes(&entry)]).map(line);
    let old = old.ok().filter(|commit| git(&folder, &["cat-file", "-e", commit]).is_ok());
    let empty_tree = || git(&folder, &["hash-object", "-t", "tree", "/dev/null"]).map(line);
    changed_files(&folder, &old.map_or_else(empty_tree, Ok)?)
}

/// Runners find tests by these marks, so a new name with other marks may switch a file's tests on.
fn is_named_alike(old: &Path, new: &Path) -> bool {
    let marks = |file: &Path| {
        let stem = file.file_stem().unwrap_or_default().to_string_lossy().to_lowercase();
        let has_suffix = ["test", "tests", "spec"].iter().any(|it| stem.ends_with(*it));
        let is_hidden = stem.starts_with(['_', '.']);
        [stem.starts_with("test"), has_suffix, is_hidden, is_in_folder_of_tests(file)]
    };
    Language::of(old) == Language::of(new)
        && is_named_for_tests(old) == is_named_for_tests(new)
        && marks(old) == marks(new)
}

/// Another condition may switch a file's tests on, though an outline does not show it.
fn is_built_alike(old: &str, new: &str) -> bool {
    let is_condition = |line: &&str| BUILD_CONDITIONS.iter().any(|it| line.starts_with(*it));
    old.lines().filter(is_condition).eq(new.lines().filter(is_condition))
}

/// The unchanged files of tests that may use a helper of the `changed` ones.
fn users_of_helpers(root: &Path, changed: &[SourceFile]) -> Result<Vec<SourceFile>, String> {
    let tracked = git(root, &["ls-files", "-z"])?;
    let known = BTreeSet::from_iter(changed.iter().map(|it| &it.path));
    let mut files = Vec::new();
    for name in fields_of(&tracked).filter(|it| is_named_for_tests(Path::new(it))) {
        let path = root.join(name);
        if let Some(language) = Language::of(&path)
            && !known.contains(&path)
            && changed.iter().any(|it| it.shares_helpers_with(&path))
            && own_file(root, name).is_some()
        {
            let text = read(&path)?;
            files.push(SourceFile { path, language, old_text: text.clone(), text });
        }
    }
    Ok(files)
}

impl SourceFile {
    /// Whether another file can name its helpers without an import.
    pub(super) fn shares_helpers_with(&self, other: &Path) -> bool {
        let is_in_reach = match self.language {
            Language::Go => other.parent() == self.path.parent(),
            Language::Python if self.path.ends_with("conftest.py") => {
                self.path.parent().is_some_and(|folder| other.starts_with(folder))
            }
            _ => false,
        };
        is_in_reach && other != self.path && Language::of(other) == Some(self.language)
    }
}

/// By its own name, or by that of one of the two folders above it.
pub(super) fn is_named_for_tests(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    name.contains("test") || name.contains("spec") || is_in_folder_of_tests(file)
}

fn is_in_folder_of_tests(file: &Path) -> bool {
    let mut names = file.iter().rev().skip(1).take(2).map(|it| it.to_string_lossy().to_lowercase());
    names.any(|folder| ["test", "tests", "__tests__", "spec"].contains(&folder.as_str()))
}

/// `None` if the file is gone, or belongs to a library.
fn own_file(root: &Path, name: &OsStr) -> Option<PathBuf> {
    let is_of_library =
        Path::new(name).iter().any(|part| FOLDERS_OF_LIBRARIES.iter().any(|it| part == *it));
    Some(root.join(name)).filter(|path| !is_of_library && path.is_file())
}

fn read(file: &Path) -> Result<String, String> {
    fs::read(file).map(|it| text_of(&it)).map_err(|error| format!("{}: {error}", file.display()))
}

fn old_contents(root: &Path, commit: &str, path: &OsStr) -> Result<Vec<u8>, String> {
    let object = [commit.as_bytes(), b":", path.as_bytes()].concat();
    git(root, &[OsStr::new("cat-file"), OsStr::new("blob"), OsStr::from_bytes(&object)])
}

fn fields_of(output: &[u8]) -> impl Iterator<Item = &OsStr> {
    output.split(|byte| *byte == 0).filter(|it| !it.is_empty()).map(OsStr::from_bytes)
}

fn text_of(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// The error is what git has said.
fn git(folder: &Path, words: &[impl AsRef<OsStr>]) -> Result<Vec<u8>, String> {
    let mut command = Command::new("git");
    command.args(words).current_dir(folder).env("GIT_OPTIONAL_LOCKS", "0").stdin(Stdio::null());
    let output = command.output().map_err(|error| error.to_string())?;
    match output.status.success() {
        true => Ok(output.stdout),
        false => Err(text_of(&output.stderr).lines().next().unwrap_or_default().to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_may_switch_tests_on_makes_a_file_new() {
        for (old, new) in [
            ("a_wip.py", "test_a.py"),
            ("tests/wip_test_a.py", "tests/test_a.py"),
            ("test_a.py.off", "test_a.py"),
            ("_a_test.go", "a_test.go"),
            ("later/a.test.js", "test/a.test.js"),
        ] {
            assert!(!is_named_alike(Path::new(old), Path::new(new)), "{old}");
        }
        for (old, new) in [("test_a.py", "test_b.py"), ("src/a.rs", "src/b.rs")] {
            assert!(is_named_alike(Path::new(old), Path::new(new)), "{old}");
        }
    }

    #[test]
    fn another_build_condition_makes_a_file_new() {
        assert!(!is_built_alike("//go:build ignore\n\npackage a\n", "package a\n"));
        assert!(!is_built_alike("#![cfg(windows)]\n", "#![cfg(unix)]\n"));
        assert!(is_built_alike("//go:build unix\n// Old.\n", "//go:build unix\n// New.\n"));
    }
}
