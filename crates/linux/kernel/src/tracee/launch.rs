//! Starts a program under ptrace and a seccomp filter.

use std::collections::BTreeMap;
use std::ffi::CString;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc;
use syscalls::Sysno;

use super::initial_stack::{auxiliary_entry, auxiliary_value};
use super::vdso::SCRATCH_BYTES;
use super::{Stop, Tracee, Tracer, errno_result, filter, first_child};
use crate::host_files::StandIn;
use crate::{MAX_OPEN_FILES, SHELL, STACK_BYTES};

/// The first child's stack is free this far below its pointer.
pub(super) const SCRATCH_BELOW_STACK: u64 = 4096;
/// An interpreter may be a script itself, and each puts up to two arguments before the script's path.
const MAX_INTERPRETER_ARGUMENTS: u64 = 12;

/// A command line for `/bin/sh`, and its surroundings.
#[derive(Clone, Debug)]
pub struct Program {
    pub command: String,
    pub directory: PathBuf,
    /// The path at which the command sees its directory.
    pub shown_directory: PathBuf,
    pub environment: BTreeMap<String, String>,
}

/// Returns the program's first thread, stopped within the `execve` of its shell. With a stand-in
/// for the shell it is in that one's folder.
pub(crate) fn launch(
    tracer: &mut Tracer,
    program: &Program,
    shell: Option<&StandIn>,
) -> io::Result<Tracee> {
    let mut tracee = start_child(tracer, shell.map_or(&program.directory, |it| &it.folder))?;
    let variables = program.environment.iter().filter(|(name, _)| *name != "PWD");
    let variables = variables.map(|(name, value)| format!("{name}={value}").into_bytes());
    let directory = [b"PWD=", program.shown_directory.as_os_str().as_bytes()].concat();
    let arguments = tracee.write_arguments(
        tracer,
        shell.map_or(SHELL.as_bytes(), |it| &it.path),
        [SHELL, "-c", &program.command].map(Vec::from).into(),
        variables.chain([directory]).collect(),
    )?;
    match tracee.begin(tracer, Sysno::execve, &arguments) {
        Stop::Exec(_) => Ok(tracee),
        stop => Err(io::Error::from_raw_os_error(-tracee.result(stop) as i32)),
    }
}

/// Returns a thread that may only be made to execute a program, and the address of its scratch
/// memory.
pub(crate) fn launch_without_program(tracer: &mut Tracer) -> io::Result<(Tracee, u64)> {
    let mut tracee = start_child(tracer, Path::new("/"))?;
    let scratch = tracee.allocate(tracer, SCRATCH_BYTES as u64)?;
    Ok((tracee, scratch))
}

fn start_child(tracer: &mut Tracer, directory: &Path) -> io::Result<Tracee> {
    let child = first_child::spawn(tracer, directory)?;
    let mut tracee = first_child::attach(tracer, &child)?;
    first_child::reset_inherited_state(&mut tracee, tracer)?;
    prepare(&mut tracee, tracer)?;
    tracee.is_filtered = true;
    if tracer.has_outer_profile {
        tracee.outrank_profile(tracer)?;
    }
    Ok(tracee)
}

impl Tracee {
    /// Returns the address of new memory.
    pub(crate) fn allocate(&mut self, tracer: &mut Tracer, len: u64) -> io::Result<u64> {
        let protection = (libc::PROT_READ | libc::PROT_WRITE) as u64;
        let flags = (libc::MAP_PRIVATE | libc::MAP_ANONYMOUS) as u64;
        self.try_execute(tracer, Sysno::mmap, &[0, len, protection, flags, u64::MAX, 0])
    }

    /// `scratch` needs room for the instructions, and for two words before them.
    pub(super) fn add_filter(
        &mut self,
        tracer: &mut Tracer,
        scratch: u64,
        instructions: &[u8],
    ) -> nix::Result<()> {
        self.memory().write_words(scratch, [instructions.len() as u64 / 8, scratch + 16])?;
        self.memory().write(scratch + 16, instructions)?;
        let arguments = [libc::PR_SET_SECCOMP as u64, libc::SECCOMP_MODE_FILTER.into(), scratch];
        errno_result(self.execute(tracer, Sysno::prctl, &arguments)).map(drop)
    }

    /// Returns the three arguments of an `execve`.
    pub(crate) fn write_arguments(
        &mut self,
        tracer: &mut Tracer,
        path: &[u8],
        arguments: Vec<Vec<u8>>,
        environment: Vec<Vec<u8>>,
    ) -> io::Result<[u64; 3]> {
        let lists = [vec![path.to_owned()], arguments, environment];
        let count = lists.iter().map(|list| list.len() as u64 + 1).sum::<u64>();
        let len = 8 * count + lists.iter().flatten().map(|text| text.len() as u64 + 1).sum::<u64>();
        let start = self.allocate(tracer, len)?;
        let (mut pointers, mut texts, mut starts) = (Vec::new(), Vec::new(), Vec::new());
        for list in lists {
            starts.push(start.wrapping_add(8 * pointers.len() as u64));
            for text in list {
                pointers.push(start.wrapping_add(8 * count + texts.len() as u64));
                texts.extend(CString::new(text)?.into_bytes_with_nul());
            }
            pointers.push(0);
        }
        self.memory().write(start, &[bytemuck::cast_slice(&pointers), &texts[..]].concat())?;
        Ok([pointers[0], starts[1], starts[2]])
    }

    /// Tells a program that was just loaded its real and effective user, and then its groups.
    pub(crate) fn replace_ids(&self, ids: [u32; 4]) -> nix::Result<()> {
        // Linux puts the four entries in a row.
        let first = auxiliary_entry(self.memory(), self.registers.rsp, libc::AT_UID)?;
        let kinds = [libc::AT_UID, libc::AT_EUID, libc::AT_GID, libc::AT_EGID];
        let entries = [0, 1, 2, 3].map(|at| [kinds[at], ids[at].into()]);
        self.memory().write(first, bytemuck::bytes_of(&entries))
    }

    /// Tells the loader of a program with further rights not to trust its environment.
    pub(crate) fn set_secure_mode(&self) -> nix::Result<()> {
        let entry = auxiliary_entry(self.memory(), self.registers.rsp, libc::AT_SECURE)?;
        self.memory().write_words(entry, [libc::AT_SECURE, 1])
    }

    /// Overwrites the stand-in by which a program was just executed with the path that it stands
    /// for. A script's interpreter has it among its arguments too.
    pub(crate) fn replace_stand_in(&self, stand_in: &StandIn) -> nix::Result<()> {
        let (old, new) = (&stand_in.path[..], &stand_in.shown);
        let memory = self.memory();
        let stack = self.registers.rsp;
        if let Some((from_entry, name)) = &stand_in.loader {
            let start = auxiliary_value(memory, stack, libc::AT_ENTRY)?.wrapping_add(*from_entry);
            let changed = name.iter().zip(0..2);
            changed.for_each(|(byte, at)| self.write_code(start.wrapping_add(at), *byte));
        }
        let [count] = memory.read_words(stack)?;
        let mut addresses = vec![auxiliary_value(memory, stack, libc::AT_EXECFN)?];
        for number in 1..=count.min(MAX_INTERPRETER_ARGUMENTS) {
            addresses.extend(memory.read_words::<1>(stack + 8 * number)?);
        }
        addresses.retain(|address| memory.read_c_string(*address).is_ok_and(|text| text == old));
        addresses.into_iter().try_for_each(|address| memory.write(address, new))
    }
}

/// Removes sources of nondeterminism, and installs the filter.
fn prepare(tracee: &mut Tracee, tracer: &mut Tracer) -> nix::Result<()> {
    tracee.set_limit(libc::RLIMIT_STACK, STACK_BYTES).ok_or(Errno::EPERM)?;
    tracee.set_limit(libc::RLIMIT_NOFILE, MAX_OPEN_FILES).ok_or(Errno::EPERM)?;
    tracee.forbid_core_files().ok_or(Errno::EPERM)?;
    let memory = tracee.memory();
    let scratch = tracee.registers.rsp - SCRATCH_BELOW_STACK;
    let hides_host = tracer.hides_host;
    let mut execute =
        |call, arguments: &[u64]| errno_result(tracee.execute(tracer, call, arguments));
    // Linux would change the action of a blocked signal to report a breakpoint.
    memory.write_words(scratch, [0])?;
    execute(Sysno::rt_sigprocmask, &[libc::SIG_SETMASK as u64, scratch, 0, 8])?;
    if !hides_host {
        execute(Sysno::personality, &[libc::ADDR_NO_RANDOMIZE as u64])?;
    }
    execute(Sysno::prctl, &[libc::PR_SET_NO_NEW_PRIVS as u64, 1, 0, 0, 0])?;
    tracee.add_filter(tracer, scratch, &filter::instructions(hides_host))
}
