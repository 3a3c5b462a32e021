//! Checks the values of a description against each other.

use std::collections::BTreeSet;

use quorate_base::spelling::closest;
use quorate_engine::Nanos;
use quorate_engine::document::{Lookalike, Misfit, misfit};
use quorate_engine::quantity::{Choices, Within};
use quorate_linux::fault_points::OperationKind;
use quorate_linux::machine_settings::Moment;
use quorate_linux::request_points::RequestFault;

use super::conditions::CHOICES;
use super::description::Description;
use super::disruptions::{ActionSpec, StepSpec};
use super::fault_tables::FaultTables;
use super::triggered_faults::TriggeredSpec;
use crate::plan::output_pattern;
use crate::plan::placeholders::NAMES;
use crate::plan::start_fault::INTERRUPTED_START;

/// Each role's machines have their addresses in one block of 256.
pub(crate) const MAX_MACHINES: u32 = 250;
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
pub(crate) fn require_known(path: &str, kind: &str, name: &str, known: &[&str]) -> Checked {
    let remedy = match closest(name, known.iter().copied()) {
        Some(near) => format!("did you mean '{near}'?"),
        None if known.is_empty() => format!("leave it out, or add that {kind}"),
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
            format!("this is not a regular expression: {error}"),
            "put a backslash before ( [ { * + ?",
        ),
    }
}

impl Description {
    pub(crate) fn check(&self) -> Checked {
        self.check_single_values()?;
        // These look at several values, and a mistake in one makes others seem wrong.
        let relations = || {
            self.check_nodes()?;
            self.clients.check()?;
            self.check_actions()?;
            self.check_commands()?;
            self.check_fault_targets()
        };
        relations().map_err(Misfit::depending_on_all)
    }

    pub(crate) fn check_single_values(&self) -> Checked {
        let times = [
            ("length", self.length),
            ("time_unit", self.time_unit),
            ("start_timeout", self.start_timeout),
            ("recovery_timeout", self.recovery_timeout),
            ("command_timeout", self.command_timeout.unwrap_or(MAX_TIME)),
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
            self.machines.year.is_none_or(|year| (1971..=2200).contains(&year)),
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
        for name in &self.known_failures {
            crate::failures::known_failures::check_name(name)
                .or_else(|[what, remedy]| misfit("known_failures", what, remedy))?;
        }
        self.check_machines()?;
        self.check_faults()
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
        faults: Option<&FaultTables>,
        leave_out: &[String],
    ) -> Checked {
        for faults in faults.into_iter().flat_map(FaultTables::of_actions) {
            check_amounts(&format!("{table}faults.{}", faults.kind), faults.count, faults.down)?;
        }
        for faults in faults.into_iter().flat_map(FaultTables::of_requests) {
            let path = format!("{table}faults.{}", faults.fault.name());
            check_amounts(&path, faults.count, None)?;
            check_duration(&format!("{path}.lasts"), faults.lasts)?;
        }
        let choices = CHOICES.map(|it| it.to_string());
        let mut names = self.fault_names();
        names.extend(RequestFault::ALL.map(RequestFault::name));
        names.push(INTERRUPTED_START);
        if table.is_empty() {
            names.extend(choices.iter().map(String::as_str));
        }
        let path = format!("{table}leave_out");
        leave_out.iter().try_for_each(|name| require_known(&path, "kind of fault", name, &names))
    }

    fn check_faults(&self) -> Checked {
        let nemesis = self.nemesis();
        self.check_kinds("", self.faults.as_ref(), &self.leave_out)?;
        let known: Vec<&str> = nemesis.moments.iter().map(String::as_str).collect();
        let check_moment = |path: &str, moment: &str| match output_pattern(moment) {
            Some(pattern) => check_pattern(path, pattern),
            None => require_known(path, "trigger point", moment, &known),
        };
        let mut chosen =
            self.triggers.iter().flat_map(|triggers| &triggers.moments).flat_map(Choices::all);
        chosen.try_for_each(|moment| check_moment("triggers.moments", moment))?;
        for (position, fault) in self.triggered.iter().enumerate() {
            let path = |field: &str| format!("triggered.{position}.{field}");
            self.check_request(&format!("triggered.{position}"), fault)
                .map_err(Misfit::depending_on_all)?;
            check_moment(&path("on"), fault.moment())?;
            check_before(&path("before"), fault)?;
            check_file_pattern(&path("path"), fault)?;
            require(
                fault.times.least > 0,
                &path("times"),
                "`times` counts from 1",
                "give 1 or more",
            )?;
            check_duration(&path("after"), Some(fault.after))?;
            check_duration(&path("lasts"), fault.lasts)?;
        }
        nemesis.check()
    }

    fn check_request(&self, table: &str, spec: &TriggeredSpec) -> Checked {
        let is_of_request = spec.fault.at_request().is_some();
        if spec.request.is_none() {
            return require(
                !is_of_request && spec.caller.is_none() && spec.callee.is_none(),
                table,
                "this table does not say at which request to inject its fault",
                "add `request`, which may be \"*\" for any",
            );
        }
        let field = &format!("{table}.request");
        require(
            spec.on.is_none() && spec.before.is_none() && spec.path.is_none(),
            field,
            "a fault at a request cannot have `on`, `before` or `path`",
            "remove those, or `request`",
        )?;
        require(
            spec.request.as_deref() != Some(""),
            field,
            "no request has an empty shape",
            "give one such as \"POST /orders/*\", or \"*\" for any",
        )?;
        let names = RequestFault::ALL.map(RequestFault::name).join(", ");
        require(
            is_of_request,
            field,
            "this fault cannot be injected at a request",
            format!("set `fault` to one of {names}"),
        )?;
        require(
            spec.lasts.is_none() || !spec.fault.at_request().is_some_and(RequestFault::is_reset),
            &format!("{table}.lasts"),
            "this fault resets one connection, and has no duration",
            "remove the duration, or use \"late_answer\" for a delay",
        )?;
        let groups = Vec::from_iter(self.groups.iter().filter_map(|it| it.name.as_deref()));
        for (side, name) in [("caller", &spec.caller), ("callee", &spec.callee)] {
            if let Some(name) = name {
                require_known(&format!("{table}.{side}"), "group or service", name, &groups)?;
            }
        }
        require(
            !self.routes_of(spec).is_empty(),
            field,
            "there are no two machines whose requests may get this fault",
            "name a `caller` and a `callee` that differ, and that do not leave the fault out; the \
             machine of a client never crashes",
        )
    }

    fn check_actions(&self) -> Checked {
        let of_faults = self.actions_of_faults();
        for (name, action) in &self.actions {
            let path = format!("actions.{name}");
            // An action replaces one of the default mixture, but not one that the file asks for.
            require(
                self.has_default_faults() || !of_faults.contains_key(name),
                &path,
                format!("`faults.{name}` has this name too"),
                "give the action another name",
            )?;
            require(
                action.steps.is_empty() || !action.own_step().does_something(),
                &path,
                "an action with `steps` does nothing beside them",
                "move its other fields into a step",
            )?;
            check_amounts(&path, action.count, None)?;
            for (position, step) in action.all_steps().iter().enumerate() {
                match action.steps.is_empty() {
                    true => self.check_step(&path, step)?,
                    false => self.check_step(&format!("{path}.steps.{position}"), step)?,
                }
            }
            self.check_targets(&path, action)?;
        }
        Ok(())
    }

    fn check_step(&self, path: &str, step: &StepSpec) -> Checked {
        require(
            step.does_something(),
            path,
            "this does nothing",
            "add `command`, `down`, `then`, `kills`, `resets` or `fails_read`",
        )?;
        check_duration(&format!("{path}.down"), step.down)?;
        require(
            step.fails_read.is_none_or(|read| read.least > 0),
            &format!("{path}.fails_read"),
            "the reads count from 1",
            "give 1 or more",
        )?;
        let Some(name) = &step.kills else { return Ok(()) };
        let nodes = self.node_plans();
        let programs =
            BTreeSet::from_iter(nodes.iter().flat_map(|it| it.programs()).map(|it| it.0));
        let programs = Vec::from_iter(programs.iter().map(String::as_str));
        require_known(&format!("{path}.kills"), "program", name, &programs)
    }

    fn check_targets(&self, path: &str, action: &ActionSpec) -> Checked {
        let count = self.node_plans().len() as u32;
        require(
            action.nodes.iter().all(|ids| !ids.is_empty() && ids.iter().all(|id| *id < count)),
            &format!("{path}.nodes"),
            "these are not valid nodes",
            format!("name some of 0 to {}", count - 1),
        )?;
        if let Some(name) = &action.group {
            let groups = Vec::from_iter(self.groups.iter().filter_map(|it| it.name.as_deref()));
            require_known(&format!("{path}.group"), "group", name, &groups)?;
        }
        require(
            !self.targets(action).is_empty(),
            path,
            "no node fits its `nodes`, `group` and `kills`",
            "name nodes of that group that are no jobs, and a program that they have",
        )
    }
}

fn check_before(field: &str, spec: &TriggeredSpec) -> Checked {
    let Some(name) = &spec.before else { return Ok(()) };
    require(
        spec.on.is_none(),
        field,
        "a fault cannot have both `on` and `before`",
        "remove one of the two",
    )?;
    let Some(operation) = OperationKind::named(name) else {
        return require_known(
            field,
            "operation",
            name,
            &OperationKind::ALL.map(OperationKind::name),
        );
    };
    require(
        spec.fault.before(operation).is_some(),
        field,
        format!("this fault cannot be injected before '{name}'"),
        "use sync_error for a sync, write_error for any other operation, and `on` for pause and slow_disk",
    )
}

fn check_file_pattern(field: &str, spec: &TriggeredSpec) -> Checked {
    let Some(pattern) = &spec.path else { return Ok(()) };
    require(
        spec.before.is_some() || Moment::is_of_file(spec.moment()),
        field,
        format!("the trigger point '{}' has no path", spec.moment()),
        "name an operation on a file with `on` or `before`",
    )?;
    let mut names = pattern.strip_prefix('/').unwrap_or(pattern).split('/');
    require(
        names.all(|name| !["", ".", "..", "**"].contains(&name) && !name.contains('{')),
        field,
        "a pattern has only names and `*`, without placeholders, dots or a final slash",
        "give the end of the path, such as \"wal/*.log\"",
    )
}

/// Checks the `count` and the `down` of a table.
fn check_amounts(table: &str, count: Within<u32>, down: Option<Within<Nanos>>) -> Checked {
    let remedy = format!("give at most {MAX_ACTIONS}");
    require(count.most <= MAX_ACTIONS, &format!("{table}.count"), "these are too many", remedy)?;
    check_duration(&format!("{table}.down"), down)
}

fn check_duration(path: &str, time: Option<Within<Nanos>>) -> Checked {
    let longest = time.map_or(Nanos::ZERO, |time| time.most);
    require(longest <= MAX_TIME, path, format!("{longest} is too long"), "give at most a day")
}
