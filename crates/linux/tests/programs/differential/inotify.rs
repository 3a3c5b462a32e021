//! The events of `inotify`. The order between two watches differs between versions of Linux, so the
//! directory and the files have an instance each.

use std::ops::Range;

use nix::libc::*;

use super::description::{
    Area, Choice, Description, call, choices, fields, flags, one_of, output, words,
};

const OF_DIRECTORY: i32 = 3;
const OF_FILES: i32 = 4;
const EVENTS: usize = 8;

fn file() -> Choice {
    ["w/f", "w/f", "w/g", "h"].into()
}

fn folder() -> Choice {
    ["w/d", "w/e", "x"].into()
}

fn mask() -> Choice {
    let options = [IN_MASK_ADD, IN_MASK_CREATE, IN_ONLYDIR, IN_DONT_FOLLOW];
    let events =
        [IN_ALL_EVENTS, IN_ALL_EVENTS, IN_MODIFY | IN_ATTRIB, IN_MOVE | IN_MOVE_SELF | IN_CLOSE];
    one_of(events.map(|events| flags(events as i32, &options.map(|it| it as i32))).into())
}

/// All but the cookies. An event is 16 bytes long or, with a short name, 32.
fn read(instance: i32, len: impl Into<Choice>) -> Description {
    let compared: Vec<Range<usize>> =
        (0..2 * EVENTS).flat_map(|at| [16 * at..16 * at + 8, 16 * at + 12..16 * at + 16]).collect();
    call!(read: instance, fields(32 * EVENTS, &compared), len)
}

pub(super) fn area() -> Area {
    let opened = |open: Description, used: Description| open.and(used).and(call!(close: 5));
    let writing = || call!(open: file(), flags(O_RDWR | O_CREAT, &[O_APPEND]), 0o644);
    let time = || words(choices![5, [0, UTIME_OMIT], 7, [0, UTIME_OMIT]], &[]);
    let any = || one_of(choices![file(), file(), folder()]);
    Area {
        first: vec![
            call!(inotify_init).and(call!(fcntl: OF_DIRECTORY, F_SETFL, O_NONBLOCK)),
            call!(inotify_init1: IN_NONBLOCK),
            call!(mkdir: "w", 0o755).and(call!(mknod: "w/f", 0o644, 0)),
            call!(inotify_add_watch: OF_DIRECTORY, "w", IN_ALL_EVENTS),
            call!(inotify_add_watch: OF_FILES, "w/f", IN_ALL_EVENTS),
        ],
        then: vec![
            call!(inotify_add_watch: OF_DIRECTORY, "w", mask()),
            call!(inotify_add_watch: OF_FILES, any(), mask()).times(3),
            call!(inotify_add_watch: OF_FILES, file(), IN_ONESHOT | IN_MODIFY),
            call!(inotify_add_watch: [OF_FILES, 1, 9], "missing", [0, IN_CREATE]),
            call!(inotify_rm_watch: [OF_FILES, OF_FILES, 1], 0..5),
            call!(inotify_init1: 1),
            opened(writing(), call!(write: 5, "text", [4, 4, 0])).times(3),
            opened(writing(), call!(pread64: 5, output(4), 4, 0)).times(2),
            opened(writing(), call!(ftruncate: 5, [0, 9])),
            opened(writing(), call!(unlink: file())),
            opened(call!(open: any(), O_RDONLY), call!(fchmod: 5, 0o755)),
            call!(chmod: any(), 0o700),
            call!(chown: any(), -1, -1),
            call!(utimensat: AT_FDCWD, any(), time(), 0),
            call!(truncate: file(), 3),
            call!(mkdir: folder(), 0o755).times(2),
            call!(rmdir: folder()),
            call!(unlink: file()),
            call!(symlink: "nowhere", "w/l").and(call!(unlink: "w/l")),
            call!(link: file(), "w/n").and(call!(unlink: "w/n")),
            call!(rename: file(), file()).times(2),
            call!(rename: folder(), folder()),
            call!(renameat2: AT_FDCWD, file(), AT_FDCWD, file(), RENAME_EXCHANGE),
            read(OF_DIRECTORY, [256, 256, 256, 40, 8]).times(6),
            read(OF_FILES, [256, 256, 256, 16, 8]).times(6),
            call!(ioctl: 3..5, FIONREAD, output(4)),
            call!(poll: words(choices![[3_i64 | 1 << 32, 4 | 1 << 32]], &[4..6, 6..8]), 1, 0),
        ],
    }
}
