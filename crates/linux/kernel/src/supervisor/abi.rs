//! The structures that programs and Linux exchange on x86-64.

use bytemuck::{Pod, Zeroable};
use nix::errno::Errno;
use nix::libc;

use crate::kernel::clocks::SECOND;
use crate::kernel::signals::SignalInfo;

/// A `timespec` or a `timeval`: seconds, and a fraction in units of this many nanoseconds.
#[derive(Clone, Copy, Debug, Default, Pod, Zeroable)]
#[repr(transparent)]
pub(super) struct Time<const UNIT: u64>(pub(super) [u64; 2]);

pub(super) type Timespec = Time<1>;
pub(super) type Timeval = Time<1000>;

impl<const UNIT: u64> Time<UNIT> {
    pub(super) fn of(nanoseconds: u64) -> Self {
        Time([nanoseconds / SECOND, nanoseconds % SECOND / UNIT])
    }

    /// `select` takes any number of microseconds.
    pub(super) fn carried(self) -> Self {
        let [seconds, fraction] = self.0;
        let per_second = SECOND / UNIT;
        match UNIT > 1 && fraction as i64 >= 0 {
            true => Time([seconds.wrapping_add(fraction / per_second), fraction % per_second]),
            false => self,
        }
    }

    pub(super) fn nanoseconds(self) -> Result<u64, Errno> {
        let [seconds, fraction] = self.0;
        match (seconds as i64) >= 0 && fraction < SECOND / UNIT {
            true => Ok(seconds.saturating_mul(SECOND).saturating_add(fraction * UNIT)),
            false => Err(Errno::EINVAL),
        }
    }
}

/// `siginfo_t`.
#[derive(Clone, Copy, Debug, Default, Pod, Zeroable)]
#[repr(C)]
pub(super) struct Siginfo {
    pub(super) signal: i32,
    errno: i32,
    pub(super) code: i32,
    padding: u32,
    sender: u32,
    /// A timer has its overruns here.
    user: u32,
    pub(super) value: u64,
    rest: [u64; 12],
}

impl Siginfo {
    /// `own_user` is the real one of the recipient.
    pub(super) fn new(
        SignalInfo { signal, code, sender, user, value, overruns, .. }: SignalInfo,
        own_user: u32,
    ) -> Siginfo {
        let user = match code {
            libc::SI_TIMER => overruns,
            libc::SI_KERNEL => 0,
            _ => user.unwrap_or(own_user),
        };
        Siginfo { signal, code, sender, user, value, ..Siginfo::default() }
    }
}

/// `rusage`.
#[derive(Clone, Copy, Debug, Default, Pod, Zeroable)]
#[repr(C)]
pub(super) struct Usage {
    pub(super) user_time: Timeval,
    pub(super) rest: [u64; 16],
}
