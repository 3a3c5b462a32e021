//! Many machines have `/tmp` on a file system of its own, from which no name can move to another.

use std::path::Path;

/// The temporary folders in which users keep projects and tools.
pub(crate) const USERS_TEMPORARY_FOLDERS: [&str; 2] = ["/tmp", "/var/tmp"];

/// Whether two paths lie on different file systems on such a machine. The user's `project` stands for
/// their home, wherever it really is.
#[must_use]
pub fn parts(paths: [&Path; 2], project: &Path) -> bool {
    let [one, other] = paths.map(|path| {
        let folder = USERS_TEMPORARY_FOLDERS.iter().find(|it| path.starts_with(it));
        folder.filter(|_| !path.starts_with(project))
    });
    one != other
}
