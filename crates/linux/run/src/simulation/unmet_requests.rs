//! Tells the user of the hosts and system calls that programs have asked for in vain.

use quorate_engine::NodeId;
use quorate_engine::campaign::MarkKind;
use quorate_linux::kernel::{RequestKind, UnmetRequest};

use super::rules::Rules;
use crate::failures::early_exit::quote;
use crate::plan::Plan;

/// A failure's message has the latest so many of each kind.
const MAX_REQUESTS_IN_MESSAGE: usize = 3;

/// The marks by which the campaign's summary lists them.
pub(super) fn marks(plan: &Plan, rules: &Rules, requests: &[UnmetRequest]) -> Vec<(String, u64)> {
    let mut marks = Vec::new();
    for UnmetRequest { kind, what, node, program } in requests {
        let list = match kind {
            RequestKind::Host => MarkKind::UnknownHost,
            RequestKind::Call => MarkKind::UnsimulatedCall,
        };
        let entry = format!("{what} ({program}{})", place(plan, rules, *node));
        marks.push((list.key_of(&quote(&entry)), 1));
    }
    marks
}

/// Further lines for the message of a run that has not passed.
pub(super) fn lines(plan: &Plan, rules: &Rules, requests: &[UnmetRequest]) -> String {
    let mut all = Vec::new();
    for kind in [RequestKind::Call, RequestKind::Host] {
        let mut lines = Vec::new();
        for request in requests.iter().rev().filter(|it| it.kind == kind) {
            let place = place(plan, rules, request.node);
            let sentence = format!("`{}`{place} {}", request.program, request.action());
            let line = format!("\n  Earlier, {}.", quote(&sentence));
            if lines.len() < MAX_REQUESTS_IN_MESSAGE && !lines.contains(&line) {
                lines.push(line);
            }
        }
        all.extend(lines.into_iter().rev());
    }
    all.concat()
}

/// The machines of a group ask for the same, as do all clients, so they are named together.
fn place(plan: &Plan, rules: &Rules, machine: NodeId) -> String {
    match plan.nodes.get(machine.index()) {
        _ if !rules.names_machines => String::new(),
        Some(node) => {
            format!(" on {}", node.group.clone().unwrap_or_else(|| plan.name_of(machine)))
        }
        None => " on a client".to_owned(),
    }
}
