//! Lets a test runner build its tests natively, and only once.
//!
//! Most runners can start their test programs through another one, which is meant for emulators.
//! There we put a `recorder`: it notes how each program would have been started, and starts none.
//! `wrappers` finds the runners below make, tox and the like. Any other command is simulated whole.

mod build;
mod caller_values;
mod cargo;
mod dry_run;
mod go;
mod gradle;
mod invocation;
mod junit;
mod maven;
mod native;
mod recorder;
mod wrappers;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use quorate_base::Error;
use quorate_run_core::front_ends::caller::{file_name, shell_line};

use self::build::Build;
use self::invocation::Invocation;
pub use self::native::NativeRun;
pub(crate) use self::recorder::is_saved_binary;
use super::target::{Target, make_names_unique};

/// The folder of a campaign for the programs that a runner would have removed, and for the scripts
/// that start them.
const PROGRAMS_FOLDER: &str = "programs";
/// A script may call itself.
const MAX_WRAPPERS: usize = 8;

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
    // Each layer of wrappers has a build, and the user needs to hear of only one.
    let said = RefCell::new(BTreeSet::new());
    let say_once = |text: &str| {
        if said.borrow_mut().insert(text.to_owned()) {
            say(text);
        }
    };
    let build = Build::new(words, environment, out, &say_once)?;
    let mut targets = targets(&build, 0)?;
    for target in &mut targets {
        target.command.insert_str(0, &build.caller_values.setup());
    }
    // Runners start their programs in parallel, so in any order.
    targets.sort_by_cached_key(|it| (it.name.clone(), it.directory.clone(), it.identity.clone()));
    make_names_unique(&mut targets);
    Ok(targets)
}

/// `depth` is the number of wrappers around the command.
fn targets(build: &Build<'_>, depth: usize) -> Result<Vec<Target>, Error> {
    match file_name(&build.words[0]) {
        "go" if go::runs_tests(build) => go::targets(build),
        "cargo" if cargo::runs_tests(build) => cargo::targets(build),
        "gradle" | "gradlew" if gradle::only_tests(build) => gradle::targets(build),
        "mvn" | "mvnw" if maven::only_tests(build) => maven::targets(build),
        _ => {
            let inner = if depth < MAX_WRAPPERS { wrappers::unwrap(build)? } else { None };
            let Some(inner) = inner else {
                return Ok(vec![build.target(build.words, &build.directory)]);
            };
            let targets = inner.iter().map(|it| targets_below(build, it, depth + 1));
            Ok(targets.collect::<Result<Vec<_>, _>>()?.concat())
        }
    }
}

fn targets_below(
    wrapper: &Build<'_>,
    inner: &Invocation,
    depth: usize,
) -> Result<Vec<Target>, Error> {
    let mut targets = match inner.is_final {
        true => vec![wrapper.target(&inner.words, &inner.directory)],
        false => inner.as_build(wrapper, |build| targets(build, depth))?,
    };
    // A known failure of a whole program has that program's name in its own.
    if let [only] = &mut targets[..] {
        only.name = inner.name.as_deref().unwrap_or(file_name(&wrapper.words[0])).to_owned();
    }
    let setup = inner.setup(wrapper)?;
    for target in &mut targets {
        target.command.insert_str(0, &setup);
        target.identity = target.identity.replace(&wrapper.programs.display().to_string(), "");
        target.has_launcher = true;
    }
    Ok(targets)
}

/// The error of a command that has nothing to run.
#[must_use]
pub fn no_tests(words: &[String]) -> Error {
    let what = format!("`{}` runs no tests", shell_line(words));
    Error::with_remedy(what, "check its folder, its packages and its filters")
}
