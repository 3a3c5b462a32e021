//! What only the platform of quorate has.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use nix::fcntl::{Flock, FlockArg};

pub(crate) const RUNS_QUORATE: bool = true;

pub(crate) type Lock = Flock<File>;

/// Waits until no other process has locked the folder.
pub(crate) fn lock(folder: &Path) -> io::Result<Lock> {
    Flock::lock(File::open(folder)?, FlockArg::LockExclusive).map_err(|(_, errno)| errno.into())
}

pub(crate) fn link(target: &Path, link: &Path) -> io::Result<()> {
    std::os::unix::fs::symlink(target, link)
}

pub(crate) fn make_executable(file: &Path) -> io::Result<()> {
    fs::set_permissions(file, Permissions::from_mode(0o755))
}

/// It returns only if it fails.
pub(crate) fn execute(command: &mut Command) -> io::Error {
    command.exec()
}

pub(crate) fn send_stdout_to_stderr() -> io::Result<()> {
    Ok(nix::unistd::dup2_stdout(io::stderr())?)
}

/// Takes back a standard output that a script has parked as the standard input.
#[cfg(feature = "engine")]
pub(crate) fn take_stdout_from_stdin() -> io::Result<()> {
    nix::unistd::dup2_stdout(io::stdin())?;
    Ok(nix::unistd::dup2_stdin(File::open("/dev/null")?)?)
}
