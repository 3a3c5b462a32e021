//! What the path of a binary or of a source file says about its owner.
//!
//! These lists decide where threads stall and which lines are watched.

use std::ffi::OsStr;
use std::path::Path;

use crate::text::{contains_any, starts_with_any};

/// How the names begin of files that run a program, and are not its subject.
#[rustfmt::skip]
const RUNTIMES: [&str; 22] = [
    "ld-", "libc.", "libc-", "libm.", "libm-", "libpthread", "libgcc_s", "libstdc++", "libc++",
    "libjemalloc", "libtcmalloc", "libjvm", "libnode", "libpython", "python", "libruby", "libperl",
    "beam.", "libcoreclr", "libclrjit", "libicu", "libcrypto",
];
const RUNTIMES_BY_WHOLE_NAME: [&str; 5] = ["node", "perl", "bash", "dash", "busybox"];
/// What is installed here is not under test.
#[rustfmt::skip]
const INSTALLED: [&str; 12] = [
    "/bin", "/sbin", "/lib", "/lib64", "/usr/bin", "/usr/sbin", "/usr/lib", "/usr/lib64",
    "/usr/libexec", "/usr/local/bin", "/usr/local/lib", "/usr/local/go",
];
/// Nor is what package managers keep in folders with these names.
const TOOL_FOLDERS: [&str; 3] = [".rustup", "node_modules", "site-packages"];
/// How the names of interpreters and virtual machines begin.
const INTERPRETERS: [&str; 7] =
    ["libjvm", "libnode", "libpython", "python3", "libruby", "beam.", "libcoreclr"];
const HOST_PROGRAMS: [&str; 3] = ["/usr", "/bin", "/sbin"];
/// Images have their applications in `/usr/local` and `/usr/src`.
const BASE_IMAGE_PROGRAMS: [&str; 5] = ["/usr/bin", "/usr/sbin", "/usr/lib", "/bin", "/sbin"];

/// Parts of the paths at which compilers have their standard libraries.
const STANDARD_FOLDERS: [&str; 4] = ["/rustc/", "/rust/deps/", "/rustlib/", "/usr/include/"];
/// The same for the packages that a project depends on.
#[rustfmt::skip]
const DEPENDENCY_FOLDERS: [&str; 7] = [
    "/registry/src/", "/git/checkouts/", "@v", "/vendor/", "/third_party/", "/_deps/", "-packages/",
];
/// Compilers and installed libraries have their headers and sources here.
const SYSTEM_SOURCES: [&str; 4] =
    ["/usr/lib", "/usr/local/include", "/usr/local/lib", "/usr/share"];

/// Whether the binary of this name is the C library, a shell, an interpreter or the like.
pub fn is_runtime(name: &str) -> bool {
    starts_with_any(name, &RUNTIMES) || RUNTIMES_BY_WHOLE_NAME.contains(&name)
}

pub fn is_interpreter(name: &str) -> bool {
    name == "node" || starts_with_any(name, &INTERPRETERS)
}

pub fn is_installed_binary(path: &Path) -> bool {
    lies_in(path, &INSTALLED) || path.iter().any(|part| TOOL_FOLDERS.iter().any(|it| part == *it))
}

pub fn is_program_of_host(path: &Path) -> bool {
    lies_in(path, &HOST_PROGRAMS)
}

pub fn is_program_of_base_image(path: &Path) -> bool {
    lies_in(path, &BASE_IMAGE_PROGRAMS)
}

pub fn is_standard_source(path: &str) -> bool {
    contains_any(path, &STANDARD_FOLDERS)
}

/// Whether a source lies in a standard library or in a dependency.
pub fn is_library_source(path: &str) -> bool {
    is_standard_source(path) || contains_any(path, &DEPENDENCY_FOLDERS)
}

/// The project itself may lie in a folder such as `vendor`, so only the rest of a path in it counts.
pub fn may_be_source_of(project: &Path, path: &str) -> bool {
    match Path::new(path).strip_prefix(project) {
        Ok(within) => !is_library_source(&format!("/{}", within.display())),
        Err(_) => !is_library_source(path) && !lies_in(path.as_ref(), &SYSTEM_SOURCES),
    }
}

/// Whether a project's folder of this name has dependencies or built files.
pub fn is_foreign_folder(name: &OsStr) -> bool {
    is_vendor_folder(name) || name == "node_modules" || name == "site-packages" || name == "target"
}

pub fn is_vendor_folder(name: &OsStr) -> bool {
    name == "third_party" || name == "vendor"
}

fn lies_in(path: &Path, folders: &[&str]) -> bool {
    folders.iter().any(|folder| path.starts_with(folder))
}
