//! Asks git for the source files that differ between the working tree and a merge base.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use quorate_history::Error;
use quorate_history::user_text::shell_word;

use super::source_lines::Language;

/// Projects forget to ignore these, and they have thousands of tests.
const FOLDERS_OF_LIBRARIES: [&str; 2] = ["node_modules", "site-packages"];

pub(super) struct ChangedFile {
    pub(super) path: PathBuf,
    pub(super) language: Language,
    /// It is empty for a new file.
    pub(super) old_text: String,
    pub(super) text: String,
}

/// What a pull request into `base` would have, with all that is not committed yet.
pub(super) fn since(base: &str) -> Result<Vec<ChangedFile>, Error> {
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

fn changed_files(root: &Path, ancestor: &str) -> Result<Vec<ChangedFile>, String> {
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
    for (old_path, path) in paths {
        let is_of_library =
            Path::new(path).iter().any(|part| FOLDERS_OF_LIBRARIES.iter().any(|it| part == *it));
        let path = root.join(path);
        let Some(language) = Language::of(&path).filter(|_| !is_of_library && path.is_file())
        else {
            continue;
        };
        let bytes = fs::read(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        let old_bytes = old_path.map(|it| old_contents(root, ancestor, it)).transpose()?;
        let old_text = text_of(&old_bytes.unwrap_or_default());
        files.push(ChangedFile { path, language, old_text, text: text_of(&bytes) });
    }
    Ok(files)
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
