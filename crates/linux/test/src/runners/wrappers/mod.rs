//! Finds the test runners below a command that only prepares and starts them.
//!
//! A wrapper is first read, without running it. If it starts a known runner, and its other steps are
//! known too, it runs natively with the recorder in the runner's place. Otherwise it is simulated
//! whole, which is slow but always right. Only builds ever run natively, so nothing is left to undo,
//! however the campaign ends.
//!
//! | module | job |
//! | --- | --- |
//! | `shell_syntax` | splits a text for the shell into its commands |
//! | `steps` | knows which commands are builds, and which are tests |
//! | `package_scripts` | does the same for `npm run NAME`, by the script's text |
//! | `recipe` | decides whether a list of commands can be split, and runs its native part |
//! | `launcher`, `gotestsum`, `make`, `npm`, `script`, `tox` | one kind of wrapper each |
//!
//! # Limits
//!
//! A recipe is not split if it has a further script, a loop, a condition or a pipe, if a step before
//! the tests changes a file and is no build, if one after them may undo a build, or if a makefile's
//! `SHELL` or `.SHELLFLAGS` can change what it does. Nothing is found below tox 3, Yarn 2 and later,
//! or other task runners.
//!
//! Of a split recipe only the tests are judged, even one whose failure make would ignore. Each
//! command of Go or Cargo gets the files of the build, without those that another test command
//! writes.

mod gotestsum;
mod launcher;
mod make;
mod npm;
mod package_scripts;
mod recipe;
mod script;
mod shell_syntax;
mod steps;
mod tox;

use quorate_base::Error;
use quorate_run_core::front_ends::caller::file_name;

use super::build::Build;
use super::invocation::Invocation;

/// What a wrapper would start. `None` if the command is to be simulated as it is.
type Unwrapped = Result<Option<Vec<Invocation>>, Error>;

pub(super) fn unwrap(build: &Build<'_>) -> Unwrapped {
    if let Some(script) = npm::script_of(build) {
        return npm::unwrap(build, script);
    }
    if let Some(inner) = steps::launched_at(build.words) {
        return launcher::unwrap(build, inner);
    }
    match file_name(&build.words[0]) {
        "gotestsum" => Ok(gotestsum::unwrap(build).map(|it| vec![it])),
        "make" | "gmake" => make::unwrap(build),
        "tox" => tox::unwrap(build),
        _ => script::unwrap(build),
    }
}
