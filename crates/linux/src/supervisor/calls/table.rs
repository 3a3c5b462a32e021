//! Which handler answers which system call. A call that is not listed here is left to `unsimulated`.

use nix::errno::Errno;
use nix::fcntl::{AtFlags, OFlag};
use nix::libc;
use nix::sched::CloneFlags;
use quorate_hooks::protocol::{LOAD_CLASS, PASS_TIME};
use syscalls::Sysno;

use super::paths::At;
use super::users::{self, Kind::Group, Kind::User};
use super::{
    attributes, descriptors, epoll, exit, files, futex, inotify, io, ipc, listing, locks, messages,
    mmap, names, offsets, open, paths, pidfd, pipes, poll, prctl, scheduling, signals,
    socket_options, sockets, spawn, splice, stat, syncs, system, time, timers, unsimulated,
};
use crate::kernel::fs::SyncKind;
use crate::supervisor::abi::{Timespec, Timeval};
use crate::supervisor::answer::{Answer, NoResult, OnSignal, block, fail, unsupported};
use crate::supervisor::arguments::{Argument, Fd, Ptr};
use crate::supervisor::buffers::Buffers;
use crate::supervisor::call::Call;

const NO_FLAGS: OFlag = OFlag::empty();
const FOLLOW: AtFlags = AtFlags::empty();
const NO_FOLLOW: AtFlags = AtFlags::AT_SYMLINK_NOFOLLOW;

/// Each line names a call's arguments in Linux's order. They are decoded into the types that its
/// handler takes.
macro_rules! table {
    ($c:ident: $($($name:ident)|+ ($($argument:ident $(: $kind:ty)?),*) => $handler:expr,)*) => {
        pub(crate) const SIMULATED_CALLS: &[Sysno] = &[$($(Sysno::$name,)+)*];

        pub(in crate::supervisor) fn dispatch(
            $c: &mut Call<'_>,
            number: u64,
            registers: [u64; 6],
        ) -> Answer {
            let mut registers = registers.into_iter();
            let mut next = || registers.next().expect("no call has more than six arguments");
            match Sysno::new(number as usize) {
                $($(Some(Sysno::$name))|+ => {
                    $(let $argument $(: $kind)? = Argument::decode(next());)*
                    $handler
                })*
                Some(name) => unsimulated::answer(name),
                None if number == crate::sdk_library::SEND_MESSAGE => {
                    super::sdk_files::send_message($c, next(), next())
                }
                None if number == PASS_TIME => super::hook_library::pass_time($c, next() as u32),
                None if number == LOAD_CLASS => {
                    super::hook_library::load_class($c, std::array::from_fn(|_| next()))
                }
                None => unsupported(format!("system call number {number}"), Errno::ENOSYS),
            }
        }
    };
}

table! { c:
    // Reading and writing
    read(fd, bytes, len) => io::read(c, c.file(fd)?, &Buffers::one(c, bytes, len), None),
    pread64(fd, bytes, len, offset) =>
        offsets::read(c, fd, &Buffers::one(c, bytes, len), Some(offset), 0),
    readv(fd, parts, count) => io::read(c, c.file(fd)?, &Buffers::many(c, parts, count)?, None),
    preadv(fd, parts, count, offset) =>
        offsets::read(c, fd, &Buffers::many(c, parts, count)?, Some(offset), 0),
    preadv2(fd, parts, count, offset, _high: u64, flags) =>
        offsets::read(c, fd, &Buffers::many(c, parts, count)?, offsets::explicit(offset), flags),
    write(fd, bytes, len) => io::write(c, c.file(fd)?, &Buffers::one(c, bytes, len), None),
    pwrite64(fd, bytes, len, offset) =>
        offsets::write(c, fd, &Buffers::one(c, bytes, len), Some(offset), 0),
    writev(fd, parts, count) => io::writev(c, c.file(fd)?, &Buffers::many(c, parts, count)?),
    pwritev(fd, parts, count, offset) =>
        offsets::write(c, fd, &Buffers::many(c, parts, count)?, Some(offset), 0),
    pwritev2(fd, parts, count, offset, _high: u64, flags) =>
        offsets::write(c, fd, &Buffers::many(c, parts, count)?, offsets::explicit(offset), flags),
    sendfile(to, from, offset, len) => splice::sendfile(c, to, (from, offset), len),
    splice(from, from_offset, to, to_offset, len, flags) =>
        splice::splice(c, (from, from_offset), (to, to_offset), len, flags),
    tee(from, to, len, flags) => splice::tee(c, from, to, len, flags),
    copy_file_range(from, from_offset, to, to_offset, len, flags) =>
        splice::copy_file_range(c, (from, from_offset), (to, to_offset), len, flags),

    // Descriptors
    close(fd) => descriptors::close(c, fd),
    close_range(first, last, flags) => descriptors::close_range(c, first, last, flags),
    dup(fd) => descriptors::duplicate(c, Sysno::dup, fd, &[]),
    dup2(fd, new) => descriptors::duplicate(c, Sysno::dup2, fd, &[new]),
    dup3(fd, new, flags) => descriptors::duplicate(c, Sysno::dup3, fd, &[new, flags]),
    fcntl(fd, command, argument) => descriptors::fcntl(c, fd, command, argument),
    ioctl(fd, request, argument) => descriptors::ioctl(c, fd, request, argument),
    eventfd(count) => descriptors::eventfd(c, count, 0),
    eventfd2(count, flags) => descriptors::eventfd(c, count, flags),

    // Waiting for files and memory
    poll(entries, count, timeout) => poll::poll(c, entries, count, poll::milliseconds(timeout)),
    ppoll(entries, count, timeout: Option<Ptr<Timespec>>, mask, len) => {
        signals::block_in_call(c, mask, len)?;
        poll::count_down(c, timeout).and_then(|left| poll::poll(c, entries, count, left))
    },
    select(count, read, write, urgent, timeout: Option<Ptr<Timeval>>) =>
        poll::select(c, count, [read, write, urgent], timeout),
    pselect6(count, read, write, urgent, timeout: Option<Ptr<Timespec>>, mask) => {
        signals::block_in_select(c, mask)?;
        poll::select(c, count, [read, write, urgent], timeout)
    },
    epoll_create(size) => epoll::create(c, size, NO_FLAGS),
    epoll_create1(flags) => epoll::create(c, 1, flags),
    epoll_ctl(set, operation, fd, event) => epoll::control(c, set, operation, fd, event),
    epoll_wait(fd, events, limit, timeout) =>
        epoll::wait(c, fd, events, limit, poll::milliseconds(timeout)),
    epoll_pwait(fd, events, limit, timeout, mask, len) => {
        signals::block_in_call(c, mask, len)?;
        epoll::wait(c, fd, events, limit, poll::milliseconds(timeout))
    },
    epoll_pwait2(fd, events, limit, timeout: Option<Ptr<Timespec>>, mask, len) => {
        signals::block_in_call(c, mask, len)?;
        epoll::wait(c, fd, events, limit, c.load_time(timeout)?)
    },
    futex(word, operation, value, timeout, other, last) =>
        futex::futex(c, word, operation, value, timeout, other, last),
    set_robust_list(head, len) => futex::set_robust_list(c, head, len),

    // Clocks and timers
    clock_gettime(clock, to: Ptr<Timespec>) => time::get(c, clock, Some(to)),
    gettimeofday(to: Option<Ptr<Timeval>>) => time::get(c, libc::CLOCK_REALTIME, to),
    time(to) => time::seconds(c, to),
    clock_getres(clock, to) => time::resolution(c, clock, to),
    nanosleep(time, left) => time::sleep(c, libc::CLOCK_MONOTONIC, 0, time, left),
    clock_nanosleep(clock, flags, time, left) => time::sleep(c, clock, flags, time, left),
    sched_yield() => time::end_turn(c),
    alarm(seconds) => timers::alarm(c, seconds),
    getitimer(which, to: Ptr<[Timeval; 2]>) =>
        timers::of_alarm(c, which).and_then(|timer| timers::get(c, timer, Some(to))),
    setitimer(which, new, old) => timers::set_alarm(c, which, new, old),
    timer_create(clock, event, id) => timers::create(c, clock, event, id),
    timer_gettime(id, to: Ptr<[Timespec; 2]>) => timers::get(c, timers::own(c, id)?, Some(to)),
    timer_settime(id, flags, new, old) => timers::set_own(c, id, flags, new, old),
    timer_getoverrun(id) => Ok(c.kernel.timers.overruns(timers::own(c, id)?).into()),
    timer_delete(id) => timers::delete(c, id),
    timerfd_create(clock, flags) => timers::create_file(c, clock, flags),
    timerfd_gettime(fd, to: Ptr<[Timespec; 2]>) => timers::get(c, timers::of_file(c, fd)?, Some(to)),
    timerfd_settime(fd, flags, new, old) => timers::set_file(c, fd, flags, new, old),

    // Pipes and sockets
    pipe(fds) => pipes::create(c, fds, NO_FLAGS),
    pipe2(fds, flags) => pipes::create(c, fds, flags),
    socket(family, kind, protocol) => sockets::socket(c, family, kind, protocol),
    socketpair(family, kind, protocol, fds) => sockets::pair(c, family, kind, protocol, fds),
    bind(fd, address, len) => sockets::bind(c, sockets::of(c, fd)?, address, len),
    listen(fd, backlog) => sockets::listen(c, sockets::of(c, fd)?, backlog),
    accept(fd, address, len) => sockets::accept(c, fd, address, len, NO_FLAGS),
    accept4(fd, address, len, flags) => sockets::accept(c, fd, address, len, flags),
    connect(fd, address, len) => sockets::connect(c, sockets::of(c, fd)?, address, len),
    shutdown(fd, how) => sockets::shutdown(c, sockets::of(c, fd)?, how),
    getsockname(fd, address, len) => sockets::name(c, sockets::of(c, fd)?, address, len),
    getpeername(fd, address, len) => sockets::peer_name(c, sockets::of(c, fd)?, address, len),
    getsockopt(fd, level, name, value, len) =>
        socket_options::get(c, sockets::of(c, fd)?, level, name, value, len),
    setsockopt(fd, level, name, value, len) =>
        socket_options::set(c, sockets::of(c, fd)?, level, name, value, len),
    sendto(fd, bytes, len, flags, to, to_len) =>
        messages::sendto(c, sockets::of(c, fd)?, &Buffers::one(c, bytes, len), flags, to, to_len),
    recvfrom(fd, bytes, len, flags, from, from_len) => {
        let into = Buffers::one(c, bytes, len);
        messages::recvfrom(c, sockets::of(c, fd)?, &into, flags, from, from_len)
    },
    sendmsg(fd, header, flags) => messages::sendmsg(c, sockets::of(c, fd)?, header, flags),
    recvmsg(fd, header, flags) => messages::recvmsg(c, sockets::of(c, fd)?, header, flags),
    sendmmsg(fd, headers, count, flags) =>
        messages::sendmmsg(c, sockets::of(c, fd)?, headers, count, flags),
    recvmmsg(fd, headers, count, flags, timeout) =>
        messages::recvmmsg(c, sockets::of(c, fd)?, headers, count, flags, timeout),

    // The contents of files
    open(path, flags, mode) => open::open(c, Fd::CWD, path, flags, mode),
    creat(path, mode) =>
        open::open(c, Fd::CWD, path, OFlag::O_CREAT | OFlag::O_WRONLY | OFlag::O_TRUNC, mode),
    openat(directory, path, flags, mode) => open::open(c, directory, path, flags, mode),
    memfd_create(_name: u64, flags) => open::memfd_create(c, flags),
    getdents64(fd, entries, len) => listing::getdents(c, fd, entries, len),
    lseek(fd, offset, from) => files::seek(c, fd, offset, from),
    fsync(fd) => syncs::fsync(c, fd, SyncKind::Full),
    fdatasync(fd) => syncs::fsync(c, fd, SyncKind::Data),
    sync() => syncs::sync(c),
    syncfs(fd) => syncs::syncfs(c, fd),
    truncate(path, len) => files::truncate(c, At::cwd(path), len),
    ftruncate(fd, len) => files::ftruncate(c, fd, len),
    fallocate(fd, mode, offset, len) => files::fallocate(c, fd, mode, offset, len),
    flock(fd, operation) => locks::flock(c, fd, operation),
    mmap(address, len, protection, flags, fd, offset) =>
        mmap::map(c, address, len, protection, flags, fd, offset),
    mprotect | pkey_mprotect(address, len, protection) => mmap::protect(c, address, len, protection),
    msync(address, len, flags) => mmap::sync(c, address, len, flags),
    sync_file_range(fd, offset, len, flags) => syncs::sync_file_range(c, fd, offset, len, flags),
    fadvise64(fd, _offset: i64, len, advice) => syncs::fadvise(c, fd, len, advice),
    readahead(fd) => syncs::readahead(c, fd),

    // The attributes of files
    stat(path, to) => stat::stat(c, At::cwd(path), to),
    lstat(path, to) => stat::stat(c, At::cwd(path).with(NO_FOLLOW), to),
    fstat(fd, to) => stat::stat(c, At::file(fd), to),
    newfstatat(directory, path, to, flags) => stat::stat(c, At::new(directory, path, flags), to),
    statx(directory, path, flags, mask, to) =>
        stat::statx(c, At::new(directory, path, flags), mask, to),
    statfs(path, to) => stat::statfs(c, At::cwd(path), to),
    fstatfs(fd, to) => stat::statfs(c, At::file(fd), to),
    access(path, mode) => attributes::access(c, At::cwd(path), mode),
    faccessat(directory, path, mode) =>
        attributes::access(c, At::new(directory, path, FOLLOW), mode),
    faccessat2(directory, path, mode, flags) =>
        attributes::access(c, At::new(directory, path, flags), mode),
    chmod(path, mode) => attributes::chmod(c, At::cwd(path), mode),
    fchmod(fd, mode) => attributes::chmod(c, At::file(fd), mode),
    fchmodat(directory, path, mode) => attributes::chmod(c, At::new(directory, path, FOLLOW), mode),
    fchmodat2(directory, path, mode, flags) =>
        attributes::chmod(c, At::new(directory, path, flags), mode),
    chown(path, user, group) => attributes::chown(c, At::cwd(path), user, group),
    lchown(path, user, group) => attributes::chown(c, At::cwd(path).with(NO_FOLLOW), user, group),
    fchown(fd, user, group) => attributes::chown(c, At::file(fd), user, group),
    fchownat(directory, path, user, group, flags) =>
        attributes::chown(c, At::new(directory, path, flags), user, group),
    utime(path, times) => attributes::utime(c, At::cwd(path), times),
    utimes(path, times) => attributes::futimesat(c, Fd::CWD, path, times),
    futimesat(directory, path, times) => attributes::futimesat(c, directory, path, times),
    utimensat(directory, path, times, flags) =>
        attributes::utimensat(c, directory, path, times, flags),
    listxattr(path) => attributes::list_extended(c, At::cwd(path)),
    llistxattr(path) => attributes::list_extended(c, At::cwd(path).with(NO_FOLLOW)),
    flistxattr(fd) => attributes::list_extended(c, At::file(fd)),
    getxattr | setxattr | removexattr(path) => attributes::use_extended(c, At::cwd(path)),
    lgetxattr | lsetxattr | lremovexattr(path) =>
        attributes::use_extended(c, At::cwd(path).with(NO_FOLLOW)),
    fgetxattr | fsetxattr | fremovexattr(fd) => attributes::use_extended(c, At::file(fd)),

    // The names of files
    getcwd(to, len) => paths::getcwd(c, to, len),
    chdir(path) => paths::chdir(c, At::cwd(path)),
    fchdir(fd) => paths::chdir(c, At::file(fd)),
    umask(mask: u32) => Ok(std::mem::replace(&mut c.caller().umask, mask & 0o777).into()),
    readlink(path, to, len) => names::readlink(c, At::cwd(path), to, len),
    readlinkat(directory, path, to, len) =>
        names::readlink(c, At::new(directory, path, FOLLOW), to, len),
    mkdir(path, mode) => names::mkdir(c, At::cwd(path), mode),
    mkdirat(directory, path, mode) => names::mkdir(c, At::new(directory, path, FOLLOW), mode),
    mknod(path, mode) => names::mknod(c, At::cwd(path), mode),
    mknodat(directory, path, mode) => names::mknod(c, At::new(directory, path, FOLLOW), mode),
    unlink(path) => names::unlink(c, At::cwd(path), 0),
    rmdir(path) => names::unlink(c, At::cwd(path), libc::AT_REMOVEDIR),
    unlinkat(directory, path, flags) => names::unlink(c, At::new(directory, path, FOLLOW), flags),
    rename(old, new) => names::rename(c, At::cwd(old), At::cwd(new), 0),
    renameat(from, old, to, new) =>
        names::rename(c, At::new(from, old, FOLLOW), At::new(to, new, FOLLOW), 0),
    renameat2(from, old, to, new, flags) =>
        names::rename(c, At::new(from, old, FOLLOW), At::new(to, new, FOLLOW), flags),
    link(old, new) => names::link(c, At::cwd(old), At::cwd(new), FOLLOW),
    linkat(from, old, to, new, flags) =>
        names::link(c, At::new(from, old, FOLLOW), At::new(to, new, FOLLOW), flags),
    symlink(target, path) => names::symlink(c, target, At::cwd(path)),
    symlinkat(target, directory, path) => names::symlink(c, target, At::new(directory, path, FOLLOW)),
    inotify_init() => inotify::create(c, NO_FLAGS),
    inotify_init1(flags) => inotify::create(c, flags),
    inotify_add_watch(fd, path, mask) => inotify::add_watch(c, fd, At::cwd(path), mask),
    inotify_rm_watch(fd, watch) => inotify::remove_watch(c, fd, watch),

    // Processes
    clone(flags, stack, parent_word, child_word, tls) =>
        spawn::clone(c, flags, stack, parent_word, child_word, tls),
    fork() => spawn::fork(c, CloneFlags::empty()),
    vfork() => spawn::fork(c, CloneFlags::CLONE_VM | CloneFlags::CLONE_VFORK),
    execve(path, arguments, environment) => spawn::execve(c, At::cwd(path), arguments, environment),
    execveat(directory, path, arguments, environment, flags) =>
        spawn::execve(c, At::new(directory, path, flags), arguments, environment),
    exit(code) => exit::thread(c, code),
    exit_group(code) => exit::process(c, code),
    wait4(which, status, options, usage) => exit::wait4(c, which, status, options, usage),
    waitid(kind, id, info, options, usage) => exit::waitid(c, kind, id, info, options, usage),
    pidfd_open(id, flags) => pidfd::open(c, id, flags),
    pidfd_send_signal(fd, signal, info, flags) => pidfd::send_signal(c, fd, signal, info, flags),
    set_tid_address(word) => {
        c.kernel.processes[c.thread].clear_at_exit = word;
        Ok(c.pid_of(c.thread.0).into())
    },
    getpid() => Ok(c.pid().into()),
    gettid() => Ok(c.pid_of(c.thread.0).into()),
    getppid() => Ok(c.kernel.processes.parent_pid(&c.kernel.processes[c.process]).into()),
    getpgrp() => Ok(c.pid_of(c.kernel.processes[c.process].group).into()),
    getpgid(id) => Ok(c.pid_of(c.kernel.processes[c.named_process(id)?].group).into()),
    getsid(id) => Ok(c.pid_of(c.kernel.processes[c.named_process(id)?].session).into()),
    setpgid(id, group) => system::setpgid(c, id, group),
    setsid() => system::setsid(c),

    // Signals
    rt_sigaction(signal, new, old, len) => signals::set_action(c, signal, new, old, len),
    rt_sigprocmask(how, new, old, len) => signals::set_mask(c, how, new, old, len),
    rt_sigreturn() => signals::return_from_handler(c),
    rt_sigpending(to, len) => signals::pending(c, to, len),
    rt_sigsuspend(mask, len) => signals::suspend(c, mask, len),
    pause() => block([], OnSignal::Fail),
    rt_sigtimedwait(set, info, timeout, len) => signals::wait(c, set, info, timeout, len),
    signalfd(fd, set, len) => signals::signalfd(c, fd, set, len, NO_FLAGS),
    signalfd4(fd, set, len, flags) => signals::signalfd(c, fd, set, len, flags),
    kill(which, signal) => signals::kill(c, which, signal),
    tkill(thread, signal) => signals::to_thread(c, None, thread, signal, None),
    tgkill(process, thread, signal) => signals::to_thread(c, Some(process), thread, signal, None),
    rt_sigqueueinfo(process, signal, info) => signals::to_process(c, process, signal, Some(info)),
    rt_tgsigqueueinfo(process, thread, signal, info) =>
        signals::to_thread(c, Some(process), thread, signal, Some(info)),

    // System V
    shmget(key, len, flags) => ipc::shmget(c, key, len, flags),
    shmat(id, address, flags) => ipc::shmat(c, id, address, flags),
    shmdt(address) => ipc::shmdt(c, address),
    shmctl(id, command, status) => ipc::shmctl(c, id, command, status),
    semget(key, count, flags) => ipc::semget(c, key, count, flags),
    semop(id, operations, count) => ipc::semop(c, id, operations, count, None),
    semtimedop(id, operations, count, timeout) => ipc::semop(c, id, operations, count, timeout),
    semctl(id, number, command, argument) => ipc::semctl(c, id, number, command, argument),

    // The machine and the user
    getrandom(to, len, flags) => system::getrandom(c, to, len, flags),
    uname(to) => system::uname(c, to),
    sysinfo(to) => system::sysinfo(c, to),
    getrusage(who, to) => system::getrusage(c, who, to),
    times(to) => system::times(c, to),
    prctl(option, first, second, third, fourth) =>
        prctl::prctl(c, option, [first, second, third, fourth]),
    prlimit64(id, resource, new, old) => system::prlimit(c, id, resource, new, old),
    getrlimit(resource, old) => system::prlimit(c, 0, resource, None, Some(old)),
    setrlimit(resource, new) => system::prlimit(c, 0, resource, Some(new), None),
    sched_getaffinity(id, len, to) => scheduling::affinity(c, id, len, to),
    sched_setaffinity(id, len, mask) => scheduling::set_affinity(c, id, len, mask),
    sched_getscheduler(id) => scheduling::process(c, id).map(|_| libc::SCHED_OTHER as u64),
    sched_setscheduler(id, policy, priority) => scheduling::set_policy(c, id, policy, priority),
    sched_getparam(id, priority: Ptr<u32>) =>
        scheduling::process(c, id).and_then(|_| c.store(priority, 0)),
    sched_setparam(id, priority) => scheduling::set_policy(c, id, libc::SCHED_OTHER, priority),
    sched_rr_get_interval(id, to: Ptr<Timespec>) =>
        scheduling::process(c, id).and_then(|_| c.store(to, Timespec::of(scheduling::TIME_SLICE))),
    getcpu(processor: Option<Ptr<u32>>, node: Option<Ptr<u32>>) =>
        c.store(processor, 0).and(c.store(node, 0)),
    getpriority(kind, id) => scheduling::priority(c, kind, id),
    setpriority(kind, id, nice) => scheduling::set_priority(c, kind, id, nice),
    getuid() => Ok(c.credentials().user.real.into()),
    geteuid() => Ok(c.credentials().user.effective.into()),
    getgid() => Ok(c.credentials().group.real.into()),
    getegid() => Ok(c.credentials().group.effective.into()),
    getresuid(real, effective, saved) => users::get_three(c, User, [real, effective, saved]),
    getresgid(real, effective, saved) => users::get_three(c, Group, [real, effective, saved]),
    getgroups(count, to) => users::getgroups(c, count, to),
    capget(header, to) => users::capget(c, header, to),
    capset(header, from) => users::capset(c, header, from),
    chroot(path) => users::chroot(c, At::cwd(path)),
    setuid(id) => users::set(c, User, id),
    setgid(id) => users::set(c, Group, id),
    setreuid(real, effective) => users::set_two(c, User, [real, effective]),
    setregid(real, effective) => users::set_two(c, Group, [real, effective]),
    setresuid(real, effective, saved) => users::set_three(c, User, [real, effective, saved]),
    setresgid(real, effective, saved) => users::set_three(c, Group, [real, effective, saved]),
    setfsuid(id) => users::set_for_files(c, User, id),
    setfsgid(id) => users::set_for_files(c, Group, id),
    setgroups(count, from) => users::setgroups(c, count, from),
    mincore | sched_get_priority_min | sched_get_priority_max() => Err(NoResult::Passed),
    // These concern only how fast the real machine is.
    ioprio_set | ioprio_get | mlock | mlock2 | munlock | mlockall | munlockall() => Ok(0),
    // Programs expect kernels without these, and use older calls then. So nobody is told.
    clone3 | rseq | openat2 | futex_waitv | get_mempolicy
        | set_mempolicy | mbind | pkey_alloc | sched_getattr | sched_setattr
        | landlock_create_ruleset | mseal | map_shadow_stack | cachestat() => fail(Errno::ENOSYS),
    io_uring_setup() => unsimulated::io_uring_setup(c),
}
