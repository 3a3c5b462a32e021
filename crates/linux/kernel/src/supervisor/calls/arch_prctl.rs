//! The options of `arch_prctl` that tell of the processor, as Linux 6.1 answers them for the
//! simulated one. The filter lets those for `fs` and `gs` pass, and all unless the host is hidden.

use nix::errno::Errno;

use crate::supervisor::answer::{Answer, fail};
use crate::supervisor::arguments::Ptr;
use crate::supervisor::call::Call;
use crate::supervisor::xsave_area::{X87_AND_SSE, components};

const ARCH_GET_CPUID: i32 = 0x1011;
const ARCH_SET_CPUID: i32 = 0x1012;
const ARCH_GET_XCOMP_SUPP: i32 = 0x1021;
const ARCH_GET_XCOMP_PERM: i32 = 0x1022;
const ARCH_REQ_XCOMP_PERM: i32 = 0x1023;
const ARCH_GET_XCOMP_GUEST_PERM: i32 = 0x1024;
const ARCH_REQ_XCOMP_GUEST_PERM: i32 = 0x1025;
/// The number of components that Linux 6.1 knows.
const XFEATURE_MAX: u64 = 19;

pub(super) fn arch_prctl(call: &mut Call<'_>, option: i32, argument: u64) -> Answer {
    match option {
        ARCH_GET_CPUID => Ok(1),
        ARCH_SET_CPUID => fail(Errno::ENODEV),
        ARCH_GET_XCOMP_SUPP | ARCH_GET_XCOMP_PERM | ARCH_GET_XCOMP_GUEST_PERM => {
            let components = components(&call.kernel.world.config).unwrap_or(X87_AND_SSE);
            call.store(Ptr::at(argument), components)
        }
        ARCH_REQ_XCOMP_PERM | ARCH_REQ_XCOMP_GUEST_PERM if argument < XFEATURE_MAX => {
            fail(Errno::EOPNOTSUPP)
        }
        _ => fail(Errno::EINVAL),
    }
}
