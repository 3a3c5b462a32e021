//! Finds out how the user starts this program.

use std::env;
use std::path::{Path, PathBuf};

use quorate_base::program_name::INSTALLED;
use quorate_base::user_text::shell_path;

/// `quorate` if a shell finds this program by that name, and otherwise the path that has started it.
pub fn as_started() -> String {
    match env::args_os().next().map(PathBuf::from) {
        Some(program) if !is_installed(&program) => shell_path(program),
        _ => INSTALLED.to_owned(),
    }
}

fn is_installed(program: &Path) -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    let found =
        env::split_paths(&path).find_map(|folder| folder.join(INSTALLED).canonicalize().ok());
    found.is_some() && found == program.canonicalize().ok()
}
