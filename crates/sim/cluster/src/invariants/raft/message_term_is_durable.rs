//! Invariant 12: A message's term is on its sender's disk, since a member that forgot its term
//! could lead or vote in it twice. So is the term in a response, which must never decrease.

use crate::invariants::shadow_logs::{Change, ShadowCluster};
use crate::invariants::{Checked, ensure};

pub(crate) const NAME: &str = "MessageTerm";
pub(crate) const STATEMENT: &str = "the term of a message or an answer is on its sender's disk";

pub(crate) fn check(change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
    let durable = shadow.members[change.member].durable_hard.term;
    let sent = change.activity.sent.iter().map(|(_, message)| message.term).max().unwrap_or(0);
    ensure(sent <= durable.0, NAME, "to-peer", &[&change.member, &durable], || {
        format!("n{} sent a message of term {sent}, but {durable} is on its disk", change.member)
    })?;
    let answered =
        change.activity.answers.iter().map(|answer| answer.term).max().unwrap_or_default();
    ensure(answered <= durable, NAME, "to-client", &[&change.member, &answered, &durable], || {
        format!("n{} told a client of term {answered}, but {durable} is on its disk", change.member)
    })
}
