//! Chooses the address of each new mapping: the one that the program hints at if that is free, and
//! else the highest gap that is large enough.
//!
//! Asking Linux for the gaps is slow, so the tracer remembers addresses that are certainly taken. It
//! need not know them all. If the best gap by its knowledge is really free, then it is really the
//! best. If not, Linux refuses the mapping, and the tracer asks. So an address never depends on what
//! was remembered, and a child or a checkpoint needs none of it.
//!
//! The tracer asks for its gap with `MAP_FIXED_NOREPLACE`, so mappings at fixed addresses need no
//! stop. No mapping is aligned for huge pages. The stops for `mmap`, `mremap` and `munmap` are no
//! steps: threads do not switch at an anonymous mapping, and no simulated time passes. Their real
//! time does count towards `spin_limit`.
//!
//! # Limits
//!
//! An anonymous mapping of up to 256 GiB succeeds on every host. But with `MAP_FIXED`, `brk` or
//! `mremap`, Linux refuses more than the host's memory at once, unless `vm.overcommit_memory` is 1.
//! `vm.max_map_count` is the host's, and kernels differ on whether one `mremap` can move several
//! mappings. Memory that is mapped with only `PROT_EXEC` may be unreadable if the processor has
//! protection keys.

use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use nix::errno::Errno;
use nix::libc;
use syscalls::Sysno;

use super::{Stuck, Tracee, Tracer, UntracedCall, errno_result};
use crate::PAGE_BYTES;
use crate::ranges::Ranges;

/// Linux's `TASK_SIZE`, with four levels of page tables.
pub(super) const END_OF_MEMORY: u64 = (1 << 47) - PAGE_BYTES;
/// Linux keeps at least this much free for the stack.
pub(super) const MIN_STACK_GAP: u64 = 128 << 20;
/// The usual `vm.mmap_min_addr`.
const START_OF_MEMORY: u64 = 64 << 10;
/// Where Linux puts mappings with `MAP_32BIT`.
const SECOND_GIGABYTE: Range<u64> = 1 << 30..2 << 30;
/// Linux refuses a writable mapping that is larger than the host's memory. Every host has the first
/// of these sizes, and programs see one with the second.
const MIN_HOST_BYTES: u64 = 512 << 20;
const MAX_WRITABLE_BYTES: u64 = 256 << 30;
const FIXED_FLAGS: i32 = libc::MAP_FIXED | libc::MAP_FIXED_NOREPLACE;

/// A clone is for a thread with the same memory.
#[derive(Clone, Debug)]
pub(super) struct Placement {
    /// Only a hint leads beyond this.
    end: u64,
    /// The end of the stack.
    top: u64,
    taken: Arc<Mutex<Ranges>>,
}

impl Placement {
    pub(super) fn below(mapping: Range<u64>, top: u64) -> Placement {
        let placement = Placement { end: mapping.start, top, taken: Arc::default() };
        placement.taken().insert(mapping);
        placement
    }

    /// For a child that was made with these flags of `clone`.
    pub(super) fn for_child(&self, flags: u64) -> Placement {
        match flags as i32 & libc::CLONE_VM {
            0 => Placement { taken: Arc::default(), ..*self },
            _ => self.clone(),
        }
    }

    fn taken(&self) -> MutexGuard<'_, Ranges> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn choose(&self, taken: &Ranges, hint: u64, len: u64, flags: i32) -> nix::Result<u64> {
        let (window, limit) = match flags & libc::MAP_32BIT {
            0 => (START_OF_MEMORY..self.end, self.top - MIN_STACK_GAP),
            _ => (SECOND_GIGABYTE, SECOND_GIGABYTE.end),
        };
        let len = len.checked_next_multiple_of(PAGE_BYTES).ok_or(Errno::ENOMEM)?;
        let hinted = pages((hint / PAGE_BYTES * PAGE_BYTES).max(START_OF_MEMORY), len);
        if hint >= PAGE_BYTES && hinted.end <= limit && taken.missing(hinted.clone()) == len {
            return Ok(hinted.start);
        }
        taken.last_gap(window, len).ok_or(Errno::ENOMEM)
    }

    /// All addresses that are taken.
    fn ask_linux(&self, tracee: &Tracee, tracer: &mut Tracer) -> nix::Result<Ranges> {
        let mappings = tracee.try_mappings().map_err(|_| {
            tracer.end(tracee.tid, Stuck::Unreadable);
            Errno::ESRCH
        })?;
        let mut all = Ranges::default();
        mappings.iter().for_each(|it| all.insert(it.addresses.clone()));
        let mut taken = self.taken();
        taken.clone_from(&all);
        // `brk` frees addresses without a stop.
        mappings.into_iter().filter(|it| it.is_heap()).for_each(|it| taken.remove(it.addresses));
        Ok(all)
    }

    fn map(&self, tracee: &mut Tracee, tracer: &mut Tracer, call: [u64; 6]) -> nix::Result<u64> {
        let [hint, len, protection, flags, file, offset] = call;
        let flags = flags_for_any_host(len, protection as i32, flags as i32)?;
        let map_at = |tracee: &mut Tracee, tracer: &mut Tracer, address, fixed: i32| {
            let flags = (flags | fixed) as u32;
            let arguments = [address, len, protection, flags.into(), file, offset];
            errno_result(tracee.execute_as_given(tracer, Sysno::mmap, &arguments))
                .inspect(|start| self.taken().insert(pages(*start, len)))
        };
        if flags & FIXED_FLAGS != 0 || len == 0 {
            return map_at(tracee, tracer, hint, 0);
        }
        let guess = self.choose(&self.taken(), hint, len, flags)?;
        match map_at(tracee, tracer, guess, libc::MAP_FIXED_NOREPLACE) {
            // `MAP_SHARED_VALIDATE` does not know that flag.
            Err(Errno::EEXIST | Errno::EOPNOTSUPP) => {
                let free = self.choose(&self.ask_linux(tracee, tracer)?, hint, len, flags)?;
                map_at(tracee, tracer, free, libc::MAP_FIXED)
            }
            result => result,
        }
    }

    fn remap(&self, tracee: &mut Tracee, tracer: &mut Tracer, call: [u64; 6]) -> nix::Result<u64> {
        let [old, old_len, len, flags, target, _] = call;
        let remap = |tracee: &mut Tracee, tracer: &mut Tracer, flags, target| {
            let arguments = [old, old_len, len, flags, target];
            let new = errno_result(tracee.execute_as_given(tracer, Sysno::mremap, &arguments))?;
            self.taken().remove(pages(old, old_len));
            self.taken().insert(pages(new, len));
            Ok(new)
        };
        let [may_move, fixed] = [libc::MREMAP_MAYMOVE, libc::MREMAP_FIXED].map(|it| it as u64);
        if flags & (may_move | fixed) != may_move {
            return remap(tracee, tracer, flags, target);
        } else if flags == may_move {
            match remap(tracee, tracer, 0, 0) {
                Err(Errno::ENOMEM) => {}
                in_place => return in_place,
            }
        }
        // This call replaces what is in its way, so its target is reserved first.
        let anonymous = (libc::MAP_PRIVATE | libc::MAP_ANONYMOUS) as u64;
        let Ok(reserved) = self.map(tracee, tracer, [0, len, 0, anonymous, u64::MAX, 0]) else {
            // `RLIMIT_AS` may allow the new size, though not both at once.
            let free = self.choose(&self.ask_linux(tracee, tracer)?, 0, len, 0)?;
            return remap(tracee, tracer, flags | fixed, free);
        };
        remap(tracee, tracer, flags | fixed, reserved)
            .inspect_err(|_| _ = tracee.execute(tracer, Sysno::munmap, &[reserved, len]))
    }
}

impl Tracee {
    /// Carries out a call that takes or frees addresses. `None` if Linux is to get it as it is.
    pub(super) fn place(&mut self, tracer: &mut Tracer, call: Sysno, given: &[u64]) -> Option<i64> {
        let placement = self.placement.clone()?;
        let arguments = std::array::from_fn(|at| given.get(at).copied().unwrap_or(0));
        let result = match call {
            Sysno::mmap => placement.map(self, tracer, arguments),
            Sysno::mremap => placement.remap(self, tracer, arguments),
            Sysno::munmap => {
                placement.taken().remove(pages(arguments[0], arguments[1]));
                return None;
            }
            _ => return None,
        };
        Some(result.map_or_else(|errno| -(errno as i64), |address| address as i64))
    }

    /// The thread's call, if the filter has stopped it there only for the sake of addresses.
    pub(super) fn call_to_place(&self) -> Option<Sysno> {
        let (number, [_, _, _, flags, ..]) = self.call();
        Sysno::new(number as usize).filter(|call| match call {
            Sysno::mmap => flags as i32 & libc::MAP_ANONYMOUS != 0,
            _ => matches!(call, Sysno::mremap | Sysno::munmap),
        })
    }

    /// Deals with that call, so that the thread's turn can go on as if it had not stopped.
    pub(super) fn place_within_turn(&mut self, tracer: &mut Tracer) {
        let Some(call) = self.call_to_place() else { return };
        let (number, arguments) = self.call();
        // Leaving a call to Linux saves a stop, but only while nobody wants its result.
        let result = tracer.within_turn(|tracer| match tracer.untraced_calls {
            Some(_) => Some(self.execute(tracer, call, &arguments)),
            None => self.place(tracer, call, &arguments),
        });
        let Some(result) = result else { return };
        self.answer(result);
        if let Some(calls) = &mut tracer.untraced_calls {
            calls.push(UntracedCall { number, arguments, result });
        }
    }
}

/// The flags with which an anonymous mapping fares alike, whatever the host's version and memory.
fn flags_for_any_host(len: u64, protection: i32, flags: i32) -> nix::Result<i32> {
    let has = |flag| flags & flag != 0;
    let is_counted = protection & libc::PROT_WRITE != 0 && !has(libc::MAP_NORESERVE);
    if !has(libc::MAP_ANONYMOUS) {
        Ok(flags)
    } else if flags & libc::MAP_TYPE > libc::MAP_SHARED_VALIDATE {
        Err(Errno::EINVAL)
    } else if has(libc::MAP_HUGETLB) || is_counted && len > MAX_WRITABLE_BYTES {
        Err(Errno::ENOMEM)
    } else {
        let uncounted = (MIN_HOST_BYTES..=MAX_WRITABLE_BYTES).contains(&len);
        Ok(flags & !libc::MAP_LOCKED | if uncounted { libc::MAP_NORESERVE } else { 0 })
    }
}

/// A program may pass any numbers.
fn pages(start: u64, len: u64) -> Range<u64> {
    start..start.saturating_add(len.checked_next_multiple_of(PAGE_BYTES).unwrap_or(u64::MAX))
}
