//! What the machines have printed, across all their commands and restarts, for the messages of a
//! run that has failed or was aborted.

use std::collections::BTreeMap;

use quorate_engine::{NodeId, WorldTime};

use crate::failures::early_exit::{LastLines, paragraph};
use crate::failures::printed_errors::PrintedError;
use crate::plan::Plan;

/// The errors of a second node are added only if the message stays within this many lines. With the
/// expectation, the place and the advice, that is a third of a report of 40 lines.
const MAX_MESSAGE_LINES: usize = 10;

#[derive(Clone, Debug, Default)]
pub(super) struct MachineOutput {
    by_machine: BTreeMap<NodeId, Printed>,
}

#[derive(Clone, Debug, Default)]
struct Printed {
    lines: LastLines,
    last_line_at: WorldTime,
}

impl MachineOutput {
    pub(super) fn push(&mut self, machine: NodeId, line: &str, now: WorldTime) {
        let printed = self.by_machine.entry(machine).or_default();
        printed.lines.push(line);
        printed.last_line_at = now;
    }

    /// Whether a machine may be in the middle of a stack trace.
    pub(super) fn is_within_error(&self, machine: NodeId) -> bool {
        self.by_machine.get(&machine).is_some_and(|it| it.lines.errors().is_within_error())
    }

    /// The machine that has printed the latest line.
    pub(super) fn latest(&self) -> Option<NodeId> {
        self.by_machine.iter().max_by_key(|(_, printed)| printed.last_line_at).map(|(id, _)| *id)
    }

    /// Further lines for a message, with the end of a machine's output.
    pub(super) fn last_lines_of(&self, plan: &Plan, machine: NodeId) -> String {
        let Some(printed) = self.by_machine.get(&machine) else { return String::new() };
        printed.lines.quoted_as(&format!("The last lines of {}", plan.name_of(machine)))
    }

    /// Like [`MachineOutput::last_lines_of`], for a failure.
    pub(super) fn brief_of(&self, plan: &Plan, machine: NodeId) -> String {
        let Some(printed) = self.by_machine.get(&machine) else { return String::new() };
        printed.lines.brief_as(&format!("The last lines of {}", plan.name_of(machine)))
    }

    /// Further lines for a message, with the errors of the nodes that it does not quote yet. Nodes
    /// with a stack trace come first, and an error that several have printed is shown once.
    pub(super) fn errors_beside(&self, plan: &Plan, message: &str) -> String {
        let errors_of = |id| Some((id, self.by_machine.get(&id)?.lines.errors().most_telling()));
        let mut nodes = Vec::from_iter(plan.node_ids().filter_map(errors_of));
        nodes.sort_by_key(|(_, errors)| !errors.iter().any(|error| error.has_stack()));
        let mut shown: Vec<&PrintedError> = Vec::new();
        let mut text = String::new();
        for (node, mut errors) in nodes {
            errors
                .retain(|it| !it.is_quoted_in(message) && !shown.iter().any(|one| one.is_like(it)));
            if errors.is_empty() {
                continue;
            }
            // Only one stack trace of a node is shown, and the other errors have a line each.
            // The last error of a chain stands for it, here or in the message.
            let with_stack = errors.iter().rfind(|it| it.has_stack() && !it.is_cause);
            let lines = errors.iter().flat_map(|it| match Some(it) == with_stack {
                true => it.brief(),
                false => vec![it.summary.as_str()],
            });
            let more = paragraph(&format!("The last errors of {}", plan.name_of(node)), lines);
            if text.is_empty()
                || [message, &text, &more].concat().lines().count() <= MAX_MESSAGE_LINES
            {
                text += &more;
                shown.extend(errors);
            }
        }
        text
    }
}
