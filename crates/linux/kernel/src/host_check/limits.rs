//! The host's limits and settings. They are read, since to try one would be to exhaust it.

use quorate_base::Error;
use quorate_base::cgroup::Cgroups;
use rustix::process::{Resource, getrlimit};

use super::finding::Finding;
use super::system::{field, kernel_release, sysctl};
use crate::STACK_BYTES;

/// `MAP_FIXED_NOREPLACE` is the newest feature without a fallback. Before this, it missed some overlaps.
const MIN_KERNEL: [u32; 2] = [4, 19];
/// Linux's usual soft limit, on which programs count.
const MIN_OPEN_FILES: u64 = 1024;
/// Threads count too, and a runtime such as the JVM has dozens on each node of each job.
const MIN_PROCESSES: u64 = 256;
/// quorate itself needs this much address space and writable memory. With less, an allocation fails.
const MIN_OWN_MEMORY: [(&str, Resource, u64); 2] =
    [("ulimit -v", Resource::As, 700 << 20), ("ulimit -d", Resource::Data, 100 << 20)];
/// With this `vm.overcommit_memory`, Linux counts memory that is only reserved.
const STRICT_OVERCOMMIT: &str = "2";

/// The memory of the machine, or of this process's cgroup if that has less.
pub fn memory_bytes() -> Option<u64> {
    let total = field("/proc/meminfo", "MemTotal");
    let kibibytes = total.and_then(|it| it.strip_suffix(" kB")?.parse::<u64>().ok());
    [kibibytes.map(|it| it << 10), Cgroups::own().memory_limit()].into_iter().flatten().min()
}

/// The number of processes and threads that this user or this cgroup may have.
pub fn max_processes() -> Option<u64> {
    [getrlimit(Resource::Nproc).current, Cgroups::own().process_limit()].into_iter().flatten().min()
}

/// Programs get soft limits of their own for memory and for files, so the hard ones count there.
pub(super) fn findings() -> Vec<Finding> {
    let memory = || Finding::ok("memory", memory_bytes().map_or("unknown".to_owned(), as_size));
    vec![
        kernel(kernel_release().as_deref().unwrap_or("unknown")),
        lack_of_own_memory().unwrap_or_else(memory),
        overcommit(sysctl("vm/overcommit_memory").as_deref().unwrap_or("unknown")),
        reservations("ulimit -Hv", Resource::As),
        reservations("ulimit -Hd", Resource::Data),
        stack(),
        open_files(),
        processes(),
    ]
}

pub(super) fn lack_of_own_memory() -> Option<Finding> {
    MIN_OWN_MEMORY.into_iter().find_map(|(name, resource, min)| {
        let limit = getrlimit(resource).current.filter(|limit| *limit < min)?;
        let what = format!("{name} is {}, which is too little for quorate", as_size(limit));
        let remedy = format!("remove that limit, or raise it to {} or more", as_size(min));
        Some(Finding::missing("memory", Error::with_remedy(what, remedy)))
    })
}

/// An old kernel is only a warning, since distributions add later features to theirs.
fn kernel(release: &str) -> Finding {
    const NAME: &str = "kernel version";
    let [major, minor] = MIN_KERNEL;
    let numbers = Vec::from_iter(release.split(['.', '-']).map_while(|it| it.parse::<u32>().ok()));
    if numbers.first_chunk().is_none_or(|version| *version >= MIN_KERNEL) {
        return Finding::ok(NAME, release);
    }
    let what = format!("Linux {release} may lack features that quorate and your programs use");
    Finding::limited(NAME, Error::with_remedy(what, format!("use Linux {major}.{minor} or later")))
}

fn overcommit(mode: &str) -> Finding {
    const NAME: &str = "overcommit";
    let setting = format!("vm.overcommit_memory is {mode}");
    if mode != STRICT_OVERCOMMIT {
        return Finding::ok(NAME, setting);
    }
    let what = format!("{setting}, so checkpoints may use up the memory that programs ask for");
    Finding::limited(NAME, Error::with_remedy(what, "set it to 0, or use fewer jobs"))
}

/// Runtimes and sanitizers reserve up to terabytes, so no finite limit is safe.
fn reservations(name: &'static str, resource: Resource) -> Finding {
    let Some(limit) = getrlimit(resource).maximum else { return Finding::ok(name, "unlimited") };
    let what = format!("{name} is {}, so a program that reserves more fails here", as_size(limit));
    Finding::limited(name, Error::with_remedy(what, "remove that limit"))
}

fn stack() -> Finding {
    let limit = getrlimit(Resource::Stack).maximum;
    at_least("ulimit -Hs", limit, STACK_BYTES, as_size)
}

fn open_files() -> Finding {
    let limit = getrlimit(Resource::Nofile).maximum;
    at_least("ulimit -Hn", limit, MIN_OPEN_FILES, |count| format!("{count} files"))
}

fn processes() -> Finding {
    at_least("ulimit -u or pids.max", max_processes(), MIN_PROCESSES, |it| format!("{it} threads"))
}

fn at_least(name: &'static str, limit: Option<u64>, min: u64, show: fn(u64) -> String) -> Finding {
    let value = limit.map_or("unlimited".to_owned(), show);
    if limit.is_none_or(|limit| limit >= min) {
        return Finding::ok(name, value);
    }
    let what = format!("{name} is {value}, so a program may fail here that works elsewhere");
    Finding::limited(name, Error::with_remedy(what, format!("raise it to {} or more", show(min))))
}

fn as_size(bytes: u64) -> String {
    match bytes >> 20 {
        0 => format!("{} KiB", bytes >> 10),
        mebibytes => format!("{mebibytes} MiB"),
    }
}

#[cfg(test)]
mod tests {
    use super::super::finding::Status;
    use super::*;

    #[test]
    fn releases_are_compared_by_their_numbers() {
        for release in
            ["4.19-rc1", "5.10.0-28-amd64", "6.6.87.2-microsoft-standard-WSL2", "unknown"]
        {
            assert_eq!(kernel(release).status, Status::Ok, "{release}");
        }
        for release in ["3.10.0-1160.el7.x86_64", "4.9.0-19-amd64"] {
            assert_eq!(kernel(release).status, Status::Limited, "{release}");
        }
    }

    #[test]
    fn only_strict_overcommit_is_a_limit() {
        let found = ["0", "1", "2"].map(|mode| overcommit(mode).status);
        assert_eq!(found, [Status::Ok, Status::Ok, Status::Limited]);
    }
}
