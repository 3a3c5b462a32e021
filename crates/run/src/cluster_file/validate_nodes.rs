//! Checks the nodes, groups and programs of a cluster file.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::document::{Misfit, misfit, mismatch};

use super::groups::NETWORK_FAULTS;
use super::toml_tables::{ClusterFile, NodeNumber};
use super::validate::{Checked, MAX_MACHINES, check_pattern, require};
use crate::command_placeholders::is_host_name;
use crate::plan::Machine;
use crate::plan::{MAIN_PROGRAM, NodeProgram};

impl ClusterFile {
    pub(super) fn check_nodes(&self) -> Checked {
        let counts = self.group.iter().map(|(name, it)| (format!("group.{name}"), it.count()));
        let mut total = 0;
        for (table, count) in
            [("nodes".to_owned(), self.ungrouped_count())].into_iter().chain(counts)
        {
            total = count.saturating_add(total);
            let is_absent = table == "nodes" && self.nodes.count.is_none();
            require(
                (count > 0 || is_absent) && total <= MAX_MACHINES,
                &format!("{table}.count"),
                format!("there cannot be {count} nodes"),
                format!("give 1 to {MAX_MACHINES}, in all tables together"),
            )?;
        }
        check_programs("nodes", self.nodes.ready.as_ref(), &self.nodes.program)?;
        for (field, value) in [("prepare", &self.nodes.prepare), ("ready", &self.nodes.ready)] {
            let (path, is_used) = (format!("nodes.{field}"), self.ungrouped_count() > 0);
            require(
                is_used || value.is_none(),
                &path,
                "groups do not inherit this",
                "move it into each group",
            )?;
        }
        self.check_groups()?;
        for (NodeNumber(id), node) in &self.node {
            let (table, remedy) =
                (format!("node.{id}"), format!("the ids go from 0 to {}", total - 1));
            require(*id < total, &table, format!("there is no node '{id}'"), remedy)?;
            check_programs(&table, node.ready.as_ref(), &BTreeMap::new())?;
        }
        let nodes = self.node_plans();
        let clients =
            (0..self.clients.count().min(MAX_MACHINES)).map(|id| Machine::Client(id).name(&nodes));
        let mut names = BTreeSet::from_iter(clients);
        for (node, id) in nodes.iter().zip(0..) {
            let table = node.group.as_ref().map_or("nodes".to_owned(), |it| format!("group.{it}"));
            let (programs, name) = (node.programs(), Machine::Node(id).name(&nodes));
            if programs.first().is_none_or(|(_, main)| main.command.trim().is_empty()) {
                let remedy = format!("add `command = \"…\"` to [{table}]");
                let what = format!("node {id} has no command");
                mismatch::<()>(&format!("{table}.command"), &["group", "groups"], what, remedy)?;
            }
            require(
                node.ready.is_none() || node.command.is_some(),
                &format!("{table}.ready"),
                "this pattern is for the output of `command`, and there is none",
                "move it into the table of a program",
            )?;
            let what = format!("two machines have the name {name}");
            require(names.insert(name), &table, what, "give the group another name")?;
        }
        Ok(())
    }

    fn check_groups(&self) -> Checked {
        for (name, group) in &self.group {
            let table = format!("group.{name}");
            check_name(&table, name)?;
            check_programs(&table, group.ready.as_ref(), &group.program)?;
            let nemesis = self.nemesis_of_group(&group.faults.clone().unwrap_or_default());
            self.check_kinds(&format!("{table}."), &nemesis, &group.leave_out)?;
            let kinds = nemesis.faults.kinds();
            if let Some(kind) =
                kinds.iter().map(|it| it.name()).find(|it| NETWORK_FAULTS.contains(it))
            {
                let remedy =
                    format!("write [faults.{kind}], and spare other groups with `leave_out`");
                misfit::<()>(
                    &format!("{table}.faults.{kind}"),
                    "this fault strikes between all machines",
                    remedy,
                )?;
            }
            require(
                group.leave_out.iter().all(|kind| kind != "noise"),
                &format!("{table}.leave_out"),
                "noise strikes all links",
                "put it into the `leave_out` at the top of the file",
            )?;
            if group.faults.is_some() {
                nemesis.check().or_else(|Misfit { path, what, remedy, .. }| {
                    let path =
                        if path.starts_with("faults") { format!("{table}.{path}") } else { path };
                    misfit(&path, what, remedy)
                })?;
            }
        }
        Ok(())
    }
}

fn check_name(path: &str, name: &str) -> Checked {
    let remedy = "choose one of up to 60 small letters, digits, - and _, with a letter first";
    require(
        is_host_name(name) && name.len() <= 60,
        path,
        format!("'{name}' cannot be a name"),
        remedy,
    )
}

fn check_programs(
    table: &str,
    ready: Option<&String>,
    programs: &BTreeMap<String, NodeProgram>,
) -> Checked {
    ready.iter().try_for_each(|ready| check_pattern(&format!("{table}.ready"), ready))?;
    for (name, program) in programs {
        let table = format!("{table}.program.{name}");
        check_name(&table, name)?;
        let what = "this is the name of the program in `command`";
        require(name != MAIN_PROGRAM, &table, what, "choose another")?;
        let path = format!("{table}.command");
        require(!program.command.trim().is_empty(), &path, "the command is empty", "write one")?;
        check_programs(&table, program.ready.as_ref(), &BTreeMap::new())?;
    }
    Ok(())
}
