//! Named pipes. No call waits, since each end is opened without blocking.

use nix::libc::*;

use super::description::{Area, call, choices, fd, fields, flags, halves, input, output, words};

pub(super) fn area() -> Area {
    let name = || ["p", "p", "p", "q"];
    let entry = || halves(fd(), i32::from(POLLIN | POLLOUT));
    Area {
        first: vec![
            call!(rt_sigaction: SIGPIPE, words(choices![1, 0, 0, 0], &[]), 0, 8),
            call!(mknod: "p", S_IFIFO | 0o644, 0),
        ],
        then: vec![
            call!(mknodat: AT_FDCWD, name(), [S_IFIFO | 0o666, S_IFIFO | 0o400], 0),
            call!(open: name(), flags(O_NONBLOCK, &[O_WRONLY, O_WRONLY, O_RDWR, O_CREAT]), 0o644)
                .times(8),
            call!(open: name(), [O_PATH, O_RDWR | O_NONBLOCK | O_TRUNC, O_DIRECTORY]),
            call!(close: fd()).times(6),
            call!(write: fd(), input(5000), [1, 20, 5000]).times(4),
            call!(read: fd(), output(16), 16).times(4),
            call!(poll: words(choices![entry(), entry()], &[4..8, 12..16]), 2, 0).times(4),
            call!(fstat: fd(), fields(144, &[16..28, 48..56])),
            call!(fchmod: fd(), [0o600, 0o200]),
            call!(lseek: fd(), 0, SEEK_CUR),
            call!(fsync: fd()),
            call!(ioctl: fd(), FIONREAD, output(4)),
            call!(link: "p", "q"),
            call!(rename: name(), name()),
            call!(unlink: name()),
        ],
    }
}
