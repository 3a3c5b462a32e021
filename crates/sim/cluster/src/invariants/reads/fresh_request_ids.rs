//! FreshIds: a restarted member does not reuse the id of an earlier request to a peer.
//!
//! A delayed response to the old request would pass for the response to the new one. Runs rarely
//! produce that coincidence, but a reused id shows at every restart.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use quorate_member::{LeaseMessage, PeerMessage};
use quorate_raft::Term;
use quorate_spec::trace::Detail;

use crate::invariants::shadow_logs::{Change, ShadowCluster};
use crate::invariants::{Checked, Invariant, ensure};
use crate::schedule::MessageKind;

pub(crate) const NAME: &str = "FreshIds";
pub(crate) const STATEMENT: &str =
    "a restarted member reuses no id of an earlier request to a peer";

/// The ids that each member has used for each kind of request. They count up between restarts.
#[derive(Debug, Default)]
pub(crate) struct FreshIds(BTreeMap<(usize, MessageKind), UsedIds>);

#[derive(Debug, Default)]
struct UsedIds {
    earlier: Vec<RangeInclusive<u64>>,
    now: Option<RangeInclusive<u64>>,
}

impl Invariant for FreshIds {
    #[inline]
    fn check(&mut self, change: &Change<'_>, _: &ShadowCluster) -> Checked {
        let member = change.member;
        if change.booted {
            for (_, used) in self.0.iter_mut().filter(|((of, _), _)| *of == member) {
                used.earlier.extend(used.now.take());
            }
        }
        for detail in &change.activity.details.1 {
            if let Detail::Asks(id) = *detail {
                self.note(member, MessageKind::ReadIndex, id)?;
            }
        }
        change.activity.forwarded.iter().try_for_each(|message| match message {
            PeerMessage::Lease { question, message: LeaseMessage::Ask { .. }, .. } => {
                self.note(member, MessageKind::LeaseQuestion, *question)
            }
            // An empty proposal asks for any entry, and gets no answer.
            PeerMessage::Propose { ticket, payload, .. }
            | PeerMessage::Ask { term: Term(1..), ticket, payload, .. }
                if !payload.is_empty() =>
            {
                self.note(member, MessageKind::of(message), ticket.number)
            }
            _ => Ok(()),
        })
    }
}

impl FreshIds {
    fn note(&mut self, member: usize, kind: MessageKind, id: u64) -> Checked {
        let UsedIds { earlier, now } = self.0.entry((member, kind)).or_default();
        ensure(
            !earlier.iter().any(|ids| ids.contains(&id)),
            NAME,
            kind.name(),
            &[&member, &id],
            || format!("n{member} sends a {kind} with the number {id}, as it did before a restart"),
        )?;
        let (first, last) = now.take().map_or((id, id), RangeInclusive::into_inner);
        *now = Some(first.min(id)..=last.max(id));
        Ok(())
    }
}
