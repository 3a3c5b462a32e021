//! The call `futex`.

use nix::errno::Errno;
use nix::libc;

use crate::kernel::clocks::{ClockKind, Deadline};
use crate::kernel::futexes::{ANY_BITS, changed_word};
use crate::kernel::scheduler::WaitKey;
use crate::supervisor::abi::Timespec;
use crate::supervisor::answer::{Answer, OnSignal, block, fail, require, unsupported};
use crate::supervisor::arguments::{Ptr, Variant};
use crate::supervisor::call::Call;

pub(super) fn futex(
    call: &mut Call<'_>,
    word: Ptr<u32>,
    operation: i32,
    value: u32,
    timeout_or_count: Variant,
    other: Ptr<u32>,
    last: u32,
) -> Answer {
    let (timeout, count): (Option<Ptr<Timespec>>, u32) =
        (timeout_or_count.get(), timeout_or_count.get());
    let is_shared = operation & libc::FUTEX_PRIVATE_FLAG == 0;
    let wake = |call: &mut Call<'_>, word: Ptr<u32>, limit, bits| {
        call.kernel.wake_futex(call.process, word.address, (limit, bits), is_shared)
    };
    match operation & libc::FUTEX_CMD_MASK {
        libc::FUTEX_WAIT => {
            if !call.is_retry {
                call.set_timeout(call.load_time(timeout)?);
            }
            wait(call, word, value, ANY_BITS)
        }
        libc::FUTEX_WAIT_BITSET => {
            require(last != 0, Errno::EINVAL)?;
            if !call.is_retry {
                let is_real = operation & libc::FUTEX_CLOCK_REALTIME != 0;
                let clock = if is_real { ClockKind::RealTime } else { ClockKind::Monotonic };
                call.progress().deadline =
                    call.load_time(timeout)?.map(|it| Deadline::Local(clock, it));
            }
            wait(call, word, value, last)
        }
        libc::FUTEX_WAKE => Ok(wake(call, word, value, ANY_BITS)),
        libc::FUTEX_WAKE_BITSET => Ok(wake(call, word, value, last)),
        libc::FUTEX_CMP_REQUEUE if call.load(word)? != last => fail(Errno::EAGAIN),
        // Waiters must expect to be woken without cause, so those that should move are woken too.
        libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => {
            Ok(wake(call, word, value.saturating_add(count), ANY_BITS))
        }
        libc::FUTEX_WAKE_OP => {
            call.store(other, changed_word(call.load(other)?, last))?;
            Ok(wake(call, word, value, ANY_BITS) + wake(call, other, count, ANY_BITS))
        }
        // The C library asks in this way whether there are locks that inherit priorities.
        libc::FUTEX_UNLOCK_PI => fail(Errno::ENOSYS),
        _ => unsupported("a futex that inherits priorities"),
    }
}

fn wait(call: &mut Call<'_>, word: Ptr<u32>, value: u32, bits: u32) -> Answer {
    if call.is_retry && call.kernel.futexes.is_woken(call.thread) {
        return Ok(0);
    }
    require(call.load(word)? == value, Errno::EAGAIN)?;
    require(!call.is_timed_out(), Errno::ETIMEDOUT)?;
    call.kernel.futexes.wait(call.thread, bits);
    let on_signal =
        if call.progress().deadline.is_some() { OnSignal::Fail } else { OnSignal::Restart };
    block([WaitKey::Futex(call.caller().address_space, word.address)], on_signal)
}
