//! Checks the texts of a cluster file that reach a shell: commands, variables and placeholders.

use std::collections::BTreeMap;

use quorate_engine::document::{Lookalike, misfit};

use super::toml_tables::{ClusterFile, NodeNumber};
use super::validate::{Checked, require, require_known};
use crate::command_placeholders::{NAMES, Values, is_name};
use crate::plan::Machine;

impl ClusterFile {
    pub(super) fn check_templates(&self) -> Checked {
        for (name, values) in &self.vary {
            let (path, is_free) = (format!("vary.{name}"), !NAMES.contains(&name.as_str()));
            require(
                is_name(name) && is_free,
                &path,
                format!("'{name}' cannot be a placeholder"),
                "choose a new name of small letters, digits and _",
            )?;
            let are_plain = !values.is_empty()
                && values.iter().all(|value| !value.is_array() && !value.is_table());
            require(
                are_plain,
                &path,
                "these are no values for a command",
                "give a list of texts or numbers",
            )?;
        }
        // All values of a placeholder stand side by side, so that none can lead back to it.
        let texts = |values: &[toml::Value]| {
            Vec::from_iter(values.iter().filter_map(toml::Value::as_str)).join(" ")
        };
        let variables: BTreeMap<_, _> =
            self.vary.iter().map(|(name, values)| (name.clone(), texts(values))).collect();
        let values = Values {
            machine: Machine::Node(0),
            nodes: &self.node_plans(),
            start: 0,
            seed: 0,
            quorate: "",
            variables: &variables,
            expands_variables: true,
        };
        let of_groups = self.group.keys().flat_map(|group| {
            ["address", "addresses", "count", "name"].map(|name| format!("{group}.{name}"))
        });
        let own = Vec::from_iter(self.vary.keys().cloned().chain(of_groups));
        let known: Vec<&str> = NAMES.into_iter().chain(own.iter().map(String::as_str)).collect();
        for (path, template) in self.templates() {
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

    /// All strings with placeholders, each with its key in the file.
    fn templates(&self) -> Vec<(String, &String)> {
        let mut all = Vec::new();
        for (name, values) in &self.vary {
            all.extend(values.iter().filter_map(|value| match value {
                toml::Value::String(text) => Some((format!("vary.{name}"), text)),
                _ => None,
            }));
        }
        let (nodes, clients) = (&self.nodes, &self.clients);
        let mut texts = vec![
            ("setup".to_owned(), &self.setup),
            ("check".to_owned(), &self.check),
            ("nodes.command".to_owned(), &nodes.command),
            ("nodes.prepare".to_owned(), &nodes.prepare),
            ("clients.command".to_owned(), &clients.command),
            ("clients.endpoints".to_owned(), &clients.endpoints),
            ("clients.options".to_owned(), &clients.options),
        ];
        let mut environments = vec![
            ("nodes".to_owned(), &nodes.environment),
            ("clients".to_owned(), &clients.environment),
        ];
        for (NodeNumber(id), node) in &self.node {
            texts.extend([
                (format!("node.{id}.command"), &node.command),
                (format!("node.{id}.prepare"), &node.prepare),
            ]);
            environments.push((format!("node.{id}"), &node.environment));
        }
        let mut programs = vec![("nodes".to_owned(), &nodes.program)];
        for (name, group) in &self.group {
            texts.extend([
                (format!("group.{name}.command"), &group.command),
                (format!("group.{name}.prepare"), &group.prepare),
            ]);
            environments.push((format!("group.{name}"), &group.environment));
            programs.push((format!("group.{name}"), &group.program));
        }
        for (table, programs) in programs {
            let path = |name| format!("{table}.program.{name}.command");
            all.extend(programs.iter().map(|(name, program)| (path(name), &program.command)));
        }
        for (name, action) in &self.actions {
            texts.extend([
                (format!("actions.{name}.command"), &action.command),
                (format!("actions.{name}.then"), &action.then),
            ]);
            let of_steps = action.steps.iter().flat_map(|step| [&step.command, &step.then]);
            texts.extend(of_steps.map(|text| (format!("actions.{name}.steps"), text)));
        }
        all.extend(texts.into_iter().filter_map(|(path, text)| Some((path, text.as_ref()?))));
        for (table, environment) in environments {
            all.extend(
                environment
                    .iter()
                    .map(|(name, value)| (format!("{table}.environment.{name}"), value)),
            );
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
