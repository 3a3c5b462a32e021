//! Pipes that never block, and the calls that copy between them and files.

use nix::libc::*;

use super::description::{
    Area, Choice, Description, call, choices, fd, fields, flags, halves, input, one_of, output,
    words,
};
use super::program::Argument;

/// Nothing writes the first file, since Linux puts its very pages into a pipe. The second is read
/// through a descriptor of its own.
const SOURCE: i32 = 7;
const TARGET: i32 = 8;
const TARGET_READER: i32 = 9;

pub(super) fn handle(signal: i32, handler: Argument) -> Description {
    const SA_RESTORER: i32 = 0x400_0000;
    let action = words(choices![handler, SA_RESTORER | SA_RESTART, Argument::Restorer, 0], &[]);
    call!(rt_sigaction: signal, action, 0, 8)
}

/// Two `iovec`s.
pub(super) fn parts(buffer: fn(usize) -> Choice) -> Choice {
    words(choices![buffer(4), [1, 4], buffer(12), [0, 3, 12]], &[])
}

/// Asks for all events of a descriptor.
pub(super) fn poll(fd: Choice) -> Description {
    let events = i32::from(POLLIN | POLLOUT | POLLRDHUP | POLLPRI | POLLRDNORM | POLLWRNORM);
    call!(poll: words(vec![halves(fd, events)], std::slice::from_ref(&(6..8))), 1, 0)
}

pub(super) fn area() -> Area {
    let reader = || one_of(choices![[3, 5], [3, 5], [3, 5], fd()]);
    let writer = || one_of(choices![[4, 6], [4, 6], [4, 6], fd()]);
    let offset =
        || one_of(choices![0, 0, words(choices![[0, 5, 90, 200]], std::slice::from_ref(&(0..8)))]);
    let len = || Choice::from([0, 1, 7, 50, 5000, 100_000]);
    let splice_flags =
        || Choice::from([0, 0, SPLICE_F_NONBLOCK, SPLICE_F_MOVE | SPLICE_F_MORE, 16]);
    Area {
        first: vec![
            handle(SIGPIPE, Argument::Handler),
            call!(pipe: output(8)),
            call!(fcntl: 3, F_SETFL, O_NONBLOCK),
            call!(fcntl: 4, F_SETFL, O_NONBLOCK),
            call!(pipe2: output(8), flags(O_NONBLOCK, &[O_CLOEXEC])),
            call!(open: "source", O_CREAT | O_WRONLY, 0o600),
            call!(write: SOURCE, input(100), 100),
            call!(close: SOURCE),
            call!(open: "source", O_RDONLY),
            call!(open: "target", O_CREAT | O_WRONLY, 0o600),
            call!(open: "target", O_RDONLY),
        ],
        then: vec![
            call!(pipe2: one_of(choices![output(8), output(8), 8]), flags(O_NONBLOCK, &[O_DIRECT, O_APPEND])),
            call!(write: writer(), input(20), [0, 1, 20]).times(4),
            call!(write: writer(), input(9000), [2000, 4090, 4096, 4100, 9000]).times(4),
            call!(write: writer(), input(70_000), [60_000, 65_536, 70_000]),
            call!(writev: writer(), parts(input), [0, 2, 2]),
            call!(writev: TARGET, parts(input), 1025),
            call!(pwrite64: writer(), input(4), 4, 0),
            call!(pwritev: writer(), parts(input), 2, 0),
            call!(pwritev2: writer(), parts(input), 2, [-1, -1, 0]),
            call!(read: reader(), output(16), [0, 1, 16]).times(3),
            call!(read: reader(), fields(9000, &[0..8, 4090..4100]), [2000, 4096, 9000]).times(3),
            call!(readv: reader(), parts(output), [0, 2, 2]),
            call!(pread64: reader(), output(4), 4, 0),
            call!(preadv: reader(), parts(output), 2, 0),
            call!(preadv2: reader(), parts(output), 2, [-1, -1, 0]),
            call!(splice: reader(), 0, writer(), 0, len(), splice_flags()).times(3),
            call!(splice: [SOURCE, SOURCE, 3], offset(), writer(), 0, len(), splice_flags())
                .times(2),
            call!(splice: reader(), 0, [TARGET, TARGET, 4], offset(), len(), splice_flags())
                .times(2),
            call!(tee: reader(), writer(), len(), splice_flags()).times(2),
            call!(sendfile: fd(), [SOURCE, SOURCE, TARGET], offset(), [1, 7, 5000]).times(2),
            call!(copy_file_range: [SOURCE, SOURCE, 3, TARGET], offset(), [TARGET, TARGET, 4, SOURCE], offset(), len(), [0, 0, 0, 1]),
            call!(pread64: TARGET_READER, output(120), 120, 0),
            call!(lseek: fd(), 0, SEEK_CUR),
            call!(fcntl: fd(), F_GETPIPE_SZ),
            call!(fcntl: fd(), F_SETPIPE_SZ, [0, 4096, 4097, 10_000, 1 << 17]).times(2),
            call!(ioctl: 3..7, FIONREAD, output(4)).times(2),
            poll(fd()).times(4),
            call!(close: 3..7),
        ],
    }
}
