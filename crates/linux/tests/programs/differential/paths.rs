//! Names, links, directories and the attributes of files.

use nix::libc::*;

use super::description::{
    Area, Choice, Description, call, choices, fd, fields, flags, one_of, output, words,
};
use super::program::Variable;

const USER: Variable = Variable(2);
const GROUP: Variable = Variable(3);
/// No user who runs the tests has this id, or is in this group.
const STRANGER: i32 = 54_321;
/// The descriptors of the first working directory and of the file `times`, which stay open.
const TOP: i32 = 20;
const TIMES: i32 = 21;

/// A sequence begins in a directory whose parent nobody can search, so `..` leads no further. No
/// mode may be set by a path that can end at that parent.
pub(super) fn enter_closed_folder() -> Description {
    call!(mkdir: "closed", 0o700)
        .and(call!(mkdir: "closed/top", 0o755))
        .and(call!(chdir: "closed/top"))
        .and(call!(chmod: "..", 0))
}

fn name() -> Choice {
    ["f", "g", "d", "e", "l", "m", "d/f", "d/e", "d/l", "e/f", "l/f"].into()
}

/// A path that does not end at a parent.
fn path_below() -> Choice {
    let slashes = ["f/", "g/", "d/", "e//", "l/", "m/", "d//f", "d/e/", "f/x"];
    let dots = [".", "./", "./f", "d/.", "f/.", "l/.", "m/./", "d/../g", "../f", "l/../d", ""];
    one_of(choices![name(), name(), name(), slashes, dots])
}

fn path() -> Choice {
    let parents = ["..", "d/..", "d/e/..", "f/..", "l/../"];
    let magic = ["/proc/self/cwd/f", "/proc/self/cwd/d/", "/proc/self/fd/3/f", "/dev/fd/4/l"];
    one_of([vec![path_below(); 8], choices![parents, magic]].concat())
}

fn directory() -> Choice {
    one_of(choices![AT_FDCWD, TOP, fd(), fd()])
}

fn mode() -> Choice {
    [0o755, 0o777, 0o700, 0o644, 0o600, 0o500, 0o300, 0o70, 0o4755, 0o2775, 0o3700, 0o17_0777]
        .into()
}

/// The number of links and the mode. The sizes of directories differ between file systems.
fn status() -> Choice {
    fields(144, &[16..24, 24..28])
}

fn open_flags() -> Choice {
    let any = [O_WRONLY, O_RDWR, O_TRUNC, O_NOFOLLOW, O_EXCL, O_NOATIME, O_APPEND];
    let place = flags(O_PATH, &[O_NOFOLLOW, O_DIRECTORY, O_RDWR, O_TRUNC]);
    one_of(choices![flags(0, &any), flags(O_CREAT, &any), flags(O_DIRECTORY, &any), place, 0])
}

fn names() -> Vec<Description> {
    let target = || ["f", "g", "d", "d/", "f/", "l", "m", ".", "../f", "d/e", "m/f", ""];
    let long = "n".repeat(256);
    let long = || one_of(choices![&long[..], &long[1..], &format!("{long}/f")[..]]);
    let replacement = [0, RENAME_NOREPLACE, RENAME_EXCHANGE];
    vec![
        call!(open: path(), open_flags(), mode()).times(5),
        call!(openat: directory(), path(), open_flags(), mode()).times(5),
        call!(creat: path(), mode()),
        call!(close: fd()).times(4),
        call!(mkdir: path(), mode()).times(2),
        call!(mkdirat: directory(), path(), mode()),
        call!(mknod: path(), [0o644, S_IFREG | 0o600, S_IFSOCK | 0o777], 0),
        call!(mknodat: directory(), name(), [S_IFREG | 0o4755, S_IFDIR, S_IFLNK], 0),
        call!(symlink: target(), path()).times(2),
        call!(symlinkat: target(), directory(), path()),
        call!(link: path(), path()),
        call!(linkat: directory(), path(), directory(), name(), [0, AT_SYMLINK_FOLLOW]).times(2),
        call!(unlink: path()),
        call!(rmdir: path()).times(2),
        call!(unlinkat: directory(), path(), [0, AT_REMOVEDIR]).times(2),
        call!(rename: path(), path()).times(3),
        call!(renameat: directory(), name(), directory(), name()).times(2),
        call!(renameat2: directory(), path(), directory(), path(), replacement).times(3),
        call!(readlink: path(), output(8), [8, 8, 1, 0, -1]),
        call!(readlinkat: directory(), path(), output(8), 8),
        call!(chdir: path()),
        call!(fchdir: directory()).times(2),
        call!(getcwd: fields(4096, &[]), [4096, 1]).varies(),
        // Only the length of a listing is the same everywhere.
        call!(open: path(), O_DIRECTORY)
            .saves(Variable(4))
            .and(call!(getdents64: Variable(4), fields(2048, &[]), [2048, 2048, 8]))
            .and(call!(close: Variable(4))),
        call!(mkdirat: TOP, long(), 0o700).and(call!(unlinkat: TOP, long(), AT_REMOVEDIR)),
        call!(symlink: ["/etc/passwd", "/usr/", "/dev/null/"], "outside")
            .and(call!(access: ["outside", "outside/", "outside/."], R_OK))
            .and(call!(unlink: "outside")),
    ]
}

/// `links` says whether the numbers of links are compared.
fn attributes(links: bool) -> Vec<Description> {
    let status = || if links { status() } else { fields(144, &[24..26, 26..28]) };
    let extended = fields(256, &[16..if links { 20 } else { 16 }, 28..30]);
    let at = || flags(0, &[AT_SYMLINK_NOFOLLOW, AT_EMPTY_PATH]);
    let id = |own: Variable| one_of(choices![-1, own, own, STRANGER]);
    let name_max = || fields(120, &[64..68, 68..72]);
    vec![
        call!(stat: path(), status()).times(3),
        call!(lstat: path(), status()).times(3),
        call!(fstat: directory(), status()).times(3),
        call!(newfstatat: directory(), path(), status(), at()).times(2),
        call!(statx: directory(), path(), at(), STATX_BASIC_STATS, extended),
        call!(statfs: path(), name_max()),
        call!(fstatfs: fd(), name_max()),
        call!(access: path(), 0..9),
        call!(faccessat: directory(), path(), 0..8),
        call!(faccessat2: directory(), path(), 0..8, flags(0, &[AT_EACCESS, AT_SYMLINK_NOFOLLOW])),
        call!(chmod: path_below(), mode()),
        call!(fchmod: fd(), mode()),
        call!(fchmodat: directory(), path_below(), mode()),
        call!(chown: path(), id(USER), id(GROUP)),
        call!(lchown: path(), id(USER), id(GROUP)),
        call!(fchown: fd(), id(USER), id(GROUP)),
        call!(fchownat: directory(), path(), id(USER), id(GROUP), at()),
        call!(umask: [0, 0o22, 0o77, 0o277, 0o7022]),
        call!(truncate: path(), 0),
        call!(read: fd(), output(1), 1),
        call!(utime: path(), 0),
        call!(utimes: path(), 0),
        call!(utimensat: directory(), one_of(choices![path(), 0]), 0, [0, AT_SYMLINK_NOFOLLOW]),
    ]
}

/// Calls whose only mistake is a flag or an address. Linux's versions differ in which of two they
/// report.
fn mistakes() -> Vec<Description> {
    vec![
        call!(newfstatat: TOP, "f", status(), 1),
        call!(statx: TOP, "f", [1, AT_STATX_SYNC_TYPE], 0, fields(256, &[])),
        call!(faccessat2: TOP, "f", 0, 1),
        call!(fchownat: TOP, "f", -1, -1, 1),
        call!(unlinkat: TOP, "f", 1),
        call!(linkat: TOP, "f", TOP, "g", AT_SYMLINK_NOFOLLOW),
        call!(renameat2: TOP, "f", TOP, "g", [3, 8]),
        call!(stat: [0, 1], status()),
        call!(fstat: TIMES, 1),
    ]
}

/// One name lies within the other, which random paths seldom do.
fn nested_renames() -> Vec<Description> {
    let inner = || ["d/f", "d/f/", "d/e", "d/e/"];
    let outer = || ["d", "d/"];
    let replacement = [0, RENAME_EXCHANGE];
    vec![
        call!(renameat2: TOP, inner(), TOP, outer(), replacement),
        call!(renameat2: TOP, outer(), TOP, inner(), replacement),
    ]
}

fn times() -> Vec<Description> {
    let seconds = || Choice::from([0, 1_000_000_000, -5, 2_000_000_000]);
    let pair =
        |fraction: Choice| words(choices![seconds(), fraction.clone(), seconds(), fraction], &[]);
    let known = || call!(utimensat: TIMES, 0, pair(7.into()), 0);
    let seen = || call!(fstat: TIMES, fields(144, &[72..88, 88..104]));
    let nanoseconds = || pair([0, 999_999_999, 1_000_000_000, -1, UTIME_OMIT].into());
    let microseconds = || pair([0, 999_999, 1_000_000, -1].into());
    let changes = [
        call!(utimensat: TOP, "times", nanoseconds(), 0),
        call!(futimesat: TOP, "times", microseconds()),
        call!(futimesat: TIMES, 0, microseconds()),
        call!(utimes: "times", microseconds()),
        call!(utime: "times", words(choices![seconds(), seconds()], &[])),
        call!(fchmod: TIMES, [0o600, 0o644]),
    ];
    changes.map(|change| known().and(change).and(seen())).into()
}

/// File systems differ in which extended attributes they have, but none has these.
fn extended_attributes() -> Vec<Description> {
    let (key, files) = ("unknown.key", || ["times", "missing", "times/"]);
    let file = || [TIMES, 99];
    vec![
        call!(getxattr: files(), key, 0, 0)
            .and(call!(lgetxattr: files(), key, 0, 0))
            .and(call!(fgetxattr: file(), key, 0, 0))
            .and(call!(setxattr: files(), key, "v", 1, 0))
            .and(call!(lsetxattr: files(), key, "v", 1, 0))
            .and(call!(fsetxattr: file(), key, "v", 1, 0))
            .and(call!(removexattr: files(), key))
            .and(call!(lremovexattr: files(), key))
            .and(call!(fremovexattr: file(), key)),
        call!(listxattr: path(), 0, 0)
            .varies()
            .and(call!(llistxattr: path(), 0, 0).varies())
            .and(call!(flistxattr: fd(), 0, 0).varies()),
    ]
}

/// An ordinary user can name only its own ids.
fn users() -> Vec<Description> {
    let id = |own: Variable| one_of(choices![-1, own, own, STRANGER]);
    let word = || one_of(choices![fields(4, &[]), fields(4, &[]), 0]);
    vec![
        call!(setuid: id(USER))
            .and(call!(setreuid: id(USER), id(USER)))
            .and(call!(setresuid: id(USER), id(USER), id(USER)))
            .and(call!(setfsuid: id(USER)).varies())
            .and(call!(getresuid: word(), word(), word()))
            .and(call!(geteuid).saves(USER)),
        call!(setgid: id(GROUP))
            .and(call!(setregid: id(GROUP), id(GROUP)))
            .and(call!(setresgid: id(GROUP), id(GROUP), id(GROUP)))
            .and(call!(setfsgid: id(GROUP)).varies())
            .and(call!(getresgid: word(), word(), word()))
            .and(call!(getegid).saves(GROUP))
            .and(call!(getgroups: [0, -1], 0).varies())
            .and(call!(setgroups: 0, 0)),
    ]
}

fn keep(open: Description, fd: i32) -> Description {
    open.and(call!(dup2: 3, fd)).and(call!(close: 3))
}

/// As in overlayfs, a directory of the host does not count its subdirectories among its links.
pub(super) fn in_existing_tree() -> Area {
    let first = vec![
        enter_closed_folder(),
        call!(getuid).saves(USER).and(call!(getgid).saves(GROUP)),
        keep(call!(open: ".", O_DIRECTORY), TOP),
        keep(call!(open: "times", O_RDONLY), TIMES),
        call!(open: ["d", "e"], [O_RDONLY, O_PATH]),
        call!(open: ["e", "d/e", ".", "f"], O_RDONLY),
        call!(open: ["f", "d/f"], [O_RDONLY, O_PATH]),
    ];
    Area { first, then: [names(), attributes(false), times()].concat() }
}

pub(super) fn area() -> Area {
    let first = vec![
        enter_closed_folder(),
        call!(getuid).saves(USER).and(call!(getgid).saves(GROUP)),
        keep(call!(open: ".", O_DIRECTORY), TOP),
        keep(call!(creat: "times", 0o644), TIMES),
        call!(mkdir: "d", 0o755).and(call!(open: "d", [O_RDONLY, O_PATH])),
        call!(mkdir: ["e", "d/e"], 0o755).and(call!(open: ["e", "d/e", "."], O_RDONLY)),
        call!(creat: "f", 0o644).and(call!(creat: ["g", "d/f"], 0o644)),
        call!(symlink: ["d", "f", "g"], "l"),
    ];
    let then = [
        names(),
        nested_renames(),
        attributes(true),
        mistakes(),
        times(),
        extended_attributes(),
        users(),
    ];
    Area { first, then: then.concat() }
}
