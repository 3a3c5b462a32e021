//! The calls of System V's shared memory and semaphores. A segment is a file in Linux's memory.

use std::collections::BTreeMap;
use std::fs::File;

use bytemuck::{Pod, Zeroable};
use nix::errno::Errno;
use nix::libc;
use rustix::fs::{MemfdFlags, memfd_create};
use syscalls::Sysno;

use crate::PAGE_BYTES;
use crate::kernel::ipc::{Ipc, MAX_SEMAPHORE_VALUE, Object, Operation, Segment, Semaphore};
use crate::kernel::scheduler::WaitKey;
use crate::supervisor::abi::Timespec;
use crate::supervisor::answer::{Answer, OnSignal, block, fail, require, unsupported};
use crate::supervisor::arguments::{Ptr, Variant};
use crate::supervisor::call::Call;
use crate::tracee::{Mapping, SharedPages};

/// In a memory map, the id of a segment follows this.
const NAME_PREFIX: &str = "quorate-segment-";
/// The bit in a segment's mode which says that it goes when nobody has it attached.
const REMOVED: u32 = 0o1000;
/// Linux's defaults.
const MAX_OBJECTS: usize = 4096;
const MAX_SEMAPHORES: i32 = 32_000;
const MAX_OPERATIONS: u32 = 500;

/// `ipc64_perm`.
#[derive(Clone, Copy, Debug, Default, Pod, Zeroable)]
#[repr(C)]
struct Permissions {
    key: i32,
    /// The user and the group of the owner, and of the creator.
    ids: [[u32; 2]; 2],
    mode: u32,
    rest: [u32; 6],
}

/// `shmid64_ds`.
#[derive(Clone, Copy, Debug, Default, Pod, Zeroable)]
#[repr(C)]
pub(super) struct SegmentStatus {
    permissions: Permissions,
    len: u64,
    times: [u64; 3],
    creator: u32,
    last_user: u32,
    attached: u64,
    rest: [u64; 2],
}

/// `semid64_ds`.
#[derive(Clone, Copy, Debug, Default, Pod, Zeroable)]
#[repr(C)]
struct SetStatus {
    permissions: Permissions,
    times: [u64; 4],
    count: u64,
    rest: [u64; 2],
}

impl Permissions {
    fn of<T>(object: &Object<T>, owner: [u32; 2]) -> Permissions {
        Permissions { key: object.key, ids: [owner; 2], mode: object.mode, rest: [0; 6] }
    }
}

fn ipc<'a>(call: &'a mut Call<'_>) -> &'a mut Ipc {
    &mut call.kernel.ipc[call.node.index()]
}

fn owner(call: &Call<'_>) -> [u32; 2] {
    [call.credentials().user.effective, call.credentials().group.effective]
}

fn segment_of(mapping: &Mapping) -> Option<i32> {
    mapping.path.to_str()?.split_once(NAME_PREFIX)?.1.split(' ').next()?.parse().ok()
}

/// How often a segment is attached on the caller's machine. Linux knows that, whatever has forked,
/// ended or replaced its program.
fn attached(call: &Call<'_>, id: i32) -> usize {
    let processes = call.kernel.processes.all().filter(|(_, process)| process.node == call.node);
    let spaces: BTreeMap<_, _> = processes
        .filter_map(|(_, process)| Some((process.address_space, *process.threads.last()?)))
        .collect();
    let mappings = spaces.into_values().flat_map(|thread| call.tracees[thread].tracee.mappings());
    mappings.filter(|mapping| segment_of(mapping) == Some(id)).count()
}

/// Frees the removed segments that nobody has attached, and those of before the last boot.
fn free_segments(call: &mut Call<'_>) {
    let segments = ipc(call).segments.iter().filter(|(_, segment)| segment.mode & REMOVED != 0);
    for id in Vec::from_iter(segments.map(|(id, _)| id)) {
        if attached(call, id) == 0 {
            ipc(call).segments.remove(id);
        }
    }
    let segments = &mut call.kernel.ipc[call.node.index()].segments;
    call.tracees.segments.retain(|(node, id), _| *node != call.node || segments.get(*id).is_ok());
}

pub(super) fn shmget(call: &mut Call<'_>, key: i32, len: u64, flags: i32) -> Answer {
    free_segments(call);
    let memory_bytes = call.kernel.world.config.memory_bytes;
    let (creator, segments) = (call.pid(), &mut ipc(call).segments);
    if let Some(id) = segments.find(key, flags)? {
        return require(len <= segments.get(id)?.value.len, Errno::EINVAL).map(|()| id as u64);
    }
    require(len > 0, Errno::EINVAL)?;
    let used: u64 = segments.iter().map(|(_, segment)| segment.value.len).sum();
    require(len <= memory_bytes - used && flags & libc::SHM_HUGETLB == 0, Errno::ENOMEM)?;
    require(segments.iter().count() < MAX_OBJECTS, Errno::ENOSPC)?;
    let id = segments.add(key, flags, Segment { len, creator });
    let memory = memfd_create(format!("{NAME_PREFIX}{id}"), MemfdFlags::CLOEXEC);
    let memory = File::from(memory.map_err(std::io::Error::from)?);
    memory.set_len(len.next_multiple_of(PAGE_BYTES))?;
    call.tracees.segments.insert((call.node, id), memory.into());
    Ok(id as u64)
}

pub(super) fn shmat(call: &mut Call<'_>, id: i32, address: u64, flags: i32) -> Answer {
    free_segments(call);
    let has = |flag: i32| flags & flag != 0;
    let address = if has(libc::SHM_RND) { address - address % PAGE_BYTES } else { address };
    let len = ipc(call).segments.get(id)?.value.len;
    let (access, protection) = match has(libc::SHM_RDONLY) {
        true => (libc::O_RDONLY, libc::PROT_READ),
        false => (libc::O_RDWR, libc::PROT_READ | libc::PROT_WRITE),
    };
    let place = match (address, has(libc::SHM_REMAP)) {
        (0, true) => return fail(Errno::EINVAL),
        (0, false) => 0,
        (_, true) => libc::MAP_FIXED,
        (_, false) => libc::MAP_FIXED_NOREPLACE,
    };
    let memory = call.tracees.segments.get(&(call.node, id)).ok_or(Errno::ENOMEM)?;
    let fd = call.open_beyond_limit(&SharedPages::path_of(memory), access)?;
    let mapped = call.execute(
        Sysno::mmap,
        &[address, len, protection as u64, (libc::MAP_SHARED | place) as u64, fd, 0],
    );
    call.execute(Sysno::close, &[fd])?;
    mapped.or(fail(Errno::EINVAL))
}

pub(super) fn shmdt(call: &mut Call<'_>, address: u64) -> Answer {
    let mut mappings = call.tracees[call.thread].tracee.mappings().into_iter();
    let mapping = mappings.find(|it| it.addresses.start == address && segment_of(it).is_some());
    call.execute(Sysno::munmap, &[address, mapping.ok_or(Errno::EINVAL)?.addresses.end - address])
}

pub(super) fn shmctl(call: &mut Call<'_>, id: i32, command: i32, at: Ptr<SegmentStatus>) -> Answer {
    free_segments(call);
    let (owner, segment) = (owner(call), ipc(call).segments.get(id)?);
    let (permissions, Segment { len, creator }) =
        (Permissions::of(segment, owner), segment.value.clone());
    match command {
        libc::IPC_RMID => (segment.key, segment.mode) = (libc::IPC_PRIVATE, segment.mode | REMOVED),
        libc::IPC_SET => {
            let mode = call.load(at)?.permissions.mode & 0o777;
            ipc(call).segments.get(id)?.mode = permissions.mode & REMOVED | mode;
        }
        libc::IPC_STAT => {
            let attached = attached(call, id) as u64;
            call.store(
                at,
                SegmentStatus { permissions, len, creator, attached, ..SegmentStatus::default() },
            )?;
        }
        libc::SHM_LOCK | libc::SHM_UNLOCK => {}
        _ => return fail(Errno::EINVAL),
    }
    Ok(0)
}

pub(super) fn semget(call: &mut Call<'_>, key: i32, count: i32, flags: i32) -> Answer {
    require((0..=MAX_SEMAPHORES).contains(&count), Errno::EINVAL)?;
    let (sets, count) = (&mut ipc(call).semaphores, count as usize);
    if let Some(id) = sets.find(key, flags)? {
        return require(count <= sets.get(id)?.value.len(), Errno::EINVAL).map(|()| id as u64);
    }
    require(count > 0, Errno::EINVAL)?;
    require(sets.iter().count() < MAX_OBJECTS, Errno::ENOSPC)?;
    Ok(sets.add(key, flags, vec![Semaphore::default(); count]) as u64)
}

pub(super) fn semop(
    call: &mut Call<'_>,
    id: i32,
    operations: Ptr<Operation>,
    count: u32,
    timeout: Option<Ptr<Timespec>>,
) -> Answer {
    require(count > 0, Errno::EINVAL)?;
    require(count <= MAX_OPERATIONS, Errno::E2BIG)?;
    let (operations, key) =
        (call.load_all(operations, count as usize)?, WaitKey::Semaphores(call.node));
    call.set_timeout(call.load_time(timeout)?);
    require(!call.is_retry || ipc(call).semaphores.get(id).is_ok(), Errno::EIDRM)?;
    if call.kernel.ipc[call.node.index()].semaphores.operate(id, call.process, &operations)? {
        call.kernel.scheduler.wake_all(key);
        return Ok(0);
    }
    require(!call.is_timed_out(), Errno::EAGAIN)?;
    block([key], OnSignal::Fail)
}

pub(super) fn semctl(
    call: &mut Call<'_>,
    id: i32,
    number: u32,
    command: i32,
    argument: Variant,
) -> Answer {
    let (number, by, owner) = (number as usize, call.process, owner(call));
    let check = |value: i32| require((0..=MAX_SEMAPHORE_VALUE).contains(&value), Errno::ERANGE);
    if command == libc::SETVAL {
        check(argument.get())?;
    }
    let set = ipc(call).semaphores.get(id)?;
    let (permissions, count) = (Permissions::of(set, owner), set.value.len());
    match command {
        libc::GETVAL => return Ok(set.value.get(number).ok_or(Errno::EINVAL)?.value as u64),
        libc::GETPID => {
            let changer = set.value.get(number).ok_or(Errno::EINVAL)?.changer;
            return Ok(call.pid_of(changer).into());
        }
        libc::GETALL => {
            let values = Vec::from_iter(set.value.iter().map(|semaphore| semaphore.value as u16));
            return call.store_all(argument.get(), &values).map(|_| 0);
        }
        libc::IPC_STAT => {
            let status = SetStatus { permissions, count: count as u64, ..SetStatus::default() };
            return call.store(argument.get::<Ptr<SetStatus>>(), status);
        }
        libc::SETVAL => set.value.get_mut(number).ok_or(Errno::EINVAL)?.set(argument.get(), by),
        libc::SETALL => {
            let values: Vec<u16> = call.load_all(argument.get(), count)?;
            values.iter().try_for_each(|value| check((*value).into()))?;
            let semaphores = ipc(call).semaphores.get(id)?.value.iter_mut();
            semaphores.zip(values).for_each(|(semaphore, value)| semaphore.set(value.into(), by));
        }
        libc::IPC_SET => {
            let status: SetStatus = call.load(argument.get())?;
            ipc(call).semaphores.get(id)?.mode = status.permissions.mode & 0o777;
        }
        libc::IPC_RMID => ipc(call).semaphores.remove(id),
        libc::GETNCNT | libc::GETZCNT => {
            return unsupported("the count of a semaphore's waiters", Errno::EINVAL);
        }
        _ => return fail(Errno::EINVAL),
    }
    call.kernel.scheduler.wake_all(WaitKey::Semaphores(call.node));
    Ok(0)
}
