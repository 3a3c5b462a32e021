//! What a file's name says of its worth.
//!
//! No experiment tells a cache that gathers entries from a database that starts anew when it is
//! damaged. Only the user knows which one matters, and names are how programs tell their users.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

const INCIDENTAL_WORDS: [&str; 7] = ["log", "logs", "caches", "pid", "lock", "stamp", "timestamp"];

/// Whether the file, or a folder that it is in, is called a log, a cache or the like.
pub(super) fn is_incidental(path: &Path, folder: &Path) -> bool {
    own_names(path, folder).any(|name| {
        let name = name.to_ascii_lowercase();
        let mut words = name.split(|it: char| !it.is_ascii_alphabetic());
        words.any(|word| word.ends_with("cache") || INCIDENTAL_WORDS.contains(&word))
    })
}

/// Whether the user sees the file in their folder, or has named it. Programs keep their own state in
/// hidden files, and elsewhere.
pub(super) fn is_in_view(path: &Path, folder: &Path, command: &[String]) -> bool {
    let is_outside = !path.starts_with(folder);
    own_names(path, folder)
        .enumerate()
        .filter(|(depth, name)| name.starts_with('.') || is_outside && *depth == 0)
        .all(|(_, name)| command.iter().skip(1).any(|argument| argument.contains(&name)))
}

/// Whether the user has given the file to work on, and not as the value of an option such as `--log`.
pub(super) fn is_operand(path: &Path, folder: &Path, command: &[String]) -> bool {
    command.windows(2).any(|pair| !pair[0].starts_with('-') && folder.join(&pair[1]) == path)
}

/// Each argument as a path, and each of its words and quoted parts, since it may be a line for a shell.
pub(super) fn named_paths(folder: &Path, command: &[String]) -> BTreeSet<PathBuf> {
    let names = command.iter().skip(1).flat_map(|argument| {
        let words = argument.split(|it: char| it.is_whitespace() || ";&|<>()=".contains(it));
        words.chain(argument.split(['"', '\''])).chain([argument.as_str()])
    });
    names.filter(|name| !name.is_empty()).map(|name| folder.join(name)).collect()
}

/// Whether `backup` is called like `f.bak`, `f~` or `.f.1` for a file `f`.
pub(super) fn is_named_after(backup: &Path, path: &Path) -> bool {
    let backup = backup.file_name().unwrap_or_default().to_string_lossy();
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let suffix = backup.trim_start_matches('.').strip_prefix(name.trim_start_matches('.'));
    suffix.is_some_and(|suffix| suffix.starts_with(|it: char| !it.is_alphanumeric()))
}

/// The names that a path does not share with the caller's folder, which may well lie in a cache.
fn own_names(path: &Path, folder: &Path) -> impl Iterator<Item = String> {
    let shared = path.iter().zip(folder).take_while(|(own, other)| own == other).count();
    path.iter().skip(shared).map(|name| name.to_string_lossy().into_owned())
}
