//! The calls that are not compared with Linux, and what the simulator answers.

use nix::errno::Errno;
use syscalls::Sysno::{self, *};

pub(super) const CALLS: &[(Result<(), Errno>, &[Sysno])] = &[
    // They concern only how fast the real machine is.
    (Ok(()), &[ioprio_set, ioprio_get, mlock, mlock2, munlock, mlockall, munlockall]),
    // Linux carries them out.
    (Ok(()), &[mincore]),
    // It would wait for all disks of the machine that runs the tests.
    (Ok(()), &[sync]),
    // Linux has it only since 6.6. It is `fchmodat` with flags, and gets no path here.
    (Err(Errno::EFAULT), &[fchmodat2]),
    // It tells of the simulated processor, and gets no option here.
    (Err(Errno::EINVAL), &[arch_prctl]),
    // Older kernels lack them.
    (
        Err(Errno::ENOSYS),
        &[
            clone3,
            rseq,
            openat2,
            futex_waitv,
            io_uring_setup,
            io_setup,
            get_mempolicy,
            set_mempolicy,
            mbind,
            pkey_alloc,
            sched_getattr,
            sched_setattr,
            landlock_create_ruleset,
            mseal,
            map_shadow_stack,
            cachestat,
        ],
    ),
    // They would change the machine that runs the tests.
    (
        Err(Errno::EPERM),
        &[
            clock_settime,
            settimeofday,
            adjtimex,
            clock_adjtime,
            unshare,
            setns,
            mount,
            sethostname,
            perf_event_open,
            bpf,
            userfaultfd,
            syslog,
        ],
    ),
];
