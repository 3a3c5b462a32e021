//! Embeds the commit in the binary: the value of `QUORATE_COMMIT`, or in a release build git's `HEAD`.
//! Without either, reports say 'unknown'. A debug build that watched `HEAD` would compile all commands
//! again after each commit, even of prose.
#![expect(clippy::disallowed_methods, reason = "a build script works on files and the environment")]

use std::env;
use std::fs;
use std::path::{Path, PathBuf};

fn main() {
    println!("cargo::rerun-if-env-changed=QUORATE_COMMIT");
    println!("cargo::rerun-if-changed=build.rs");
    let given = env::var("QUORATE_COMMIT").ok().filter(|commit| !commit.is_empty());
    let is_release = env::var("PROFILE").is_ok_and(|profile| profile == "release");
    if let Some(commit) = given.or_else(|| is_release.then(head_commit)?) {
        println!("cargo::rustc-env=QUORATE_COMMIT={commit}");
    }
}

/// The commit that is checked out, without running git.
fn head_commit() -> Option<String> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    let git = git_folder(&root.join(".git"))?;
    let head = read(&git.join("HEAD"))?;
    let Some(name) = head.strip_prefix("ref: ") else {
        return is_commit(&head).then_some(head);
    };
    // A linked working tree keeps its branches with the main one.
    let common = read(&git.join("commondir")).map_or_else(|| git.clone(), |dir| git.join(dir));
    let commit = read(&common.join(name)).or_else(|| packed(&common, name))?;
    is_commit(&commit).then_some(commit)
}

/// `.git` is a folder, or in a linked working tree a file that names one.
fn git_folder(path: &Path) -> Option<PathBuf> {
    if path.is_dir() {
        return Some(path.to_owned());
    }
    let text = read(path)?;
    let folder = text.strip_prefix("gitdir: ")?;
    Some(path.parent()?.join(folder))
}

fn packed(git: &Path, name: &str) -> Option<String> {
    // The next commit gives the branch a file of its own again, and leaves the packed one as it is.
    println!("cargo::rerun-if-changed={}", git.join("refs/heads").display());
    let text = read(&git.join("packed-refs"))?;
    let commit = text.lines().find_map(|line| line.strip_suffix(name)?.strip_suffix(' '));
    commit.map(str::to_owned)
}

/// Reads a file, and makes cargo rerun this script when the file changes.
fn read(path: &Path) -> Option<String> {
    let text = fs::read_to_string(path).ok()?;
    println!("cargo::rerun-if-changed={}", path.display());
    Some(text.trim().to_owned())
}

fn is_commit(text: &str) -> bool {
    text.len() >= 40 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}
