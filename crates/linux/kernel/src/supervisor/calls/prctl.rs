//! The options of `prctl`.

use nix::errno::Errno;
use nix::libc;

use crate::kernel::capabilities::{Capabilities, KEEP_CAPS, numbered};
use crate::kernel::signals::MAX_SIGNAL;
use crate::supervisor::answer::{Answer, NoResult, done, fail, require, unsupported};
use crate::supervisor::arguments::Ptr;
use crate::supervisor::call::Call;

pub(super) fn prctl(call: &mut Call<'_>, option: i32, arguments: [u64; 4]) -> Answer {
    let [argument, ..] = arguments;
    match option {
        libc::PR_SET_PDEATHSIG => {
            require(argument <= MAX_SIGNAL as u64, Errno::EINVAL)?;
            call.caller().parent_death_signal = argument as i32;
            Ok(0)
        }
        libc::PR_GET_PDEATHSIG => {
            call.store(Ptr::at(argument), call.kernel.processes[call.process].parent_death_signal)
        }
        libc::PR_SET_NAME | libc::PR_GET_NAME | libc::PR_GET_DUMPABLE => Err(NoResult::Passed),
        // These would hide the process from the tracer, or concern only Linux's own scheduler and
        // accounts.
        libc::PR_SET_DUMPABLE
        | libc::PR_SET_PTRACER
        | libc::PR_SET_TIMERSLACK
        | libc::PR_SET_THP_DISABLE
        | libc::PR_GET_THP_DISABLE
        | libc::PR_SET_VMA => Ok(0),
        libc::PR_SET_SECCOMP => unsupported("a seccomp filter of its own", Errno::EINVAL),
        libc::PR_SET_CHILD_SUBREAPER => {
            call.caller().is_subreaper = argument != 0;
            Ok(0)
        }
        libc::PR_GET_CHILD_SUBREAPER => {
            let is_subreaper = call.caller().is_subreaper;
            call.store(Ptr::at(argument), i32::from(is_subreaper))
        }
        _ => privileges(&mut call.caller().credentials.capabilities, option, arguments),
    }
}

fn privileges(own: &mut Capabilities, option: i32, arguments: [u64; 4]) -> Answer {
    match (option, arguments) {
        (libc::PR_CAPBSET_READ, [number, ..]) => Ok((own.bounding & numbered(number)? != 0).into()),
        (libc::PR_CAPBSET_DROP, [number, ..]) => done(own.drop_bounding(number)),
        (libc::PR_GET_KEEPCAPS, _) => Ok((own.secure_bits & KEEP_CAPS != 0).into()),
        (libc::PR_SET_KEEPCAPS, [keeps @ (0 | 1), ..]) => done(own.set_keep_caps(keeps == 1)),
        (libc::PR_GET_SECUREBITS, _) => Ok(own.secure_bits),
        (libc::PR_SET_SECUREBITS, [bits, ..]) => done(own.set_secure_bits(bits)),
        (libc::PR_GET_NO_NEW_PRIVS, [0, 0, 0, 0]) => Ok(own.has_no_new_privileges.into()),
        (libc::PR_SET_NO_NEW_PRIVS, [1, 0, 0, 0]) => {
            own.has_no_new_privileges = true;
            Ok(0)
        }
        (libc::PR_CAP_AMBIENT, [command, number, 0, 0]) => ambient(own, command as i32, number),
        _ => fail(Errno::EINVAL),
    }
}

fn ambient(own: &mut Capabilities, command: i32, number: u64) -> Answer {
    let capability = numbered(number)?;
    match command {
        libc::PR_CAP_AMBIENT_IS_SET => return Ok((own.ambient & capability != 0).into()),
        libc::PR_CAP_AMBIENT_RAISE => own.raise_ambient(capability)?,
        libc::PR_CAP_AMBIENT_LOWER => own.ambient &= !capability,
        libc::PR_CAP_AMBIENT_CLEAR_ALL if number == 0 => own.ambient = 0,
        _ => return fail(Errno::EINVAL),
    }
    Ok(0)
}
