//! The calls of futexes.

use nix::errno::Errno;
use nix::libc;

use crate::kernel::call_progress::WaitKind;
use crate::kernel::clocks::{ClockKind, Deadline};
use crate::kernel::futexes::{ANY_BITS, changed_word};
use crate::kernel::scheduler::WaitKey;
use crate::supervisor::abi::Timespec;
use crate::supervisor::answer::{Answer, OnSignal, block, fail, require, unsupported};
use crate::supervisor::arguments::{Ptr, Variant};
use crate::supervisor::call::Call;
use crate::supervisor::futex_words::shared_key;

const FIRST_UNKNOWN_COMMAND: i32 = 14;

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
    let key_of = |call: &mut Call<'_>, word: Ptr<u32>| {
        require(word.address.is_multiple_of(4), Errno::EINVAL)?;
        let private = WaitKey::Futex(call.caller().address_space, word.address);
        if operation & libc::FUTEX_PRIVATE_FLAG != 0 {
            return Ok(private);
        }
        Answer::Ok(shared_key(&call.tracees[call.thread].tracee, word.address)?.unwrap_or(private))
    };
    let wake = |call: &mut Call<'_>, word: Ptr<u32>, limit, bits| {
        let key = key_of(call, word)?;
        Answer::Ok(call.kernel.wake_futex(key, limit, bits))
    };
    match operation & libc::FUTEX_CMD_MASK {
        libc::FUTEX_WAIT => {
            if !call.is_retry {
                call.set_timeout(call.load_time(timeout)?);
            }
            let key = key_of(call, word)?;
            wait(call, key, word, value, ANY_BITS)
        }
        libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAKE_BITSET if last == 0 => fail(Errno::EINVAL),
        libc::FUTEX_WAIT_BITSET => {
            if !call.is_retry {
                let is_real = operation & libc::FUTEX_CLOCK_REALTIME != 0;
                let clock = if is_real { ClockKind::RealTime } else { ClockKind::Monotonic };
                call.progress().deadline =
                    call.load_time(timeout)?.map(|it| Deadline::Local(clock, it));
            }
            let key = key_of(call, word)?;
            wait(call, key, word, value, last)
        }
        libc::FUTEX_WAKE => wake(call, word, value, ANY_BITS),
        libc::FUTEX_WAKE_BITSET => wake(call, word, value, last),
        // Waiters must expect to be woken without cause, so those that should move are woken too.
        command @ (libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE) => {
            require(value as i32 >= 0 && count as i32 >= 0, Errno::EINVAL)?;
            let (key, _) = (key_of(call, word)?, key_of(call, other)?);
            require(command == libc::FUTEX_REQUEUE || call.load(word)? == last, Errno::EAGAIN)?;
            Ok(call.kernel.wake_futex(key, value + count, ANY_BITS))
        }
        libc::FUTEX_WAKE_OP => {
            let keys = [key_of(call, word)?, key_of(call, other)?];
            call.store(other, changed_word(call.load(other)?, last))?;
            Ok(call.kernel.wake_futex(keys[0], value, ANY_BITS)
                + call.kernel.wake_futex(keys[1], count, ANY_BITS))
        }
        // The C library asks in this way whether there are locks that inherit priorities.
        libc::FUTEX_UNLOCK_PI | (FIRST_UNKNOWN_COMMAND..) => fail(Errno::ENOSYS),
        _ => unsupported("a futex that inherits priorities", Errno::ENOSYS),
    }
}

pub(super) fn set_robust_list(call: &mut Call<'_>, head: u64, len: usize) -> Answer {
    require(len == size_of::<[u64; 3]>(), Errno::EINVAL)?;
    call.tracees[call.thread].robust_list = head;
    Ok(0)
}

fn wait(call: &mut Call<'_>, key: WaitKey, word: Ptr<u32>, value: u32, bits: u32) -> Answer {
    let progress = call.progress();
    progress.wait = progress.deadline.map(|_| WaitKind::TimedFutex);
    if call.is_retry && call.kernel.futexes.is_woken(call.thread) {
        return Ok(0);
    }
    require(call.load(word)? == value, Errno::EAGAIN)?;
    require(!call.is_timed_out(), Errno::ETIMEDOUT)?;
    call.kernel.futexes.wait(call.thread, bits);
    let on_signal =
        if call.progress().deadline.is_some() { OnSignal::Fail } else { OnSignal::Restart };
    block([key], on_signal)
}
