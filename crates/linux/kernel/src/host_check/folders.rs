//! The folders into which quorate writes programs. Hardened hosts mount some with `noexec`.

use std::path::Path;

use quorate_base::Error;

use super::finding::Finding;

/// Fails if Linux would execute no file below `folder`. `setting` is how users choose that folder.
pub fn require_executable_folder(folder: &Path, setting: &str) -> Result<(), Error> {
    if !is_mounted_noexec(folder) {
        return Ok(());
    }
    Err(Error::with_remedy(
        format!("programs cannot run from {}, which is mounted with noexec", folder.display()),
        format!("set {setting} to a folder on another file system"),
    ))
}

pub(super) fn temporary_folder() -> Finding {
    const NAME: &str = "temporary folder";
    let folder = std::env::temp_dir();
    let written = tempfile::tempfile().map_err(|error| {
        let what = format!("cannot write in {}: {}", folder.display(), error.kind());
        Error::with_remedy(what, "set TMPDIR to another folder")
    });
    match written.and_then(|_| require_executable_folder(&folder, "TMPDIR")) {
        Ok(()) => Finding::ok(NAME, folder.display().to_string()),
        Err(error) => Finding::limited(NAME, error.about("archives are unpacked here")),
    }
}

/// A folder that does not exist yet will be on its parent's file system.
#[cfg(target_os = "linux")]
fn is_mounted_noexec(folder: &Path) -> bool {
    use rustix::fs::{StatVfsMountFlags, statvfs};

    let mount = folder.ancestors().find_map(|it| statvfs(it).ok());
    mount.is_some_and(|it| it.f_flag.contains(StatVfsMountFlags::NOEXEC))
}

#[cfg(not(target_os = "linux"))]
fn is_mounted_noexec(_: &Path) -> bool {
    false
}
