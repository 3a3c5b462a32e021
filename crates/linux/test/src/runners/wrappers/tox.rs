//! tox 4. It prints the commands of its environments, installs them natively, and shows the recorder
//! their variables.

use std::collections::BTreeMap;

use quorate_base::Error;

use super::{Unwrapped, recipe};
use crate::runners::build::Build;
use crate::runners::invocation::Invocation;
use crate::runners::recorder::Recorder;

const COMMAND_KEYS: [&str; 3] = ["commands_pre", "commands", "commands_post"];
const RUN_SUBCOMMANDS: [&str; 4] = ["run", "r", "run-parallel", "p"];
/// These select environments.
const SELECTORS: [&str; 3] = ["-e", "-m", "-f"];
/// tox draws a seed for Python's hashes, which each run should do. This one tells it from a user's.
const OUR_HASH_SEED: &str = "4294967291";
/// tox refuses to start a program from outside of its environment.
const EXECUTE: [&str; 3] = ["python", "-c", "import os, sys; os.execv(sys.argv[1], sys.argv[1:])"];

struct Environment<'a> {
    name: &'a str,
    /// The lines of each value.
    settings: BTreeMap<&'a str, Vec<&'a str>>,
}

pub(super) fn unwrap(build: &Build<'_>) -> Unwrapped {
    let has_subcommand =
        build.words.get(1).is_some_and(|it| RUN_SUBCOMMANDS.contains(&it.as_str()));
    let arguments = &build.words[1 + usize::from(has_subcommand)..];
    let query =
        [&["config", "-k"][..], &COMMAND_KEYS, &["change_dir", "ignore_outcome", "--colored=no"]];
    // This fails in tox 3, and with any other subcommand.
    let Some(settings) = build.query(&tox(build, &query.concat(), arguments)) else {
        return Ok(None);
    };
    let mut environments = read_environments(&settings);
    environments.retain(|it| it.lines("ignore_outcome") != ["True"] && !it.script().is_empty());
    if !environments.iter().any(|it| recipe::has_runner(&it.script())) {
        return Ok(None);
    }
    let install = tox(build, &["run", "--notest"], arguments);
    Recorder::new(":")?.run(build, &install, &[])?.0.require_success()?;
    let options = without_selection(arguments);
    let mut invocations = Vec::new();
    for environment in environments {
        match environment.record(build, &options)? {
            Some(invocation) => invocations.push(invocation),
            None => (build.say)(&format!("tox skips its environment {}", environment.name)),
        }
    }
    Ok(Some(invocations))
}

impl Environment<'_> {
    /// `None` if tox skips it, as it may if its Python is missing.
    fn record(&self, build: &Build<'_>, options: &[String]) -> Result<Option<Invocation>, Error> {
        let recorder = Recorder::new(":")?;
        let mut words =
            tox(build, &["exec", "-e", self.name, "--hashseed", OUR_HASH_SEED], options);
        words.extend(["--"].into_iter().chain(EXECUTE).map(str::to_owned));
        words.extend(recorder.words());
        words.push("tests".to_owned());
        let (finished, mut calls) = recorder.run(build, &words, &[])?;
        if !finished.output.contains("SKIP") {
            finished.require_success()?;
        }
        let Some(mut invocation) = calls.pop().map(Invocation::from) else { return Ok(None) };
        invocation.variables.retain(|_, value| value != OUR_HASH_SEED);
        invocation.words = vec!["/bin/sh".to_owned(), "-ec".to_owned(), self.script()];
        invocation.directory = build.directory.join(self.lines("change_dir").concat());
        Ok(Some(invocation))
    }

    /// tox prints its commands with the shell's quotes.
    fn script(&self) -> String {
        let lines = COMMAND_KEYS.iter().flat_map(|key| self.lines(key));
        let commands = lines.map(|line| match line.split_once(' ') {
            Some(("-", command)) => format!("{command} || true"),
            Some(("!", _)) => format!("{line} || exit"),
            _ => (*line).to_owned(),
        });
        Vec::from_iter(commands).join("\n")
    }

    fn lines(&self, key: &str) -> &[&str] {
        self.settings.get(key).map_or(&[], Vec::as_slice)
    }
}

fn tox(build: &Build<'_>, ours: &[&str], users: &[String]) -> Vec<String> {
    let ours = Vec::from_iter(ours.iter().copied().map(str::to_owned));
    [&build.words[..1], &ours, users].concat()
}

/// The user's options, without those that select or recreate environments.
fn without_selection(arguments: &[String]) -> Vec<String> {
    let options = arguments.chunk_by(|_, next| !next.starts_with('-'));
    let kept = options.take_while(|it| it[0] != "--").filter(|option| {
        !SELECTORS.iter().chain(&["-r", "--recreate"]).any(|it| option[0].starts_with(it))
    });
    kept.flatten().cloned().collect()
}

fn read_environments(settings: &str) -> Vec<Environment<'_>> {
    let mut environments = Vec::<Environment<'_>>::new();
    let mut key = "";
    for line in settings.lines() {
        if let Some(name) = line.strip_prefix("[testenv:").and_then(|it| it.strip_suffix(']')) {
            environments.push(Environment { name, settings: BTreeMap::new() });
        } else if let Some(environment) = environments.last_mut() {
            let value;
            (key, value) = match line.strip_prefix("  ") {
                Some(continued) => (key, continued),
                None => line.split_once(" =").map_or(("", ""), |(key, value)| (key, value.trim())),
            };
            environment
                .settings
                .entry(key)
                .or_default()
                .extend(Some(value).filter(|it| !it.is_empty()));
        }
    }
    environments
}
