//! Programs and scripts that a sequence has written itself. One that starts ends the sequence, or
//! its child.

use nix::libc::*;

use super::description::{Area, Choice, call, choices, fd, one_of, words};
use super::program::{Argument, Variable};

const FILE: Variable = Variable(2);

fn name() -> Choice {
    ["a", "b", "./a", "d/c"].into()
}

/// An ELF file whose code is `exit_group(7)`.
fn program() -> Vec<u8> {
    let (start, code) = (0x40_0000, [0xb8, 231, 0, 0, 0, 0xbf, 7, 0, 0, 0, 0x0f, 0x05]);
    let header =
        [0x0001_0102_464c_457f, 0, 0x1_003e_0002, start + 120, 64, 0, 0x0038_0040 << 32, 1];
    let segment = [5 << 32 | 1, 0, start, start, 132, 132, 4096];
    header.into_iter().chain(segment).flat_map(u64::to_le_bytes).chain(code).collect()
}

pub(super) fn area() -> Area {
    // The output is in capitals, so that it is not taken for the record of a call.
    let scripts = [
        "#!/bin/sh\necho $# $0 $* | /usr/bin/tr a-z/ A-Z_\n",
        "#! /bin/sh  -e \nfalse\nexit 3\n",
        "#!a ONE  TWO\n",
        "#!./b",
        "#!/missing\n",
        "#!\n",
        "TEXT\n",
    ];
    let write = |bytes: Vec<u8>| {
        let len = bytes.len() as u64;
        call!(open: name(), O_WRONLY | O_CREAT | O_TRUNC, [0o755, 0o755, 0o755, 0o644])
            .saves(FILE)
            .and(call!(write: FILE, Argument::Bytes(bytes, Vec::new()), len))
            .and(call!(close: FILE))
    };
    let texts = scripts.map(|text| text.as_bytes().to_vec()).into_iter().chain([program()]);
    let arguments = || words(choices!["NAME", one_of(choices!["X", 0]), "Y", 0], &[]);
    let environment = || words(choices![0], &[]);
    let others = [
        call!(execve: one_of(choices![name(), name(), ["d", "a/", "l"]]), arguments(), environment()).times(2),
        call!(execveat: one_of(choices![AT_FDCWD, 3, fd()]), ["a", "c", "l"], arguments(), environment(), [0, AT_SYMLINK_NOFOLLOW]),
        call!(execveat: 4..7, "", arguments(), environment(), [AT_EMPTY_PATH, AT_EMPTY_PATH, 0]),
        call!(open: name(), [O_RDONLY, O_PATH, O_WRONLY]).times(3),
        call!(close: 4..7),
        call!(chmod: name(), [0o755, 0o644]),
    ];
    Area {
        first: vec![
            call!(mkdir: "d", 0o755).and(call!(open: "d", O_DIRECTORY)),
            call!(symlink: "a", "l"),
        ],
        then: texts.map(write).chain(others).collect(),
    }
}
