//! StepsDoNotWait: no read of the disk delays a heartbeat, or a request that needs none.
//!
//! A step that waits for a read keeps every other input waiting, so no step may. While the driver
//! reads, TimeBounds holds the member to all promises except those of the work that has asked. An
//! entry that waits delays all later ones, so this also checks that it can need a record.

use quorate_member::Request;
use quorate_mvcc::PutRequest;

use crate::invariants::{Breach, Checked, Context, Invariant, MemberStep, ensure};

pub(crate) const NAME: &str = "StepsDoNotWait";
pub(crate) const STATEMENT: &str =
    "no read of the disk delays a heartbeat, or a request that needs no read";

pub(crate) struct StepsDoNotWait;

impl Invariant for StepsDoNotWait {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        let activity = step.change.activity;
        let node = run.member();
        if let Some(index) = activity.reads_for_entry {
            let request = step.node.member.entry(index).and_then(|entry| entry.request());
            ensure(
                may_need_a_record(request.as_ref()),
                NAME,
                "needless-read",
                &[&node, &index],
                || format!("n{node} lets {index} wait for a read, though it needs no record"),
            )?;
        }
        let waits = &activity.waits;
        let Some(path) = waits.for_bytes.as_ref().or(waits.for_metadata.as_ref()) else {
            return Ok(());
        };
        let message =
            format!("n{node} waits for a read of {path}, and handles nothing else meanwhile");
        Err(Breach::new(NAME, "step-reads", &[&node], message))
    }
}

fn may_need_a_record(request: Option<&Request>) -> bool {
    match request {
        Some(Request::Put(PutRequest { prev_kv, ignore_value, ignore_lease, .. })) => {
            *prev_kv || *ignore_value || *ignore_lease
        }
        Some(Request::DeleteRange(delete)) => delete.prev_kv,
        Some(Request::Txn(_)) => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_put_that_uses_the_old_record_may_wait_for_it() {
        let needs = |put| may_need_a_record(Some(&Request::Put(put)));
        assert!(!needs(PutRequest::default()));
        assert!(needs(PutRequest { prev_kv: true, ..PutRequest::default() }));
        assert!(!may_need_a_record(None));
    }
}
