//! What only the platform of quorate has.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::ExitStatus;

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

/// A process that hangs must not outlive the test that has given up on it.
pub(crate) fn end_with_parent() {
    let _ = nix::sys::prctl::set_pdeathsig(nix::sys::signal::Signal::SIGKILL);
}

pub(crate) fn signal_of(status: ExitStatus) -> Option<i32> {
    status.signal()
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
