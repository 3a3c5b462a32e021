//! Many machines have `/tmp` on a file system of its own, from which no name can move to another.

use std::path::{Path, PathBuf};

/// The temporary folders in which users keep projects and tools.
pub(crate) const USERS_TEMPORARY_FOLDERS: [&str; 2] = ["/tmp", "/var/tmp"];

/// Whether two paths lie on different file systems on such a machine. If the user's `project` lies in a
/// temporary folder, the entry of that folder which holds it stands for their home.
#[must_use]
pub fn parts(paths: [&Path; 2], project: &Path) -> bool {
    let [one, other] = paths.map(|path| {
        let folder = USERS_TEMPORARY_FOLDERS.iter().find(|it| path.starts_with(it));
        folder.filter(|folder| {
            let depth = Path::new(folder).iter().count() + 1;
            let home = PathBuf::from_iter(project.iter().take(depth));
            !(home.starts_with(folder) && path.starts_with(home))
        })
    });
    one != other
}

#[test]
fn a_project_in_a_temporary_folder_is_at_home_there() {
    for (from, to, project, is_parted) in [
        ("/tmp/new", "/home/a/list", "/home/a", true),
        ("/tmp/new", "/var/tmp/list", "/", true),
        ("/tmp/new", "/tmp/a/b/list", "/tmp/a/b", true),
        ("/tmp/a/b/new", "/tmp/a/list", "/tmp/a/b", false),
        ("/tmp/new", "/tmp/list", "/tmp", false),
    ] {
        assert_eq!(parts([from, to].map(Path::new), Path::new(project)), is_parted, "{from} {to}");
    }
}
