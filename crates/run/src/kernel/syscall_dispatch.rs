//! Which handler answers which system call. A call that is not listed here ends the run.

use nix::errno::Errno;
use nix::libc::{self, AT_EMPTY_PATH, AT_REMOVEDIR, AT_SYMLINK_NOFOLLOW};
use rustix::process::{getgid, getuid};
use syscalls::Sysno;

use super::Kernel;
use super::fs::Attribute;
use super::io::{Buffers, explicit};
use super::poll::milliseconds;
use super::process::Recipient;
use super::syscall_result::{Answer, Call, NoResult, fail, unsupported};
use super::time::read_timespec;

/// The working directory, in the place of a descriptor.
const CWD: u64 = libc::AT_FDCWD as u64;
const NO_FOLLOW: u64 = AT_SYMLINK_NOFOLLOW as u64;
const EMPTY_PATH: u64 = AT_EMPTY_PATH as u64;
/// The units of a `timespec` and of a `timeval`.
const NANOS: u64 = 1;
const MICROS: u64 = 1000;

impl Kernel {
    pub(super) fn dispatch(&mut self, call: Call, number: u64, arguments: [u64; 6]) -> Answer {
        let Some(name) = Sysno::new(number as usize) else {
            return unsupported(format!("system call number {number}"));
        };
        let tables = [
            Kernel::io_call,
            Kernel::time_call,
            Kernel::socket_call,
            Kernel::file_call,
            Kernel::process_call,
        ];
        for table in tables {
            if let Some(answer) = table(self, call, name, arguments).transpose() {
                return answer;
            }
        }
        self.system_call(call, name, arguments)
    }

    fn io_call(&mut self, call: Call, name: Sysno, arguments: [u64; 6]) -> Answer<Option<u64>> {
        use Sysno::*;
        let [a, b, c, d, e, f] = arguments;
        let answer = match name {
            read => self.read(call, self.file(call, a)?, &Buffers::one(call, b, c), None),
            pread64 => self.read(call, self.file(call, a)?, &Buffers::one(call, b, c), Some(d)),
            readv => self.read(call, self.file(call, a)?, &Buffers::many(call, b, c)?, None),
            preadv | preadv2 => {
                self.read(call, self.file(call, a)?, &Buffers::many(call, b, c)?, explicit(d))
            }
            write => self.write(call, self.file(call, a)?, &Buffers::one(call, b, c), None),
            pwrite64 => self.write(call, self.file(call, a)?, &Buffers::one(call, b, c), Some(d)),
            writev => self.write(call, self.file(call, a)?, &Buffers::many(call, b, c)?, None),
            pwritev2 if f != 0 => fail(Errno::EOPNOTSUPP),
            pwritev | pwritev2 => {
                self.write(call, self.file(call, a)?, &Buffers::many(call, b, c)?, explicit(d))
            }
            sendfile => self.sendfile(call, [a, b, c, d]),
            close => self.close(call, a),
            close_range => self.close_range(call, [a, b, c]),
            dup | dup2 | dup3 => self.duplicate(call, name, [a, b, c]),
            fcntl => self.fcntl(call, [a, b, c]),
            ioctl => self.ioctl(call, [a, b, c]),
            eventfd => self.eventfd(call, a as u32, 0),
            eventfd2 => self.eventfd(call, a as u32, b),
            futex => self.futex(call, arguments),
            poll => self.poll(call, a, b, milliseconds(c)),
            ppoll => {
                self.block_signals_in_call(call, d)?;
                self.poll(call, a, b, read_timespec(call.memory, c)?)
            }
            select => self.select(call, a, [b, c, d], e, MICROS),
            pselect6 => {
                let [set] = if f == 0 { [0] } else { call.memory.read_words(f)? };
                self.block_signals_in_call(call, set)?;
                self.select(call, a, [b, c, d], e, NANOS)
            }
            epoll_create => self.epoll_create(call, 0),
            epoll_create1 => self.epoll_create(call, a),
            epoll_ctl => self.epoll_ctl(call, [a, b, c, d]),
            epoll_wait => self.epoll_wait(call, [a, b, c], milliseconds(d)),
            epoll_pwait | epoll_pwait2 => {
                self.block_signals_in_call(call, e)?;
                let timeout = if name == epoll_pwait {
                    milliseconds(d)
                } else {
                    read_timespec(call.memory, d)?
                };
                self.epoll_wait(call, [a, b, c], timeout)
            }
            _ => return Ok(None),
        };
        answer.map(Some)
    }

    fn time_call(
        &mut self,
        call: Call,
        name: Sysno,
        [a, b, c, d, ..]: [u64; 6],
    ) -> Answer<Option<u64>> {
        use Sysno::*;
        let answer = match name {
            clock_gettime => self.clock_gettime(call, a, b, NANOS),
            gettimeofday => self.clock_gettime(call, libc::CLOCK_REALTIME as u64, a, MICROS),
            time => self.time(call, a),
            clock_getres => Ok(call.memory.write_words(b, [0, 1]).map(|()| 0)?),
            nanosleep => self.clock_nanosleep(call, [libc::CLOCK_MONOTONIC as u64, 0, a, b]),
            clock_nanosleep => self.clock_nanosleep(call, [a, b, c, d]),
            sched_yield => self.sched_yield(call),
            alarm => self.alarm(call, a as u32),
            getitimer => {
                self.alarm_timer(call, a).and_then(|id| self.get_timer(call, id, b, MICROS))
            }
            setitimer => {
                self.alarm_timer(call, a).and_then(|id| self.set_timer(call, id, [0, b, c], MICROS))
            }
            timer_create => self.timer_create(call, a, b, c),
            timer_gettime => self.get_timer(call, self.own_timer(call, a)?, b, NANOS),
            timer_settime => self.set_timer(call, self.own_timer(call, a)?, [b, c, d], NANOS),
            timer_getoverrun => Ok(0),
            timer_delete => self.timer_delete(call, a),
            timerfd_create => self.timerfd_create(call, a, b),
            timerfd_gettime => self.get_timer(call, self.timer_of_file(call, a)?, b, NANOS),
            timerfd_settime => self.set_timer(call, self.timer_of_file(call, a)?, [b, c, d], NANOS),
            _ => return Ok(None),
        };
        answer.map(Some)
    }

    fn socket_call(
        &mut self,
        call: Call,
        name: Sysno,
        [a, b, c, d, e, f]: [u64; 6],
    ) -> Answer<Option<u64>> {
        use Sysno::*;
        let answer = match name {
            pipe => self.pipe(call, a, 0),
            pipe2 => self.pipe(call, a, b),
            socket => self.new_socket(call, [a, b, c]),
            socketpair => self.socketpair(call, [a, b, c, d]),
            bind => self.bind(call, self.socket_file(call, a)?, b, c),
            listen => self.listen(call, self.socket_file(call, a)?),
            accept => self.accept(call, self.socket_file(call, a)?, [b, c, 0]),
            accept4 => self.accept(call, self.socket_file(call, a)?, [b, c, d]),
            connect => self.connect(call, self.socket_file(call, a)?, b, c),
            shutdown => self.shutdown(self.socket_file(call, a)?, b as i32),
            getsockname => self.getsockname(call, self.socket_file(call, a)?, b, c),
            getpeername => self.getpeername(call, self.socket_file(call, a)?, b, c),
            getsockopt => self.getsockopt(call, self.socket_file(call, a)?, [b, c, d, e]),
            setsockopt => self.setsockopt(call, self.socket_file(call, a)?, [b, c, d, e]),
            sendto => self.sendto(call, self.socket_file(call, a)?, [b, c, d, e, f]),
            recvfrom => self.recvfrom(call, self.socket_file(call, a)?, [b, c, d, e, f]),
            sendmsg => self.sendmsg(call, self.socket_file(call, a)?, b, c),
            recvmsg => self.recvmsg(call, self.socket_file(call, a)?, b, c),
            sendmmsg => {
                self.one_of_many(call, self.socket_file(call, a)?, [b, c, d], Kernel::sendmsg)
            }
            recvmmsg => {
                self.one_of_many(call, self.socket_file(call, a)?, [b, c, d], Kernel::recvmsg)
            }
            _ => return Ok(None),
        };
        answer.map(Some)
    }

    fn file_call(&mut self, call: Call, name: Sysno, arguments: [u64; 6]) -> Answer<Option<u64>> {
        use Sysno::*;
        let [a, b, c, d, e, _] = arguments;
        let answer = match name {
            open => self.openat(call, [CWD, a, b, c]),
            creat => self
                .openat(call, [CWD, a, (libc::O_CREAT | libc::O_WRONLY | libc::O_TRUNC) as u64, b]),
            openat => self.openat(call, [a, b, c, d]),
            memfd_create => self.memfd_create(call, b),
            lseek => self.lseek(call, a, b as i64, c as i32),
            fsync | fdatasync => self.fsync(call, a),
            sync | syncfs => self.sync_all(call),
            truncate => self.truncate(call, a, b),
            ftruncate => self.ftruncate(call, a, b),
            fallocate => self.fallocate(call, [a, b, c, d]),
            flock => self.flock(call, a, b as i32),
            mmap => self.mmap(call, arguments),
            msync => self.msync(call, a, c),
            getdents64 => self.getdents(call, [a, b, c]),
            stat => self.stat(call, [CWD, a, b, 0]),
            lstat => self.stat(call, [CWD, a, b, NO_FOLLOW]),
            fstat => self.file(call, a).and_then(|_| self.stat(call, [a, 0, b, EMPTY_PATH])),
            newfstatat => self.stat(call, [a, b, c, d]),
            statx => self.statx(call, [a, b, e, c]),
            statfs => self.statfs(call, [CWD, a, b, 0]),
            fstatfs => self.statfs(call, [a, 0, b, EMPTY_PATH]),
            access => self.access(call, [CWD, a, b, 0]),
            faccessat => self.access(call, [a, b, c, 0]),
            faccessat2 => self.access(call, [a, b, c, d]),
            readlink => self.readlink(call, [CWD, a, b, c]),
            readlinkat => self.readlink(call, [a, b, c, d]),
            getcwd => self.getcwd(call, a, b),
            chdir => self.chdir(call, CWD, a),
            fchdir => self.chdir(call, a, 0),
            umask => {
                Ok(std::mem::replace(&mut self.processes[call.process].umask, a as u32 & 0o777)
                    .into())
            }
            mkdir => self.mkdir(call, [CWD, a, b]),
            mkdirat => self.mkdir(call, [a, b, c]),
            unlink => self.unlink(call, [CWD, a, 0]),
            rmdir => self.unlink(call, [CWD, a, AT_REMOVEDIR as u64]),
            unlinkat => self.unlink(call, [a, b, c]),
            rename => self.rename(call, [CWD, a, CWD, b, 0]),
            renameat => self.rename(call, [a, b, c, d, 0]),
            renameat2 => self.rename(call, [a, b, c, d, e]),
            link => self.link(call, [CWD, a, CWD, b, 0]),
            linkat => self.link(call, [a, b, c, d, e]),
            symlink => self.symlink(call, [a, CWD, b]),
            symlinkat => self.symlink(call, [a, b, c]),
            chmod => self.set_attribute(call, [CWD, a, 0], Attribute::Mode(b as u32)),
            fchmod => self.set_attribute(call, [a, 0, 0], Attribute::Mode(b as u32)),
            fchmodat => self.set_attribute(call, [a, b, 0], Attribute::Mode(c as u32)),
            fchmodat2 => self.set_attribute(call, [a, b, d], Attribute::Mode(c as u32)),
            lchown => self.set_attribute(call, [CWD, a, NO_FOLLOW], Attribute::Other),
            chown | utime | utimes => self.set_attribute(call, [CWD, a, 0], Attribute::Other),
            fchown => self.set_attribute(call, [a, 0, 0], Attribute::Other),
            fchownat => self.set_attribute(call, [a, b, e], Attribute::Other),
            futimesat => self.set_attribute(call, [a, b, 0], Attribute::Other),
            utimensat => self.set_attribute(call, [a, b, d], Attribute::Times(c)),
            // These are advice, and make nothing durable.
            fadvise64 | readahead | sync_file_range => Ok(0),
            getxattr | lgetxattr | fgetxattr | setxattr | lsetxattr | fsetxattr | listxattr
            | llistxattr | flistxattr | removexattr | lremovexattr | fremovexattr => {
                fail(Errno::EOPNOTSUPP)
            }
            _ => return Ok(None),
        };
        answer.map(Some)
    }

    fn process_call(
        &mut self,
        call: Call,
        name: Sysno,
        [a, b, c, d, e, _]: [u64; 6],
    ) -> Answer<Option<u64>> {
        use Sysno::*;
        let answer = match name {
            clone => self.clone_task(call, [a, b, c, d, e]),
            fork => self.clone_task(call, [libc::SIGCHLD as u64, 0, 0, 0, 0]),
            vfork => self.clone_task(
                call,
                [(libc::CLONE_VM | libc::CLONE_VFORK | libc::SIGCHLD) as u64, 0, 0, 0, 0],
            ),
            execve => self.execve(call, [a, b, c]),
            exit => self.exit_thread(call, a),
            exit_group => self.exit_group(call, a),
            wait4 => self.wait4(call, [a, b, c, d]),
            waitid => self.waitid(call, [a, b, c, d]),
            getpid => Ok(call.process.0.into()),
            gettid => Ok(call.thread.0.into()),
            getppid => Ok(self.processes[call.process].parent.map_or(1, |parent| parent.0.into())),
            getpgrp => Ok(self.processes[call.process].group.into()),
            getpgid => Ok(self.processes[self.named_process(call, a)?].group.into()),
            getsid => Ok(self.processes[self.named_process(call, a)?].session.into()),
            setpgid => self.setpgid(call, a, b as u32),
            setsid => self.setsid(call),
            set_tid_address => {
                self.threads[call.thread].clear_at_exit = a;
                Ok(call.thread.0.into())
            }
            rt_sigaction => self.rt_sigaction(call, a as i32, b),
            rt_sigprocmask => Err(NoResult::Passed),
            rt_sigpending => {
                Ok(call.memory.write_words(a, [self.pending_set(call.thread)]).map(|()| 0)?)
            }
            rt_sigsuspend => self.rt_sigsuspend(call, a),
            pause => self.rt_sigsuspend(call, 0),
            rt_sigtimedwait => self.rt_sigtimedwait(call, [a, b, c]),
            signalfd => self.signalfd(call, a, b, 0),
            signalfd4 => self.signalfd(call, a, b, d),
            kill => self.kill(call, a as i32, b as i32),
            tkill => self.send_signal(call, self.named_thread(call, a)?, b as i32, 0),
            tgkill => self.send_signal(call, self.named_thread(call, b)?, c as i32, 0),
            rt_sigqueueinfo => self.send_signal(
                call,
                Recipient::Process(self.named_process(call, a)?),
                b as i32,
                c,
            ),
            rt_tgsigqueueinfo => self.send_signal(call, self.named_thread(call, b)?, c as i32, d),
            _ => return Ok(None),
        };
        answer.map(Some)
    }

    fn system_call(&mut self, call: Call, name: Sysno, [a, b, c, d, ..]: [u64; 6]) -> Answer {
        use Sysno::*;
        let zero = |address| call.memory.write_u32(address, 0);
        match name {
            getrandom => self.getrandom(call, a, b),
            uname => self.uname(call, a),
            sysinfo => self.sysinfo(call, a),
            getrusage => self.getrusage(call, b),
            times => self.times(call, a),
            prctl => self.prctl(a as i32),
            prlimit64 => self.prlimit(call, [a, b, c, d]),
            sched_getaffinity => self.sched_getaffinity(call, b, c),
            sched_getparam => Ok(zero(b).map(|()| 0)?),
            getcpu => Ok([a, b]
                .into_iter()
                .filter(|address| *address != 0)
                .try_for_each(zero)
                .map(|()| 0)?),
            // The call returns 20 minus the nice value.
            getpriority => Ok(20),
            setuid => self.set_ids(&[a], own_user()),
            setreuid => self.set_ids(&[a, b], own_user()),
            setresuid => self.set_ids(&[a, b, c], own_user()),
            setgid => self.set_ids(&[a], own_group()),
            setregid => self.set_ids(&[a, b], own_group()),
            setresgid => self.set_ids(&[a, b, c], own_group()),
            getrlimit
            | setrlimit
            | getresuid
            | getresgid
            | getgroups
            | mincore
            | pkey_mprotect
            | sched_get_priority_min
            | sched_get_priority_max => Err(NoResult::Passed),
            // These concern only how fast the real machine is.
            sched_setaffinity | sched_setscheduler | sched_getscheduler | sched_setparam
            | setpriority | ioprio_set | ioprio_get | mlock | mlock2 | munlock | mlockall
            | munlockall | set_robust_list => Ok(0),
            // Programs expect kernels without these, and use older calls then.
            clone3
            | rseq
            | pidfd_open
            | pidfd_send_signal
            | openat2
            | copy_file_range
            | splice
            | futex_waitv
            | io_uring_setup
            | io_setup
            | inotify_init
            | inotify_init1
            | get_mempolicy
            | set_mempolicy
            | mbind
            | pkey_alloc
            | sched_getattr
            | sched_setattr
            | capget
            | landlock_create_ruleset
            | mseal
            | map_shadow_stack
            | cachestat => fail(Errno::ENOSYS),
            // A process without privileges gets this answer.
            clock_settime | settimeofday | adjtimex | clock_adjtime | setgroups | capset
            | unshare | setns | chroot | mount | sethostname | perf_event_open | bpf
            | userfaultfd | syslog => fail(Errno::EPERM),
            _ => unsupported(format!("the system call {name}")),
        }
    }
}

fn own_user() -> u32 {
    getuid().as_raw()
}

fn own_group() -> u32 {
    getgid().as_raw()
}
