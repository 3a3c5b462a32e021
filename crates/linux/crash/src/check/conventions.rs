//! What a file's name says of its worth.
//!
//! No experiment tells a cache that gathers entries from a database that starts anew when it is
//! damaged. Only the user knows which one matters, and names are how programs tell their users.
//!
//! Such a file is spared only if the command works without it, and not if it is an argument of its
//! own that follows no option.

use std::path::Path;

const INCIDENTAL_WORDS: [&str; 6] = ["log", "logs", "pid", "lock", "stamp", "timestamp"];
const LOCK_WORDS: [&str; 5] = ["lock", "lockfile", "locked", "lck", "pid"];

pub(crate) fn is_named_like_lock(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
    name.split(|it: char| !it.is_ascii_alphabetic()).any(|word| LOCK_WORDS.contains(&word))
}

/// Whether the file, or a folder that it is in, is called a log, a cache or the like.
pub(super) fn is_incidental(path: &Path, folder: &Path) -> bool {
    is_cache(path, folder) || has_word(path, folder, |word| INCIDENTAL_WORDS.contains(&word))
}

pub(super) fn is_cache(path: &Path, folder: &Path) -> bool {
    has_word(path, folder, |word| word.ends_with("cache") || word == "caches")
}

fn has_word(path: &Path, folder: &Path, is_meant: impl Fn(&str) -> bool) -> bool {
    own_names(path, folder).any(|name| {
        name.to_ascii_lowercase().split(|it: char| !it.is_ascii_alphabetic()).any(&is_meant)
    })
}

/// Those of the file and its folders that keep it out of its user's view: the hidden ones, and the
/// first outside of their folder. Programs keep their own state there.
pub(super) fn hiding_ancestors<'a>(
    path: &'a Path,
    folder: &'a Path,
) -> impl Iterator<Item = &'a Path> {
    path.ancestors().take_while(move |it| !folder.starts_with(it)).filter(move |it| {
        let is_hidden = it.file_name().unwrap_or_default().to_string_lossy().starts_with('.');
        is_hidden
            || it.parent().is_some_and(|parent| parent != folder && folder.starts_with(parent))
    })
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
