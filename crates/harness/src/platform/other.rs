//! Lets the crate compile where quorate cannot run. A test fails there before it calls any of this.

use std::io::{self, ErrorKind};
use std::path::Path;

pub(crate) const RUNS_QUORATE: bool = false;

pub(crate) type Lock = std::fs::File;

pub(crate) fn lock(_: &Path) -> io::Result<Lock> {
    Err(ErrorKind::Unsupported.into())
}

pub(crate) fn link(_: &Path, _: &Path) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}

pub(crate) fn make_executable(_: &Path) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}

pub(crate) fn end_with_parent() {}

pub(crate) fn signal_of(_: std::process::ExitStatus) -> Option<i32> {
    None
}

pub(crate) fn send_stdout_to_stderr() -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}

#[cfg(feature = "engine")]
pub(crate) fn take_stdout_from_stdin() -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}
