//! Checks the nodes, groups and programs of a description.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::document::{Misfit, misfit};

use super::description::Description;
use super::groups::is_network_fault;
use super::node_specs::{Group, path_of_group};
use super::validate::{Checked, MAX_MACHINES, check_pattern, require};
use crate::plan::placeholders::is_host_name;
use crate::plan::{KILL, MAIN_PROGRAM, Machine, NodePlan, NodeProgram};

impl Description {
    pub(super) fn check_nodes(&self) -> Checked {
        let mut total = 0;
        for group in &self.groups {
            let count = group.count();
            total = count.saturating_add(total);
            require(
                count > 0 && total <= MAX_MACHINES,
                &format!("{}.count", group.path()),
                format!("there cannot be {count} nodes"),
                format!("give 1 to {MAX_MACHINES}, in all tables together"),
            )?;
        }
        self.groups.iter().try_for_each(|group| self.check_group(group))?;
        for (id, node) in &self.overrides {
            let table = format!("node.{id}");
            let remedy = format!("the ids go from 0 to {}", total - 1);
            require(*id < total, &table, format!("there is no node '{id}'"), remedy)?;
            check_programs(&table, node.ready.as_ref(), &BTreeMap::new())?;
        }
        let nodes = self.node_plans();
        let clients =
            (0..self.clients.count().min(MAX_MACHINES)).map(|id| Machine::Client(id).name(&nodes));
        let mut names = BTreeSet::from_iter(clients);
        for (node, id) in nodes.iter().zip(0..) {
            let table = path_of_group(node.group.as_deref());
            let programs = node.programs();
            let name = Machine::Node(id).name(&nodes);
            if programs.first().is_none_or(|(_, main)| main.command.trim().is_empty()) {
                let table = match self.overrides.get(&id).is_some_and(|it| it.command.is_some()) {
                    true => format!("node.{id}"),
                    false => table.clone(),
                };
                let remedy = match node.group.is_none() && self.groups.len() > 1 {
                    true => format!("give `{table}` a `command`, or move its `count` into a group"),
                    false => format!("give `{table}` a `command`"),
                };
                let field = if programs.is_empty() { "count" } else { "command" };
                misfit::<()>(
                    &format!("{table}.{field}"),
                    format!("{name} has no command"),
                    remedy,
                )?;
            }
            require(
                node.ready.is_none() || node.command.is_some() || node.service.is_some(),
                &format!("{table}.ready"),
                "this pattern is for the output of `command`, and there is none",
                "move it into the table of a program",
            )?;
            let what = format!("two machines have the name {name}");
            require(names.insert(name), &table, what, "give the group another name")?;
        }
        self.groups.iter().try_for_each(|group| check_upgrade(group, &nodes))?;
        self.check_addresses(&nodes)
    }

    fn check_addresses(&self, nodes: &[NodePlan]) -> Checked {
        let clients = (0..self.clients.count().min(MAX_MACHINES)).map(Machine::Client);
        let mut owners = BTreeMap::from_iter(clients.map(|it| (it.address(nodes), it)));
        for (node, machine) in nodes.iter().zip((0..).map(Machine::Node)) {
            let further = node.container.iter().flat_map(|it| it.machine.networks.iter().skip(1));
            for address in further.map(|it| it.address).chain([machine.address(nodes)]) {
                if let Some(other) = owners.insert(address, machine) {
                    let [one, other] = [machine, other].map(|it| it.name(nodes));
                    let what = format!("{one} and {other} both have the address {address}");
                    return misfit(
                        &path_of_group(node.group.as_deref()),
                        what,
                        "choose another `ipv4_address`",
                    );
                }
            }
        }
        Ok(())
    }

    fn check_group(&self, group: &Group) -> Checked {
        let table = group.path();
        // Compose has its own rule for names.
        if group.containers.iter().all(|it| it.name.is_none()) {
            group.name.iter().try_for_each(|name| check_name(&table, name))?;
        }
        check_programs(&table, group.ready.as_ref(), &group.program)?;
        let nemesis = self.nemesis_of_group(&group.faults.clone().unwrap_or_default());
        self.check_faults_of_job(group)?;
        self.check_kinds(&format!("{table}."), group.faults.as_ref(), &group.leave_out)?;
        let kinds = nemesis.faults.kinds();
        if let Some(kind) = kinds.iter().map(|it| it.name()).find(|it| is_network_fault(it)) {
            let remedy = format!("write [faults.{kind}], and spare other groups with `leave_out`");
            misfit::<()>(
                &format!("{table}.faults.{kind}"),
                "this fault affects the links between all machines",
                remedy,
            )?;
        }
        require(
            !group.leaves_out("noise"),
            &format!("{table}.leave_out"),
            "noise affects all links",
            "put it into the `leave_out` at the top of the file",
        )?;
        check_child_kills(group)?;
        if group.faults.is_some() {
            nemesis.check().or_else(|Misfit { path, what, remedy, .. }| {
                let path =
                    if path.starts_with("faults") { format!("{table}.{path}") } else { path };
                misfit(&path, what, remedy)
            })?;
        }
        Ok(())
    }
}

fn check_child_kills(group: &Group) -> Checked {
    if group.kill_children != Some(true) {
        return Ok(());
    }
    let path = format!("{}.kill_children", group.path());
    let what = "a job has ended before child processes are killed";
    require(!group.is_job(), &path, what, "remove this setting")?;
    let is_left_out = group.leaves_out(KILL);
    require(
        !is_left_out,
        &path,
        "`leave_out` spares these nodes each `kill`",
        "remove one of the two",
    )
}

fn check_upgrade(group: &Group, nodes: &[NodePlan]) -> Checked {
    let Some(spec) = &group.upgrade else { return Ok(()) };
    let table = format!("{}.upgrade", group.path());
    let own = Vec::from_iter(nodes.iter().filter(|node| node.group == group.name));
    check_programs(&table, spec.ready.as_ref(), &BTreeMap::new())?;
    require(
        spec.image.is_none() || group.image.is_some(),
        &format!("{table}.image"),
        "the old version has no image",
        format!("give `{}` an `image`, or upgrade only the `command`", group.path()),
    )?;
    if let Some(command) = &spec.command {
        let path = format!("{table}.command");
        require(!command.trim().is_empty(), &path, "the command is empty", "write one")?;
        require(
            own.iter().all(|node| node.command.is_some()),
            &path,
            "the old version has no command",
            format!("give `{}` a `command` too", group.path()),
        )?;
    }
    require(
        own.iter().any(|node| node.upgraded.is_some()),
        &table,
        "this upgrade changes nothing",
        "give it another `image`, `command` or `environment`",
    )
}

fn check_name(path: &str, name: &str) -> Checked {
    let remedy = "choose one of up to 60 small letters, digits, dots, - and _, with a letter first";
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
