//! The kinds of requests to which a client has had no reply, and how it repeats them.
//!
//! A node may answer one `cas` and hang on another, as when it forgets the reply in one branch. So a
//! reply only counts for the requests that take the same branch, as far as a client can tell.

use std::collections::BTreeMap;

use quorate_engine::Stream;
use serde_json::{Value, json};

use super::errors::Failure;
use crate::workloads::maelstrom::{Generator, Workload, name};

/// What a node has to do for a request, beyond what its name says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Branch {
    Only,
    MissingKey,
    Mismatch,
    Success,
    Reading,
    Writing,
}

/// The name of a request, and its branch.
type Kind = (String, Branch);

#[derive(Clone, Debug, Default)]
pub(super) struct Unanswered {
    /// The names of the requests that have timed out, by their ids.
    overdue: BTreeMap<u64, String>,
    /// The kinds that have had no reply since a timeout, each with the request that has timed out.
    kinds: BTreeMap<Kind, Value>,
    /// The name of the last request that has timed out.
    last: String,
    /// The kind for which the present repetition stands.
    repeated: Option<Kind>,
    /// A register that only this client uses, and to which it has written 0.
    register: Option<u64>,
}

impl Unanswered {
    /// A repetition adds no kind, since a node whose replies are all late could then never show that
    /// it works.
    pub(super) fn note_timeout(
        &mut self,
        workload: Workload,
        msg_id: u64,
        request: &Value,
        is_repetition: bool,
    ) {
        name(request).clone_into(&mut self.last);
        self.overdue.insert(msg_id, self.last.clone());
        if !is_repetition {
            self.kinds.extend(kinds_of(workload, request).map(|kind| (kind, request.clone())));
        }
    }

    /// A late reply shows that the node is slow, and counts for all branches.
    pub(super) fn note_late_reply(&mut self, msg_id: u64) {
        if let Some(answered) = self.overdue.remove(&msg_id) {
            self.kinds.retain(|(name, _), _| *name != answered);
        }
    }

    /// Takes the reply to a request, which is `operation` itself or a step of it.
    pub(super) fn note_reply(
        &mut self,
        workload: Workload,
        [request, operation]: [&Value; 2],
        failure: Option<&Failure>,
    ) {
        let taken = match failure {
            _ if workload != Workload::LinKv || name(request) == "write" => None,
            None => Some(Branch::Success),
            Some(failure) if failure.is_missing_key() => Some(Branch::MissingKey),
            Some(failure) if failure.is_refusal() => Some(Branch::Mismatch),
            Some(_) => None,
        };
        // An error ends the operation, so it is the reply to the further steps too.
        let answered = [request].into_iter().chain(failure.map(|_| operation));
        let answered = answered.flat_map(|request| kinds_of(workload, request));
        // A repetition may miss its branch if the write before it was lost.
        let repeated = self.repeated.take_if(|(repeated, _)| repeated == name(request));
        for kind in answered.filter(|kind| taken.is_none_or(|it| it == kind.1)).chain(repeated) {
            self.kinds.remove(&kind);
        }
    }

    /// The next operation of a client after the faults, and a request that has to precede it.
    pub(super) fn next_repetition(
        &mut self,
        workload: Workload,
        generator: &mut Generator,
        client: usize,
        chance: &mut Stream,
    ) -> Option<(Value, Option<Value>)> {
        let (kind, request) = self.kinds.first_key_value()?;
        self.repeated = Some(kind.clone());
        let on_register = |key: u64, from: u64| match name(request) {
            "read" => json!({ "f": "read", "key": key }),
            // The value stays, so each further attempt takes the same branch.
            _ => json!({ "f": "cas", "key": key, "from": from, "to": 0 }),
        };
        let operation = match (kind.1, self.register) {
            (Branch::MissingKey, _) => on_register(generator.unused_register(client), 0),
            (Branch::Mismatch, Some(key)) => on_register(key, 1),
            (Branch::Success, Some(key)) => on_register(key, 0),
            (Branch::Mismatch | Branch::Success, None) => {
                let key = *self.register.insert(generator.unused_register(client));
                json!({ "f": "write", "key": key, "value": 0 })
            }
            // These are steps of a poll, which not every poll takes.
            _ if matches!(name(request), "commit_offsets" | "list_committed_offsets") => {
                return Some((generator.draw_like("poll", client, chance), Some(request.clone())));
            }
            _ => loop {
                let operation = generator.draw_like(name(request), client, chance);
                if kinds_of(workload, &operation).any(|drawn| drawn == *kind) {
                    break operation;
                }
            },
        };
        Some((operation, None))
    }

    /// The words for the request on which the node hangs, if some kind is without a reply.
    pub(super) fn describe(&self) -> Option<String> {
        self.kinds.first_key_value()?;
        // The repetitions hang in the first branch. If all are left, the branch is not the cause.
        let branches = self.kinds.keys().filter(|(name, _)| *name == self.last);
        let branch = match Vec::from_iter(branches.map(|(_, branch)| *branch))[..] {
            [Branch::MissingKey] => " of a missing key",
            [Branch::Mismatch, ..] => " that would fail",
            [Branch::Success] => " that would succeed",
            [Branch::Reading] => " that only reads",
            [Branch::Writing] => " that writes",
            _ => "",
        };
        Some(format!("{}{branch}", self.last))
    }
}

/// The kinds to which a request may belong. For a register that depends on the node's state.
fn kinds_of(workload: Workload, request: &Value) -> impl Iterator<Item = Kind> {
    let writes = || request["txn"].as_array().into_iter().flatten().any(|part| part[0] != "r");
    let branches: &[Branch] = match (workload, name(request)) {
        (Workload::LinKv, "read") => &[Branch::MissingKey, Branch::Success],
        (Workload::LinKv, "cas") => &[Branch::MissingKey, Branch::Mismatch, Branch::Success],
        (_, "txn") if writes() => &[Branch::Writing],
        (_, "txn") => &[Branch::Reading],
        _ => &[Branch::Only],
    };
    branches.iter().map(|branch| (name(request).to_owned(), *branch))
}
