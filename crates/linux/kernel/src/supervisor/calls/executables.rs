//! Finds the program that `execve` has to load. Linux cannot see simulated files, so their scripts
//! are taken apart here, and their programs are copied. Nor does it know the root of an image, so
//! there the loader is looked up here too.
//!
//! # Limits
//!
//! Outside of images, a file that is neither a script nor a program for x86-64 may start through
//! `binfmt_misc` on one host, and fail on another.

use std::ffi::OsStr;
use std::fs::File;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc;
use quorate_image::Image;
use rustix::fs::Access;

use super::copy_up::copy_up;
use super::paths::{At, resolve, resolve_from, resolve_path, same_path_on_host};
use super::target::Target;
use super::{hook_library, node_preload, scripts};
use crate::host_files::{
    self, FIRST_LINE_BYTES, Loader, MAX_NESTED_SCRIPTS, StandIn, image_programs, interpreter_line,
};
use crate::kernel::credentials::ProgramIds;
use crate::kernel::fs::{EXECUTE, Entry, Follow, HostPath, InodeId, Lookup, Lower};
use crate::supervisor::answer::{Answer, NoResult, fail, require};
use crate::supervisor::arguments::{Fd, Ptr};
use crate::supervisor::call::Call;
use crate::tracee::{SCRATCH_BYTES, executable_memfd};

/// New arguments lie in the scratch memory, after the space for a path, if they fit there.
const ARGUMENTS_OFFSET: usize = 3 * libc::PATH_MAX as usize;
/// Linux gives the arguments a quarter of the stack.
const MAX_LIST_BYTES: usize = crate::STACK_BYTES as usize / 4;

#[derive(Debug)]
pub(super) struct Executable {
    pub(super) program: Program,
    pub(super) stand_in: Option<StandIn>,
    /// The address of the list of its arguments.
    pub(super) arguments: u64,
    /// The last part of the path that the caller has named.
    pub(super) name: String,
    pub(super) ids: ProgramIds,
}

#[derive(Debug)]
pub(super) enum Program {
    Host(HostPath),
    /// A file of a container with an image. The stand-in leads to its bytes.
    Linked(InodeId),
    /// A simulated file, and a copy of it in Linux.
    Copied(InodeId, File),
}

/// A program or a script.
enum Source {
    /// Linux finds it at the path that was named, or at that of its mount.
    Host(HostPath),
    /// The path that was named leads to it only through the machine's own links.
    HostByOtherPath(HostPath),
    /// With an image this is any file, even if its bytes are still on the host.
    Simulated(Entry),
}

pub(super) fn find(
    call: &mut Call<'_>,
    at: At,
    arguments: u64,
    environment: u64,
) -> Answer<Executable> {
    let target = resolve(call, at.allowing(0)?)?;
    let text = at.text(call)?;
    let mut ids = ids_of(call, &target);
    let mut source = source_of(call, target, at.directory, OsStr::from_bytes(&text).as_ref())?;
    let image = call.mounts().image.clone();
    let path: &Path = match &source {
        Source::Host(host) | Source::HostByOtherPath(host) => &host.path,
        Source::Simulated(_) if image.is_some() && !text.is_empty() => {
            Path::new(OsStr::from_bytes(&text))
        }
        Source::Simulated(entry) => &entry.path,
    };
    let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    // These take the place of the first argument.
    let mut first: Vec<Vec<u8>> = Vec::new();
    for _ in 0..=MAX_NESTED_SCRIPTS {
        let line = interpreter_line(&head_of(call, &source)?);
        if !line.is_empty() {
            ids = ProgramIds::default();
        }
        let next = line.first().map(|path| interpreter(call, &source, path)).transpose()?;
        // Linux opens an interpreter by itself, and knows nothing of the mounts.
        let is_for_linux = match &next {
            Some(Source::Host(it)) if !line[0].starts_with(b"/") => it.is_original_as_given,
            Some(Source::Host(it)) => call.mounts().original(&it.shown) == it.shown,
            _ => false,
        };
        let of_host = |call: &Call<'_>, mut host: HostPath| {
            if !first.is_empty() {
                host = HostPath::indirect(host.path, host.shown);
            }
            stand_in(call, &host, at).map(|stand_in| (Program::Host(host), stand_in))
        };
        let (program, stand_in) = match (source, next) {
            (Source::Host(host) | Source::HostByOtherPath(host), None) => of_host(call, host)?,
            (Source::Host(host), Some(_)) if is_for_linux => of_host(call, host)?,
            (Source::Simulated(entry), None) => match &image {
                Some(image) => in_image(call, image, &entry, at)?,
                None => {
                    let copy = copy(call, &entry)?;
                    let stand_in = call.mounts().host.stand_in_for_copy(&copy)?;
                    (Program::Copied(entry.inode()?, copy), stand_in)
                }
            },
            (_, Some(next)) => {
                if first.is_empty() {
                    first.push(path_for_interpreter(call, at)?);
                }
                source = next;
                first = [line, first].concat();
                continue;
            }
        };
        if let Some(script) = stand_in.as_ref().filter(|it| !it.arguments.is_empty()) {
            let own = script.arguments.iter().chain([&script.shown]);
            first = own.chain(first.iter().skip(1)).cloned().collect();
        }
        if first.is_empty() && line.is_empty() {
            first = hook_library::java_arguments(call, &name, arguments)
                .or_else(|| node_preload::first_arguments(call, &name, arguments, environment))
                .unwrap_or_default();
        }
        let arguments = replace_first(call, arguments, &first)?;
        return Ok(Executable { program, stand_in, arguments, name, ids });
    }
    fail(Errno::ELOOP)
}

/// Other machines ignore the bits, since the host's files have other owners there.
fn ids_of(call: &mut Call<'_>, target: &Target) -> ProgramIds {
    match target {
        Target::Entry(Entry { node: Some(inode), .. }) if call.kernel.is_container(call.node) => {
            call.tree()[*inode].program_ids()
        }
        _ => ProgramIds::default(),
    }
}

fn interpreter(call: &mut Call<'_>, script: &Source, path: &[u8]) -> Answer<Source> {
    let path = Path::new(OsStr::from_bytes(path));
    let mut lookup = Lookup::new(call.actor(), Follow::Yes);
    lookup.is_named_by_host = !matches!(script, Source::Simulated(_));
    let target = resolve_from(call, Fd::CWD, path, lookup)?;
    source_of(call, target, Fd::CWD, path)
}

/// `path` has led from `directory` to the target.
fn source_of(call: &mut Call<'_>, target: Target, directory: Fd, path: &Path) -> Answer<Source> {
    let entry = match target {
        Target::Host(real) => return Ok(Source::Host(call.mounts().host_path(real, None))),
        Target::Entry(entry) => entry,
        Target::Open(_) => return fail(Errno::EACCES),
    };
    let id = entry.inode()?;
    call.kernel.mounts[call.node].note_mount(id, entry.mount);
    let Some(lower) = call.tree()[id].host_file() else { return Ok(Source::Simulated(entry)) };
    entry.actor.check(&call.tree()[id], EXECUTE)?;
    // A debugger finds a bound program in this way.
    call.kernel.mounts[call.node].claim(&lower.real, id);
    if call.mounts().image.is_some() {
        return Ok(Source::Simulated(entry));
    }
    let is_in_place = match call.tree().superblock_of(id).lower {
        Lower::Host => call.tree().is_in_place(id),
        Lower::Bound => lower.real.file_name() == entry.path.file_name(),
        Lower::Image(_) => false,
    };
    let was_made_executable = call.tree()[id].rights_of_host & EXECUTE == 0
        && call.mounts().host.access(&lower.real, Access::EXEC_OK).is_err();
    // Linux would refuse the one, and tell the other the path that it has on the host.
    if was_made_executable || !is_in_place {
        return copy_up(call, id, u64::MAX).map(|()| Source::Simulated(entry));
    }
    call.kernel.mounts[call.node].note_opened(&lower.real, &entry.path);
    if call.tree()[id].is_on_disk && call.mounts().container.is_some() {
        let host = HostPath::indirect(lower.real.clone(), entry.path);
        return Ok(Source::HostByOtherPath(host));
    }
    Ok(match same_path_on_host(call, directory, path, &lower) {
        Some(host) => Source::Host(host),
        None => Source::HostByOtherPath(call.mounts().host_path(entry.path, None)),
    })
}

/// The first bytes of a file, if it may be executed.
fn head_of(call: &mut Call<'_>, source: &Source) -> Answer<Vec<u8>> {
    let (path, head) = match source {
        Source::Host(host) | Source::HostByOtherPath(host) => {
            call.mounts().host.access(&host.path, Access::EXEC_OK)?;
            call.mounts().host.note(&host.path, host_files::Use::Read);
            (&host.path, host_files::head_of(&host.path, FIRST_LINE_BYTES))
        }
        Source::Simulated(entry) => {
            let id = entry.inode()?;
            let is_being_written = call.kernel.is_open_for_writing(call.node, id);
            let inode = &call.tree()[id];
            require(inode.format() != libc::S_IFLNK, Errno::ELOOP)?;
            entry.actor.check(inode, EXECUTE)?;
            // The descriptor that `memfd_create` returns does not count.
            let is_busy = is_being_written && !inode.is_memfd();
            require(inode.format() == libc::S_IFREG, Errno::EACCES)?;
            require(!is_busy, Errno::ETXTBSY)?;
            (&entry.path, first_bytes(call, id, FIRST_LINE_BYTES)?)
        }
    };
    scripts::check_interpreter_line(path, &head).map(|()| head)
}

/// The stand-in for a program of the host, unless Linux can be given the caller's own path.
fn stand_in(call: &Call<'_>, host: &HostPath, at: At) -> Answer<Option<StandIn>> {
    let shown = match host.is_original_as_given {
        true => at.text(call)?,
        false => host.shown.as_os_str().as_bytes().to_owned(),
    };
    let is_moved = !host.is_as_given && host.path != host.shown && host.path.is_file();
    let in_mount = || Some(StandIn::new(host.path.parent().filter(|_| is_moved)?.into(), &shown));
    Ok(call.mounts().host.stand_in(&host.path, &shown, original_directory(call))?.or_else(in_mount))
}

/// The original path of the working directory, from which Linux finds a script's interpreter.
fn original_directory<'a>(call: &'a Call<'_>) -> &'a Path {
    let tree = &call.kernel.storage[call.node.index()].tree;
    let inode = call.kernel.processes[call.process].directory.inode();
    inode.and_then(|it| tree[it].lower.as_ref()).map_or(Path::new("/"), |it| &it.original)
}

/// The path by which an interpreter is to open the script.
fn path_for_interpreter(call: &Call<'_>, at: At) -> Answer<Vec<u8>> {
    let given = at.text(call)?;
    if at.directory == Fd::CWD || given.starts_with(b"/") {
        return Ok(given);
    }
    let slash = if given.is_empty() { "" } else { "/" };
    Ok([format!("/dev/fd/{}{slash}", at.directory.0).into_bytes(), given].concat())
}

fn first_bytes(call: &mut Call<'_>, inode: InodeId, len: u64) -> Answer<Vec<u8>> {
    let Some(lower) = call.tree()[inode].host_file() else {
        return Ok(call.tree()[inode].contents().ok_or(Errno::EACCES)?.read(0, len as usize));
    };
    call.mounts().host.open(&lower.real)?;
    Ok(lower.read(0, len as usize)?)
}

/// Prepares a program of a container that has an image.
fn in_image(
    call: &mut Call<'_>,
    image: &Image,
    entry: &Entry,
    at: At,
) -> Answer<(Program, Option<StandIn>)> {
    let inode = entry.inode()?;
    // For any other format Linux would look for a loader or an emulator on the host.
    require(is_for_x86_64(&first_bytes(call, inode, FIRST_LINE_BYTES)?), Errno::ENOEXEC)?;
    let mut real = executable_on_host(call, inode)?;
    let file = match &real {
        Some(real) => File::open(real)?,
        None => copy(call, entry)?,
    };
    let loader = Loader::of(&file);
    let real_loader = loader.as_ref().map(|it| find_loader(call, image, it)).transpose()?;
    match (&mut real, &loader) {
        (Some(real), Some(loader)) => {
            *real = in_cache(image_programs::changed_copy(image, real, loader))?
        }
        (None, Some(loader)) => loader.rename_in(&file)?,
        (None, None) => return Ok((Program::Copied(inode, file), None)),
        (Some(_), None) => {}
    }
    real.iter().for_each(|real| call.kernel.mounts[call.node].note_opened(real, &entry.path));
    let shown = path_for_interpreter(call, at)?;
    let loader = loader.as_ref().zip(real_loader.as_deref());
    let stand_in = in_cache(image_programs::stand_in(image, real.as_deref(), loader, &shown))?;
    let program = real.map_or(Program::Copied(inode, file), |_| Program::Linked(inode));
    Ok((program, Some(stand_in)))
}

/// An ELF header has the size of addresses after its magic number, and the machine at byte 18.
fn is_for_x86_64(head: &[u8]) -> bool {
    head.starts_with(b"\x7fELF\x02") && head.get(18..20) == Some(&libc::EM_X86_64.to_le_bytes()[..])
}

/// The real path of a file, if Linux can execute it there. Otherwise it is copied up.
fn executable_on_host(call: &mut Call<'_>, inode: InodeId) -> Answer<Option<PathBuf>> {
    let Some(lower) = call.tree()[inode].host_file() else { return Ok(None) };
    let is_of_image = matches!(call.tree().superblock_of(inode).lower, Lower::Image(_));
    if is_of_image || call.mounts().host.access(&lower.real, Access::EXEC_OK).is_ok() {
        call.mounts().host.open(&lower.real)?;
        return Ok(Some(lower.real.clone()));
    }
    copy_up(call, inode, u64::MAX).map(|()| None)
}

/// The real path of the loader that a container has at the path which a program names.
fn find_loader(call: &mut Call<'_>, image: &Image, loader: &Loader) -> Answer<PathBuf> {
    let path = Path::new(OsStr::from_bytes(&loader.name));
    let Target::Entry(entry) = resolve_path(call, Fd::CWD, path, Follow::Yes)? else {
        return fail(Errno::EACCES);
    };
    let inode = entry.inode()?;
    entry.actor.check(&call.tree()[inode], EXECUTE)?;
    let real = match executable_on_host(call, inode)? {
        Some(real) => real,
        None => in_cache(image_programs::store(image, &first_bytes(call, inode, u64::MAX)?))?,
    };
    call.kernel.mounts[call.node].note_opened(&real, &entry.path);
    Ok(real)
}

/// A program must not take an error of the host for one of its machine.
fn in_cache<T>(result: std::io::Result<T>) -> Answer<T> {
    result.map_err(|error| NoResult::Refused {
        action: format!(
            "starts a program that cannot be prepared in the cache of images ({error})"
        ),
        remedy: "make the cache writable, and leave space on its disk",
    })
}

/// The word for the file without which a script or a program cannot start, and its path.
pub(super) fn needed_by(call: &mut Call<'_>, entry: &Entry) -> Option<(&'static str, Vec<u8>)> {
    let line = interpreter_line(&first_bytes(call, entry.node?, FIRST_LINE_BYTES).ok()?);
    if let Some(interpreter) = line.into_iter().next() {
        return Some(("interpreter", interpreter));
    }
    let file = match call.tree()[entry.node?].host_file() {
        Some(lower) => File::open(&lower.real).ok()?,
        None => copy(call, entry).ok()?,
    };
    Some(("loader", Loader::of(&file)?.name))
}

fn copy(call: &mut Call<'_>, entry: &Entry) -> Answer<File> {
    let inode = entry.inode()?;
    let file = executable_memfd("program").map_err(|error| match error.kind() {
        std::io::ErrorKind::PermissionDenied => NoResult::Refused {
            action: format!(
                "executes {}, which exists only in the simulation, \
                 and the host lets no file in memory be executed",
                entry.path.display()
            ),
            remedy: "set vm.memfd_noexec to 0 or 1, or build the program before the run",
        },
        _ => error.into(),
    })?;
    // A linker writes its output through a mapping.
    call.tree()[inode].contents().ok_or(Errno::EACCES)?.snapshot().export(&file)?;
    Ok(file)
}

/// Returns the address of a list that has these texts in the place of its first entry.
fn replace_first(call: &mut Call<'_>, list: u64, texts: &[Vec<u8>]) -> Answer {
    if texts.is_empty() {
        return Ok(list);
    }
    let text_bytes = texts.iter().map(|text| text.len() + 1).sum::<usize>();
    let len_with = |rest: &[u64]| text_bytes + 8 * (texts.len() + rest.len() + 1);
    let mut rest = Vec::new();
    for position in (0..).take_while(|_| list != 0) {
        match call.load(Ptr::<u64>::at(list).field::<u64>(8 * position))? {
            0 => break,
            address => rest.extend((position > 0).then_some(address)),
        }
        require(len_with(&rest) <= MAX_LIST_BYTES, Errno::E2BIG)?;
    }
    let start = if ARGUMENTS_OFFSET + len_with(&rest) <= SCRATCH_BYTES {
        call.tracees[call.thread].scratch + ARGUMENTS_OFFSET as u64
    } else {
        let (tracee, tracer) = call.tracees.get(call.thread);
        tracee.allocate(tracer, len_with(&rest) as u64)?
    };
    let mut bytes = Vec::new();
    let mut addresses = Vec::new();
    for text in texts {
        addresses.push(start + bytes.len() as u64);
        bytes.extend(text.iter().chain(&[0]));
    }
    addresses.extend(rest);
    let new_list = start + bytes.len() as u64;
    bytes.extend(addresses.into_iter().chain([0]).flat_map(u64::to_le_bytes));
    call.store_all(Ptr::at(start), &bytes).map(|_| new_list)
}
