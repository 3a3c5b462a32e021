//! The folders in which a role looks for shared libraries.
//!
//! Cargo adds four to `LD_LIBRARY_PATH`, which few tests need. The loader makes about twenty calls for
//! each, and these would be a fifth of all calls of a storage test.

use std::fs;

pub(crate) const VARIABLE: &str = "LD_LIBRARY_PATH";

/// That variable's value, without the folders that have nothing for this program.
pub(crate) fn without_idle_folders(folders: &str) -> String {
    let Ok(mappings) = fs::read_to_string("/proc/self/maps") else { return folders.to_owned() };
    Vec::from_iter(folders.split(':').filter(|folder| !is_idle(folder, &mappings))).join(":")
}

/// A program may open any other library later, and the loader searches some subfolders too.
fn is_idle(folder: &str, mappings: &str) -> bool {
    let may_be_wanted = |name: &str| match name.split_once(".so") {
        Some((stem, _)) => mappings.contains(name) || !is_of_compiler(name, stem),
        None => ["glibc-hwcaps", "tls", "x86_64"].contains(&name),
    };
    let Ok(mut entries) = fs::read_dir(folder) else { return false };
    folder.starts_with('/')
        && !entries.any(|it| it.is_ok_and(|it| may_be_wanted(&it.file_name().to_string_lossy())))
}

/// Rust's own libraries and procedural macros have a hash in their names, and its LLVM says whose it is.
fn is_of_compiler(name: &str, stem: &str) -> bool {
    let is_hash = |word: &str| word.len() == 16 && word.bytes().all(|it| it.is_ascii_hexdigit());
    stem.rsplit('-').next().is_some_and(is_hash)
        || (stem.starts_with("libLLVM") && name.contains("-rust-"))
}
