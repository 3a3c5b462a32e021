//! Executes the command of a container as an engine does: without a shell, and with errors in words.

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use nix::errno::Errno;

use super::paths::{At, resolve_path};
use super::target::Target;
use super::{executables, spawn};
use crate::container::ContainerProcess;
use crate::host_files::MAX_NESTED_SCRIPTS;
use crate::kernel::fs::{EXECUTE, Entry, Follow};
use crate::supervisor::answer::NoResult;
use crate::supervisor::arguments::{Fd, Ptr};
use crate::supervisor::call::Call;

/// Docker's, for an image that sets none.
const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The caller is a process that has no program yet.
pub(in crate::supervisor) fn execute_command(
    call: &mut Call<'_>,
    command: &ContainerProcess,
) -> io::Result<()> {
    let program = find_program(call, command)?;
    let variables = command.environment.iter().map(|(name, value)| format!("{name}={value}"));
    let (tracee, tracer) = call.tracees.get(call.thread);
    let [path, arguments, environment] = tracee.write_arguments(
        tracer,
        program.as_os_str().as_bytes(),
        command.arguments.iter().cloned().map(Vec::from).collect(),
        variables.map(Vec::from).collect(),
    )?;
    let result = spawn::restore_directory(call)
        .and_then(|_| spawn::execve(call, At::cwd(Ptr::at(path)), arguments, environment));
    match result {
        Err(NoResult::Failed(errno)) => {
            let reason = explain(call, &program, errno);
            let message = format!("{} cannot be executed: {reason}", program.display());
            Err(io::Error::new(io::Error::from(errno).kind(), message))
        }
        Err(NoResult::Refused { action, remedy }) => {
            Err(io::Error::other(format!("it {action}; {remedy}")))
        }
        _ => {
            if let Some(strace) = &mut call.tracees.strace {
                let path = program.as_os_str().as_bytes();
                strace.note_start(call.kernel, call.thread, path, &command.arguments);
            }
            Ok(())
        }
    }
}

fn find_program(call: &mut Call<'_>, command: &ContainerProcess) -> io::Result<PathBuf> {
    let Some(name) = command.arguments.first().filter(|name| !name.is_empty()) else {
        return Err(io::Error::new(io::ErrorKind::NotFound, "the command is empty"));
    };
    if name.contains('/') {
        return Ok(name.into());
    }
    let folders = command.environment.get("PATH").map_or(DEFAULT_PATH, String::as_str);
    let mut forbidden = None;
    for path in folders.split(':').map(|folder| Path::new(folder).join(name)) {
        let Some(entry) = existing(call, &path) else { continue };
        let inode = &call.tree()[entry.inode()?];
        if inode.is_directory() {
            continue;
        } else if inode.permissions & 0o111 != 0 && entry.actor.check(inode, EXECUTE).is_ok() {
            return Ok(path);
        }
        forbidden.get_or_insert(path);
    }
    let message = || format!("{name} is not found in the container's PATH, {folders}");
    forbidden.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, message()))
}

fn existing(call: &mut Call<'_>, path: &Path) -> Option<Entry> {
    match resolve_path(call, Fd::CWD, path, Follow::Yes) {
        Ok(Target::Entry(entry)) if entry.node.is_some() => Some(entry),
        _ => None,
    }
}

fn explain(call: &mut Call<'_>, program: &Path, errno: Errno) -> String {
    let reason = match errno {
        Errno::ENOENT => missing_part(call, program),
        Errno::ENOEXEC => Some("it is no program for x86-64, and does not begin with #!".into()),
        _ => None,
    };
    reason.unwrap_or_else(|| errno.desc().to_lowercase())
}

/// Linux has one error for a missing program, interpreter and loader.
fn missing_part(call: &mut Call<'_>, program: &Path) -> Option<String> {
    let mut entry = existing(call, program)?;
    for _ in 0..=MAX_NESTED_SCRIPTS {
        let (role, name) = executables::needed_by(call, &entry)?;
        let path = Path::new(OsStr::from_bytes(&name));
        let Some(next) = existing(call, path) else {
            return Some(format!("the container lacks its {role} {}", path.display()));
        };
        entry = next;
    }
    None
}
