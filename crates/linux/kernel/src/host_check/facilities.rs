//! The facilities of Linux that runs rely on: how each is tried, and what a user is told without it.

use std::panic::resume_unwind;
use std::time::{Duration, Instant};
use std::{io, thread};

use quorate_base::{Cancellation, Error};

use super::finding::{Finding, Status, remedy_for_limit};
use crate::SHELL;
use crate::tracee::Trial;

/// The trials take milliseconds, or seconds in an emulator. One that hangs is ended after this time.
const TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Facility {
    name: &'static str,
    /// It completes "this machine does not let quorate".
    purpose: &'static str,
    /// The earlier facilities that its trial uses.
    needs: &'static [&'static str],
    attempt: fn(&mut Trial) -> io::Result<()>,
    /// What follows from its lack, if programs can run all the same.
    fallback: Option<&'static str>,
    remedy: &'static str,
}

const PROC: &str = "/proc";
const CHILDREN: &str = "child processes";
const PTRACE: &str = "ptrace";
const MEMORY: &str = "process_vm_*";
const LIMITS: &str = "prlimit";
const SECCOMP: &str = "seccomp";
const CALLS: &str = "system calls";
const MEMFD: &str = "memfd_create";
const TRACER_FILES: &str = "/proc/PID/fd";
const CODE: &str = "executable memory";
const RDTSC: &str = "rdtsc";
const MAPS: &str = "/proc/PID/maps";
const BREAKPOINTS: &str = "breakpoints";
const STEPS: &str = "single steps";
const OWN_LAYOUT: &str = "process layout";
const HOST_LAYOUT: &str = "personality";
pub(super) const CHECKPOINTS: &str = "checkpoints";

/// For a part of ptrace that fails although tracing is allowed.
const USE_REAL_LINUX: &str = "allow all requests of ptrace, and use Linux itself on x86-64, not a \
    sandbox such as gVisor or a translator such as Rosetta";

/// What every run needs.
pub(super) const BASICS: &[Facility] = &[
    Facility {
        name: PROC,
        purpose: "find its processes in /proc",
        needs: &[],
        attempt: |_| Trial::find_own_process(),
        fallback: None,
        remedy: "mount the proc file system of quorate's own PID namespace there",
    },
    Facility {
        name: SHELL,
        purpose: "start a shell",
        needs: &[],
        attempt: |_| Trial::find_shell(),
        fallback: Some("only the programs of images and archives can run"),
        remedy: "install dash, bash or BusyBox as /bin/sh",
    },
    Facility {
        name: CHILDREN,
        purpose: "start a process",
        needs: &[],
        attempt: Trial::start_child,
        fallback: None,
        remedy: "provide /dev/null and /bin/sh, and allow clone and execve in the seccomp profile",
    },
    Facility {
        name: PTRACE,
        purpose: "trace its own child processes",
        needs: &[CHILDREN],
        attempt: Trial::attach,
        fallback: None,
        remedy: "set kernel.yama.ptrace_scope to 0 or 1, allow ptrace in the seccomp profile, and \
            do not run quorate under strace -f, gVisor or Rosetta",
    },
    Facility {
        name: MEMORY,
        purpose: "read and write a program's memory",
        needs: &[PTRACE],
        attempt: Trial::access_memory,
        fallback: None,
        remedy: "allow process_vm_readv and process_vm_writev in the seccomp profile, and use a \
            kernel with CONFIG_CROSS_MEMORY_ATTACH",
    },
    Facility {
        name: LIMITS,
        purpose: "set a program's limits",
        needs: &[PTRACE],
        attempt: Trial::set_limit,
        fallback: None,
        remedy: "allow prlimit64 in the seccomp profile",
    },
    Facility {
        name: SECCOMP,
        purpose: "stop a program at its system calls",
        needs: &[MEMORY],
        attempt: Trial::install_filter,
        fallback: None,
        remedy: "allow prctl in the seccomp profile, and use a kernel with CONFIG_SECCOMP_FILTER",
    },
    Facility {
        name: "messages",
        purpose: "hear hooks and assertions",
        needs: &[SECCOMP],
        attempt: Trial::send_message,
        fallback: None,
        remedy: "allow getpid in the seccomp profile",
    },
    Facility {
        name: CALLS,
        purpose: "pass a program's calls on to Linux",
        needs: &[SECCOMP],
        attempt: Trial::enter_host_calls,
        fallback: None,
        remedy: "allow these calls in the seccomp profile",
    },
    Facility {
        name: MEMFD,
        purpose: "keep files in memory",
        needs: &[],
        attempt: Trial::create_code_file,
        fallback: None,
        remedy: "allow memfd_create in the seccomp profile",
    },
    Facility {
        name: TRACER_FILES,
        purpose: "share its open files with a program",
        needs: &[PROC, MEMORY, MEMFD],
        attempt: Trial::map_code,
        fallback: None,
        remedy: "make quorate's executable readable, and remove its setuid bit and its capabilities",
    },
    Facility {
        name: CODE,
        purpose: "add code to a program",
        needs: &[TRACER_FILES],
        attempt: Trial::run_code,
        fallback: None,
        remedy: "turn off systemd's MemoryDenyWriteExecute, or SELinux's deny_execmem",
    },
    Facility {
        name: MAPS,
        purpose: "see what a program has mapped",
        needs: &[TRACER_FILES],
        attempt: Trial::list_mappings,
        fallback: None,
        remedy: "allow reading it in the policy of AppArmor or SELinux",
    },
    Facility {
        name: BREAKPOINTS,
        purpose: "stop a program at an instruction",
        needs: &[CODE],
        attempt: Trial::hit_breakpoint,
        fallback: None,
        remedy: USE_REAL_LINUX,
    },
    Facility {
        name: STEPS,
        purpose: "run one instruction at a time",
        needs: &[CODE],
        attempt: Trial::step,
        fallback: None,
        remedy: USE_REAL_LINUX,
    },
    Facility {
        name: "/proc/PID/pagemap",
        purpose: "see which pages a program has changed",
        needs: &[BREAKPOINTS],
        attempt: Trial::find_changed_page,
        fallback: Some("it sets breakpoints more slowly, and takes fewer checkpoints"),
        remedy: "use a kernel with CONFIG_PROC_PAGE_MONITOR",
    },
    Facility {
        name: "/proc/PID/mem",
        purpose: "write whole pages of a program's code",
        needs: &[CODE],
        attempt: Trial::write_protected_page,
        fallback: Some("it sets breakpoints more slowly"),
        remedy: "mount /proc writable, and boot with proc_mem.force_override=ptrace",
    },
    Facility {
        name: RDTSC,
        purpose: "simulate the time stamp counter",
        needs: &[CODE],
        attempt: Trial::trap_time_stamp,
        fallback: None,
        remedy: "allow prctl(PR_SET_TSC) in the seccomp profile",
    },
    Facility {
        name: "signal handlers",
        purpose: "deliver a signal to a program",
        needs: &[STEPS],
        attempt: Trial::enter_handler,
        fallback: None,
        remedy: "allow rt_sigaction and tkill in the seccomp profile, and signals in the policy of \
            AppArmor or SELinux",
    },
    Facility {
        name: "executable memfd",
        purpose: "execute a file in memory",
        needs: &[TRACER_FILES],
        attempt: Trial::execute_memory_file,
        fallback: Some("a program that is written or changed during a run cannot start"),
        remedy: "set vm.memfd_noexec to 0 or 1",
    },
];

const FOR_A_LAUNCH: &[&str] = &[LIMITS, CALLS, MAPS, BREAKPOINTS, RDTSC];

/// What plans with `hides_host` need besides.
pub(super) const WITH_OWN_LAYOUT: &[Facility] = &[
    Facility {
        name: OWN_LAYOUT,
        purpose: "choose a program's addresses",
        needs: FOR_A_LAUNCH,
        attempt: Trial::launch_with_own_layout,
        fallback: None,
        remedy: "allow prctl(PR_SET_MM) in the seccomp profile, and use a kernel with \
            CONFIG_CHECKPOINT_RESTORE",
    },
    checkpoints(&[OWN_LAYOUT]),
];

/// What plans without `hides_host` need besides.
pub(super) const WITH_HOST_LAYOUT: &[Facility] = &[
    Facility {
        name: HOST_LAYOUT,
        purpose: "turn off Linux's random addresses",
        needs: FOR_A_LAUNCH,
        attempt: Trial::launch_with_host_layout,
        fallback: None,
        remedy: "replay outside the container, or allow personality(ADDR_NO_RANDOMIZE) in its \
            seccomp profile",
    },
    checkpoints(&[HOST_LAYOUT]),
];

/// What only makes runs faster, so that they do without it in silence.
pub(super) const FOR_SPEED: &[Facility] = &[Facility {
    name: "resident processes",
    purpose: "run a busy program within its own process",
    needs: &[OWN_LAYOUT],
    attempt: Trial::make_resident,
    fallback: Some("each system call stops under ptrace, which is slower"),
    remedy: "use Linux 5.11 or later, and no seccomp profile",
}];

const fn checkpoints(needs: &'static [&'static str]) -> Facility {
    Facility {
        name: CHECKPOINTS,
        purpose: "save a process and restore it",
        needs,
        attempt: Trial::save_and_restore,
        fallback: Some("each run begins at its start, which is slower"),
        remedy: "allow clone, prctl and sched_setaffinity in the seccomp profile, and use a kernel \
            with CONFIG_PROC_PAGE_MONITOR",
    }
}

/// Tries the facilities in their order. They may need those of the `earlier` findings.
pub(super) fn try_all(facilities: &[Facility], earlier: &[Finding]) -> Vec<Finding> {
    let began = Instant::now();
    let timeout = Cancellation::when(move || began.elapsed() > TIMEOUT);
    // A tracer needs a thread without other children.
    let findings = thread::scope(|scope| {
        let work = || timeout.scope(|| try_in_order(facilities, earlier));
        let tracer = thread::Builder::new().spawn_scoped(scope, work)?;
        tracer.join().unwrap_or_else(|panic| resume_unwind(panic))
    });
    findings.unwrap_or_else(|error| {
        vec![refusal("threads", "start a thread", &error, "allow clone in the seccomp profile")]
    })
}

fn try_in_order(facilities: &[Facility], earlier: &[Finding]) -> io::Result<Vec<Finding>> {
    let mut trial = Trial::new()?;
    let mut findings = earlier.to_vec();
    for facility in facilities {
        findings.push(facility.try_after(&findings, &mut trial));
    }
    Ok(findings.split_off(earlier.len()))
}

impl Facility {
    fn try_after(&self, findings: &[Finding], trial: &mut Trial) -> Finding {
        let works = |name| findings.iter().any(|it| it.name == name && it.status == Status::Ok);
        if let Some(lacking) = self.needs.iter().find(|name| !works(**name)) {
            return Finding::untried(self.name, lacking);
        }
        let Err(error) = (self.attempt)(trial) else { return Finding::ok(self.name, self.purpose) };
        let finding = refusal(self.name, self.purpose, &error, self.remedy);
        match self.fallback {
            Some(consequence) => finding.with_fallback(consequence),
            None => finding,
        }
    }
}

fn refusal(name: &'static str, purpose: &str, error: &io::Error, remedy: &'static str) -> Finding {
    let what = format!("this machine does not let quorate {purpose} ({name}: {error})");
    Finding::missing(name, Error::with_remedy(what, remedy_for_limit(error).unwrap_or(remedy)))
}
