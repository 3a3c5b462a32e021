//! A command as a wrapper would start it: in some folder, and with changed variables.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::rc::Rc;

use quorate_base::Error;
use quorate_run_core::front_ends::caller::shell_line;
use quorate_run_core::plan::test_control::Adapter;

use super::build::Build;
use super::caller_values::is_shell_name;
use super::recorder::{Call, assignment, keep_script};
use crate::frameworks;

pub(super) struct Invocation {
    pub(super) words: Vec<String>,
    pub(super) directory: PathBuf,
    /// Those that the wrapper has added or changed.
    pub(super) variables: BTreeMap<String, String>,
    /// The name of its target, if that is not the wrapper's.
    pub(super) name: Option<String>,
    /// Whether it is simulated as it is, even if it looks like a further wrapper.
    pub(super) is_final: bool,
    removed: BTreeSet<String>,
}

impl From<Call> for Invocation {
    fn from(call: Call) -> Invocation {
        let Call { words, directory, mut variables, removed, .. } = call;
        // npm passes its settings on, and the address of a registry or a proxy may have a password.
        variables.retain(|name, value| !name.starts_with("npm_config_") || !value.contains("://"));
        Invocation { words, directory, variables, removed, name: None, is_final: false }
    }
}

impl Invocation {
    /// With the wrapper's own folder and variables.
    pub(super) fn of(words: Vec<String>, wrapper: &Build<'_>) -> Invocation {
        Invocation {
            words,
            directory: wrapper.directory.clone(),
            variables: BTreeMap::new(),
            removed: BTreeSet::new(),
            name: None,
            is_final: false,
        }
    }

    pub(super) fn final_of(words: Vec<String>, wrapper: &Build<'_>) -> Invocation {
        Invocation { is_final: true, ..Invocation::of(words, wrapper) }
    }

    /// One that runs all of these, until one fails.
    pub(super) fn in_sequence(
        all: &[Invocation],
        wrapper: &Build<'_>,
    ) -> Result<Invocation, Error> {
        let mut steps = Vec::new();
        for invocation in all {
            let directory = shell_line(&[invocation.directory.display().to_string()]);
            let setup = invocation.setup(wrapper)?;
            steps.push(format!(
                "(cd {directory}; {setup}exec {})",
                wrapper.saved_line(&invocation.words)
            ));
        }
        let words = vec!["/bin/sh".to_owned(), "-c".to_owned(), steps.join(" && ")];
        Ok(Invocation::final_of(words, wrapper))
    }

    /// Adds the changes of the invocation that has led to this one.
    pub(super) fn below(mut self, outer: &Invocation) -> Invocation {
        self.variables = self.applied_to(&outer.variables);
        self.removed.extend(outer.removed.iter().cloned());
        self
    }

    /// Lets `work` treat it as a command of the user's.
    pub(super) fn as_build<T>(&self, wrapper: &Build<'_>, work: impl FnOnce(&Build<'_>) -> T) -> T {
        work(&Build {
            words: &self.words,
            environment: &self.applied_to(wrapper.environment),
            removed: &wrapper.removed | &self.removed,
            directory: self.directory.clone(),
            programs: wrapper.programs.clone(),
            caller_values: Rc::clone(&wrapper.caller_values),
            ..*wrapper
        })
    }

    fn applied_to(&self, variables: &BTreeMap<String, String>) -> BTreeMap<String, String> {
        let mut variables = variables.clone();
        variables.retain(|name, _| !self.removed.contains(name));
        variables.extend(self.variables.clone());
        variables
    }

    /// The beginning of a line for the shell that changes its variables. They stand in a script,
    /// since a repro file holds no values.
    pub(super) fn setup(&self, wrapper: &Build<'_>) -> Result<String, Error> {
        let adapters = frameworks::adapters();
        let mut script = String::new();
        for name in self.removed.iter().filter(|name| !self.variables.contains_key(*name)) {
            script += &keeping_adapters(name, format!("unset {name}\n"), &adapters);
        }
        for (name, value) in self.variables.iter().filter(|(name, _)| is_shell_name(name)) {
            let change = format!("export {}\n", assignment(name, value, wrapper));
            script += &keeping_adapters(name, change, &adapters);
        }
        if script.is_empty() {
            return Ok(script);
        }
        let command = keep_script(&script, wrapper).map_err(|it| wrapper.cannot_keep(&it))?;
        Ok(format!("{command}; "))
    }
}

/// A run switches its adapters on by variables such as `PYTHONPATH`. If a change of one loses an
/// adapter's part, these lines append it again.
fn keeping_adapters(name: &str, change: String, adapters: &[Adapter]) -> String {
    let repairs = adapters.iter().filter_map(|it| it.suffix_of(name)).map(|[separator, part]| {
        let part = shell_line(&[part]);
        let append = format!("export {name}=\"${{{name}:+${name}{separator}}}\"{part}");
        let if_lost = format!("case ${name} in *{part}*) ;; *) {append} ;; esac");
        format!("case $quorate_before in *{part}*) {if_lost} ;; esac\n")
    });
    // A change that extends the caller's value, as from `.` to `./src`, must not extend the part.
    let removals = adapters.iter().filter_map(|it| it.suffix_of(name)).map(|suffix| {
        let suffix = shell_line(&[suffix.concat()]);
        format!("{name}=${{{name}%{suffix}}}\n")
    });
    let removals = String::from_iter(removals);
    match String::from_iter(repairs).as_str() {
        "" => change,
        repairs => format!("quorate_before=${name}\n{removals}{change}{repairs}"),
    }
}
