//! The calls that close, copy and control descriptors.

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;
use syscalls::Sysno;

use super::copy_up::{HOST_DEPENDENT_FLAGS, take_over_to_hide_host};
use super::terminals::TerminalFile;
use super::{files, locks, pipes, socket_options, terminal_requests};
use crate::kernel::descriptors::FileKind;
use crate::supervisor::answer::{Answer, NoResult, fail, require, unsupported};
use crate::supervisor::arguments::{Fd, Ptr, Variant};
use crate::supervisor::call::Call;

pub(super) fn close(call: &mut Call<'_>, fd: Fd) -> Answer {
    call.file_or_place(fd)?;
    call.kernel.set_descriptor(call.process, fd.0, None);
    call.close_placeholder(fd)
}

/// Older kernels and some profiles lack this call, so Linux gets the descriptors one by one.
pub(super) fn close_range(call: &mut Call<'_>, first: Fd, last: Fd, flags: u32) -> Answer {
    let flags = flags & !libc::CLOSE_RANGE_UNSHARE;
    require(first.0 <= last.0 && flags & !libc::CLOSE_RANGE_CLOEXEC == 0, Errno::EINVAL)?;
    call.close_spares();
    let mut numbers = call.tracees[call.thread].tracee.descriptors()?;
    numbers.retain(|number| (first.0..=last.0).contains(number) && !call.is_reserved(Fd(*number)));
    for number in numbers.into_iter().map(u64::from) {
        match flags {
            0 => call.execute(Sysno::close, &[number])?,
            _ => call
                .execute(Sysno::fcntl, &[number, libc::F_SETFD as u64, libc::FD_CLOEXEC as u64])?,
        };
    }
    forget_closed(call);
    Ok(0)
}

/// Closes the simulated files whose placeholders Linux has closed.
pub(super) fn forget_closed(call: &mut Call<'_>) {
    for number in call.kernel.descriptors.numbers(call.process) {
        if !call.is_open(Fd(number)) {
            call.kernel.set_descriptor(call.process, number, None);
        }
    }
}

/// Any call that copies a descriptor and returns the copy. Linux alone reads its other arguments.
pub(super) fn duplicate(call: &mut Call<'_>, name: Sysno, fd: Fd, others: &[u64]) -> Answer {
    require(!call.is_reserved(fd), Errno::EBADF)?;
    if let (Sysno::dup2 | Sysno::dup3, [new, ..]) = (name, others) {
        require(!(call.is_reserved(Fd(*new as u32)) && call.is_open(fd)), Errno::EBUSY)?;
    }
    if let (Sysno::dup2 | Sysno::dup3, [lowest, ..]) | (Sysno::fcntl, [_, lowest]) = (name, others)
    {
        call.require_host_allows(*lowest)?;
    }
    let copy = call.execute(name, &[&[fd.into()], others].concat())?;
    if Fd(copy as u32) != fd {
        let file = call.file_or_place(fd).ok();
        file.into_iter().for_each(|file| call.kernel.descriptors.retain(file));
        call.kernel.set_descriptor(call.process, copy as u32, file);
    }
    Ok(copy)
}

pub(super) fn fcntl(call: &mut Call<'_>, fd: Fd, command: i32, argument: Variant) -> Answer {
    require(!call.is_reserved(fd), Errno::EBADF)?;
    match command {
        libc::F_GETFD | libc::F_SETFD => Err(NoResult::Passed),
        libc::F_DUPFD | libc::F_DUPFD_CLOEXEC => {
            duplicate(call, Sysno::fcntl, fd, &[command as u64, argument.get()])
        }
        libc::F_GETLK | libc::F_SETLK | libc::F_SETLKW | libc::F_OFD_GETLK..=libc::F_OFD_SETLKW => {
            locks::lock_range(call, fd, command, argument.get())
        }
        libc::F_GETFL => Ok(call.kernel.descriptors[call.file_or_place(fd)?].flags.bits() as u64),
        libc::F_SETFL => {
            if HOST_DEPENDENT_FLAGS.intersects(argument.get()) {
                take_over_to_hide_host(call, fd);
            }
            let file = call.file(fd)?;
            call.kernel.descriptors[file].change_flags(argument.get());
            Ok(0)
        }
        libc::F_GETPIPE_SZ => pipes::size(call, fd, None),
        libc::F_SETPIPE_SZ => pipes::size(call, fd, Some(argument.get())),
        libc::F_NOTIFY => unsupported("fcntl with F_NOTIFY", Errno::EINVAL),
        libc::F_SETLEASE => unsupported("fcntl with F_SETLEASE", Errno::EINVAL),
        libc::F_SETOWN | libc::F_GETOWN => Ok(0),
        _ => fail(Errno::EINVAL),
    }
}

pub(super) fn ioctl(call: &mut Call<'_>, fd: Fd, request: u32, argument: Variant) -> Answer {
    let (request, number) = (u64::from(request), argument.get::<Ptr<u32>>());
    if matches!(request, libc::FIOCLEX | libc::FIONCLEX) {
        return Err(NoResult::Passed);
    }
    let Ok(id) = call.file(fd) else {
        let is_harmless = matches!(request, libc::FIONREAD | libc::FIONBIO);
        let answer = if is_harmless { Err(NoResult::Passed) } else { fail(Errno::ENOTTY) };
        return call.answer_for_host(fd, answer);
    };
    match (request, &call.kernel.descriptors[id].kind) {
        (libc::FIONBIO, _) => {
            let is_on = call.load(number)? != 0;
            call.kernel.descriptors[id].flags.set(OFlag::O_NONBLOCK, is_on);
            Ok(0)
        }
        // Like `O_ASYNC` it has no effect. nginx needs no SIGIO, but starts no worker if this fails.
        (libc::FIOASYNC, FileKind::Socket) => {
            call.load(number)?;
            Ok(0)
        }
        (libc::FIONREAD, FileKind::Inode) => {
            let open = files::opened(call, id, Errno::ENOTTY)?;
            let (inode, offset) = (open.inode, open.offset);
            // Beyond the end of the file, Linux gives a negative number.
            let left = call.tree()[inode].len().wrapping_sub(offset);
            call.store(number, left as u32)
        }
        (libc::FIONREAD, FileKind::Inotify) => {
            let len = call.tree().inotify.unread_bytes(id);
            call.store(number, len as u32)
        }
        (_, &FileKind::Terminal(terminal, side)) => terminal_requests::ioctl(
            call,
            TerminalFile { file: id, terminal, side },
            request,
            argument,
        ),
        (_, FileKind::Output(output)) if output.is_terminal => {
            terminal_requests::ioctl_of_output(call, request, argument)
        }
        (_, FileKind::Socket) => socket_options::ioctl(call, id, request, argument),
        _ => fail(Errno::ENOTTY),
    }
}

pub(super) fn eventfd(call: &mut Call<'_>, count: u32, flags: i32) -> Answer {
    let known = libc::EFD_CLOEXEC | libc::EFD_NONBLOCK | libc::EFD_SEMAPHORE;
    require(flags & !known == 0, Errno::EINVAL)?;
    let kind =
        FileKind::Event { count: count.into(), is_semaphore: flags & libc::EFD_SEMAPHORE != 0 };
    call.open(kind, OFlag::from_bits_retain(flags & !libc::EFD_SEMAPHORE) | OFlag::O_RDWR)
}
