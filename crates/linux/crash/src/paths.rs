//! How points, summaries and reports name a file.

use std::path::Path;

/// The path is relative if it lies in the caller's folder.
pub(super) fn shown_path(path: &Path, folder: &Path) -> String {
    match path.strip_prefix(folder) {
        Ok(within) if within.as_os_str().is_empty() => ".".to_owned(),
        within => within.unwrap_or(path).display().to_string(),
    }
}
