//! Checks the values of a cluster file against each other.

use std::collections::BTreeSet;

use quorate_engine::Nanos;
use quorate_engine::document::{Lookalike, Misfit, misfit};
use quorate_engine::nemesis::Nemesis;
use quorate_engine::quantity::Choices;
use quorate_history::{Model, closest};

use super::toml_tables::{ClusterFile, StepSpec, output_pattern};
use crate::command_placeholders::NAMES;
use crate::maelstrom::ClientWorkload;
use crate::plan::Protocol;

/// Each role's machines have their addresses in one block of 256.
pub(super) const MAX_MACHINES: u32 = 250;
const MAX_PROCESSORS: u32 = 64;
const MAX_KEYS: u32 = 10_000;
const MAX_ACTIONS: u32 = 10_000;
const MAX_TIME: Nanos = Nanos::from_secs(24 * 3600);

pub(super) type Checked = Result<(), Misfit>;

pub(super) fn require(
    holds: bool,
    path: &str,
    what: impl Into<String>,
    remedy: impl Into<String>,
) -> Checked {
    if holds { Ok(()) } else { misfit(path, what, remedy) }
}

/// Requires that a name is one of the known ones.
pub(super) fn require_known(path: &str, kind: &str, name: &str, known: &[&str]) -> Checked {
    let remedy = match closest(name, known.iter().copied()) {
        Some(near) => format!("did you mean '{near}'?"),
        None => format!("choose from {}", known.join(", ")),
    };
    require(known.contains(&name), path, format!("there is no {kind} '{name}'"), remedy)
}

pub(super) fn check_pattern(path: &str, pattern: &str) -> Checked {
    if let Some(found) = Lookalike::unseen_in(pattern) {
        let remedy =
            format!("{}; if it is meant, write its number as in \\x{{A0}}", found.remedy());
        return misfit(path, format!("the pattern has {}", found.name()), remedy);
    }
    match regex_lite::Regex::new(pattern) {
        Ok(_) => Ok(()),
        Err(_) if NAMES.iter().any(|name| pattern.contains(&format!("{{{name}}}"))) => {
            misfit(path, "a regular expression cannot have a placeholder", "write .* in its place")
        }
        Err(error) => misfit(
            path,
            format!("this is no regular expression: {error}"),
            "put a backslash before ( [ { * + ?",
        ),
    }
}

impl ClusterFile {
    pub(super) fn check(&self) -> Checked {
        let times = [
            ("length", self.length),
            ("time_unit", self.time_unit),
            ("start_timeout", self.start_timeout),
            ("recovery_timeout", self.recovery_timeout),
            ("spin_limit", self.spin_limit),
            ("clients.timeout", self.clients.timeout),
            ("clients.think", self.clients.think().most.max(Nanos::from_nanos(1))),
            ("settle", self.settle.map_or(Nanos::ZERO, |it| it.most).max(Nanos::from_nanos(1))),
        ];
        for (path, time) in times {
            require(
                time > Nanos::ZERO && time <= MAX_TIME,
                path,
                format!("{time} is out of range"),
                "give a time above 0 and up to a day",
            )?;
        }
        require(
            (1971..=2200).contains(&self.year),
            "year",
            "the year is out of range",
            "give one from 1971 to 2200",
        )?;
        self.fails_on.iter().try_for_each(|pattern| check_pattern("fails_on", pattern))?;
        require(
            self.fails_on.as_ref().is_none_or(|pattern| !pattern.is_empty()),
            "fails_on",
            "an empty pattern matches every line",
            "write what a bad line has",
        )?;
        self.check_machines()?;
        self.check_nodes()?;
        self.check_workload()?;
        self.check_clients()?;
        self.check_faults()?;
        self.check_actions()?;
        self.check_templates()
    }

    fn check_machines(&self) -> Checked {
        let fits =
            self.nodes.processors.all().iter().all(|count| (1..=MAX_PROCESSORS).contains(count));
        require(
            fits,
            "nodes.processors",
            "the number is out of range",
            format!("give 1 to {MAX_PROCESSORS}"),
        )?;
        require(
            (1 << 16..=1 << 44).contains(&self.nodes.disk_size.0),
            "nodes.disk_size",
            "the size is out of range",
            "give 64KiB to 16384GiB",
        )?;
        require(
            (1 << 26..=1 << 40).contains(&self.nodes.memory_size.0),
            "nodes.memory_size",
            "the size is out of range",
            "give 64MiB to 1024GiB",
        )
    }

    fn check_workload(&self) -> Checked {
        let clients = &self.clients;
        if let Some(maelstrom) = &self.maelstrom {
            let what = "[maelstrom] has clients of its own";
            require(clients.count() == 0, "clients", what, "leave [clients] out")?;
            maelstrom.check()?;
        }
        if !clients.workload.is_some_and(ClientWorkload::has_transactions) {
            require(
                clients.consistency.is_none(),
                "clients.consistency",
                "only a workload of transactions has a level",
                "add `workload = \"list-append\"` or `\"rw-register\"`",
            )?;
        }
        let Some(workload) = clients.workload else { return Ok(()) };
        require(
            workload.of_maelstrom().is_none() || clients.protocol == Protocol::Operations,
            "clients.protocol",
            "quorate draws the operations of this workload",
            "leave the protocol out",
        )?;
        require(
            clients.model.is_none_or(|model| model == Model::Kv),
            "clients.model",
            "a workload has the model kv",
            "write `model = \"kv\"`",
        )?;
        require(
            clients.operations.is_none(),
            "clients.operations",
            "the workload chooses the operations",
            "leave the list out",
        )
    }

    fn check_clients(&self) -> Checked {
        let (clients, count) = (&self.clients, self.clients.count());
        require(
            clients.count.is_none() || (1..=MAX_MACHINES).contains(&count),
            "clients.count",
            format!("there cannot be {count} clients"),
            format!("give 1 to {MAX_MACHINES}"),
        )?;
        let keys = clients.keys.least > 0 && clients.keys.most <= MAX_KEYS;
        require(
            keys,
            "clients.keys",
            "the number is out of range",
            format!("give 1 to {MAX_KEYS}"),
        )?;
        if !clients.has_history() {
            return self.check_clients_without_model();
        }
        require(
            clients.templates.is_none(),
            "clients.templates",
            "the commands of a template record no history",
            "leave `model` and `workload` out",
        )?;
        match (&clients.command, clients.model.unwrap_or(Model::Kv)) {
            (None, Model::Etcd) => {}
            (None, model) => {
                return misfit(
                    "clients",
                    format!("clients of the model {model} need a command"),
                    "add `command = \"…\"`; only those of etcd are built in",
                );
            }
            (Some(_), Model::Etcd) if clients.protocol == Protocol::Operations => {
                let remedy = "leave the command out for the built-in clients, or add `protocol = \"events\"`";
                return misfit(
                    "clients.command",
                    "a client of the model etcd has to draw its own operations",
                    remedy,
                );
            }
            (Some(_), _) => {
                let is_for_built_in = clients.endpoints.is_some() || clients.options.is_some();
                require(
                    !is_for_built_in,
                    "clients.command",
                    "`endpoints` and `options` are for the built-in clients",
                    "put them into the command",
                )?;
            }
        }
        let Some(operations) = &clients.operations else { return Ok(()) };
        let is_drawn = clients.command.is_some() && clients.protocol == Protocol::Operations;
        require(
            is_drawn,
            "clients.operations",
            "these clients draw their own operations",
            "leave the list out",
        )?;
        let known = clients.known_operations().0;
        operations
            .iter()
            .try_for_each(|name| require_known("clients.operations", "operation", name, known))?;
        let reads = operations.iter().any(|name| name == known[0]);
        require(
            reads,
            "clients.operations",
            "without reads nothing can be judged",
            format!("add \"{}\"", known[0]),
        )
    }

    fn check_clients_without_model(&self) -> Checked {
        let clients = &self.clients;
        let for_histories = [
            ("clients.operations", clients.operations.is_some()),
            ("clients.protocol", clients.protocol != Protocol::default()),
            ("clients.endpoints", clients.endpoints.is_some()),
            ("clients.options", clients.options.is_some()),
            ("floors.operations", self.floors.operations.is_some()),
        ];
        for (path, is_given) in for_histories {
            let remedy = "add `model` to [clients], or leave the field out";
            require(!is_given, path, "this field is for clients that record a history", remedy)?;
        }
        require(
            clients.count.is_none() || clients.command.is_some() || clients.templates.is_some(),
            "clients",
            "the clients have nothing to do",
            "add `command`, `templates` or `model`",
        )
    }

    /// `table` is the path of the table that has these faults and this `leave_out`, with its dot.
    pub(super) fn check_kinds(
        &self,
        table: &str,
        nemesis: &Nemesis,
        leave_out: &[String],
    ) -> Checked {
        let names = self.fault_names();
        if let Some(kind) =
            nemesis.faults.kinds().into_iter().find(|it| !names.contains(&it.name()))
        {
            let what = "this fault needs to know a program's files or messages";
            misfit(&format!("{table}faults.{}", kind.name()), what, "leave it out")?;
        }
        let path = format!("{table}leave_out");
        leave_out.iter().try_for_each(|name| require_known(&path, "kind of fault", name, &names))
    }

    fn check_faults(&self) -> Checked {
        let nemesis = self.nemesis();
        self.check_kinds("", &nemesis, &self.leave_out)?;
        let known: Vec<&str> = nemesis.moments.iter().map(String::as_str).collect();
        let chosen =
            self.triggers.iter().flat_map(|triggers| &triggers.moments).flat_map(Choices::all);
        let moments = chosen.map(|moment| ("triggers.moments", moment));
        for (path, moment) in
            moments.chain(self.triggered.iter().map(|fault| ("triggered", &fault.on)))
        {
            match output_pattern(moment) {
                Some(pattern) => check_pattern(path, pattern)?,
                None => require_known(path, "moment", moment, &known)?,
            }
        }
        for fault in &self.triggered {
            require(fault.times.least > 0, "triggered", "`times` counts from 1", "give 1 or more")?;
            let longest = fault.after.most.max(fault.lasts.map_or(Nanos::ZERO, |lasts| lasts.most));
            require(
                longest <= MAX_TIME,
                "triggered",
                format!("{longest} is too long"),
                "give at most a day",
            )?;
        }
        nemesis.check()
    }

    fn check_actions(&self) -> Checked {
        for (name, action) in &self.actions {
            let path = format!("actions.{name}");
            let steps = action.all_steps();
            require(
                action.steps.is_empty() || !action.own_step().does_something(),
                &path,
                "an action with `steps` does nothing beside them",
                "move its other fields into a step",
            )?;
            require(
                steps.iter().all(StepSpec::does_something),
                &path,
                "the action or one of its steps does nothing",
                "add `command`, `down`, `then`, `kills`, `resets` or `fails_read`",
            )?;
            let fits = action.count.most <= MAX_ACTIONS
                && steps.iter().filter_map(|step| step.down).all(|down| down.most <= MAX_TIME);
            require(
                fits,
                &path,
                "its count or time is too large",
                format!("give at most {MAX_ACTIONS}, and a day"),
            )?;
            let nodes = self.node_plans();
            let are_nodes =
                |ids: &Vec<u32>| !ids.is_empty() && ids.iter().all(|id| *id < nodes.len() as u32);
            let remedy = format!("name some of 0 to {}", nodes.len() - 1);
            require(
                action.nodes.iter().all(are_nodes),
                &format!("{path}.nodes"),
                "these are no nodes",
                remedy,
            )?;
            let groups = Vec::from_iter(self.group.keys().map(String::as_str));
            let programs =
                BTreeSet::from_iter(nodes.iter().flat_map(|it| it.programs()).map(|it| it.0));
            let programs = Vec::from_iter(programs.iter().map(String::as_str));
            if let Some(name) = &action.group {
                require_known(&format!("{path}.group"), "group", name, &groups)?;
            }
            for name in steps.iter().flat_map(|step| &step.kills) {
                require_known(&format!("{path}.kills"), "program", name, &programs)?;
            }
            require(
                !self.targets(action).is_empty(),
                &path,
                "no node fits its `nodes`, `group` and `kills`",
                "name a program that those nodes have",
            )?;
        }
        Ok(())
    }
}
