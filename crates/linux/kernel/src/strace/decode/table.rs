//! The formats of each call's arguments and of its result.

use nix::libc;
use syscalls::Sysno;

use super::constants::*;
use super::files::*;
use super::polling::*;
use super::processes::*;
use super::signals::*;
use super::sockets::*;
use super::strings::*;
use super::times::*;
use super::value::*;

#[derive(Clone, Copy, Debug)]
pub(super) struct Signature {
    pub(super) at_entry: &'static [Format],
    pub(super) at_exit: &'static [Format],
    pub(super) result: Format,
}

/// The arguments after a semicolon are read when the call returns. A result is a number, unless an
/// arrow names its format. The first line that fits a call counts.
macro_rules! table {
    (@result) => { long };
    (@result $format:ident) => { $format };
    ($arguments:ident: $($($name:ident)|+ ($($entry:ident),* $(; $($exit:ident),+)?)
        $(-> $result:ident)? $(if $condition:expr)?,)*) => {
        pub(super) fn signature(call: Option<Sysno>, registers: [u64; 6]) -> Signature {
            let $arguments = registers.map(|it| it as i32);
            match call {
                $(Some($(Sysno::$name)|+) $(if $condition)? => Signature {
                    at_entry: &[$($entry),*],
                    at_exit: &[$($($exit),+)?],
                    result: table!(@result $($result)?),
                },)*
                _ => Signature { at_entry: &[hex, hex, hex, hex, hex, hex], at_exit: &[], result: long },
            }
        }
    };
}

table! { arguments:
    // Reading and writing
    read(int; filled_buffer, size),
    pread64(int; filled_buffer, size, long),
    readv(int; filled_iovecs, int),
    preadv(int; filled_iovecs, int, long),
    preadv2(int; filled_iovecs, int, long, unused, hex),
    write(int, buffer, size),
    pwrite64(int, buffer, size, long),
    writev(int, iovecs, int),
    pwritev(int, iovecs, int, long),
    pwritev2(int, iovecs, int, long, unused, hex),
    sendfile(int, int, long_at, size),
    splice | copy_file_range(int, long_at, int, long_at, size, hex),
    tee(int, int, size, hex),

    // Descriptors
    close | dup | eventfd(int),
    close_range(unsigned, unsigned, hex),
    dup2(int, int),
    dup3(int, int, pipe_flags),
    fcntl(int, fcntl_command) -> returned_flags
        if matches!(arguments[1], libc::F_GETFD | libc::F_GETFL),
    fcntl(int, fcntl_command, descriptor_flags) if arguments[1] == libc::F_SETFD,
    fcntl(int, fcntl_command, open_flags) if arguments[1] == libc::F_SETFL,
    fcntl(int, fcntl_command; file_lock) if matches!(arguments[1], libc::F_GETLK | libc::F_OFD_GETLK),
    fcntl(int, fcntl_command, file_lock) if SETS_LOCK.contains(&arguments[1]),
    fcntl(int, fcntl_command, int),
    ioctl(int, ioctl_request) if matches!(arguments[1] as libc::Ioctl, libc::FIOCLEX | libc::FIONCLEX),
    ioctl(int, ioctl_request; int_at)
        if matches!(arguments[1] as libc::Ioctl, libc::FIONBIO | libc::FIONREAD),
    ioctl(int, ioctl_request, hex),
    eventfd2(unsigned, eventfd_flags),

    // Waiting for files and memory
    poll(pollfds, unsigned, int) -> poll_result,
    ppoll(pollfds, unsigned, timespec, sigset, size) -> poll_result,
    select(int, fd_set, fd_set, fd_set, timeval) -> select_result,
    pselect6(int, fd_set, fd_set, fd_set, timespec, pointer) -> select_result,
    epoll_create(int),
    epoll_create1(epoll_flags),
    epoll_ctl(int, epoll_operation, int, pointer) if arguments[1] == libc::EPOLL_CTL_DEL,
    epoll_ctl(int, epoll_operation, int, epoll_event),
    epoll_wait(int; ready_events, int, int),
    epoll_pwait(int; ready_events, int, int, sigset, size),
    epoll_pwait2(int; ready_events, int, timespec, sigset, size),
    futex(pointer, futex_operation, unsigned) if is_futex(arguments, libc::FUTEX_WAKE),
    futex(pointer, futex_operation, unsigned, timespec) if is_futex(arguments, libc::FUTEX_WAIT),
    futex(pointer, futex_operation, unsigned, timespec, unused, futex_bits)
        if is_futex(arguments, libc::FUTEX_WAIT_BITSET),
    futex(pointer, futex_operation, unsigned, hex, pointer, hex),
    set_robust_list(pointer, size),

    // Clocks and timers
    clock_gettime | clock_getres(clock; timespec),
    gettimeofday(; timeval, pointer),
    time(; long_at),
    nanosleep(timespec; pointer),
    clock_nanosleep(clock, timer_flags, timespec; pointer),
    alarm | timer_getoverrun | timer_delete(int),
    getitimer(interval_timer; itimerval),
    setitimer(interval_timer, itimerval; itimerval),
    timer_create(clock, pointer; int_at),
    timer_gettime | timerfd_gettime(int; itimerspec),
    timer_settime(int, timer_flags, itimerspec; itimerspec),
    timerfd_create(clock, timerfd_flags),
    timerfd_settime(int, timerfd_flags, itimerspec; itimerspec),

    // Pipes and sockets
    pipe(; int_pair),
    pipe2(; int_pair, pipe_flags),
    socket(family, socket_type, ip_protocol) if matches!(arguments[0], libc::AF_INET | libc::AF_INET6),
    socket(family, socket_type, int),
    socketpair(family, socket_type, int; int_pair),
    bind | connect(int, sockaddr, int),
    listen(int, int),
    accept | getsockname | getpeername(int; filled_sockaddr, int_at),
    accept4(int; filled_sockaddr, int_at, socket_type),
    shutdown(int, shutdown_mode),
    getsockopt(int, option_level, option_name; filled_option_value, int_at),
    setsockopt(int, option_level, option_name, option_value, int),
    sendto(int, buffer, size, message_flags, sockaddr, int),
    recvfrom(int; filled_buffer, size, message_flags, filled_sockaddr, int_at),
    sendmsg(int, msghdr, message_flags),
    recvmsg(int; filled_msghdr, message_flags),
    sendmmsg(int, pointer, unsigned, message_flags),
    recvmmsg(int, pointer, unsigned, message_flags, timespec),

    // The contents of files
    open(path, open_flags, octal) if creates_file(arguments[1]),
    open(path, open_flags),
    openat(directory, path, open_flags, octal) if creates_file(arguments[2]),
    openat(directory, path, open_flags),
    openat2(directory, path, pointer, size),
    creat(path, octal),
    memfd_create(path, hex),
    getdents64(int, pointer, unsigned),
    lseek(int, long, whence),
    fsync | fdatasync | syncfs(int),
    sync(),
    truncate(path, long),
    ftruncate(int, long),
    fallocate(int, fallocate_mode, long, long),
    flock(int, flock_operation),
    sync_file_range(int, long, long, sync_range_flags),
    fadvise64(int, long, long, file_advice),
    readahead(int, long, size),

    // Memory
    brk(pointer) -> hex,
    mmap(pointer, size, protection, map_flags, int, hex) -> hex,
    mremap(pointer, size, size, remap_flags) -> hex,
    munmap | mlock | munlock(pointer, size),
    mprotect(pointer, size, protection),
    madvise(pointer, size, memory_advice),
    msync(pointer, size, msync_flags),
    mincore(pointer, size, pointer),
    membarrier(int, int),

    // The attributes of files
    stat | lstat(path; stat),
    fstat(int; stat),
    newfstatat(directory, path; stat, at_flags),
    statx(directory, path, at_flags, hex; statx),
    statfs | utime | utimes(path, pointer),
    fstatfs(int, pointer),
    access(path, access_mode),
    faccessat(directory, path, access_mode),
    faccessat2(directory, path, access_mode, access_flags),
    chmod(path, octal),
    fchmod(int, octal),
    fchmodat(directory, path, octal),
    fchmodat2(directory, path, octal, at_flags),
    chown | lchown(path, int, int),
    fchown(int, int, int),
    fchownat(directory, path, int, int, at_flags),
    futimesat(directory, path, pointer),
    utimensat(directory, path, pointer, at_flags),
    listxattr | llistxattr(path; filled_buffer, size),
    flistxattr(int; filled_buffer, size),
    getxattr | lgetxattr(path, string; filled_buffer, size),
    fgetxattr(int, string; filled_buffer, size),
    setxattr | lsetxattr(path, string, buffer, size, hex),
    fsetxattr(int, string, buffer, size, hex),
    removexattr | lremovexattr(path, string),
    fremovexattr(int, string),

    // The names of files
    getcwd(; path, size),
    chdir | chroot | unlink | rmdir(path),
    fchdir(int),
    umask(octal) -> octal,
    readlink(path; filled_buffer, size),
    readlinkat(directory, path; filled_buffer, size),
    mkdir(path, octal),
    mkdirat(directory, path, octal),
    mknod(path, file_mode),
    mknodat(directory, path, file_mode),
    unlinkat(directory, path, at_flags),
    rename | link | symlink(path, path),
    renameat(directory, path, directory, path),
    renameat2(directory, path, directory, path, rename_flags),
    linkat(directory, path, directory, path, at_flags),
    symlinkat(path, directory, path),
    inotify_init(),
    inotify_init1(pipe_flags),
    inotify_add_watch(int, path, hex),
    inotify_rm_watch(int, int),

    // Processes
    clone(clone_arguments),
    clone3(pointer, size),
    fork | vfork | getpid | gettid | getppid | getpgrp | setsid | sched_yield(),
    execve(path, argv, envp),
    execveat(directory, path, argv, envp, at_flags),
    exit | exit_group | getpgid | getsid(int),
    wait4(int; wait_status, wait_options, pointer),
    waitid(id_type, int; pointer, wait_options, pointer),
    pidfd_open(int, hex),
    pidfd_send_signal(int, signal, pointer, hex),
    set_tid_address(pointer),
    setpgid(int, int),
    arch_prctl(arch_option, hex),
    rseq(hex, hex, hex, hex),

    // Signals
    rt_sigaction(signal, sigaction; sigaction, size),
    rt_sigprocmask(mask_operation, sigset; sigset, size),
    rt_sigreturn | pause(),
    rt_sigpending(; sigset, size),
    rt_sigsuspend(sigset, size),
    rt_sigtimedwait(sigset, pointer, timespec, size),
    sigaltstack(pointer, pointer),
    signalfd(int, sigset, size),
    signalfd4(int, sigset, size, pipe_flags),
    kill | tkill(int, signal),
    tgkill(int, int, signal),
    rt_sigqueueinfo(int, signal, pointer),
    rt_tgsigqueueinfo(int, int, signal, pointer),

    // System V
    shmget | semget(hex, size, octal),
    shmat(int, pointer, hex) -> hex,
    shmdt(pointer),
    shmctl(int, int, pointer),
    semop(int, pointer, size),
    semtimedop(int, pointer, size, timespec),
    semctl(int, int, int, hex),

    // The machine and the user
    getrandom(; filled_buffer, size, random_flags),
    uname | sysinfo | times(pointer),
    getrusage(usage_target, pointer),
    prctl(prctl_option; string) if matches!(arguments[0], libc::PR_SET_NAME | libc::PR_GET_NAME),
    prctl(prctl_option, hex, hex, hex, hex),
    prlimit64(int, resource, rlimit; rlimit),
    getrlimit(resource; rlimit),
    setrlimit(resource, rlimit),
    sched_getaffinity | sched_setaffinity(int, size, pointer),
    sched_getscheduler | sched_get_priority_min | sched_get_priority_max(int),
    sched_setscheduler(int, int, int_at),
    sched_getparam | sched_setparam(int; int_at),
    getcpu(; int_at, int_at, pointer),
    getuid | geteuid | getgid | getegid(),
    getresuid | getresgid(; int_at, int_at, int_at),
    getgroups | setgroups | io_uring_setup(int, pointer),
    capget | capset(pointer, pointer),
    setuid | setgid | setfsuid | setfsgid(int),
    setreuid | setregid | getpriority(int, int),
    setresuid | setresgid | setpriority(int, int, int),
}

const SETS_LOCK: [i32; 4] = [libc::F_SETLK, libc::F_SETLKW, libc::F_OFD_SETLK, libc::F_OFD_SETLKW];

fn creates_file(flags: i32) -> bool {
    flags & libc::O_CREAT != 0 || flags & libc::O_TMPFILE == libc::O_TMPFILE
}

fn is_futex(arguments: [i32; 6], command: i32) -> bool {
    arguments[1] & libc::FUTEX_CMD_MASK == command
}
