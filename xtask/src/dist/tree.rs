//! A temporary folder with the files of one package.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use tempfile::TempDir;

use crate::Error;

pub(super) const EXECUTABLE: u32 = 0o755;
pub(super) const READABLE: u32 = 0o644;

pub(super) struct Tree(TempDir);

impl Tree {
    pub(super) fn new_in(folder: &Path) -> Result<Tree, Error> {
        TempDir::new_in(folder).map(Tree).map_err(Error::io("cannot create a folder in", folder))
    }

    pub(super) fn path(&self) -> &Path {
        self.0.path()
    }

    pub(super) fn copy(&self, name: &str, from: &Path, mode: u32) -> Result<(), Error> {
        self.write(name, fs::read(from).map_err(Error::io("cannot read", from))?, mode)
    }

    pub(super) fn write(&self, name: &str, data: impl AsRef<[u8]>, mode: u32) -> Result<(), Error> {
        let file = self.path().join(name);
        let folder = file.parent().expect("it is in the tree");
        fs::create_dir_all(folder).map_err(Error::io("cannot create", folder))?;
        fs::write(&file, data).map_err(Error::io("cannot write", &file))?;
        fs::set_permissions(&file, fs::Permissions::from_mode(mode))
            .map_err(Error::io("cannot set the permissions of", &file))
    }
}
