//! Open files and their descriptors.
//!
//! Linux hands out all numbers. For a simulated file it holds a placeholder, so that it also takes
//! care of close-on-exec and of the limit. A call on any other descriptor concerns a file of the
//! host, which is open only for reading, and passes through to Linux.

use nix::errno::Errno;
use nix::libc;
use quorate_engine::NodeId;
use syscalls::Sysno;

use super::Kernel;
use super::epoll::{Epoll, Watcher};
use super::fs::{LockOwner, OpenInode};
use super::net::Socket;
use super::process::{ProcessId, ThreadId};
use super::process_trees::Output;
use super::syscall_result::{Answer, Call, NoResult, fail, has, require};
use super::timers::TimerId;

/// The flags that stay with an open file.
const STATUS_FLAGS: i32 = libc::O_ACCMODE | libc::O_SYNC | libc::O_PATH | CHANGEABLE_FLAGS;
const CHANGEABLE_FLAGS: i32 = libc::O_APPEND | libc::O_NONBLOCK | libc::O_DIRECT;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FileId(pub(super) u32);

/// What POSIX calls an open file description.
#[derive(Debug)]
pub(super) struct OpenFile {
    pub(super) node: NodeId,
    pub(super) kind: FileKind,
    pub(super) flags: i32,
    pub(super) references: u32,
    pub(super) watchers: Vec<Watcher>,
}

#[derive(Debug)]
pub(super) enum FileKind {
    /// A file, a directory or a device.
    Inode(OpenInode),
    /// A socket or an end of a pipe.
    Socket(Box<Socket>),
    Output(Output),
    Event {
        count: u64,
        is_semaphore: bool,
    },
    Timer(TimerId),
    Signals {
        process: ProcessId,
        set: u64,
    },
    Epoll(Epoll),
}

impl OpenFile {
    pub(super) fn is_nonblocking(&self) -> bool {
        self.flags & libc::O_NONBLOCK != 0
    }

    pub(super) fn is_readable(&self) -> bool {
        self.flags & libc::O_ACCMODE != libc::O_WRONLY
    }

    pub(super) fn is_writable(&self) -> bool {
        self.flags & libc::O_ACCMODE != libc::O_RDONLY
    }
}

impl Kernel {
    /// Makes an open file with one reference.
    pub(super) fn add_file(&mut self, node: NodeId, kind: FileKind, flags: i32) -> FileId {
        let (id, flags) = (FileId(self.new_id()), flags & STATUS_FLAGS);
        self.files.insert(id, OpenFile { node, kind, flags, references: 1, watchers: Vec::new() });
        id
    }

    /// Hands a reference to a file over to a new descriptor. `flags` may ask for close-on-exec and
    /// no blocking.
    pub(super) fn add_descriptor(&mut self, call: Call, file: FileId, flags: u64) -> Answer {
        self.files[file].flags |= flags as i32 & libc::O_NONBLOCK;
        let descriptor = self.execute(call, Sysno::eventfd2, &[0, flags & libc::O_CLOEXEC as u64]);
        match descriptor {
            Ok(number) => _ = self.processes[call.process].descriptors.insert(number as u32, file),
            Err(_) => self.release_file(file),
        }
        descriptor
    }

    pub(super) fn open_file(
        &mut self,
        call: Call,
        kind: FileKind,
        flags: u64,
    ) -> Answer<(u64, FileId)> {
        let file = self.add_file(call.node, kind, flags as i32);
        Ok((self.add_descriptor(call, file, flags)?, file))
    }

    /// The simulated file behind a descriptor. If there is none, the call passes through to Linux.
    pub(super) fn file(&self, call: Call, descriptor: u64) -> Answer<FileId> {
        let file = self.processes[call.process].descriptors.get(&(descriptor as u32));
        file.copied().ok_or(NoResult::Passed)
    }

    /// Whether Linux knows this descriptor of the thread's process.
    pub(super) fn is_open(&self, thread: ThreadId, descriptor: u32) -> bool {
        self.host_proc(thread).join(format!("fd/{descriptor}")).symlink_metadata().is_ok()
    }

    /// Answers a call on a file of the host that is not to reach Linux.
    pub(super) fn answer_for_host(&self, call: Call, descriptor: u64, answer: Answer) -> Answer {
        require(self.is_open(call.thread, descriptor as u32), Errno::EBADF).and(answer)
    }

    /// Drops the reference that one of a process's descriptors has held.
    pub(super) fn close_file(&mut self, process: ProcessId, file: FileId) {
        self.release_locks(file, LockOwner::Process(process));
        self.release_file(file);
    }

    pub(super) fn release_file(&mut self, id: FileId) {
        let file = &mut self.files[id];
        file.references -= 1;
        if file.references > 0 {
            return;
        }
        self.unwatch(id);
        self.release_locks(id, LockOwner::File(id));
        match &mut self.files[id].kind {
            // A socket may stay until it has sent all its data.
            FileKind::Socket(_) => return self.close_socket(id),
            FileKind::Output(output) => self.notices.extend(output.flush()),
            FileKind::Timer(timer) => _ = self.timers.remove(timer),
            _ => {}
        }
        self.files.remove(&id);
    }

    pub(super) fn close(&mut self, call: Call, descriptor: u64) -> Answer {
        let file = self.file(call, descriptor)?;
        self.processes[call.process].descriptors.remove(&(descriptor as u32));
        self.close_file(call.process, file);
        // If the call passed, the placeholder would stay while other threads run.
        self.execute(call, Sysno::close, &[descriptor])
    }

    pub(super) fn close_range(&mut self, call: Call, arguments: [u64; 3]) -> Answer {
        let [first, last, flags] = arguments;
        let result = self.execute(
            call,
            Sysno::close_range,
            &[first, last, flags & !u64::from(libc::CLOSE_RANGE_UNSHARE)],
        );
        self.forget_closed_descriptors(call.thread);
        result
    }

    /// Closes the simulated files whose placeholders Linux has closed.
    pub(super) fn forget_closed_descriptors(&mut self, thread: ThreadId) {
        let process = self.threads[thread].process;
        for (descriptor, file) in self.processes[process].descriptors.clone() {
            if !self.is_open(thread, descriptor) {
                self.processes[process].descriptors.remove(&descriptor);
                self.close_file(process, file);
            }
        }
    }

    /// Any call that copies the descriptor in its first argument, and returns the copy.
    pub(super) fn duplicate(&mut self, call: Call, number: Sysno, arguments: [u64; 3]) -> Answer {
        let copy = self.execute(call, number, &arguments)?;
        let descriptors = &mut self.processes[call.process].descriptors;
        let replaced = match descriptors.get(&(arguments[0] as u32)).copied() {
            _ if copy as u32 == arguments[0] as u32 => None,
            Some(file) => {
                self.files[file].references += 1;
                descriptors.insert(copy as u32, file)
            }
            None => descriptors.remove(&(copy as u32)),
        };
        replaced.into_iter().for_each(|file| self.close_file(call.process, file));
        Ok(copy)
    }

    pub(super) fn fcntl(
        &mut self,
        call: Call,
        [descriptor, command, argument]: [u64; 3],
    ) -> Answer {
        let command = command as i32;
        match command {
            libc::F_GETFD | libc::F_SETFD => Err(NoResult::Passed),
            libc::F_DUPFD | libc::F_DUPFD_CLOEXEC => {
                self.duplicate(call, Sysno::fcntl, [descriptor, command as u64, argument])
            }
            libc::F_GETLK
            | libc::F_SETLK
            | libc::F_SETLKW
            | libc::F_OFD_GETLK..=libc::F_OFD_SETLKW => {
                self.lock_range(call, descriptor, command, argument)
            }
            libc::F_GETFL => Ok(self.files[self.file(call, descriptor)?].flags as u64),
            libc::F_SETFL => {
                let file = self.file(call, descriptor)?;
                let flags = &mut self.files[file].flags;
                *flags = *flags & !CHANGEABLE_FLAGS | argument as i32 & CHANGEABLE_FLAGS;
                Ok(0)
            }
            libc::F_GETPIPE_SZ | libc::F_SETPIPE_SZ => Ok(super::net::PIPE_BYTES as u64),
            libc::F_SETOWN | libc::F_GETOWN => Ok(0),
            _ => fail(Errno::EINVAL),
        }
    }

    pub(super) fn ioctl(
        &mut self,
        call: Call,
        [descriptor, request, argument]: [u64; 3],
    ) -> Answer {
        let request = u64::from(request as u32);
        if matches!(request, libc::FIOCLEX | libc::FIONCLEX) {
            return Err(NoResult::Passed);
        }
        let Ok(id) = self.file(call, descriptor) else {
            let is_harmless = matches!(request, libc::FIONREAD | libc::FIONBIO);
            return self.answer_for_host(
                call,
                descriptor,
                if is_harmless { Err(NoResult::Passed) } else { fail(Errno::ENOTTY) },
            );
        };
        let file = &mut self.files[id];
        match (request, &file.kind) {
            (libc::FIONBIO, _) => {
                let flag = if call.memory.read_u32(argument)? != 0 { libc::O_NONBLOCK } else { 0 };
                file.flags = file.flags & !libc::O_NONBLOCK | flag;
            }
            (libc::FIONREAD, FileKind::Inode(open)) => {
                call.memory.write_u32(argument, open.bytes_left() as u32)?
            }
            (_, FileKind::Socket(_)) => return self.socket_ioctl(call, id, request, argument),
            _ => return fail(Errno::ENOTTY),
        }
        Ok(0)
    }

    pub(super) fn eventfd(&mut self, call: Call, count: u32, flags: u64) -> Answer {
        require(
            !has(flags, !(libc::EFD_CLOEXEC | libc::EFD_NONBLOCK | libc::EFD_SEMAPHORE)),
            Errno::EINVAL,
        )?;
        let kind =
            FileKind::Event { count: count.into(), is_semaphore: has(flags, libc::EFD_SEMAPHORE) };
        let flags = flags & !(libc::EFD_SEMAPHORE as u64) | libc::O_RDWR as u64;
        Ok(self.open_file(call, kind, flags)?.0)
    }
}
