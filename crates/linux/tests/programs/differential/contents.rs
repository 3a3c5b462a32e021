//! The contents of files: reading, writing, resizing, syncing and mapping them.

use std::io::IoSlice;

use nix::libc::*;
use rustix::fs::{FallocateFlags, fallocate};
use rustix::io::{ReadWriteFlags, pwritev2};

use super::description::{
    Area, Choice, Description, call, choices, fields, flags, input, one_of, output, words,
};
use super::program::Variable;

const PAGE: i64 = 4096;
/// Open files of `a`, a memfd, a folder, the ends of a pipe, and a closed descriptor.
const A: i32 = 3;
const FILES: [i32; 5] = [A, 4, 5, 6, 7];
const MEMFD: i32 = 7;
const OTHERS: [i32; 4] = [8, 9, 10, 30];
/// Kernels differ in what becomes of a store beyond a file's end, so the file that is mapped always
/// consists of whole pages. It is open for reading and writing, for reading, and for writing.
const MAPPED: [i32; 3] = [11, 12, 13];
const MAPPINGS: [Variable; 3] = [Variable(2), Variable(3), Variable(4)];

fn file() -> Choice {
    one_of(choices![A, A, FILES, FILES])
}

fn any() -> Choice {
    one_of(choices![file(), file(), file(), file(), OTHERS])
}

fn offset() -> Choice {
    one_of(choices![
        0..40,
        0..40,
        PAGE - 20..PAGE + 20,
        [0, PAGE, 2 * PAGE, 3 * PAGE - 7, 1 << 24, -2]
    ])
}

fn len() -> Choice {
    one_of(choices![1..40, 1..40, [0, PAGE, PAGE + 9, 2 * PAGE]])
}

fn parts(buffer: fn(usize) -> Choice) -> Choice {
    words(choices![buffer(16), 1..17, buffer(24), 0..25], &[])
}

/// tmpfs cannot zero a range.
fn modes() -> Choice {
    let (keep, file) = (FALLOC_FL_KEEP_SIZE, tempfile::tempfile().unwrap());
    let zero =
        fallocate(&file, FallocateFlags::ZERO_RANGE, 0, 1).map_or(0, |()| FALLOC_FL_ZERO_RANGE);
    [0, keep, FALLOC_FL_PUNCH_HOLE | keep, FALLOC_FL_PUNCH_HOLE, zero, zero | keep, 1 << 20].into()
}

/// Before Linux 6.6, overlayfs has ignored `RWF_APPEND`.
fn append_flag() -> i32 {
    let (file, byte) = (tempfile::tempfile().unwrap(), [IoSlice::new(b"x")]);
    (0..2).for_each(|_| _ = pwritev2(&file, &byte, 0, ReadWriteFlags::APPEND));
    if file.metadata().unwrap().len() == 2 { RWF_APPEND } else { 0 }
}

fn mappings() -> Vec<Description> {
    let mapping = || Choice::from(MAPPINGS);
    let protection = || Choice::from([PROT_READ, PROT_READ | PROT_WRITE, PROT_READ | PROT_WRITE]);
    let in_page = || one_of(choices![0..20, PAGE..PAGE + 20, 2 * PAGE..2 * PAGE + 20]);
    let map = |variable| {
        let (file, sharing) = (
            one_of(choices![MAPPED[0], MAPPED[0], MAPPED, OTHERS]),
            [MAP_SHARED, MAP_SHARED, MAP_PRIVATE],
        );
        call!(mmap: 0, [2 * PAGE, 2 * PAGE, 2 * PAGE, 0], protection(), sharing, file, [0, 0, PAGE, 1]).saves(variable)
    };
    let calls = [
        // These two load from a mapping and store into it.
        call!(pwrite64: MEMFD, mapping(), 24, 0)
            .and(call!(pread64: MEMFD, output(24), 24, 0))
            .times(3),
        call!(pwrite64: MEMFD, input(16), 16, 0)
            .and(call!(pread64: MEMFD, mapping(), 1..17, 0))
            .times(3),
        call!(pwrite64: MAPPED[0], input(16), 1..17, in_page()).times(2),
        call!(pread64: MAPPED[1], output(32), 32, in_page()).times(3),
        call!(fallocate: MAPPED[0], FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, in_page(), [5, PAGE]),
        call!(ftruncate: MAPPED[0], [2 * PAGE, 3 * PAGE])
            .and(call!(ftruncate: MAPPED[0], 3 * PAGE)),
        call!(msync: mapping(), [0, 1, 2 * PAGE], [MS_SYNC, MS_SYNC, MS_ASYNC, MS_SYNC | MS_ASYNC, 8]),
        call!(mprotect: mapping(), PAGE, protection()).times(2),
        call!(pkey_mprotect: mapping(), PAGE, protection(), -1),
        call!(fdatasync: MAPPED),
    ];
    MAPPINGS.map(map).into_iter().chain(calls).collect()
}

pub(super) fn area() -> Area {
    let open = |name: &str, flags: i32| call!(open: name, flags, 0o600);
    let append = append_flag();
    let own_flags = || flags(0, &[RWF_DSYNC, append, append, RWF_SYNC, 1 << 30]);
    let own_offset = || one_of(choices![offset(), -1]);
    let then = vec![
        call!(write: file(), input(8192), len()).times(4),
        call!(pwrite64: any(), input(8192), len(), offset()).times(4),
        call!(writev: file(), parts(input), 0..3),
        call!(pwritev: any(), parts(input), 0..3, own_offset()),
        call!(pwritev2: file(), parts(input), 0..3, own_offset(), 0, own_flags()).times(2),
        call!(read: file(), output(64), 0..65).times(3),
        call!(pread64: any(), output(64), 0..65, offset()).times(5),
        call!(pread64: file(), output(8400), 8400, [0, PAGE]),
        call!(readv: file(), parts(output), 0..3),
        call!(preadv: any(), parts(output), 1..3, own_offset()),
        call!(preadv2: file(), parts(output), 0..3, own_offset(), 0, [0, RWF_DSYNC, 1 << 30]),
        call!(lseek: one_of(choices![file(), file(), [9, 30]]), offset(), [SEEK_SET, SEEK_CUR, SEEK_END, 7]).times(3),
        // File systems differ in which holes they know of.
        call!(lseek: A, offset(), SEEK_HOLE).varies().and(call!(lseek: A, 0..40, SEEK_SET)),
        call!(ftruncate: any(), offset()).times(2),
        call!(truncate: ["a", "a", ".", "missing"], offset()),
        call!(fallocate: one_of(choices![A, A, [4, 5, 6], OTHERS]), modes(), offset(), len()).times(4),
        call!(fallocate: MEMFD, [0, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE], offset(), len()),
        call!(fstat: file(), fields(144, std::slice::from_ref(&(48..56)))).times(2),
        call!(fsync: any()),
        call!(fdatasync: any()),
        call!(syncfs: [MEMFD, 9, 30]),
        call!(sync_file_range: any(), offset(), len(), [0, 2, 2, 7, 8]),
        call!(fadvise64: any(), 0, [0, 9], [POSIX_FADV_SEQUENTIAL, POSIX_FADV_DONTNEED]),
        call!(fadvise64: A, 0, [0, -1], [POSIX_FADV_RANDOM, 9]),
        call!(readahead: one_of(choices![[A, 4, 5], [8, 10, 30]]), 0, 9),
    ];
    Area {
        first: vec![
            open("a", O_RDWR | O_CREAT),
            open("a", O_RDWR | O_APPEND),
            open("a", O_RDONLY),
            call!(open: "a", [O_WRONLY, O_WRONLY | O_DSYNC, O_PATH]),
            call!(memfd_create: "name", [0, MFD_CLOEXEC]),
            open(".", O_RDONLY),
            call!(pipe2: output(8), O_NONBLOCK),
            open("mapped", O_RDWR | O_CREAT),
            open("mapped", O_RDONLY),
            open("mapped", O_WRONLY),
            call!(ftruncate: MAPPED[0], 3 * PAGE),
            call!(mmap: 0, 2 * PAGE, [PROT_READ, PROT_READ | PROT_WRITE], MAP_SHARED, MAPPED[0], 0)
                .saves(MAPPINGS[0]),
        ],
        then: [then, mappings()].concat(),
    }
}
