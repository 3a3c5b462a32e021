//! Extended attributes. File systems list them in different orders, so only the list of a file with
//! a single one is compared byte by byte.

use nix::libc::*;

use super::description::{Area, Description, call, choices, fields, input, one_of, output};

/// The files of [`area`], for the layer.
pub(super) const TREE: &str = "echo F >f; : >single; mkdir d; ln -s f l";

pub(super) fn area() -> Area {
    let path = || ["f", "f", "f", "g", "d", "l", "p"];
    let file = || [3, 3, 4, 99];
    let name = || {
        one_of(choices![
            "user.a",
            "user.a",
            "user.bb",
            ["user.", "trusted.a", "security.a", "other.a"]
        ])
    };
    let len = || [0, 3, 20];
    let flags = || [0, 0, XATTR_CREATE, XATTR_REPLACE];
    let valid = vec![
        call!(setxattr: path(), name(), input(20), len(), flags()).times(4),
        call!(lsetxattr: path(), name(), input(20), len(), flags()).times(2),
        call!(fsetxattr: file(), name(), input(20), len(), flags()).times(2),
        call!(getxattr: path(), name(), output(20), len()).times(4),
        call!(lgetxattr: path(), name(), output(20), len()).times(2),
        call!(fgetxattr: file(), name(), output(20), len()).times(2),
        call!(removexattr: path(), name()),
        call!(lremovexattr: path(), name()),
        call!(fremovexattr: file(), name()),
        call!(listxattr: path(), fields(20, &[]), len()),
        call!(llistxattr: path(), fields(20, &[]), len()),
        call!(flistxattr: file(), fields(20, &[]), len()),
        call!(setxattr: "single", "user.a", 0, 0, 0)
            .and(call!(listxattr: "single", output(20), len())),
        call!(chmod: ["f", "d"], [0o700, 0o1700, 0o500, 0o300]),
        call!(truncate: "f", 0),
        call!(rename: ["f", "g"], ["f", "g"]),
        call!(link: "f", "g"),
    ];
    Area {
        first: vec![
            call!(open: "f", O_CREAT, 0o644),
            call!(mkdir: "d", 0o755).and(call!(open: "d", O_DIRECTORY)),
            call!(symlink: "f", "l"),
            call!(mknod: "p", S_IFIFO | 0o644, 0),
            call!(mknod: "single", S_IFREG | 0o644, 0),
        ],
        then: [valid, bad_arguments()].concat(),
    }
}

/// Their file exists, since kernels differ in which of two errors they report.
fn bad_arguments() -> Vec<Description> {
    let long = format!("user.{}", "n".repeat(251));
    let name = || one_of(choices!["", &long[..], &long[..255], 8]);
    vec![
        call!(setxattr: ".", name(), "v", [1, 65_537], [0, 4]),
        call!(setxattr: ".", "user.a", 8, 1, 0),
        call!(getxattr: ".", name(), 8, [0, 1]).and(call!(removexattr: ".", name())),
    ]
}
