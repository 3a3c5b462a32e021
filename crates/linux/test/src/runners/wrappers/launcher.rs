//! `uv run`, `env` and their kin, which set up an environment and then execute one command.

use std::path::Path;

use super::Unwrapped;
use super::steps::StepKind;
use crate::runners::build::Build;
use crate::runners::invocation::Invocation;
use crate::runners::recorder::Recorder;

/// `inner` is where that command begins.
pub(super) fn unwrap(build: &Build<'_>, inner: usize) -> Unwrapped {
    if StepKind::of_words(build.words) != StepKind::Test {
        return Ok(None);
    }
    let recorder = Recorder::new(":")?;
    let mut words = build.words.to_vec();
    if words[inner - 1] == "-m" {
        // That is uv's short form of `python -m`.
        words.splice(
            inner - 1..inner - 1,
            recorder.words().into_iter().chain(["python".to_owned()]),
        );
    } else {
        words.splice(inner..inner, recorder.words());
    }
    let (finished, calls) = recorder.run(build, &words, &[])?;
    finished.require_success()?;
    let invocations = Vec::from_iter(calls.into_iter().map(Invocation::from));
    if invocations.iter().any(has_lost_its_environment) {
        // uv has to make it again in each run, from what it now has in its cache.
        let mut whole = Invocation::final_of(build.words.to_vec(), build);
        whole.variables.insert("UV_OFFLINE".to_owned(), "1".to_owned());
        return Ok(Some(vec![whole]));
    }
    Ok(Some(invocations).filter(|it| !it.is_empty()))
}

/// With `--with` or `--isolated`, uv removes its virtual environment when the command ends.
fn has_lost_its_environment(invocation: &Invocation) -> bool {
    let variables = &invocation.variables;
    variables.contains_key("UV")
        && variables.get("VIRTUAL_ENV").is_some_and(|it| !Path::new(it).exists())
}
