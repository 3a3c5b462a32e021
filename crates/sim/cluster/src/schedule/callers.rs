//! The plans of callers and the budgets that they meet, as entries of a schedule.

use quorate_engine::{Nanos, NodeId};
use serde::{Deserialize, Serialize};

use super::{MAX_DELAY, is_default};

/// More calls at once would only fill the member's queues for longer.
const MAX_COPIES: u32 = 100;

/// A client that makes the calls which a server serves for it: see [`quorate_member::calls`]. It keeps
/// its token for all members, until one refuses that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CallerPlan {
    /// The user as whom it logs in. Without one it never does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// Whether it calls each member as soon as that has started.
    #[serde(default, skip_serializing_if = "is_default")]
    pub reconnects: bool,
    /// Its calls. After the last one it begins again with the first, until the faults end.
    #[serde(rename = "call")]
    pub calls: Vec<PlannedCall>,
}

/// One call of a caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedCall {
    /// The pause before the call.
    #[serde(rename = "think_ns")]
    pub think: Nanos,
    /// The member that it goes to.
    pub member: NodeId,
    /// What it asks for.
    pub asks: Asks,
    /// How many such calls the caller makes at once.
    pub copies: u32,
    /// etcd's `hasleader`: a member without a leader has to refuse it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub needs_leader: bool,
    /// When the caller gives it up.
    #[serde(rename = "patience_ns")]
    pub patience: Nanos,
    /// For how long the caller leaves a list unread.
    #[serde(rename = "unread_ns", default, skip_serializing_if = "is_default")]
    pub unread: Nanos,
}

/// What a caller asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Asks {
    /// The member's status.
    Status,
    /// The members that it knows.
    Members,
    /// A backup.
    Backup,
    /// A defragmentation.
    Defragment,
    /// The leader of the lockers' first election.
    Leader,
    /// A new token.
    Login,
    /// All keys, whose answer counts against the budget until it is read.
    List,
}

/// What the callers may hold at each member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BudgetPlan {
    /// The memory for all unread answers.
    pub answer_bytes: u64,
    /// What each caller may hold even if that is used up.
    pub allowance_bytes: u64,
    /// The logins that may wait for their turn.
    pub waiting_logins: u32,
}

impl BudgetPlan {
    /// More than any run uses.
    pub(crate) const AMPLE: BudgetPlan =
        BudgetPlan { answer_bytes: 256 << 20, allowance_bytes: 256 << 10, waiting_logins: 256 };

    pub(super) fn check(self) -> Result<(), String> {
        let most = BudgetPlan::AMPLE.answer_bytes;
        if self.answer_bytes.max(self.allowance_bytes) > most || self.waiting_logins == 0 {
            return Err(format!(
                "the budgets are impossible: give at most {most} bytes, and at least 1 waiting login"
            ));
        }
        Ok(())
    }
}

impl CallerPlan {
    pub(super) fn check(&self, members: u32) -> Result<(), String> {
        if self.calls.is_empty() {
            return Err("a caller has no calls: give it one at least".into());
        }
        for call in &self.calls {
            let PlannedCall { think, member, copies, patience, unread, .. } = *call;
            if member.0 >= members {
                let last = members - 1;
                return Err(format!(
                    "a caller asks {member}, but members and spares are n0 to n{last}"
                ));
            }
            if !(1..=MAX_COPIES).contains(&copies) {
                return Err(format!("a call has {copies} copies: give 1 to {MAX_COPIES}"));
            }
            if patience == Nanos::ZERO || think.max(patience).max(unread) > MAX_DELAY {
                return Err(format!(
                    "a call's times are impossible: give at most {MAX_DELAY}, and a patience above 0"
                ));
            }
        }
        Ok(())
    }
}
