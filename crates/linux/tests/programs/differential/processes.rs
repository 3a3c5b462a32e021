//! Processes, their groups and priorities, and what they can learn about the machine.

use nix::libc::*;

use super::description::{
    Area, Choice, call, choices, fields, flags, halves, one_of, output, words,
};
use super::program::{LAST_CHILD, OWN_ID, Variable};

/// It is never set.
const NOBODY: Variable = Variable(2);

fn process() -> Choice {
    one_of(choices![0, OWN_ID, LAST_CHILD, NOBODY])
}

pub(super) fn area() -> Area {
    let word = |value: Choice| words(vec![value], &[]);
    let unchecked = |len| fields(len, &[]);
    let options = || flags(WNOHANG, &[WEXITED, WEXITED, WNOWAIT, WSTOPPED, WCONTINUED, 0x100]);
    Area {
        // The tests may run at any priority, and anybody may take the lowest.
        first: vec![call!(setpriority: PRIO_PROCESS, 0, 19)],
        then: vec![
            call!(wait4: one_of(choices![-1, 0, LAST_CHILD, OWN_ID]), output(4), options(), unchecked(144)).varies().times(3),
            call!(waitid: [P_ALL, P_PID, P_PGID, 9], process(), fields(128, &[0..12, 24..28]), options(), 0).varies().times(3),
            call!(clone: CLONE_THREAD | CLONE_FILES),
            // Only newer kernels report a hang-up once the child is reaped, so nothing polls then.
            call!(pidfd_open: process(), [0, 0, O_NONBLOCK, 1])
                .and(call!(poll: words(choices![halves(3, i32::from(POLLIN))], std::slice::from_ref(&(4..8))), 1, 0))
                .and(call!(fcntl: 3, [F_GETFD, F_GETFL]))
                .and(call!(waitid: P_PIDFD, [3, 3, 3, 1, -1], fields(128, &[0..12, 24..28]), flags(WEXITED, &[WNOHANG, WNOWAIT]), 0))
                .and(call!(pidfd_send_signal: [3, 3, 3, 1], [0, SIGWINCH, 65], 0, [0, 0, 0, 64]))
                .and(call!(close: 3))
                .times(3),
            call!(open: ["/proc/self", "/proc"], O_DIRECTORY)
                .and(call!(pidfd_send_signal: 3, [0, 65], 0, 0))
                .and(call!(close: 3)),
            call!(capget: words(choices![halves([0x2008_0522, 0x1998_0330, 7], [0, -1, 0x3fff_f000])], std::slice::from_ref(&(0..8))), one_of(choices![fields(24, &[0..8, 12..20]), 0])),
            call!(execve: ["missing", ""], 0, 0),
            call!(setpgid: process(), one_of(choices![process(), -1])).times(3),
            call!(setsid).varies(),
            call!(getpgid: process()).varies(),
            call!(getsid: process()).varies(),
            call!(getpgrp).varies().and(call!(getppid).varies()).and(call!(gettid).varies()),
            call!(kill: one_of(choices![OWN_ID, LAST_CHILD, NOBODY]), 0),
            call!(set_tid_address: 0).varies(),
            call!(prctl: PR_SET_PDEATHSIG, [0, SIGWINCH, 65]).and(call!(prctl: PR_GET_PDEATHSIG, output(4))),
            call!(prctl: PR_SET_NAME, "name").and(call!(prctl: [PR_GET_NAME, 999], output(16))),
            call!(getpriority: [PRIO_PROCESS, 7], process()),
            call!(setpriority: [PRIO_PROCESS, 7], process(), [19, 99]),
            call!(sched_getaffinity: process(), [1024, 1020, 0], unchecked(1024)).varies(),
            call!(sched_setaffinity: process(), 8, word(0.into())),
            call!(sched_setscheduler: one_of(choices![0, NOBODY, -1]), [SCHED_OTHER, -1, 99], word([0, 0, 5].into())),
            call!(sched_setparam: one_of(choices![0, NOBODY, -1]), word([0, 5].into())),
            call!(sched_getscheduler: one_of(choices![process(), -1])),
            call!(sched_getparam: process(), output(4)),
            call!(sched_rr_get_interval: process(), unchecked(16)),
            call!(sched_get_priority_min: [SCHED_OTHER, SCHED_FIFO, 99]).and(call!(sched_get_priority_max: SCHED_RR)),
            call!(sched_yield).and(call!(getcpu: unchecked(4), 0)),
            call!(prlimit64: one_of(choices![0, OWN_ID, NOBODY]), [RLIMIT_CORE, 99], words(choices![0, 0], &[]), 0),
            call!(setrlimit: RLIMIT_CORE, words(choices![0, 0], &[])).and(call!(getrlimit: RLIMIT_CORE, output(16))),
            call!(getrusage: -2..3, one_of(choices![unchecked(144), 0])),
            call!(times: one_of(choices![unchecked(32), 0, 8])).varies(),
            call!(uname: one_of(choices![fields(390, &[0..6, 260..267]), 0])),
            call!(sysinfo: one_of(choices![unchecked(112), 0])),
            call!(getrandom: unchecked(64), 0..65, 0..9),
        ],
    }
}
