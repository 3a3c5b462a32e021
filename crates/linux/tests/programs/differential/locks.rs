//! Locks on files and on ranges, between open files and between processes.

use nix::libc::*;

use super::description::{Area, Choice, call, choices, fd, flags, halves, one_of, words};

/// A `struct flock`. The id of a holder is not compared.
fn request(kind: impl Into<Choice>) -> Choice {
    let start = one_of(choices![0..12, 0..12, 0..12, [-1, -30, i64::MAX, i64::MAX - 1]]);
    let len = one_of(choices![0..8, 1..5, -4..0, [0, i64::MAX, i64::MIN]]);
    words(choices![halves(kind, 0), start, len, [0, 0, 0, 0, 0, 0, 0, 1]], &[0..4, 8..24])
}

/// The first two fields: one of these kinds, and where the range is counted from.
fn kinds(kinds: &[i32]) -> Choice {
    let bases = [SEEK_SET, SEEK_SET, SEEK_SET, SEEK_SET, SEEK_SET, SEEK_CUR, SEEK_END, 3];
    one_of(kinds.iter().flat_map(|kind| bases.map(|base| (kind | base << 16).into())).collect())
}

pub(super) fn area() -> Area {
    let change = || request(kinds(&[F_RDLCK, F_RDLCK, F_WRLCK, F_WRLCK, F_UNLCK]));
    let operation = [LOCK_SH, LOCK_SH, LOCK_EX, LOCK_EX, LOCK_UN].map(|it| it | LOCK_NB);
    let access = one_of(choices![O_RDWR, O_RDWR, flags(0, &[O_WRONLY, O_PATH])]);
    let open = || call!(open: "f", O_RDWR | O_CREAT, 0o644);
    Area {
        first: vec![open(), open(), open(), call!(write: 3, "0123456789", 10)],
        then: vec![
            call!(open: ["f", "f", "g"], access, 0o644).times(2),
            call!(link: "f", "g"),
            call!(unlink: "g").and(call!(creat: "g", 0o644)),
            call!(close: fd()),
            call!(dup: fd()),
            call!(dup2: fd(), fd()),
            call!(lseek: fd(), 0..12, SEEK_SET),
            call!(flock: 3..7, operation).times(6),
            call!(flock: 3..7, LOCK_UN),
            call!(fcntl: 3..7, [F_SETLK, F_OFD_SETLK], change()).times(12),
            call!(fcntl: 3..7, [F_SETLKW, F_OFD_SETLKW], request(kinds(&[F_UNLCK, 7]))),
            call!(fcntl: 3..7, [F_GETLK, F_OFD_GETLK], request(kinds(&[F_RDLCK, F_WRLCK])))
                .times(12),
            call!(fcntl: fd(), F_GETLK, one_of(choices![request([F_UNLCK, 7]), 0])),
        ],
    }
}
