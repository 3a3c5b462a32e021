//! Where and how cargo has built this program.

use std::env;
use std::path::{Path, PathBuf};

use quorate_base::user_text::shell_word;

/// The folder of this package.
const PACKAGE: &str = env!("CARGO_MANIFEST_DIR");

/// The root of the clone.
pub(crate) fn repository() -> &'static Path {
    Path::new(PACKAGE).ancestors().nth(3).expect("this package is in `crates/cli`")
}

/// The folder of this program, which is named after its profile, such as `target/debug`.
pub(crate) fn folder() -> Option<PathBuf> {
    let folder = env::current_exe().ok()?.parent()?.to_owned();
    // A copy of the program may be anywhere, and cargo must not build there.
    folder.join(".cargo-lock").exists().then_some(folder)
}

/// The profile that cargo builds into a folder.
pub(crate) fn profile(folder: &Path) -> &str {
    match folder.file_name().and_then(|name| name.to_str()) {
        Some("debug") | None => "dev",
        Some(name) => name,
    }
}

/// The words that start this program, if `cargo run` has started it in the root of the clone.
/// Unlike its path, they also rebuild it after a fix.
pub(crate) fn cargo_run() -> Option<String> {
    let is_of_cargo = env::var_os("CARGO_MANIFEST_DIR")? == PACKAGE;
    if !is_of_cargo || env::current_dir().ok()? != repository() {
        return None;
    }
    Some(match profile(&folder()?) {
        "dev" => "cargo run --".to_owned(),
        "release" => "cargo run --release --".to_owned(),
        other => format!("cargo run --profile {} --", shell_word(other)),
    })
}
