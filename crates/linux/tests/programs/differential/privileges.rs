//! How root gives up its ids and capabilities, and what it may do afterwards.
//!
//! Only the first nine capabilities are used, which root has in any usual container too.

use nix::libc::*;

use super::description::{Area, Choice, Description, call, choices, fields, halves, output, words};
use super::program::Variable;

const OLD_ID: Variable = Variable(2);

fn header() -> Choice {
    words(choices![0x2008_0522], &[])
}

/// Shows what a call has done to the ids and the capabilities.
fn with_effect(call: Description) -> Description {
    call.and(call!(capget: header(), output(24)))
        .and(call!(getresuid: output(4), output(4), output(4)))
}

pub(super) fn area() -> Area {
    /// Docker leaves out `DAC_READ_SEARCH`.
    const ALL: i32 = 0x1fb;
    let id = || Choice::from([0, 0, 65_533, 65_534, -1]);
    let set = || Choice::from([ALL, ALL, ALL, 0x1f8, 0x1c1, 0xfb, 0x12, 0]);
    let capability = || Choice::from([0, 1, 7, 8, 99]);
    Area {
        first: vec![
            call!(chmod: ".", 0o777),
            call!(creat: "file", 0o600),
            call!(capset: header(), words(choices![halves(ALL, ALL), 0, 0], &[])),
        ],
        then: vec![
            with_effect(call!(setuid: id())),
            with_effect(call!(setreuid: id(), id())),
            with_effect(call!(setresuid: id(), id(), id())).times(2),
            // When another call resets this id, Linux leaves the capabilities for files as they are.
            // The simulator lets them follow, as the rights of stored runs did.
            with_effect(call!(setfsuid: id()).saves(OLD_ID)).and(call!(setfsuid: OLD_ID)),
            with_effect(
                call!(capset: header(), words(choices![halves(set(), set()), set(), 0], &[])),
            )
            .times(3),
            call!(setgid: id()).and(call!(setgroups: 0, 0)),
            call!(prctl: [PR_CAPBSET_DROP, PR_CAPBSET_READ], capability()).times(2),
            call!(prctl: [PR_SET_KEEPCAPS, PR_GET_KEEPCAPS], [0, 1, 1, 2]).times(2),
            call!(prctl: PR_SET_SECUREBITS, 0..256).and(call!(prctl: PR_GET_SECUREBITS)),
            call!(prctl: PR_CAP_AMBIENT, 0..6, capability(), 0, 0).times(4),
            call!(prctl: PR_SET_CHILD_SUBREAPER, 0..3)
                .and(call!(prctl: PR_GET_CHILD_SUBREAPER, output(4))),
            call!(chroot: ["/", "file", "missing"]),
            call!(chown: "file", id(), id())
                .and(call!(stat: "file", fields(144, &[24..28, 28..36])))
                .times(2),
            // Versions of Linux differ in when a file that its group cannot execute loses S_ISGID.
            call!(chmod: "file", [0o600, 0o2670, 0o4]),
            call!(access: "file", [R_OK, W_OK]).and(call!(open: "file", O_RDWR)),
        ],
    }
}
