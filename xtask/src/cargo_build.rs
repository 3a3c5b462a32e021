//! Builds a changed copy of the code.

use std::path::Path;
use std::process::Command;

/// Only the hunts of the server's canaries spend time in these, and optimising them would take a third of the build.
const UNOPTIMISED_CRATES: [&str; 2] = ["quorate-server", "quorate-cli"];
/// The arguments with which cargo builds the program.
pub(crate) const PROGRAM: [&str; 5] = ["build", "--package", "quorate-cli", "--bin", "quorate"];
/// The same for the program of `cargo run`.
pub(crate) const SMALL_PROGRAM: [&str; 5] =
    ["build", "--package", "quorate-launcher", "--bin", "quorate-quickstart"];

/// The cargo that has started us.
pub(crate) fn cargo() -> Command {
    Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
}

/// Runs cargo with these arguments in `work/tree`, and builds into `work/release`.
pub(crate) fn in_copy(root: &Path, work: &Path, arguments: &[&str]) -> Command {
    let mut command = cargo();
    command
        .args(arguments)
        .arg("--release")
        .args(UNOPTIMISED_CRATES.iter().flat_map(|package| optimised(package, 0)))
        .current_dir(work.join("tree"))
        .env("CARGO_TARGET_DIR", work)
        // So cargo compiles the dependencies once, for the working tree and for this one.
        .env("CARGO_BUILD_BUILD_DIR", root.join("target"))
        // A developer who works on a canary builds often. CI builds once, and sets the variable to 0.
        .env("CARGO_INCREMENTAL", std::env::var("CARGO_INCREMENTAL").as_deref().unwrap_or("1"));
    command
}

/// The arguments that set a package's level of optimisation.
pub(crate) fn optimised(package: &str, level: u8) -> [String; 2] {
    ["--config".to_owned(), format!("profile.release.package.{package}.opt-level={level}")]
}
