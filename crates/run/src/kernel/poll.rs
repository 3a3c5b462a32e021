//! Which files are ready, and `poll` and `select`.

use nix::errno::Errno;
use nix::libc::{self, EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLOUT, EPOLLPRI};

use super::Kernel;
use super::descriptors::{FileId, FileKind};
use super::scheduler::{OnSignal, WaitKey};
use super::syscall_result::{Answer, Call, require};
use super::time::{nanoseconds, time_fields};

/// The events that are reported even if they were not requested.
pub(super) const ALWAYS_REPORTED_EVENTS: i32 = EPOLLERR | EPOLLHUP;
const MAX_DESCRIPTORS: u64 = 1 << 20;

/// Converts a timeout in milliseconds; a negative one means no timeout.
pub(super) fn milliseconds(timeout: u64) -> Option<u64> {
    u64::try_from(timeout as i32).ok().map(|timeout| timeout * 1_000_000)
}

impl Kernel {
    /// The events of `poll` and `epoll` that hold for a file.
    pub(super) fn readiness(&self, id: FileId) -> i32 {
        let readable = |is_readable| if is_readable { EPOLLIN } else { 0 };
        let events = match &self.files[id].kind {
            FileKind::Inode(_) => EPOLLIN | EPOLLOUT,
            FileKind::Socket(socket) => self.socket_readiness(socket),
            FileKind::Output(_) => EPOLLOUT,
            FileKind::Event { count, .. } => readable(*count > 0) | EPOLLOUT,
            FileKind::Timer(timer) => readable(self.timers[*timer].expirations > 0),
            FileKind::Signals { process, set } => readable(self.has_signal_of(*process, *set)),
            FileKind::Epoll(epoll) => readable(self.has_ready_interest(epoll)),
        };
        with_synonyms(events)
    }

    /// The events of a descriptor. A simulated file is added to the `keys`.
    fn poll_descriptor(&self, call: Call, descriptor: u32, keys: &mut Vec<WaitKey>) -> Option<i32> {
        let Ok(file) = self.file(call, descriptor.into()) else {
            return self.is_open(call.thread, descriptor).then_some(EPOLLIN | EPOLLOUT);
        };
        keys.push(WaitKey::File(file));
        Some(self.readiness(file))
    }

    /// Ends a call that has found nothing ready.
    pub(super) fn block_or_time_out(&mut self, call: Call, keys: &[WaitKey]) -> Answer<()> {
        if !self.is_timed_out(call) {
            return self.block(call, keys, OnSignal::Fail);
        }
        if !call.is_retry {
            self.note_idle_call(call);
        }
        Ok(())
    }

    pub(super) fn poll(
        &mut self,
        call: Call,
        address: u64,
        count: u64,
        timeout: Option<u64>,
    ) -> Answer {
        require(count <= MAX_DESCRIPTORS, Errno::EINVAL)?;
        self.set_timeout(call, timeout);
        let mut entries = call.memory.read(address, count as usize * 8)?;
        let (mut keys, mut ready) = (Vec::new(), 0);
        for [a, b, c, d, low, high, told @ ..] in entries.as_chunks_mut::<8>().0 {
            let wanted = i32::from(u16::from_le_bytes([*low, *high])) | ALWAYS_REPORTED_EVENTS;
            let events = match u32::try_from(i32::from_le_bytes([*a, *b, *c, *d])) {
                Ok(descriptor) => self.poll_descriptor(call, descriptor, &mut keys),
                Err(_) => Some(0),
            };
            let events = events.map_or(libc::POLLNVAL, |events| (events & wanted) as i16);
            *told = events.to_le_bytes();
            ready += u64::from(events != 0);
        }
        if ready == 0 {
            self.block_or_time_out(call, &keys)?;
        }
        call.memory.write(address, &entries)?;
        Ok(ready)
    }

    /// The timeout is a `timespec` or, with a `unit` of 1000, a `timeval`.
    pub(super) fn select(
        &mut self,
        call: Call,
        count: u64,
        sets: [u64; 3],
        timeout: u64,
        unit: u64,
    ) -> Answer {
        const EVENTS: [i32; 3] = [EPOLLIN | ALWAYS_REPORTED_EVENTS, EPOLLOUT | EPOLLERR, EPOLLPRI];
        let count = count as u32;
        require(u64::from(count) <= MAX_DESCRIPTORS, Errno::EINVAL)?;
        if timeout != 0 {
            self.set_timeout(call, Some(nanoseconds(call.memory.read_words(timeout)?, unit)?));
            let left = self.time_left(call).unwrap_or(0);
            let _ = call.memory.write_words(timeout, time_fields(left, unit));
        }
        let (mut keys, mut ready, mut results) = (Vec::new(), 0, Vec::new());
        for (address, wanted) in sets.into_iter().zip(EVENTS).filter(|(address, _)| *address != 0) {
            let asked = call.memory.read(address, count.div_ceil(64) as usize * 8)?;
            let mut result = vec![0; asked.len()];
            for descriptor in
                (0..count).filter(|bit| asked[*bit as usize / 8] >> (bit % 8) & 1 == 1)
            {
                if self.poll_descriptor(call, descriptor, &mut keys).ok_or(Errno::EBADF)? & wanted
                    != 0
                {
                    result[descriptor as usize / 8] |= 1 << (descriptor % 8);
                    ready += 1;
                }
            }
            results.push((address, result));
        }
        if ready == 0 {
            self.block_or_time_out(call, &keys)?;
        }
        results.iter().try_for_each(|(address, result)| call.memory.write(*address, result))?;
        Ok(ready)
    }
}

/// Adds the events that mean the same as `EPOLLIN` and `EPOLLOUT`.
pub(super) fn with_synonyms(events: i32) -> i32 {
    let synonym = |event, other| if events & event != 0 { other } else { 0 };
    events | synonym(EPOLLIN, libc::EPOLLRDNORM) | synonym(EPOLLOUT, libc::EPOLLWRNORM)
}
