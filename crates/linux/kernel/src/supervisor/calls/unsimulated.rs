//! The fixed answers to the system calls that have no handler.

use nix::errno::Errno;
use syscalls::Sysno;

use crate::kernel::descriptors::FileKind;
use crate::supervisor::answer::{Answer, fail, unsupported};
use crate::supervisor::call::Call;

/// The last call of the release that `uname` shows. Programs only probe for later ones.
const LAST_OF_RELEASE: Sysno = Sysno::set_mempolicy_home_node;

/// What a container may not do, for its seccomp profile or for lack of a capability.
#[rustfmt::skip]
const FORBIDDEN: &[Sysno] = {
    use Sysno::*;
    &[
        // Other processes
        kcmp, migrate_pages, move_pages, pidfd_getfd, process_madvise, process_vm_readv,
        process_vm_writev, ptrace,
        // Mounts and namespaces
        fanotify_init, fsconfig, fsmount, fsopen, fspick, mount, mount_setattr, move_mount,
        open_by_handle_at, open_tree, pivot_root, quotactl, quotactl_fd, setns, umount2, unshare,
        // The machine
        acct, adjtimex, clock_adjtime, clock_settime, ioperm, iopl, reboot, setdomainname,
        sethostname, settimeofday, swapoff, swapon, syslog, vhangup,
        // The kernel
        add_key, bpf, delete_module, finit_module, init_module, kexec_file_load, kexec_load, keyctl,
        perf_event_open, personality, request_key, userfaultfd,
    ]
};

/// These concern only how fast the real machine is.
pub(super) const IGNORED: &[Sysno] = {
    use Sysno::*;
    &[ioprio_set, ioprio_get, mlock, mlock2, munlock, mlockall, munlockall]
};

/// Programs expect kernels without these, and use older calls then. So nobody is told.
#[rustfmt::skip]
pub(super) const PROBED: &[Sysno] = {
    use Sysno::*;
    &[
        clone3, rseq, openat2, futex_waitv, get_mempolicy, set_mempolicy, mbind, pkey_alloc,
        sched_getattr, sched_setattr, landlock_create_ruleset, mseal, map_shadow_stack, cachestat,
    ]
};

/// A call that containers may make fails as on a kernel that was built without it.
pub(super) fn answer(name: Sysno) -> Answer {
    match name {
        _ if IGNORED.contains(&name) => Ok(0),
        _ if PROBED.contains(&name) || name.id() > LAST_OF_RELEASE.id() => fail(Errno::ENOSYS),
        _ if FORBIDDEN.contains(&name) => unsupported(name.name(), Errno::EPERM),
        // This is the true answer of overlayfs, on which containers run.
        Sysno::name_to_handle_at => fail(Errno::EOPNOTSUPP),
        _ => unsupported(name.name(), Errno::ENOSYS),
    }
}

/// A process that has an epoll set already only looks for something faster, as each of Node does.
pub(super) fn io_uring_setup(call: &Call<'_>) -> Answer {
    let descriptors = &call.kernel.descriptors;
    let is_epoll = |file| matches!(descriptors[file].kind, FileKind::Epoll(_));
    let numbers = descriptors.numbers(call.process).into_iter();
    match numbers.filter_map(|fd| descriptors.get(call.process, fd)).any(is_epoll) {
        true => fail(Errno::ENOSYS),
        false => answer(Sysno::io_uring_setup),
    }
}
