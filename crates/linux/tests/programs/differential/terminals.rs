//! Pseudo-terminals. Each sequence begins a session, so `/dev/tty` is never the user's terminal.
//!
//! Linux passes bytes to the other side a moment after the write. A `read` or `poll` that finds nothing
//! waits for that, so each write is followed by those. Signals are blocked and fetched afterwards.

use nix::libc::*;

use super::description::{
    Area, Choice, Description, call, choices, fd, fields, flags, halves, input, one_of, output,
    some, words,
};
use super::program::{LAST_CHILD, OWN_ID};

const MASTER: i32 = 3;
const SLAVE: i32 = 4;
/// Each has four bytes, and only its last can end a line.
const KEYS: [&str; 22] = [
    "ab c",
    "a_1 ",
    "x\ty\t",
    "a€",
    "\x01\0\x08z",
    "abc\n",
    "abc\r",
    "abc\x04",
    "a\x15\x15\x04",
    "abc;",
    "ab\x7f\x7f",
    "\x7f\x7f\x7f\x7f",
    "a\t\x7fb",
    "aä\x7f",
    "a \x17b",
    "\x17\x17ab",
    "a\x15bc",
    "a\x16\x7fb",
    "a\x16\x03b",
    "ab\x12c",
    "a\x03bc",
    "\x1ca\x1ab",
];

fn word(value: impl Into<Choice>) -> Choice {
    words(vec![value.into()], &[])
}

fn begin(flags: i32) -> Vec<Description> {
    vec![
        call!(setsid).varies(),
        call!(rt_sigprocmask: SIG_BLOCK, signals(), 0, 8),
        call!(open: "/dev/ptmx", O_RDWR | flags),
        call!(ioctl: MASTER, TIOCSPTLCK, word(0)),
        call!(ioctl: MASTER, TIOCGPTPEER, O_RDWR | flags),
    ]
}

fn signals() -> Choice {
    let all = [SIGHUP, SIGINT, SIGQUIT, SIGCONT, SIGTSTP, SIGTTIN, SIGTTOU, SIGWINCH];
    word(all.iter().map(|signal| 1_i64 << (signal - 1)).sum::<i64>())
}

fn next_signal() -> Description {
    call!(rt_sigtimedwait: signals(), fields(128, &[0..4, 8..12]), words(choices![0, 0], &[]), 8)
}

fn poll_of(fd: impl Into<Choice>) -> Description {
    let entry = halves(fd, i32::from(POLLIN | POLLOUT));
    call!(poll: words(vec![entry], std::slice::from_ref(&(4..8))), 1, 0)
}

fn some_of(always: u32, others: &[u32]) -> Choice {
    flags(always as i32, &Vec::from_iter(others.iter().map(|it| *it as i32)))
}

/// A `termios2` with the usual special characters, `;` as `VEOL`, and one of these `VTIME` and `VMIN`.
fn termios(local: Choice, times_and_minimums: &[[u8; 2]]) -> Choice {
    let input =
        one_of(choices![some_of(ICRNL | IUTF8, &[IXON, IGNCR]), some_of(0, &[INLCR, IXON])]);
    let output =
        one_of(choices![OPOST | ONLCR, ONLCR, some_of(OPOST, &[OCRNL, ONOCR, ONLRET, XTABS])]);
    let control = [B38400 | CS8, B9600 | CS7 | PARENB, B115200 | B300 << IBSHIFT];
    let first = |&[time, minimum]: &[u8; 2]| {
        u64::from_le_bytes([0, 3, 28, 127, 21, 4, time, minimum]).into()
    };
    let first = one_of(times_and_minimums.iter().map(first).collect());
    let second = u64::from_le_bytes([0, 17, 19, 26, b';', 18, 15, 23]);
    words(choices![halves(input, output), halves(control, local), first, second, 22, 0], &[])
}

/// Reads all that the slave has, and the first bytes that the master has. Those may arrive in parts.
fn drain() -> Description {
    let of_slave = poll_of(SLAVE)
        .and(call!(ioctl: SLAVE, FIONREAD, output(4)))
        .and(call!(read: SLAVE, output(8), [1, 3, 8]))
        .and(call!(read: SLAVE, output(256), 256))
        .and(call!(read: SLAVE, output(1), 1));
    let bytes = (0..14).map(|_| call!(read: MASTER, output(1), 1));
    bytes
        .fold(of_slave, Description::and)
        .and(call!(ioctl: MASTER, TCFLSH, TCIFLUSH))
        .and(next_signal())
}

pub(super) fn line_discipline() -> Area {
    let usual = ISIG | ICANON | ECHO | ECHOE | ECHOK | ECHOKE | ECHOCTL | IEXTEN;
    let changes =
        [0, ISIG, ICANON, ECHO, ECHO | ECHONL, ECHOE, ECHOK, ECHOKE, ECHOCTL, IEXTEN, NOFLSH];
    let local = || {
        one_of(choices![
            changes.map(|it| usual ^ it),
            changes.map(|it| usual ^ it),
            some_of(0, &changes)
        ])
    };
    let set = || {
        let settings = termios(local(), &[[0, 1], [0, 1], [0, 0], [1, 0], [0, 6], [1, 6]]);
        call!(ioctl: [MASTER, SLAVE], [TCSETS, TCSETSW, TCSETSF, TCSETS2], settings)
    };
    let stopped = call!(write: MASTER, "\x13a", 2).and(drain()).and(call!(write: SLAVE, "b", 1));
    let steps = [
        call!(write: MASTER, KEYS, 4).times(14),
        call!(write: SLAVE, ["a\nb\t", "\r\ra\r", "ä\x08\t", "$ > "], 4).times(3),
        set().times(3),
        set().and(set()),
        stopped.and(call!(write: MASTER, "\x11", 1)),
        call!(ioctl: SLAVE, TCFLSH, 0..4),
        call!(ioctl: SLAVE, TCXONC, [TCIOFF, TCION, 4]),
    ];
    let get = call!(ioctl: [MASTER, SLAVE], [TCGETS, TCGETS2], output(48));
    Area {
        first: begin(O_NONBLOCK),
        then: steps.map(|it| it.and(drain())).into_iter().chain([get]).collect(),
    }
}

/// Opening, closing, and controlling terminals. No bytes move.
pub(super) fn sessions() -> Area {
    let file = || one_of(choices![MASTER, SLAVE, fd()]);
    let access = || [O_RDWR, O_RDWR | O_NOCTTY, O_WRONLY, O_RDONLY].map(|it| it | O_NONBLOCK);
    let id = || one_of(choices![OWN_ID, LAST_CHILD, -1]);
    Area {
        first: begin(O_NONBLOCK | O_NOCTTY),
        then: vec![
            call!(open: ["/dev/ptmx", "/dev/tty", "/dev/tty", "/proc/self/fd/4"], access())
                .times(4),
            call!(ioctl: file(), TIOCSPTLCK, word(0)),
            call!(ioctl: file(), TIOCGPTPEER, access()).times(3),
            call!(close: fd()).times(3),
            call!(ioctl: file(), [TIOCSCTTY, TIOCSCTTY, TIOCNOTTY], [0, 1]).times(4),
            call!(ioctl: file(), [TIOCGPGRP, TIOCGSID, TIOCGPTN], fields(4, &[])).times(3),
            call!(ioctl: file(), TIOCSPGRP, word(id())).times(2),
            call!(ioctl: file(), TIOCSWINSZ, word([0, 0x50_0018])).times(2),
            call!(ioctl: file(), [TIOCGWINSZ, TIOCGPTLCK, TIOCGETD, TIOCOUTQ, TIOCMGET], output(8))
                .times(2),
            call!(ioctl: file(), TIOCSIG, [SIGINT, SIGTSTP, SIGWINCH]),
            call!(ioctl: file(), [TIOCEXCL, TIOCNXCL, TCSBRK], 1),
            call!(ioctl: file(), TCXONC, [TCOOFF, TCOON]),
            call!(read: file(), output(1), 1).times(2),
            call!(write: file(), input(1), 0),
            call!(lseek: file(), 0, SEEK_CUR).and(call!(fsync: file())),
            poll_of(file()).times(3),
            call!(setsid).varies(),
            call!(setpgid: 0, 0),
            next_signal().times(5),
        ],
    }
}

/// A thread waits for one side while another acts on the other.
pub(super) fn waiting() -> Area {
    let [session, mask, pair @ ..] = &begin(O_NOCTTY)[..] else { unreachable!() };
    let open = || pair.iter().cloned().fold(call!(close_range: 3, 9, 0), Description::and);
    let watch = |side: i32| {
        call!(epoll_create1: 0)
            .and(call!(epoll_ctl: 5, EPOLL_CTL_ADD, side, words(choices![EPOLLIN | EPOLLET, 0], &[])))
            .and(call!(epoll_wait: 5, fields(12, &[]), 1, -1).waits())
    };
    let harmless =
        || some(vec![call!(ioctl: MASTER, TIOCSWINSZ, word(1)), call!(ioctl: SLAVE, TCSBRK, 1)]);
    let steps = [
        call!(read: MASTER, output(1), 1).waits().and(harmless()).and(call!(close: [SLAVE, 9])),
        call!(read: SLAVE, output(1), 1).waits().and(call!(close: [MASTER, 9])),
        watch(MASTER).and(call!(close: [SLAVE, 9])),
        watch(SLAVE).and(call!(close: [MASTER, 9])),
        call!(ioctl: SLAVE, TCXONC, TCOOFF)
            .and(call!(write: SLAVE, "a", 1).waits())
            .and(call!(ioctl: SLAVE, TCXONC, [TCOON, TCOOFF])),
    ];
    // Each step takes some milliseconds on Linux, so most are only polls.
    let steps = steps.map(|step| open().and(step)).into_iter().chain([poll_of(SLAVE).times(25)]);
    Area { first: vec![session.clone(), mask.clone()], then: steps.collect() }
}
