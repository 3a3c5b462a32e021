//! Checks the texts of a description that reach a shell: commands, variables and placeholders.

use std::collections::BTreeMap;

use quorate_engine::document::{Lookalike, misfit};

use super::clients::ClientKind;
use super::description::Description;
use super::validate::{Checked, require, require_known};
use crate::command_placeholders::{NAMES, Values, is_name};
use crate::plan::Machine;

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
                "these are no values for a command",
                "give a list of texts or numbers",
            )?;
        }
        // All values of a placeholder stand side by side, so that none can lead back to it.
        let variables: BTreeMap<_, _> =
            self.vary.iter().map(|(name, values)| (name.clone(), values.join(" "))).collect();
        let values = Values {
            machine: Machine::Node(0),
            nodes: &self.node_plans(),
            start: 0,
            seed: 0,
            quorate: "",
            variables: &variables,
            expands_variables: true,
        };
        let of_groups = self.groups.iter().flat_map(|group| &group.name).flat_map(|group| {
            ["address", "addresses", "count", "name"].map(|name| format!("{group}.{name}"))
        });
        let own = Vec::from_iter(self.vary.keys().cloned().chain(of_groups));
        let known: Vec<&str> = NAMES.into_iter().chain(own.iter().map(String::as_str)).collect();
        for (path, template) in self.texts() {
            require(
                !template.contains('\0'),
                &path,
                "a command cannot hold a zero byte",
                "take it out",
            )?;
            if let Err(name) = values.expand(template) {
                require_known(&path, "placeholder", &name, &known)?;
                let what = format!("the placeholder '{name}' is part of its own value");
                misfit::<()>(&format!("vary.{name}"), what, "take it out")?;
            }
            check_characters(&path, template)?;
        }
        Ok(())
    }

    /// All texts with placeholders, each with its path.
    fn texts(&self) -> Vec<(String, &String)> {
        let mut all = Vec::new();
        for (name, values) in &self.vary {
            all.extend(values.iter().map(|value| (format!("vary.{name}"), value)));
        }
        let mut texts = vec![
            ("setup".to_owned(), self.setup.as_ref()),
            ("check".to_owned(), self.check.as_ref()),
        ];
        let mut environments = vec![
            ("nodes".to_owned(), &self.machines.environment),
            ("clients".to_owned(), &self.clients.environment),
        ];
        for group in &self.groups {
            let table = group.path();
            texts.push((format!("{table}.command"), group.command.as_ref()));
            texts.push((format!("{table}.prepare"), group.prepare.as_ref()));
            for (name, program) in &group.program {
                all.push((format!("{table}.program.{name}.command"), &program.command));
            }
            environments.push((table, &group.environment));
        }
        for (id, node) in &self.overrides {
            texts.push((format!("node.{id}.command"), node.command.as_ref()));
            texts.push((format!("node.{id}.prepare"), node.prepare.as_ref()));
            environments.push((format!("node.{id}"), &node.environment));
        }
        texts.push(("clients.command".to_owned(), self.clients.kind.command()));
        if let ClientKind::Etcd { endpoints, options } = &self.clients.kind {
            texts.push(("clients.endpoints".to_owned(), endpoints.as_ref()));
            texts.push(("clients.options".to_owned(), options.as_ref()));
        }
        for (name, action) in &self.actions {
            texts.push((format!("actions.{name}.command"), action.command.as_ref()));
            texts.push((format!("actions.{name}.then"), action.then.as_ref()));
            let of_steps = action.steps.iter().flat_map(|step| [&step.command, &step.then]);
            texts.extend(of_steps.map(|text| (format!("actions.{name}.steps"), text.as_ref())));
        }
        all.extend(texts.into_iter().filter_map(|(path, text)| Some((path, text?))));
        for (table, environment) in environments {
            let path = |name| format!("{table}.environment.{name}");
            all.extend(environment.iter().map(|(name, value)| (path(name), value)));
        }
        all
    }
}

/// Refuses characters that would make a command differ from what its reader sees.
fn check_characters(path: &str, text: &str) -> Checked {
    let (found, how) = match path.contains(".environment.") {
        true => (Lookalike::unseen_in(text), "set the variable in the command, in straight quotes"),
        false => (Lookalike::as_syntax(text), "put it in straight quotes"),
    };
    let Some(found) = found else { return Ok(()) };
    let what = format!("this text has {}, which a program takes for a letter", found.name());
    misfit(path, what, format!("{}; if it is meant, {how}", found.remedy()))
}
