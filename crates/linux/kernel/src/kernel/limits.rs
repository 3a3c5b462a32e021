//! The limits of a process's resources, as `setrlimit` sets them.

use std::ops::Index;

use bytemuck::{Pod, Zeroable};
use nix::errno::Errno;
use nix::libc::{self, RLIM_INFINITY};

use crate::container::{Container, RESOURCE_NAMES};
use crate::{MAX_OPEN_FILES, STACK_BYTES};

/// The numbers of the resources that the kernel enforces. C libraries give them different types.
pub(crate) const CPU: u32 = libc::RLIMIT_CPU as _;
pub(crate) const FSIZE: u32 = libc::RLIMIT_FSIZE as _;
pub(crate) const NPROC: u32 = libc::RLIMIT_NPROC as _;
pub(crate) const NOFILE: u32 = libc::RLIMIT_NOFILE as _;
pub(crate) const SIGPENDING: u32 = libc::RLIMIT_SIGPENDING as _;

/// Linux's `nr_open`, beyond which not even root can raise the limit of open files.
const MAX_OPEN_FILES_OF_ROOT: u64 = 1 << 20;
/// What Linux allows on a machine with 16 GiB of memory, of processes and of pending signals.
const MAX_TASKS: u64 = 63_000;

/// Each resource, in the order of its number: its name and its unit in `/proc`, and the limit with
/// which a command starts.
const RESOURCES: [(&str, &str, u64); 16] = [
    ("cpu time", "seconds", RLIM_INFINITY),
    ("file size", "bytes", RLIM_INFINITY),
    ("data size", "bytes", RLIM_INFINITY),
    ("stack size", "bytes", STACK_BYTES),
    ("core file size", "bytes", 0),
    ("resident set", "bytes", RLIM_INFINITY),
    ("processes", "processes", MAX_TASKS),
    ("open files", "files", MAX_OPEN_FILES),
    ("locked memory", "bytes", 8 << 20),
    ("address space", "bytes", RLIM_INFINITY),
    ("file locks", "locks", RLIM_INFINITY),
    ("pending signals", "signals", MAX_TASKS),
    ("msgqueue size", "bytes", 819_200),
    ("nice priority", "", 0),
    ("realtime priority", "", 0),
    ("realtime timeout", "us", RLIM_INFINITY),
];

/// `rlimit`.
#[derive(Clone, Copy, Debug, Pod, Zeroable)]
#[repr(C)]
pub(crate) struct Limit {
    pub(crate) soft: u64,
    hard: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Limits([Limit; RESOURCES.len()]);

impl Default for Limits {
    fn default() -> Limits {
        Limits(RESOURCES.map(|(.., limit)| Limit { soft: limit, hard: limit }))
    }
}

impl Limits {
    /// Lowers the limits of those resources of which the host grants less.
    pub(crate) fn lower_to(&mut self, granted: impl Fn(u32) -> u64) {
        for (resource, limit) in (0..).zip(&mut self.0) {
            let hard = limit.hard.min(granted(resource));
            *limit = Limit { soft: limit.soft.min(hard), hard };
        }
    }

    /// Not even root can raise a hard limit in a container, but Docker's are high.
    pub(super) fn adapt_to(&mut self, container: &Container) {
        self.0[NOFILE as usize].hard = MAX_OPEN_FILES_OF_ROOT;
        for resource in [libc::RLIMIT_STACK, libc::RLIMIT_CORE, libc::RLIMIT_NPROC] {
            self.0[resource as usize].hard = RLIM_INFINITY;
        }
        for (resource, name) in (0..).zip(RESOURCE_NAMES) {
            let Some(wanted) = container.ulimits.get(name) else { continue };
            let max = if resource == NOFILE { MAX_OPEN_FILES_OF_ROOT } else { RLIM_INFINITY };
            let [soft, hard] = wanted.map(|limit| (limit as u64).min(max));
            self.0[resource as usize] = Limit { soft, hard };
        }
    }

    /// Each resource with its soft limit.
    pub(crate) fn soft(&self) -> impl Iterator<Item = (u32, u64)> {
        (0..).zip(self.0.iter().map(|limit| limit.soft))
    }

    pub(crate) fn get(&self, resource: u32) -> Result<Limit, Errno> {
        self.0.get(resource as usize).copied().ok_or(Errno::EINVAL)
    }

    pub(crate) fn set(&mut self, resource: u32, new: Limit, may_raise: bool) -> Result<(), Errno> {
        let most = match (may_raise, resource) {
            (false, _) => self.get(resource)?.hard,
            (true, NOFILE) => MAX_OPEN_FILES_OF_ROOT,
            (true, _) => RLIM_INFINITY,
        };
        if new.soft > new.hard {
            return Err(Errno::EINVAL);
        } else if new.hard > most {
            return Err(Errno::EPERM);
        }
        *self.0.get_mut(resource as usize).ok_or(Errno::EINVAL)? = new;
        Ok(())
    }

    /// The signal for a process that has used this much processor time. Linux raises the soft limit
    /// by a second with each SIGXCPU.
    pub(super) fn signal_after(&mut self, seconds: u64) -> Option<i32> {
        let limit = &mut self.0[CPU as usize];
        if seconds >= limit.hard {
            Some(libc::SIGKILL)
        } else if seconds >= limit.soft {
            limit.soft += 1;
            Some(libc::SIGXCPU)
        } else {
            None
        }
    }

    /// The text of `/proc/PID/limits`.
    pub(crate) fn table(&self) -> String {
        let line = |name: &str, soft: &str, hard: &str, unit: &str| {
            let width = if unit.is_empty() { 0 } else { 10 };
            format!("{name:25} {soft:20} {hard:20} {unit:width$}\n")
        };
        let word = |limit| match limit {
            RLIM_INFINITY => "unlimited".to_owned(),
            _ => limit.to_string(),
        };
        let mut text = line("Limit", "Soft Limit", "Hard Limit", "Units");
        for ((name, unit, _), limit) in RESOURCES.iter().zip(&self.0) {
            text += &line(&format!("Max {name}"), &word(limit.soft), &word(limit.hard), unit);
        }
        text
    }
}

impl Index<u32> for Limits {
    type Output = Limit;

    fn index(&self, resource: u32) -> &Limit {
        &self.0[resource as usize]
    }
}
