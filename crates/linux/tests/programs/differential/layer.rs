//! The areas on files, in a tree that the host has. The simulator changes it only in its layer.

use nix::libc::*;

use super::description::{Area, call, fd, fields, input, output};
use super::{contents, executables, locks, paths};

/// A name, an area, and the script that fills the folder in which its sequences begin.
pub(super) type LayerArea = (&'static str, fn() -> Area, &'static str);

pub(super) const AREAS: &[LayerArea] = &[
    (
        "paths",
        paths::in_existing_tree,
        "mkdir -p closed/top; cd closed/top; mkdir -p d/e e; echo F >f; echo G >g; echo D >d/f; \
         : >times; ln -s d l; ln -s ../g d/l",
    ),
    ("contents", contents::area, "seq 2000 >a; seq 4000 >mapped"),
    ("open files", open_files, "seq 2000 >f; seq 50 90 >g"),
    ("locks", locks_of_readers, "seq 9 >f"),
    (
        "executables",
        existing_executables,
        "mkdir d; cp /bin/false b; printf '#!/bin/sh\\nexit $#' >a; cp a d/c; chmod +x a; ln -s a l",
    ),
];

/// Descriptors from before a copy-up see the changes, and go on sharing their offsets.
fn open_files() -> Area {
    let name = || ["f", "f", "g"];
    let reader = || call!(open: name(), O_RDONLY);
    Area {
        first: vec![reader(), reader(), call!(dup: 3)],
        then: vec![
            reader(),
            call!(open: name(), [O_RDWR, O_WRONLY | O_APPEND, O_RDWR | O_TRUNC]).times(2),
            call!(truncate: name(), [0, 30, 20_000]),
            call!(rename: name(), name()),
            call!(link: "f", "g"),
            call!(unlink: name()),
            call!(fchmod: fd(), [0o644, 0o444, 0o200]),
            call!(flock: fd(), LOCK_EX | LOCK_NB),
            call!(dup: fd()),
            call!(close: fd()),
            call!(read: fd(), output(8), 8).times(8),
            call!(write: fd(), input(8), 8).times(4),
            call!(lseek: fd(), 0, [SEEK_SET, SEEK_CUR, SEEK_END]).times(2),
            // The number of links, the mode and the length.
            call!(fstat: fd(), fields(144, &[16..28, 48..56])).times(2),
        ],
    }
}

fn locks_of_readers() -> Area {
    let reader = || call!(open: "f", O_RDONLY);
    Area { first: vec![reader(), reader(), call!(dup: 3)], ..locks::area() }
}

fn existing_executables() -> Area {
    let mut area = executables::area();
    area.then.push(call!(rename: ["a", "b", "d/c"], ["a", "b", "d/c"]).times(2));
    area
}
