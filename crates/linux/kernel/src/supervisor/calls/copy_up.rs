//! Takes a file of the host over from Linux, once a program changes or locks it.
//!
//! Until then Linux reads and maps the file for the programs, which is much quicker. Their
//! descriptors become the placeholders of simulated files, so that they see what is written later.

use std::path::Path;

use nix::fcntl::OFlag;
use nix::libc;
use syscalls::Sysno;

use super::target::Target;
use crate::kernel::fs::{InodeId, Readers};
use crate::kernel::ids::ProcessId;
use crate::supervisor::answer::Answer;
use crate::supervisor::arguments::Fd;
use crate::supervisor::call::Call;

/// The calls that Linux may carry out for a program, and that make, move or close a descriptor.
const DESCRIPTOR_CALLS: [Sysno; 7] = [
    Sysno::open,
    Sysno::openat,
    Sysno::close,
    Sysno::read,
    Sysno::readv,
    Sysno::preadv2,
    Sysno::lseek,
];

/// Whether Linux allows these depends on the host's file system, and on who runs quorate.
pub(super) const HOST_DEPENDENT_FLAGS: OFlag = OFlag::O_DIRECT.union(OFlag::O_NOATIME);

type Descriptor = (ProcessId, u32);

/// Brings the first bytes of a file into the layer, if they are still on the host.
pub(super) fn copy_up(call: &mut Call<'_>, inode: InodeId, kept_bytes: u64) -> Answer<()> {
    take_over_readers(call, inode);
    let storage = &mut call.kernel.storage[call.node.index()];
    Ok(storage.copy_up(&call.kernel.mounts[call.node], inode, kept_bytes)?)
}

/// Puts a simulated file behind a descriptor of a file of the host.
pub(super) fn take_over(call: &mut Call<'_>, fd: Fd) {
    if call.kernel.descriptors.get(call.process, fd.0).is_none()
        && let Ok(Target::Entry(entry)) = Target::of_descriptor(call, call.process, fd)
        && let Some(inode) = entry.node
    {
        take_over_readers(call, inode);
    }
}

/// Comes before a rare call that the host's kernel or file system would answer in its own way.
pub(super) fn take_over_to_hide_host(call: &mut Call<'_>, fd: Fd) {
    if call.hides_host() {
        take_over(call, fd);
    }
}

/// Comes before a sync, which can make the file's new name durable.
pub(super) fn take_over_on_disk(call: &mut Call<'_>, fd: Fd) {
    if call.mounts().container.is_some() || call.mounts().has_host_on_disk() {
        take_over(call, fd);
    }
}

/// There such a file may be passed to a container that has no path to it.
pub(super) fn take_over_in_container(call: &mut Call<'_>, fd: Fd) {
    if call.mounts().container.is_some() {
        take_over(call, fd);
    }
}

fn take_over_readers(call: &mut Call<'_>, inode: InodeId) {
    let Some(lower) = call.tree()[inode].host_file() else { return };
    if std::mem::replace(&mut call.tree()[inode].readers, Readers::Simulated) != Readers::InLinux {
        return;
    }
    let mut descriptors = Vec::new();
    for process in call.kernel.processes_with_files_of(call.node) {
        let mounts = &call.kernel.mounts[call.kernel.processes[process].node];
        let tree = &call.kernel.storage[call.node.index()].tree;
        if tree.inode_in_linux(mounts, &lower.real) == Some(inode) {
            complete_calls(call, process);
            descriptors.extend(descriptors_of(call, process, &lower.real));
        }
    }
    while let Some(first) = descriptors.pop() {
        let (offset, flags) = state_of(call, first).unwrap_or((0, OFlag::O_RDONLY));
        let node = call.kernel.processes[first.0].node;
        let mount = call.kernel.mounts[node].mount_of(inode, &lower.original);
        let file = call.kernel.open_inode(node, inode, flags);
        if let Some(open) = call.storage().0.opened(file) {
            open.offset = offset;
            open.mount = mount;
        }
        call.kernel.set_descriptor(first.0, first.1, Some(file));
        for copy in copies_of(call, first, offset, &descriptors) {
            descriptors.retain(|other| *other != copy);
            call.kernel.descriptors.retain(file);
            call.kernel.set_descriptor(copy.0, copy.1, Some(file));
        }
    }
}

/// Linux carries out a call that was left to it only when its thread goes on, which is too late.
fn complete_calls(call: &mut Call<'_>, process: ProcessId) {
    for thread in &call.kernel.processes[process].threads {
        let (tracee, tracer) = call.tracees.get(*thread);
        let name = Sysno::new(tracee.call().0 as usize);
        let is_handled = call.kernel.scheduler.progress(*thread).is_none();
        if is_handled && name.is_some_and(|name| DESCRIPTOR_CALLS.contains(&name)) {
            tracee.complete_call(tracer);
        }
    }
}

/// Linux lists them in the order of their numbers.
fn descriptors_of(call: &Call<'_>, process: ProcessId, real: &Path) -> Vec<Descriptor> {
    let links = call.host_proc_of(process).join("fd").read_dir().into_iter().flatten().flatten();
    links
        .filter(|link| link.path().read_link().is_ok_and(|target| target == real))
        .filter_map(|link| Some((process, link.file_name().to_str()?.parse().ok()?)))
        .collect()
}

/// The offset and the flags that Linux has for a descriptor.
fn state_of(call: &Call<'_>, (process, number): Descriptor) -> Option<(u64, OFlag)> {
    let path = call.host_proc_of(process).join(format!("fdinfo/{number}"));
    let text = std::fs::read_to_string(path).ok()?;
    let field = |name| text.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
    let flags = i32::from_str_radix(field("flags:")?, 8).ok()?;
    Some((field("pos:")?.parse().ok()?, OFlag::from_bits_retain(flags)))
}

/// Those of `others` that share an open file with `first`, by `dup` or `fork`: their offsets move
/// with its. `kcmp` or `pidfd_getfd` would tell that too, but containers refuse both.
fn copies_of(
    call: &mut Call<'_>,
    first: Descriptor,
    offset: u64,
    others: &[Descriptor],
) -> Vec<Descriptor> {
    let mut copies = others.to_vec();
    copies.retain(|other| is_at(call, *other, offset));
    if !copies.is_empty() {
        let (process, number) = first;
        let thread = call.kernel.processes.running_thread(process);
        let arguments = [number.into(), offset ^ 1, libc::SEEK_SET as u64];
        let fault = call.tracees[thread].fault_signal;
        let (tracee, tracer) = call.tracees.get(thread);
        match fault {
            Some(_) => tracee.execute_before_signal(tracer, Sysno::lseek, &arguments),
            None => tracee.execute_before_own_call(tracer, Sysno::lseek, &arguments),
        }
        copies.retain(|other| !is_at(call, *other, offset));
    }
    copies
}

fn is_at(call: &Call<'_>, descriptor: Descriptor, offset: u64) -> bool {
    state_of(call, descriptor).is_some_and(|(at, _)| at == offset)
}
