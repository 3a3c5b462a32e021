//! WithinBudget: clients that read nothing cannot fill a member's memory, and cost the others no
//! connection. It counts the answers that are really there, and not what the budget says of them.

use quorate_engine::Nanos;

use super::{Checked, Context, Invariant, MemberStep, ensure};

pub(super) const NAME: &str = "WithinBudget";
pub(super) const STATEMENT: &str =
    "unread answers stay within their budget, and only a client that is behind is evicted";

/// Even under pressure a client may fall behind for three checks, of which the first may come at once.
const MIN_UNREAD_TIME: Nanos = Nanos::from_millis(200);

pub(super) struct WithinBudget;

impl Invariant for WithinBudget {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        let node = run.step.node;
        for (client, unread_for) in &step.change.activity.evictions {
            ensure(
                *unread_for >= MIN_UNREAD_TIME,
                NAME,
                "evicted-early",
                &[&node, client],
                || {
                    format!(
                        "{node} evicts a client whose answers have been unread for only {unread_for}"
                    )
                },
            )?;
        }
        let accounts = &step.node.calls.accounts;
        if accounts.unread.is_empty() {
            return Ok(());
        }
        let held: u64 = accounts.unread.iter().map(|answer| answer.bytes).sum();
        // Writes may double an answer after its admission, and add a sixteenth of the allowance.
        let allowance = accounts.plan.allowance_bytes;
        let growth = accounts.unread.iter().map(|answer| {
            let grown = answer.bytes.saturating_sub(answer.expected_bytes);
            grown.min(answer.expected_bytes + allowance / 16)
        });
        // One answer may exceed the budget, and each client has its allowance.
        let allowances = allowance * run.schedule.callers.len() as u64;
        let limit =
            accounts.plan.answer_bytes + accounts.largest_bytes + allowances + growth.sum::<u64>();
        ensure(held <= limit, NAME, "too-much-unread", &[&node], || {
            let budget = accounts.plan.answer_bytes;
            format!("{node} holds {held} bytes of unread answers, with a budget of {budget}")
        })
    }
}
