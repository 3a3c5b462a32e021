//! Futexes: threads wait for a word of memory to change.

use nix::errno::Errno;
use nix::libc;

use super::Kernel;
use super::process::{ProcessId, ThreadId};
use super::scheduler::{OnSignal, WaitKey};
use super::syscall_result::{Answer, Call, fail, has, require, unsupported};
use super::time::{ClockKind, read_timespec};

/// A waiter's `done` value once it is woken. Until then the value is its bit set, which is never
/// empty.
const WOKEN: u64 = 0;
const ANY_BITS: u64 = u32::MAX as u64;
const PAGE_BYTES: u64 = 4096;

impl Kernel {
    pub(super) fn futex(&mut self, call: Call, arguments: [u64; 6]) -> Answer {
        let [address, operation, value, timeout, other, last] = arguments;
        let (value, last) = (value as u32, last as u32);
        let is_shared = !has(operation, libc::FUTEX_PRIVATE_FLAG);
        let wake = |kernel: &mut Kernel, address, limit, bits| {
            kernel.wake_futex(call.process, address, limit, bits, is_shared)
        };
        match operation as i32 & libc::FUTEX_CMD_MASK {
            libc::FUTEX_WAIT => {
                if !call.is_retry {
                    self.set_timeout(call, read_timespec(call.memory, timeout)?);
                }
                self.wait_for_futex(call, address, value, ANY_BITS)
            }
            libc::FUTEX_WAIT_BITSET => {
                require(last != 0, Errno::EINVAL)?;
                if !call.is_retry {
                    let is_real = has(operation, libc::FUTEX_CLOCK_REALTIME);
                    let clock = if is_real { ClockKind::RealTime } else { ClockKind::Monotonic };
                    let deadline = read_timespec(call.memory, timeout)?.map(|time| clock.at(time));
                    self.progress(call).deadline = deadline;
                }
                self.wait_for_futex(call, address, value, last.into())
            }
            libc::FUTEX_WAKE => Ok(wake(self, address, value, ANY_BITS)),
            libc::FUTEX_WAKE_BITSET => Ok(wake(self, address, value, last.into())),
            libc::FUTEX_CMP_REQUEUE if call.memory.read_u32(address)? != last => {
                fail(Errno::EAGAIN)
            }
            // Waiters must expect to be woken without cause, so those that should move are woken
            // too.
            libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => {
                Ok(wake(self, address, value.saturating_add(timeout as u32), ANY_BITS))
            }
            libc::FUTEX_WAKE_OP => {
                let old = call.memory.read_u32(other)?;
                call.memory.write_u32(other, changed_word(old, last))?;
                Ok(wake(self, address, value, ANY_BITS)
                    + wake(self, other, timeout as u32, ANY_BITS))
            }
            // The C library asks in this way whether there are locks that inherit priorities.
            libc::FUTEX_UNLOCK_PI => fail(Errno::ENOSYS),
            _ => unsupported("a futex that inherits priorities"),
        }
    }

    fn wait_for_futex(&mut self, call: Call, address: u64, value: u32, bits: u64) -> Answer {
        if call.is_retry && self.progress(call).done == WOKEN {
            return Ok(0);
        }
        require(call.memory.read_u32(address)? == value, Errno::EAGAIN)?;
        if self.is_timed_out(call) {
            return fail(Errno::ETIMEDOUT);
        }
        let progress = self.progress(call);
        progress.done = bits;
        let on_signal =
            if progress.deadline.is_some() { OnSignal::Fail } else { OnSignal::Restart };
        let key = WaitKey::Futex(self.processes[call.process].address_space, address);
        self.block(call, &[key], on_signal)
    }

    /// Wakes up to `limit` threads that wait with one of the bits, and returns their number.
    pub(super) fn wake_futex(
        &mut self,
        process: ProcessId,
        address: u64,
        limit: u32,
        bits: u64,
        is_shared: bool,
    ) -> u64 {
        let (space, node) = (self.processes[process].address_space, self.processes[process].node);
        let mut waiters = self.scheduler.waiters(WaitKey::Futex(space, address));
        let note =
            |thread: &ThreadId| self.threads[*thread].call.as_ref().map_or(0, |call| call.done);
        waiters.retain(|thread| note(thread) & bits != 0);
        waiters.truncate(limit.max(1) as usize);
        for thread in &waiters {
            self.threads[*thread].call.as_mut().expect("it waits in a call").done = WOKEN;
            self.wake(*thread);
        }
        if is_shared {
            // Other processes may have the page at another address. Wake every waiter that could be
            // waiting for this word.
            let could_mean_it = |key: &WaitKey| match *key {
                WaitKey::Futex(other, at) => {
                    other != space && at % PAGE_BYTES == address % PAGE_BYTES
                }
                _ => false,
            };
            let others = self
                .threads
                .ids(|thread| thread.node == node && thread.wait.keys.iter().any(could_mean_it));
            others.into_iter().for_each(|thread| self.wake(thread));
        }
        waiters.len() as u64
    }
}

/// The word after the change that `FUTEX_WAKE_OP` encodes in its last argument.
fn changed_word(old: u32, encoded: u32) -> u32 {
    let argument = (encoded as i32) << 8 >> 20;
    let argument = if encoded >> 31 == 1 { 1 << (argument & 31) } else { argument as u32 };
    match (encoded >> 28 & 7) as i32 {
        libc::FUTEX_OP_SET => argument,
        libc::FUTEX_OP_ADD => old.wrapping_add(argument),
        libc::FUTEX_OP_OR => old | argument,
        libc::FUTEX_OP_ANDN => old & !argument,
        _ => old ^ argument,
    }
}
