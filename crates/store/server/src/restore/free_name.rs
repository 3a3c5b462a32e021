//! Finds a name for a directory that must not replace another.

use std::path::PathBuf;

/// `wanted` if nothing has that name, and otherwise the first free one of `wanted.2`, `wanted.3`, …
pub(crate) fn free_name(wanted: PathBuf) -> PathBuf {
    let numbered = (2_u64..).map(|number| {
        let mut name = wanted.clone().into_os_string();
        name.push(format!(".{number}"));
        PathBuf::from(name)
    });
    let mut names = std::iter::once(wanted.clone()).chain(numbered);
    names.find(|name| name.symlink_metadata().is_err()).expect("the numbers do not end")
}
