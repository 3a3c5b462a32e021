//! What an operator does to the nodes. The faults that only Linux programs can meet are actions too.

use std::fmt;

use quorate_engine::{Nanos, NodeId, WorldTime};
use serde::{Deserialize, Serialize};

use super::{MAIN_PROGRAM, Replacement, Strategy};

/// The kinds of faults that are carried out as actions.
pub(crate) const ACTION_FAULTS: [&str; 3] = [RESET, RESTART, KILL];
pub(crate) const RESET: &str = "reset";
pub(crate) const RESTART: &str = "restart";
pub(crate) const KILL: &str = "kill";

/// An operator's action.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScheduledAction {
    #[serde(rename = "at_ns")]
    pub(crate) at: WorldTime,
    pub(crate) name: String,
    pub(crate) node: NodeId,
    /// The group to which its steps for all nodes are limited.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) group: Option<String>,
    /// Whether the action waits for other procedures, repeats each command until it succeeds, and
    /// outlasts the faults.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_procedure: bool,
    /// Whether an upgrade that is under way ends with its present step, to let this rollback begin.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) interrupts: bool,
    /// How it carries out its replacements. Up to 0.6.0 all were rolling.
    #[serde(default, skip_serializing_if = "Strategy::is_rolling")]
    pub(crate) strategy: Strategy,
    #[serde(rename = "step")]
    pub(crate) steps: Vec<ActionStep>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredStep", into = "StoredStep")]
pub(crate) enum ActionStep {
    Operate(Operation),
    /// A step of an upgrade or a rollback, which names its own node.
    Replace(Replacement),
}

/// The stored form has one table for both kinds. `flatten` would lose the lines of mistakes.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredStep {
    on: StepNodes,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    resets: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    fails_read: Option<u32>,
    #[serde(rename = "down_ns", skip_serializing_if = "Option::is_none")]
    down: Option<Nanos>,
    #[serde(skip_serializing_if = "Option::is_none")]
    kills: Option<Kill>,
    #[serde(skip_serializing_if = "Option::is_none")]
    command: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    then: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    replaces: Option<Replacement>,
}

impl From<StoredStep> for ActionStep {
    fn from(stored: StoredStep) -> ActionStep {
        let StoredStep { on, resets, fails_read, down, kills, command, then, replaces } = stored;
        let operation = Operation { on, resets, fails_read, down, kills, command, then };
        replaces.map_or(ActionStep::Operate(operation), ActionStep::Replace)
    }
}

impl From<ActionStep> for StoredStep {
    fn from(step: ActionStep) -> StoredStep {
        let (operation, replaces) = match step {
            ActionStep::Operate(operation) => (operation, None),
            ActionStep::Replace(replacement) => (Operation::default(), Some(replacement)),
        };
        let Operation { on, resets, fails_read, down, kills, command, then } = operation;
        StoredStep { on, resets, fails_read, down, kills, command, then, replaces }
    }
}

/// What one step does to a node. A user may combine its parts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Operation {
    pub(crate) on: StepNodes,
    /// Whether the node's connections are reset.
    pub(crate) resets: bool,
    /// Which of the next reads of the node's disk fails, counted from 1.
    pub(crate) fails_read: Option<u32>,
    /// The node gets SIGTERM or its stop signal, and stays down for this long after the command.
    pub(crate) down: Option<Nanos>,
    /// One of the node's programs gets SIGKILL, and stays down for a time.
    pub(crate) kills: Option<Kill>,
    /// A command to run on the node's machine.
    pub(crate) command: Option<String>,
    /// The node's command from its next start on.
    pub(crate) then: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Kill {
    pub(crate) program: String,
    /// If set, only one of the program's child processes is killed: the one at this position,
    /// modulo their number. `down` then counts only if the program ends with it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) child: Option<u32>,
    #[serde(rename = "down_ns")]
    pub(crate) down: Nanos,
}

/// The nodes that a step is for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(crate) enum StepNodes {
    /// The node that was chosen for the action.
    #[default]
    One,
    /// Every node of the action's `group`, or of the cluster if it names none.
    All,
}

impl ScheduledAction {
    /// The action in words. `node` is the name of its node.
    pub(crate) fn describe(&self, node: &str) -> String {
        match &self.steps[..] {
            [ActionStep::Operate(step)] if step.on == StepNodes::One => {
                format!("{}: {step}", self.title(node))
            }
            _ => format!("{}: a procedure", self.title(node)),
        }
    }

    fn first_operation(&self) -> Option<&Operation> {
        match self.steps.first()? {
            ActionStep::Operate(operation) => Some(operation),
            ActionStep::Replace(_) => None,
        }
    }

    /// An action that kills a child process does nothing else.
    pub(crate) fn child_kill(&self) -> Option<&Kill> {
        self.first_operation()?.kills.as_ref().filter(|kill| kill.child.is_some())
    }

    /// Such as `reset of db`. A group's own fault is named after it, as a single node is too.
    pub(crate) fn title(&self, node: &str) -> String {
        let fault = self.first_operation().and_then(Operation::fault_name);
        let own = fault.filter(|fault| self.name == name_in_group(fault, node));
        format!("{} of {node}", own.as_ref().unwrap_or(&self.name))
    }
}

/// The name of the action by which a group's own table of faults strikes it.
pub(crate) fn name_in_group(fault: &str, group: &str) -> String {
    format!("{fault} in {group}")
}

/// The name of the action that kills a child process of a program.
pub(crate) fn name_of_child_kill(program: &str) -> String {
    match program {
        MAIN_PROGRAM => format!("{KILL} a child"),
        _ => format!("{KILL} a child of {program}"),
    }
}

impl Operation {
    /// The name of the fault that has such a step.
    fn fault_name(&self) -> Option<String> {
        match &self.kills {
            Some(kill) if kill.child.is_some() => Some(name_of_child_kill(&kill.program)),
            Some(kill) => Some(format!("{KILL} {}", kill.program)),
            None if self.resets => Some(RESET.to_owned()),
            None => self.down.map(|_| RESTART.to_owned()),
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = [
            self.resets.then(|| "its connections are reset".to_owned()),
            self.fails_read.map(|number| format!("read {number} of its disk from now on fails")),
            self.down.map(|down| format!("it is told to stop and stays down for {down}")),
            self.kills.as_ref().map(|Kill { program, child, down }| match child {
                Some(_) => "one of its child processes is killed".to_owned(),
                None => format!("its program '{program}' is killed and stays down for {down}"),
            }),
            self.command.as_ref().map(|_| "a command runs on its machine".to_owned()),
            self.then.as_ref().map(|_| "it gets another command".to_owned()),
        ];
        f.write_str(&parts.into_iter().flatten().collect::<Vec<_>>().join(", "))
    }
}
