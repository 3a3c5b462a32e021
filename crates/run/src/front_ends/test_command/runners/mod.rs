//! Lets a test runner build its tests natively, and only once.
//!
//! Most runners can start their test programs through another one, which is meant for emulators.
//! There we put a `recorder`: it notes how each program would have been started, and starts none.
//! Any other command is simulated whole.

mod build;
mod cargo;
mod go;
mod maven;
mod native;
mod npm;
mod recorder;

use std::collections::BTreeMap;
use std::path::Path;

use quorate_history::Error;

use self::build::Build;
pub use self::native::NativeRun;
pub(crate) use self::recorder::is_saved_binary;
use super::target::{Target, file_name, make_names_unique, shell_line};

/// The folder of a campaign for the programs that a runner would have removed, and for the scripts
/// that start them.
const PROGRAMS_FOLDER: &str = "programs";

/// Builds the tests of a command, and returns the programs that it would run. `environment` is added
/// to the caller's, `out` is the campaign's folder, and `say` gets messages for the user.
///
/// # Errors
/// If the tests do not build.
pub fn prepare(
    words: &[String],
    environment: &BTreeMap<String, String>,
    out: &Path,
    say: &dyn Fn(&str),
) -> Result<Vec<Target>, Error> {
    let build = Build::new(words, environment, out, say)?;
    let mut targets = match file_name(&words[0]) {
        "go" if go::runs_tests(&build) => go::targets(&build)?,
        "cargo" if cargo::runs_tests(&build) => cargo::targets(&build)?,
        "mvn" | "mvnw" if maven::only_tests(&build) => maven::targets(&build)?,
        "npm" if npm::script_of(&build).is_some() => npm::targets(&build)?,
        _ => vec![Target::of_words(words, &build.directory)],
    };
    // Runners start their programs in parallel, so in any order.
    targets.sort_by_cached_key(|it| (it.name.clone(), it.directory.clone(), it.identity.clone()));
    make_names_unique(&mut targets);
    Ok(targets)
}

/// The error of a command that has nothing to run.
#[must_use]
pub fn no_tests(words: &[String]) -> Error {
    let what = format!("`{}` runs no tests", shell_line(words));
    Error::with_remedy(what, "check its folder, its packages and its filters")
}
