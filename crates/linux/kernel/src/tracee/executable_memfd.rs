//! Creates a file in memory that `execve` accepts.

use std::fs::File;
use std::io;

use rustix::fs::{MemfdFlags, memfd_create};
use rustix::io::Errno;

/// It fails with `PermissionDenied` under `vm.memfd_noexec = 2`. That setting does not concern
/// mappings of code, so a file that is only mapped needs no such care.
pub(crate) fn executable_memfd(name: &str) -> io::Result<File> {
    let created = match memfd_create(name, MemfdFlags::CLOEXEC | MemfdFlags::EXEC) {
        // Before Linux 6.3 the flag is unknown, and each such file can be executed.
        Err(Errno::INVAL) => memfd_create(name, MemfdFlags::CLOEXEC),
        created => created,
    };
    Ok(created?.into())
}
