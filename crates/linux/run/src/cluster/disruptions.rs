//! What a description can ask for beside the engine's faults: an operator's actions.

use quorate_engine::Nanos;
use quorate_engine::quantity::Within;
use serde::Deserialize;

use crate::plan::{ACTION_FAULTS, ActionStep, Operation, ScheduledAction, StepNodes};

impl ScheduledAction {
    /// Whether it carries out a fault. Its name then begins with the kind, as in `kill main in db`.
    pub(crate) fn is_fault(&self) -> bool {
        self.name.split(' ').next().is_some_and(|kind| ACTION_FAULTS.contains(&kind))
            && !self.is_procedure
            && self.steps.iter().all(|step| {
                matches!(step, ActionStep::Operate(Operation { command: None, then: None, .. }))
            })
    }
}

/// An operator's action.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ActionSpec {
    /// How many times the action happens in a run.
    ///
    /// Default: `1`.
    #[serde(default = "once")]
    pub(crate) count: Within<u32>,
    /// The numbers of the nodes from which one is chosen each time, such as `[0, 1]`.
    ///
    /// Default: all nodes.
    pub(crate) nodes: Option<Vec<u32>>,
    /// Restricts the action to the nodes of this group.
    pub(crate) group: Option<String>,
    /// Whether to reset all of the node's connections.
    #[serde(default)]
    pub(crate) resets: bool,
    /// The name of a program to kill, while the node's other programs keep running. It restarts
    /// after `down`. The node's own `command` is called `main`.
    pub(crate) kills: Option<String>,
    /// Makes one of the node's next reads from disk fail: `"1..10"` picks one of the next ten.
    pub(crate) fails_read: Option<Within<u32>>,
    /// Stops the node with SIGTERM, and keeps it down for this long after `command` has ended. With
    /// `kills`, it is the time for which that program stays down.
    pub(crate) down: Option<Within<Nanos>>,
    /// A command that runs on the node's machine. It is allowed to fail. With `down`, it runs while
    /// the node is stopped.
    pub(crate) command: Option<String>,
    /// The command with which the node starts from then on. Use it with `down` for a change of
    /// configuration.
    pub(crate) then: Option<String>,
    /// Makes the action a procedure, in which each step begins when the previous one has ended. Use
    /// it for work that must not be left half done, such as restoring a backup.
    ///
    /// Only one procedure runs at a time, and it continues after the faults have ended.
    #[serde(default)]
    pub(crate) steps: Vec<StepSpec>,
    /// Whether `kills` takes only one child process of the program.
    #[serde(skip)]
    pub(crate) takes_child: bool,
}

/// One of an action's `steps`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct StepSpec {
    /// Where the step is carried out.
    #[serde(default)]
    pub(crate) on: StepNodes,
    /// The name of a program to kill, while the node's other programs keep running. It restarts
    /// after `down`. The node's own `command` is called `main`.
    pub(crate) kills: Option<String>,
    /// Whether to reset all of the node's connections.
    #[serde(default)]
    pub(crate) resets: bool,
    /// Makes one of the node's next reads from disk fail: `"1..10"` picks one of the next ten.
    pub(crate) fails_read: Option<Within<u32>>,
    /// Stops the node with SIGTERM, and keeps it down for this long after `command` has ended. With
    /// `kills`, it is the time for which that program stays down.
    pub(crate) down: Option<Within<Nanos>>,
    /// A command that runs on the node's machine. It is repeated until it succeeds, so it has to
    /// cope with whatever an earlier attempt left behind.
    pub(crate) command: Option<String>,
    /// The command with which the node starts from then on. Use it with `down` for a change of
    /// configuration.
    pub(crate) then: Option<String>,
}

impl ActionSpec {
    /// An action that does nothing yet.
    pub(super) fn empty(count: Within<u32>) -> ActionSpec {
        ActionSpec {
            count,
            nodes: None,
            group: None,
            resets: false,
            kills: None,
            fails_read: None,
            down: None,
            command: None,
            then: None,
            steps: Vec::new(),
            takes_child: false,
        }
    }

    /// The step that the action's own fields describe.
    pub(super) fn own_step(&self) -> StepSpec {
        let ActionSpec { resets, kills, fails_read, down, command, then, .. } = self.clone();
        StepSpec { on: StepNodes::One, resets, kills, fails_read, down, command, then }
    }

    pub(super) fn all_steps(&self) -> Vec<StepSpec> {
        if self.steps.is_empty() { vec![self.own_step()] } else { self.steps.clone() }
    }
}

impl StepSpec {
    pub(super) fn does_something(&self) -> bool {
        self.resets
            || self.kills.is_some()
            || self.fails_read.is_some()
            || self.down.is_some()
            || self.command.is_some()
            || self.then.is_some()
    }
}

pub(super) fn once() -> Within<u32> {
    Within::exactly(1)
}
