//! Which handler answers which system call. A call that is not listed here is left to `unsimulated`.

use nix::errno::Errno;
use nix::fcntl::{AtFlags, OFlag};
use nix::libc;
use nix::sched::CloneFlags;
use quorate_hooks::protocol::{ADAPT_CLASS, LOAD_CLASS, PASS_TIME};
use syscalls::Sysno;

use super::paths::At;
use super::users::{self, Kind::Group, Kind::User};
use super::{
    arch_prctl, attributes, descriptors, epoll, exit, extended_attributes, files, futex, inotify,
    io, ipc, listing, locks, memory_advice, messages, mmap, names, offsets, open, paths, pidfd,
    pipes, poll, prctl, scheduling, signals, socket_options, sockets, spawn, splice, stat, syncs,
    system, time, timers, unsimulated,
};
use crate::kernel::fs::SyncKind;
use crate::supervisor::abi::{Timespec, Timeval};
use crate::supervisor::answer::{Answer, OnSignal, block, unsupported};
use crate::supervisor::arguments::{Argument, Fd, Ptr};
use crate::supervisor::buffers::Buffers;
use crate::supervisor::call::Call;

const NO_FLAGS: OFlag = OFlag::empty();
const FOLLOW: AtFlags = AtFlags::empty();
const NO_FOLLOW: AtFlags = AtFlags::AT_SYMLINK_NOFOLLOW;

/// What the manual says about a line of the table.
#[cfg(test)]
pub(super) struct Entry {
    pub(super) topic: &'static str,
    pub(super) calls: &'static [Sysno],
    pub(super) status: Status,
    pub(super) note: &'static str,
}

#[cfg(test)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Status {
    Simulated,
    Partial,
    Passed,
    Refused,
}

/// Each line names a call's arguments in Linux's order. They are decoded into the types that its
/// handler takes.
///
/// The topics, doc comments and statuses are for users: `reference_page` makes a page of the manual
/// from them. A line without a status counts as simulated.
macro_rules! table {
    ($c:ident: $(
        [$topic:literal]
        $(
            $(#[doc = $note:literal])*
            $(#[status($status:ident)])?
            $($name:ident)|+ ($($argument:ident $(: $kind:ty)?),*) => $handler:expr,
        )*
    )*) => {
        pub(super) const HANDLED_CALLS: &[Sysno] = &[$($($(Sysno::$name,)+)*)*];

        #[cfg(test)]
        pub(super) const ENTRIES: &[Entry] = &[$($(Entry {
            topic: $topic,
            calls: &[$(Sysno::$name),+],
            status: [$(Status::$status,)? Status::Simulated][0],
            note: concat!($($note),*),
        },)*)*];

        pub(in crate::supervisor) fn dispatch(
            $c: &mut Call<'_>,
            number: u64,
            registers: [u64; 6],
        ) -> Answer {
            let mut registers = registers.into_iter();
            let mut next = || registers.next().expect("no call has more than six arguments");
            match Sysno::new(number as usize) {
                $($($(Some(Sysno::$name))|+ => {
                    $(let $argument $(: $kind)? = Argument::decode(next());)*
                    $handler
                })*)*
                Some(name) => unsimulated::answer(name),
                None if number == crate::sdk_library::SEND_MESSAGE => {
                    super::sdk_files::send_message($c, next(), next())
                }
                None if number == PASS_TIME => super::hook_library::pass_time($c, next() as u32),
                None if number == ADAPT_CLASS => {
                    super::hook_library::adapt_class($c, std::array::from_fn(|_| next()))
                }
                None if number == LOAD_CLASS => {
                    super::hook_library::load_class($c, std::array::from_fn(|_| next()))
                }
                None => unsupported(format!("system call number {number}"), Errno::ENOSYS),
            }
        }
    };
}

table! { c:
    ["Reading and writing"]
    read(fd, bytes, len) => io::read(c, c.file(fd)?, &Buffers::one(c, bytes, len), None),
    pread64(fd, bytes, len, offset) =>
        offsets::read(c, fd, &Buffers::one(c, bytes, len), Some(offset), 0),
    readv(fd, parts, count) => io::read(c, c.file(fd)?, &Buffers::many(c, parts, count)?, None),
    preadv(fd, parts, count, offset) =>
        offsets::read(c, fd, &Buffers::many(c, parts, count)?, Some(offset), 0),
    /// Flags other than `RWF_HIPRI`, `RWF_DSYNC`, `RWF_SYNC` and `RWF_APPEND` fail with
    /// `EOPNOTSUPP`, except for `RWF_NOWAIT` on a file.
    #[status(Partial)]
    preadv2(fd, parts, count, offset, _high: u64, flags) =>
        offsets::read(c, fd, &Buffers::many(c, parts, count)?, offsets::explicit(offset), flags),
    write(fd, bytes, len) => io::write(c, c.file(fd)?, &Buffers::one(c, bytes, len), None),
    pwrite64(fd, bytes, len, offset) =>
        offsets::write(c, fd, &Buffers::one(c, bytes, len), Some(offset), 0),
    writev(fd, parts, count) => io::writev(c, c.file(fd)?, &Buffers::many(c, parts, count)?),
    pwritev(fd, parts, count, offset) =>
        offsets::write(c, fd, &Buffers::many(c, parts, count)?, Some(offset), 0),
    /// Flags other than `RWF_HIPRI`, `RWF_DSYNC`, `RWF_SYNC` and `RWF_APPEND` fail with
    /// `EOPNOTSUPP`.
    #[status(Partial)]
    pwritev2(fd, parts, count, offset, _high: u64, flags) =>
        offsets::write(c, fd, &Buffers::many(c, parts, count)?, offsets::explicit(offset), flags),
    sendfile(to, from, offset, len) => splice::sendfile(c, to, (from, offset), len),
    splice(from, from_offset, to, to_offset, len, flags) =>
        splice::splice(c, (from, from_offset), (to, to_offset), len, flags),
    tee(from, to, len, flags) => splice::tee(c, from, to, len, flags),
    copy_file_range(from, from_offset, to, to_offset, len, flags) =>
        splice::copy_file_range(c, (from, from_offset), (to, to_offset), len, flags),
    /// Fails with `ENOSYS`. Reported, unless the process already uses epoll.
    #[status(Refused)]
    io_uring_setup() => unsimulated::io_uring_setup(c),

    ["File descriptors"]
    close(fd) => descriptors::close(c, fd),
    /// `CLOSE_RANGE_UNSHARE` is ignored.
    #[status(Partial)]
    close_range(first, last, flags) => descriptors::close_range(c, first, last, flags),
    dup(fd) => descriptors::duplicate(c, Sysno::dup, fd, &[]),
    dup2(fd, new) => descriptors::duplicate(c, Sysno::dup2, fd, &[new]),
    dup3(fd, new, flags) => descriptors::duplicate(c, Sysno::dup3, fd, &[new, flags]),
    /// Supports duplication, flags, record and OFD locks, and pipe sizes. `O_ASYNC` and `F_SETOWN`
    /// have no effect. Other commands, including seals, fail with `EINVAL`. Two are reported:
    /// "fcntl with F_NOTIFY" and "fcntl with F_SETLEASE".
    #[status(Partial)]
    fcntl(fd, command, argument) => descriptors::fcntl(c, fd, command, argument),
    /// Supports `FIOCLEX`, `FIONCLEX`, `FIONBIO`, `FIONREAD`, `TIOCOUTQ` and the common `SIOCGIF*`
    /// queries. `FIOASYNC` on a socket has no effect. Pseudo-terminals have the requests for
    /// termios, queues, window size and job control. Three are refused and reported: "ioctl with
    /// TIOCPKT", "ioctl with TIOCSTI", and "ioctl with TIOCSETD" for another line discipline. Other
    /// requests fail with `ENOTTY`.
    #[status(Partial)]
    ioctl(fd, request, argument) => descriptors::ioctl(c, fd, request, argument),
    eventfd(count) => descriptors::eventfd(c, count, 0),
    eventfd2(count, flags) => descriptors::eventfd(c, count, flags),

    ["Polling and futexes"]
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
    /// `EPOLLEXCLUSIVE` is ignored, so every waiting set is woken.
    #[status(Partial)]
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
    /// Priority inheritance fails with `ENOSYS`, reported as "a futex that inherits priorities".
    /// Requeueing wakes the waiters instead of moving them, and `FUTEX_WAKE_OP` wakes both futexes
    /// without comparing.
    #[status(Partial)]
    futex(word, operation, value, timeout, other, last) =>
        futex::futex(c, word, operation, value, timeout, other, last),
    set_robust_list(head, len) => futex::set_robust_list(c, head, len),

    ["Clocks and timers"]
    /// The CPU-time clock of another thread or process returns the caller's own. `CLOCK_TAI` equals
    /// `CLOCK_REALTIME`. The alarm clocks fail with `EINVAL`.
    #[status(Partial)]
    clock_gettime(clock, to: Ptr<Timespec>) => time::get(c, clock, Some(to)),
    /// The obsolete time zone argument is ignored.
    #[status(Partial)]
    gettimeofday(to: Option<Ptr<Timeval>>) => time::get(c, libc::CLOCK_REALTIME, to),
    time(to) => time::seconds(c, to),
    /// Every clock has a resolution of 1 ns.
    clock_getres(clock, to) => time::resolution(c, clock, to),
    nanosleep(time, left) => time::sleep(c, libc::CLOCK_MONOTONIC, 0, time, left),
    /// CPU-time and alarm clocks fail with `EINVAL`.
    #[status(Partial)]
    clock_nanosleep(clock, flags, time, left) => time::sleep(c, clock, flags, time, left),
    sched_yield() => time::end_turn(c),
    alarm(seconds) => timers::alarm(c, seconds),
    getitimer(which, to: Ptr<[Timeval; 2]>) =>
        timers::of_alarm(c, which).and_then(|timer| timers::get(c, timer, Some(to))),
    setitimer(which, new, old) => timers::set_alarm(c, which, new, old),
    /// The alarm clocks fail with `EINVAL`.
    #[status(Partial)]
    timer_create(clock, event, id) => timers::create(c, clock, event, id),
    timer_gettime(id, to: Ptr<[Timespec; 2]>) => timers::get(c, timers::own(c, id)?, Some(to)),
    timer_settime(id, flags, new, old) => timers::set_own(c, id, flags, new, old),
    timer_getoverrun(id) => Ok(c.kernel.timers.overruns(timers::own(c, id)?).into()),
    timer_delete(id) => timers::delete(c, id),
    /// The alarm clocks fail with `EINVAL`.
    #[status(Partial)]
    timerfd_create(clock, flags) => timers::create_file(c, clock, flags),
    timerfd_gettime(fd, to: Ptr<[Timespec; 2]>) => timers::get(c, timers::of_file(c, fd)?, Some(to)),
    timerfd_settime(fd, flags, new, old) => timers::set_file(c, fd, flags, new, old),

    ["Pipes and sockets"]
    pipe(fds) => pipes::create(c, fds, NO_FLAGS),
    pipe2(fds, flags) => pipes::create(c, fds, flags),
    /// Supports TCP and UDP over IPv4 and IPv6, Unix sockets, and `NETLINK_ROUTE` for listing
    /// interfaces, addresses and routes. Anything else fails. Raw, packet and ICMP sockets are
    /// reported as "a raw or ICMP socket".
    #[status(Partial)]
    socket(family, kind, protocol) => sockets::socket(c, family, kind, protocol),
    socketpair(family, kind, protocol, fds) => sockets::pair(c, family, kind, protocol, fds),
    bind(fd, address, len) => sockets::bind(c, sockets::of(c, fd)?, address, len),
    listen(fd, backlog) => sockets::listen(c, sockets::of(c, fd)?, backlog),
    accept(fd, address, len) => sockets::accept(c, fd, address, len, NO_FLAGS),
    accept4(fd, address, len, flags) => sockets::accept(c, fd, address, len, flags),
    /// An address outside the simulation fails with `ENETUNREACH`.
    connect(fd, address, len) => sockets::connect(c, sockets::of(c, fd)?, address, len),
    shutdown(fd, how) => sockets::shutdown(c, sockets::of(c, fd)?, how),
    getsockname(fd, address, len) => sockets::name(c, sockets::of(c, fd)?, address, len),
    getpeername(fd, address, len) => sockets::peer_name(c, sockets::of(c, fd)?, address, len),
    /// Uncommon options fail with `ENOPROTOOPT`. Most fields of `TCP_INFO` are zero.
    #[status(Partial)]
    getsockopt(fd, level, name, value, len) =>
        socket_options::get(c, sockets::of(c, fd)?, level, name, value, len),
    /// Options for tuning, timestamps and multicast are accepted but have no effect. `SO_LINGER`
    /// never makes `close` wait. Uncommon options fail with `ENOPROTOOPT`.
    #[status(Partial)]
    setsockopt(fd, level, name, value, len) =>
        socket_options::set(c, sockets::of(c, fd)?, level, name, value, len),
    /// `MSG_FASTOPEN`, `MSG_OOB` and, on UDP, `MSG_MORE` fail with `EOPNOTSUPP`. The last two are
    /// reported as "send with MSG_OOB" and "a datagram with MSG_MORE".
    #[status(Partial)]
    sendto(fd, bytes, len, flags, to, to_len) =>
        messages::sendto(c, sockets::of(c, fd)?, &Buffers::one(c, bytes, len), flags, to, to_len),
    /// There is never any data for `MSG_OOB` or `MSG_ERRQUEUE`.
    #[status(Partial)]
    recvfrom(fd, bytes, len, flags, from, from_len) => {
        let into = Buffers::one(c, bytes, len);
        messages::recvfrom(c, sockets::of(c, fd)?, &into, flags, from, from_len)
    },
    /// See `sendto`. Control messages carry only descriptors, credentials, packet information, the
    /// TTL and the traffic class.
    #[status(Partial)]
    sendmsg(fd, header, flags) => messages::sendmsg(c, sockets::of(c, fd)?, header, flags),
    /// See `recvfrom`, and `sendmsg` for control messages.
    #[status(Partial)]
    recvmsg(fd, header, flags) => messages::recvmsg(c, sockets::of(c, fd)?, header, flags),
    /// See `sendmsg`.
    #[status(Partial)]
    sendmmsg(fd, headers, count, flags) =>
        messages::sendmmsg(c, sockets::of(c, fd)?, headers, count, flags),
    /// See `recvmsg`. With a timeout, it waits only for the first message.
    #[status(Partial)]
    recvmmsg(fd, headers, count, flags, timeout) =>
        messages::recvmmsg(c, sockets::of(c, fd)?, headers, count, flags, timeout),

    ["File contents and mappings"]
    /// A device or named pipe of the host fails with `EPERM`, reported as "the host's device or
    /// pipe" with its path.
    #[status(Partial)]
    open(path, flags, mode) => open::open(c, Fd::CWD, path, flags, mode),
    /// See `open`.
    #[status(Partial)]
    creat(path, mode) =>
        open::open(c, Fd::CWD, path, OFlag::O_CREAT | OFlag::O_WRONLY | OFlag::O_TRUNC, mode),
    /// See `open`.
    #[status(Partial)]
    openat(directory, path, flags, mode) => open::open(c, directory, path, flags, mode),
    /// The name and all flags except `MFD_CLOEXEC` are ignored, so the file cannot be sealed.
    #[status(Partial)]
    memfd_create(_name: u64, flags) => open::memfd_create(c, flags),
    /// Entries are sorted by name, unless the run varies `listing_order`.
    getdents64(fd, entries, len) => listing::getdents(c, fd, entries, len),
    /// A host file that the run has not modified has no holes.
    lseek(fd, offset, from) => files::seek(c, fd, offset, from),
    fsync(fd) => syncs::fsync(c, fd, SyncKind::Full),
    fdatasync(fd) => syncs::fsync(c, fd, SyncKind::Data),
    sync() => syncs::sync(c),
    syncfs(fd) => syncs::syncfs(c, fd),
    truncate(path, len) => files::truncate(c, At::cwd(path), len),
    ftruncate(fd, len) => files::ftruncate(c, fd, len),
    /// Modes other than `FALLOC_FL_KEEP_SIZE`, `FALLOC_FL_ZERO_RANGE` and `FALLOC_FL_PUNCH_HOLE`
    /// fail with `EOPNOTSUPP`.
    #[status(Partial)]
    fallocate(fd, mode, offset, len) => files::fallocate(c, fd, mode, offset, len),
    flock(fd, operation) => locks::flock(c, fd, operation),
    /// quorate chooses the address. Threads never switch at an anonymous mapping.
    mmap(address, len, protection, flags, fd, offset) =>
        mmap::map(c, address, len, protection, flags, fd, offset),
    /// quorate only notes when a mapped file becomes writable.
    #[status(Passed)]
    mprotect(address, len, protection) => mmap::protect(c, address, len, protection),
    /// There are no protection keys, so any key but -1 fails with `EINVAL`.
    #[status(Partial)]
    pkey_mprotect(address, len, protection, key) =>
        memory_advice::pkey_mprotect(c, address, len, protection, key),
    /// Advice that discards pages, or concerns `fork` or core files, works. Hints have no effect, and
    /// `MADV_FREE`, `MADV_WILLNEED` and those for huge pages succeed for any aligned address.
    /// `MADV_COLLAPSE`, the poisoning of pages and advice newer than Linux 6.1 fail with `EINVAL`.
    #[status(Partial)]
    madvise(address, len, advice) => memory_advice::madvise(c, address, len, advice),
    /// Every mapped page counts as resident.
    #[status(Partial)]
    mincore(address, len, to) => memory_advice::mincore(c, address, len, to),
    /// No command needs a registration. Those for `rseq` fail with `EINVAL`.
    #[status(Partial)]
    membarrier(command, flags) => memory_advice::membarrier(command, flags),
    msync(address, len, flags) => mmap::sync(c, address, len, flags),
    /// As on Linux, it does not make data durable.
    sync_file_range(fd, offset, len, flags) => syncs::sync_file_range(c, fd, offset, len, flags),
    /// Checks its arguments, but has no effect.
    #[status(Partial)]
    fadvise64(fd, _offset: i64, len, advice) => syncs::fadvise(c, fd, len, advice),
    /// Checks its arguments, but has no effect.
    #[status(Partial)]
    readahead(fd) => syncs::readahead(c, fd),

    ["File attributes"]
    stat(path, to) => stat::stat(c, At::cwd(path), to),
    lstat(path, to) => stat::stat(c, At::cwd(path).with(NO_FOLLOW), to),
    fstat(fd, to) => stat::stat(c, At::file(fd), to),
    newfstatat(directory, path, to, flags) => stat::stat(c, At::new(directory, path, flags), to),
    /// Returns only the basic fields and the birth time.
    #[status(Partial)]
    statx(directory, path, flags, mask, to) =>
        stat::statx(c, At::new(directory, path, flags), mask, to),
    /// A simulated disk reports its type as ext4, whatever `file_system` says. Inode counts are
    /// constant.
    #[status(Partial)]
    statfs(path, to) => stat::statfs(c, At::cwd(path), to),
    /// See `statfs`.
    #[status(Partial)]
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
    listxattr(path, to, len) => extended_attributes::list(c, At::cwd(path), to, len),
    llistxattr(path, to, len) =>
        extended_attributes::list(c, At::cwd(path).with(NO_FOLLOW), to, len),
    flistxattr(fd, to, len) => extended_attributes::list(c, At::file(fd), to, len),
    getxattr(path, name, to, len) => extended_attributes::get(c, At::cwd(path), name, to, len),
    lgetxattr(path, name, to, len) =>
        extended_attributes::get(c, At::cwd(path).with(NO_FOLLOW), name, to, len),
    fgetxattr(fd, name, to, len) => extended_attributes::get(c, At::file(fd), name, to, len),
    /// Supports the namespaces `user`, `trusted` and `security`. Access control lists fail with
    /// `EOPNOTSUPP`. Files of the host and of images begin without attributes.
    #[status(Partial)]
    setxattr(path, name, value, len, flags) =>
        extended_attributes::set(c, At::cwd(path), name, value, len, flags),
    /// See `setxattr`.
    #[status(Partial)]
    lsetxattr(path, name, value, len, flags) =>
        extended_attributes::set(c, At::cwd(path).with(NO_FOLLOW), name, value, len, flags),
    /// See `setxattr`.
    #[status(Partial)]
    fsetxattr(fd, name, value, len, flags) =>
        extended_attributes::set(c, At::file(fd), name, value, len, flags),
    removexattr(path, name) => extended_attributes::remove(c, At::cwd(path), name),
    lremovexattr(path, name) => extended_attributes::remove(c, At::cwd(path).with(NO_FOLLOW), name),
    fremovexattr(fd, name) => extended_attributes::remove(c, At::file(fd), name),

    ["Paths and directories"]
    getcwd(to, len) => paths::getcwd(c, to, len),
    chdir(path) => paths::chdir(c, At::cwd(path)),
    fchdir(fd) => paths::chdir(c, At::file(fd)),
    umask(mask: u32) => Ok(std::mem::replace(&mut c.caller().umask, mask & 0o777).into()),
    readlink(path, to, len) => names::readlink(c, At::cwd(path), to, len),
    readlinkat(directory, path, to, len) =>
        names::readlink(c, At::new(directory, path, FOLLOW), to, len),
    mkdir(path, mode) => names::mkdir(c, At::cwd(path), mode),
    mkdirat(directory, path, mode) => names::mkdir(c, At::new(directory, path, FOLLOW), mode),
    /// Creating a device fails with `EPERM`. For root, this is reported as "mknod of a device".
    #[status(Partial)]
    mknod(path, mode) => names::mknod(c, At::cwd(path), mode),
    /// See `mknod`.
    #[status(Partial)]
    mknodat(directory, path, mode) => names::mknod(c, At::new(directory, path, FOLLOW), mode),
    unlink(path) => names::unlink(c, At::cwd(path), 0),
    rmdir(path) => names::unlink(c, At::cwd(path), libc::AT_REMOVEDIR),
    unlinkat(directory, path, flags) => names::unlink(c, At::new(directory, path, FOLLOW), flags),
    rename(old, new) => names::rename(c, At::cwd(old), At::cwd(new), 0),
    renameat(from, old, to, new) =>
        names::rename(c, At::new(from, old, FOLLOW), At::new(to, new, FOLLOW), 0),
    /// `RENAME_WHITEOUT` fails with `EINVAL`.
    #[status(Partial)]
    renameat2(from, old, to, new, flags) =>
        names::rename(c, At::new(from, old, FOLLOW), At::new(to, new, FOLLOW), flags),
    link(old, new) => names::link(c, At::cwd(old), At::cwd(new), FOLLOW),
    linkat(from, old, to, new, flags) =>
        names::link(c, At::new(from, old, FOLLOW), At::new(to, new, FOLLOW), flags),
    symlink(target, path) => names::symlink(c, target, At::cwd(path)),
    symlinkat(target, directory, path) => names::symlink(c, target, At::new(directory, path, FOLLOW)),
    inotify_init() => inotify::create(c, NO_FLAGS),
    inotify_init1(flags) => inotify::create(c, flags),
    /// A file with several hard links has events under only one name. Mappings, and reads of
    /// unmodified host files, cause no events.
    #[status(Partial)]
    inotify_add_watch(fd, path, mask) => inotify::add_watch(c, fd, At::cwd(path), mask),
    inotify_rm_watch(fd, watch) => inotify::remove_watch(c, fd, watch),

    ["Processes"]
    /// Two uses fail and are reported: "clone with a new namespace" (`EPERM`) and "clone with only
    /// one of CLONE_FILES and CLONE_THREAD" (`EINVAL`).
    #[status(Partial)]
    clone(flags, stack, parent_word, child_word, tls) =>
        spawn::clone(c, flags, stack, parent_word, child_word, tls),
    fork() => spawn::fork(c, CloneFlags::empty()),
    vfork() => spawn::fork(c, CloneFlags::CLONE_VM | CloneFlags::CLONE_VFORK),
    /// A 32-bit program aborts the run. The set-user-ID bit takes effect only in containers.
    #[status(Partial)]
    execve(path, arguments, environment) => spawn::execve(c, At::cwd(path), arguments, environment),
    /// See `execve`.
    #[status(Partial)]
    execveat(directory, path, arguments, environment, flags) =>
        spawn::execve(c, At::new(directory, path, flags), arguments, environment),
    exit(code) => exit::thread(c, code),
    exit_group(code) => exit::process(c, code),
    /// The child's resource usage is all zeros.
    #[status(Partial)]
    wait4(which, status, options, usage) => exit::wait4(c, which, status, options, usage),
    /// The child's resource usage is all zeros.
    #[status(Partial)]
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

    ["Signals"]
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

    ["System V IPC"]
    /// Permissions are stored but not enforced. `SHM_HUGETLB` fails with `ENOMEM`.
    #[status(Partial)]
    shmget(key, len, flags) => ipc::shmget(c, key, len, flags),
    /// `SHM_EXEC` is ignored.
    #[status(Partial)]
    shmat(id, address, flags) => ipc::shmat(c, id, address, flags),
    shmdt(address) => ipc::shmdt(c, address),
    /// `IPC_SET` changes only the mode, and timestamps are zero. `IPC_INFO`, `SHM_INFO` and
    /// `SHM_STAT` fail with `EINVAL`.
    #[status(Partial)]
    shmctl(id, command, status) => ipc::shmctl(c, id, command, status),
    /// Permissions are stored but not enforced.
    #[status(Partial)]
    semget(key, count, flags) => ipc::semget(c, key, count, flags),
    semop(id, operations, count) => ipc::semop(c, id, operations, count, None),
    semtimedop(id, operations, count, timeout) => ipc::semop(c, id, operations, count, timeout),
    /// `IPC_SET` changes only the mode, and timestamps are zero. `IPC_INFO`, `SEM_INFO` and
    /// `SEM_STAT` fail with `EINVAL`. So do `GETNCNT` and `GETZCNT`, reported as "the count of a
    /// semaphore's waiters".
    #[status(Partial)]
    semctl(id, number, command, argument) => ipc::semctl(c, id, number, command, argument),

    ["The machine and its scheduler"]
    getrandom(to, len, flags) => system::getrandom(c, to, len, flags),
    uname(to) => system::uname(c, to),
    /// Half of the memory is always free, the load is 0, and the process count is 1.
    #[status(Partial)]
    sysinfo(to) => system::sysinfo(c, to),
    /// Fills in only the user time. It is always that of the calling process, even for
    /// `RUSAGE_THREAD` and `RUSAGE_CHILDREN`.
    #[status(Partial)]
    getrusage(who, to) => system::getrusage(c, who, to),
    /// System time and the times of children are zero.
    #[status(Partial)]
    times(to) => system::times(c, to),
    /// Supports thread names, the parent-death signal, subreapers, capabilities and
    /// `PR_SET_NO_NEW_PRIVS`. Setting dumpability, the ptracer, timer slack, huge pages or a
    /// mapping's name has no effect. Other options fail with `EINVAL`. `PR_SET_SECCOMP` is reported
    /// as "a seccomp filter of its own".
    #[status(Partial)]
    prctl(option, first, second, third, fourth) =>
        prctl::prctl(c, option, [first, second, third, fourth]),
    /// The host gets and sets `fs` and `gs`, and threads never switch there. The processor has no
    /// AMX, no shadow stacks, no tagged addresses, and cannot trap `cpuid`.
    #[status(Partial)]
    arch_prctl(option, argument) => arch_prctl::arch_prctl(c, option, argument),
    /// See `setrlimit`.
    #[status(Partial)]
    prlimit64(id, resource, new, old) => system::prlimit(c, id, resource, new, old),
    getrlimit(resource, old) => system::prlimit(c, 0, resource, None, Some(old)),
    /// Enforces the limits `AS`, `CPU`, `DATA`, `FSIZE`, `NOFILE`, `NPROC`, `SIGPENDING` and
    /// `STACK`. The others are only stored.
    #[status(Partial)]
    setrlimit(resource, new) => system::prlimit(c, 0, resource, Some(new), None),
    /// Always returns all of the machine's processors.
    #[status(Partial)]
    sched_getaffinity(id, len, to) => scheduling::affinity(c, id, len, to),
    /// Checks its arguments, but has no effect.
    #[status(Partial)]
    sched_setaffinity(id, len, mask) => scheduling::set_affinity(c, id, len, mask),
    /// Always returns `SCHED_OTHER`.
    #[status(Partial)]
    sched_getscheduler(id) => scheduling::process(c, id).map(|_| libc::SCHED_OTHER as u64),
    /// Real-time policies fail with `EPERM`. The others have no effect.
    #[status(Partial)]
    sched_setscheduler(id, policy, priority) => scheduling::set_policy(c, id, policy, priority),
    sched_getparam(id, priority: Ptr<u32>) =>
        scheduling::process(c, id).and_then(|_| c.store(priority, 0)),
    /// Checks its arguments, but has no effect.
    #[status(Partial)]
    sched_setparam(id, priority) => scheduling::set_policy(c, id, libc::SCHED_OTHER, priority),
    sched_get_priority_min(policy) => scheduling::priorities(c, policy).map(|all| *all.start()),
    sched_get_priority_max(policy) => scheduling::priorities(c, policy).map(|all| *all.end()),
    sched_rr_get_interval(id, to: Ptr<Timespec>) =>
        scheduling::process(c, id).and_then(|_| c.store(to, Timespec::of(scheduling::TIME_SLICE))),
    /// Always returns processor 0.
    #[status(Partial)]
    getcpu(processor: Option<Ptr<u32>>, node: Option<Ptr<u32>>) =>
        c.store(processor, 0).and(c.store(node, 0)),
    /// See `setpriority`.
    #[status(Partial)]
    getpriority(kind, id) => scheduling::priority(c, kind, id),
    /// The nice value is stored but does not affect scheduling. A group or user ID stands for the
    /// calling process.
    #[status(Partial)]
    setpriority(kind, id, nice) => scheduling::set_priority(c, kind, id, nice),

    ["Users and capabilities"]
    getuid() => Ok(c.credentials().user.real.into()),
    geteuid() => Ok(c.credentials().user.effective.into()),
    getgid() => Ok(c.credentials().group.real.into()),
    getegid() => Ok(c.credentials().group.effective.into()),
    getresuid(real, effective, saved) => users::get_three(c, User, [real, effective, saved]),
    getresgid(real, effective, saved) => users::get_three(c, Group, [real, effective, saved]),
    getgroups(count, to) => users::getgroups(c, count, to),
    capget(header, to) => users::capget(c, header, to),
    /// Applies to all threads of the process.
    #[status(Partial)]
    capset(header, from) => users::capset(c, header, from),
    /// Any directory but `/` fails with `EPERM`, reported as "chroot into another directory than
    /// /".
    #[status(Partial)]
    chroot(path) => users::chroot(c, At::cwd(path)),
    /// Applies to all threads of the process.
    #[status(Partial)]
    setuid(id) => users::set(c, User, id),
    /// Applies to all threads of the process.
    #[status(Partial)]
    setgid(id) => users::set(c, Group, id),
    /// Applies to all threads of the process.
    #[status(Partial)]
    setreuid(real, effective) => users::set_two(c, User, [real, effective]),
    /// Applies to all threads of the process.
    #[status(Partial)]
    setregid(real, effective) => users::set_two(c, Group, [real, effective]),
    /// Applies to all threads of the process.
    #[status(Partial)]
    setresuid(real, effective, saved) => users::set_three(c, User, [real, effective, saved]),
    /// Applies to all threads of the process.
    #[status(Partial)]
    setresgid(real, effective, saved) => users::set_three(c, Group, [real, effective, saved]),
    /// Applies to all threads of the process.
    #[status(Partial)]
    setfsuid(id) => users::set_for_files(c, User, id),
    /// Applies to all threads of the process.
    #[status(Partial)]
    setfsgid(id) => users::set_for_files(c, Group, id),
    /// Applies to all threads of the process.
    #[status(Partial)]
    setgroups(count, from) => users::setgroups(c, count, from),
}
