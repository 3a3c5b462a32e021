//! Checks the values of a description against each other.

use std::collections::BTreeSet;

use quorate_engine::Nanos;
use quorate_engine::document::{Lookalike, Misfit, misfit};
use quorate_engine::nemesis::Nemesis;
use quorate_engine::quantity::Choices;
use quorate_history::closest;

use super::description::Description;
use super::disruptions::{StepSpec, output_pattern};
use crate::command_placeholders::NAMES;

/// Each role's machines have their addresses in one block of 256.
pub(super) const MAX_MACHINES: u32 = 250;
const MAX_PROCESSORS: u32 = 64;
const MAX_ACTIONS: u32 = 10_000;
const MAX_TIME: Nanos = Nanos::from_secs(24 * 3600);

pub(crate) type Checked = Result<(), Misfit>;

pub(crate) fn require(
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

impl Description {
    pub(crate) fn check(&self) -> Checked {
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
            (1971..=2200).contains(&self.machines.year),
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
        self.clients.check()?;
        self.check_faults()?;
        self.check_actions()?;
        self.check_commands()
    }

    fn check_machines(&self) -> Checked {
        let fits =
            self.machines.processors.all().iter().all(|count| (1..=MAX_PROCESSORS).contains(count));
        require(
            fits,
            "nodes.processors",
            "the number is out of range",
            format!("give 1 to {MAX_PROCESSORS}"),
        )?;
        require(
            (1 << 16..=1 << 44).contains(&self.machines.disk_bytes),
            "nodes.disk_size",
            "the size is out of range",
            "give 64KiB to 16384GiB",
        )?;
        require(
            (1 << 26..=1 << 40).contains(&self.machines.memory_bytes),
            "nodes.memory_size",
            "the size is out of range",
            "give 64MiB to 1024GiB",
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
            let groups = Vec::from_iter(self.groups.iter().filter_map(|it| it.name.as_deref()));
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
