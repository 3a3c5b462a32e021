//! How far an engine has come with a list of operations, and which states it may therefore hold.
//!
//! The process that writes prints its progress before each operation. That output survives a power
//! loss, and quorate hands it to the check.

use serde_json::{Value, json};

use crate::model::Model;

const PREFIX: &str = "progress ";

#[derive(Clone, Debug, Default)]
pub(super) struct Progress {
    pub(super) is_open: bool,
    /// How many operations have begun. The last of them may not have returned.
    pub(super) begun: usize,
    /// How many of them have to survive, unless they have failed.
    pub(super) durable: usize,
    /// The positions of those that have returned an error, which may take effect or not.
    pub(super) failed: Vec<usize>,
    /// A wrong answer, in words.
    pub(super) violation: Option<String>,
}

impl Progress {
    /// Each line has all of it, since the check gets only the last lines.
    pub(super) fn to_line(&self) -> String {
        let Progress { is_open, begun, durable, failed, violation } = self;
        let fields = json!({
            "open": is_open, "begun": begun, "durable": durable, "failed": failed,
            "violation": violation,
        });
        format!("{PREFIX}{fields}")
    }

    /// The engine may have left a line of its own unfinished before ours.
    pub(super) fn last_in(output: &str) -> Option<Progress> {
        output.lines().rev().find_map(|line| Progress::parse(line.split_once(PREFIX)?.1))
    }

    fn parse(text: &str) -> Option<Progress> {
        let fields: Value = serde_json::from_str(text).ok()?;
        Some(Progress {
            is_open: fields["open"].as_bool()?,
            begun: fields["begun"].as_u64()? as usize,
            durable: fields["durable"].as_u64()? as usize,
            failed: serde_json::from_value(fields["failed"].clone()).ok()?,
            violation: fields["violation"].as_str().map(str::to_owned),
        })
    }

    /// Every state that the engine may recover, after it has begun in the state `first`. The list
    /// begins with the state that it has promised.
    pub(super) fn allowed_states<M: Model>(
        &self,
        first: &M,
        operations: &[M::Operation],
    ) -> Vec<M> {
        let mut states = vec![first.clone()];
        let mut allowed = Vec::new();
        for (position, operation) in operations.iter().enumerate().take(self.begun) {
            if position >= self.durable {
                allowed.extend(states.iter().cloned());
            }
            advance(&mut states, operation, self.failed.contains(&position));
        }
        allowed.extend(states);
        allowed
    }
}

/// Applies an operation to each state that the engine may be in, and returns the right answers.
pub(super) fn advance<M: Model>(
    states: &mut Vec<M>,
    operation: &M::Operation,
    has_failed: bool,
) -> Vec<M::Answer> {
    let unchanged = if has_failed { states.len() } else { 0 };
    states.extend_from_within(..unchanged);
    states[unchanged..].iter_mut().map(|state| state.apply(operation)).collect()
}
