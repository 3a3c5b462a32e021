//! Who else has a file of an archive, which tells whether it may hold a secret.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::credentials::is_store;

/// The two files have settings such as `passwd: files`, and examples of passwords.
const SYSTEM_PATHS: [&str; 7] =
    ["/usr", "/lib", "/lib64", "/bin", "/sbin", "/etc/nsswitch.conf", "/etc/ssl/openssl.cnf"];
#[rustfmt::skip]
const PACKAGE_FOLDERS: [&str; 10] = [
    "node_modules", "site-packages", "dist-packages", "gems", "hostedtoolcache", ".pyenv", ".nvm",
    ".rbenv", ".rustup", ".sdkman",
];
/// These parts of `.git` have only the history.
const HISTORY: [&str; 6] = ["HEAD", "index", "objects", "packed-refs", "refs", "shallow"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Audience {
    /// It belongs to the system, to an image or to an installed package.
    Public,
    /// Git tracks it, and it has not been changed.
    Repository,
    Private,
}

pub(super) struct Audiences {
    project: PathBuf,
    tracked: BTreeSet<PathBuf>,
}

impl Audiences {
    /// Without git, all files of the project are private.
    pub(super) fn around(project: &Path) -> Audiences {
        Audiences {
            project: project.to_owned(),
            tracked: tracked_files(project).unwrap_or_default(),
        }
    }

    /// For a path from the project's folder.
    pub(super) fn is_tracked(&self, path: &Path) -> bool {
        self.project.join(path).canonicalize().is_ok_and(|it| self.tracked.contains(&it))
    }

    /// For a path of the host, without links.
    pub(super) fn of(&self, path: &Path) -> Audience {
        // A container's project often lies in `/usr/src`.
        let within =
            path.strip_prefix(&self.project).ok().filter(|_| self.project.parent().is_some());
        let names = Vec::from_iter(within.unwrap_or(path).iter().filter_map(OsStr::to_str));
        let is_of_system = within.is_none()
            && SYSTEM_PATHS.iter().any(|it| path.starts_with(it))
            && !(path.starts_with("/usr") && names.contains(&"etc"));
        let is_installed = names.windows(2).any(|pair| match pair {
            [".git", name] => HISTORY.contains(name),
            ["lib", name] => name.starts_with("python"),
            _ => PACKAGE_FOLDERS.contains(&pair[0]),
        });
        if self.tracked.contains(source_of(path).as_deref().unwrap_or(path)) {
            Audience::Repository
        } else if (is_of_system || is_installed) && !is_hidden_store(path) {
            Audience::Public
        } else {
            Audience::Private
        }
    }
}

/// For a path in an image. Its build may have left credentials in it.
pub(super) fn audience_in_image(path: &Path) -> Audience {
    if is_hidden_store(path) { Audience::Private } else { Audience::Public }
}

/// As `.env` and `.aws/credentials` are, and a library's `token.py` is not.
fn is_hidden_store(path: &Path) -> bool {
    let mut last_two = path.iter().rev().take(2);
    last_two.any(|name| name.as_bytes().starts_with(b".")) && is_store(path)
        || path.ends_with(".git/config")
}

/// The source of a module that Python has compiled.
pub(super) fn source_of(compiled: &Path) -> Option<PathBuf> {
    let cache = compiled.parent().filter(|it| it.ends_with("__pycache__"))?;
    let (module, _) = compiled.file_name()?.to_str()?.split_once('.')?;
    Some(cache.with_file_name(format!("{module}.py")))
}

fn tracked_files(folder: &Path) -> Option<BTreeSet<PathBuf>> {
    let top = git(folder, &["rev-parse", "--show-toplevel"])?;
    let top = Path::new(OsStr::from_bytes(top.trim_ascii_end()));
    // A changed file has a second entry. One whose changes git is told to overlook has another tag.
    let entries = git(top, &["ls-files", "-z", "-v", "--cached", "--modified"])?;
    let tagged = |tag: &[u8]| {
        let paths = entries.split(|byte| *byte == 0).filter_map(|it| it.strip_prefix(tag));
        BTreeSet::from_iter(paths.map(|it| top.join(OsStr::from_bytes(it))))
    };
    Some(&tagged(b"H ") - &tagged(b"C "))
}

fn git(folder: &Path, words: &[&str]) -> Option<Vec<u8>> {
    let output = Command::new("git").args(words).current_dir(folder).stdin(Stdio::null()).output();
    output.ok().filter(|it| it.status.success()).map(|it| it.stdout)
}
