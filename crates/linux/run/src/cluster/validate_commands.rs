//! Checks the texts of a description that reach a shell: commands, variables and placeholders.

use std::collections::BTreeMap;

use quorate_engine::document::{Lookalike, misfit};

use super::clients::ClientKind;
use super::description::Description;
use super::validate::{Checked, require};
use crate::plan::placeholders::{NAMES, is_name};

/// What a text with placeholders becomes.
#[derive(Clone, Copy)]
pub(super) enum TextKind {
    Command,
    /// The value of a variable, which no shell reads.
    Variable,
}

impl Description {
    pub(super) fn check_commands(&self) -> Checked {
        for (name, values) in &self.vary {
            let path = format!("vary.{name}");
            let is_free = !NAMES.contains(&name.as_str());
            require(
                is_name(name) && is_free,
                &path,
                format!("'{name}' cannot be a placeholder"),
                "choose a new name of small letters, digits and _",
            )?;
            require(
                !values.is_empty(),
                &path,
                "the list is empty",
                "give at least one string or number",
            )?;
        }
        for (table, environment) in self.environments() {
            let is_wrong = |name: &&String| name.is_empty() || name.contains(['=', '\0']);
            if let Some(name) = environment.keys().find(is_wrong) {
                let what = format!("'{name}' cannot be the name of a variable");
                misfit::<()>(
                    &format!("{table}.environment.{name}"),
                    what,
                    "write NAME = \"value\"",
                )?;
            }
        }
        for (path, text, kind) in self.texts() {
            require(
                !text.contains('\0'),
                &path,
                "a command cannot hold a zero byte",
                "take it out",
            )?;
            check_characters(&path, text, kind)?;
        }
        self.check_placeholders().map(drop)
    }

    /// All tables of variables, each with the path of the table that has it.
    pub(super) fn environments(&self) -> Vec<(String, &BTreeMap<String, String>)> {
        let mut all = vec![
            ("nodes".to_owned(), &self.machines.environment),
            ("clients".to_owned(), &self.clients.environment),
        ];
        all.extend(self.groups.iter().map(|group| (group.path(), &group.environment)));
        for group in &self.groups {
            let table = format!("{}.upgrade", group.path());
            all.extend(group.upgrade.as_ref().map(|it| (table, &it.environment)));
        }
        all.extend(self.overrides.iter().map(|(id, it)| (format!("node.{id}"), &it.environment)));
        all
    }

    /// All texts with placeholders, each with its path.
    pub(super) fn texts(&self) -> Vec<(String, &String, TextKind)> {
        let commands = self.texts_of_commands().into_iter();
        let mut all = Vec::from_iter(commands.map(|(path, text)| (path, text, TextKind::Command)));
        for (table, environment) in self.environments() {
            for (name, value) in environment {
                all.push((format!("{table}.environment.{name}"), value, TextKind::Variable));
            }
        }
        all
    }

    fn texts_of_commands(&self) -> Vec<(String, &String)> {
        let mut all = Vec::new();
        for (name, values) in &self.vary {
            all.extend(values.iter().map(|value| (format!("vary.{name}"), value)));
        }
        let mut texts = vec![
            ("setup".to_owned(), self.setup.as_ref()),
            ("check".to_owned(), self.check.as_ref()),
        ];
        for group in &self.groups {
            let table = group.path();
            texts.push((format!("{table}.command"), group.command.as_ref()));
            texts.push((format!("{table}.prepare"), group.prepare.as_ref()));
            let new_command = group.upgrade.as_ref().and_then(|it| it.command.as_ref());
            texts.push((format!("{table}.upgrade.command"), new_command));
            for (name, program) in &group.program {
                all.push((format!("{table}.program.{name}.command"), &program.command));
            }
        }
        for (id, node) in &self.overrides {
            texts.push((format!("node.{id}.command"), node.command.as_ref()));
            texts.push((format!("node.{id}.prepare"), node.prepare.as_ref()));
        }
        let is_suite = matches!(self.clients.kind, ClientKind::Suite(_));
        let path = if is_suite { "workload" } else { "clients.command" };
        texts.push((path.to_owned(), self.clients.kind.command()));
        if let ClientKind::Etcd { endpoints, options } = &self.clients.kind {
            texts.push(("clients.endpoints".to_owned(), endpoints.as_ref()));
            texts.push(("clients.options".to_owned(), options.as_ref()));
        }
        for (name, action) in &self.actions {
            texts.push((format!("actions.{name}.command"), action.command.as_ref()));
            texts.push((format!("actions.{name}.then"), action.then.as_ref()));
            for (position, step) in action.steps.iter().enumerate() {
                let path = format!("actions.{name}.steps.{position}");
                texts.push((format!("{path}.command"), step.command.as_ref()));
                texts.push((format!("{path}.then"), step.then.as_ref()));
            }
        }
        all.extend(texts.into_iter().filter_map(|(path, text)| Some((path, text?))));
        all
    }
}

/// Refuses characters that would make a command differ from what its reader sees.
fn check_characters(path: &str, text: &str, kind: TextKind) -> Checked {
    let (found, how) = match kind {
        TextKind::Variable => {
            (Lookalike::unseen_in(text), "set the variable in the command, in straight quotes")
        }
        TextKind::Command => (Lookalike::as_syntax(text), "put it in straight quotes"),
    };
    let Some(found) = found else { return Ok(()) };
    let what = format!("this string has {}, which a program treats as a letter", found.name());
    misfit(path, what, format!("{}; if it is meant, {how}", found.remedy()))
}
