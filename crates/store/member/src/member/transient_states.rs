//! The states that a member passes through, mostly within a moment. Mistakes hide where another
//! input meets one of them, so the simulator holds them open.

use quorate_raft::{LogIndex, ProgressState, Role};

use super::Member;

/// The first bytes of the entries that revoke leases and that checkpoint them: fields 9 and 11.
const REVOKE_TAG: u8 = 9 << 3 | 2;
const CHECKPOINT_TAG: u8 = 11 << 3 | 2;
/// Looking further for such an entry would slow a leader with a backlog down.
const MAX_ENTRIES_SEARCHED: usize = 4;

macro_rules! states {
    (|$member:ident, $view:ident, $leads:ident| $($name:literal: $is_in:expr,)+) => {
        impl Member {
            /// The names of the transient states.
            #[doc(hidden)]
            pub const TRANSIENT_STATES: &[&str] = &[$($name),+];

            /// A bit for each of the [`Member::TRANSIENT_STATES`] that the member is in.
            #[doc(hidden)]
            #[must_use]
            pub fn transient_states(&self) -> u32 {
                let ($member, $view) = (self, self.view());
                let $leads = $view.role == Role::Leader;
                let bits = [$($is_in),+].into_iter().rev();
                bits.fold(0, |states, is_in| states << 1 | u32::from(is_in))
            }
        }
    };
}

states! { |it, view, leads|
    "long-write": it.store().is_in_long_write(),
    "long-read": it.scans().next().is_some(),
    "compacting": it.store().is_at_work(),
    "hashing": it.hashes.is_at_work(),
    "entries-unapplied": it.core.consensus.apply_queue.is_paused,
    "watch-behind": it.watches().behind_count() > 0,
    "snapshot-sending": view.progress.iter().any(|it| matches!(it.state, ProgressState::Snapshot { .. })),
    "snapshot-fetching": it.snapshots.is_fetching(),
    "snapshot-writing": it.snapshots.is_writing(),
    "snapshot-loading": it.snapshot_loader.is_paused,
    "log-writing": view.durable_index < view.log.last_index(),
    "vote-writing": (view.durable.term, view.durable.vote) != (view.term, view.vote),
    "pre-candidate": view.role == Role::PreCandidate,
    "candidate": view.role == Role::Candidate,
    "new-leader": leads && view.log.term(view.commit) != Some(view.term),
    "change-uncommitted": leads && view.membership.current_index() > view.commit,
    "joint": leads && view.configuration.is_joint(),
    "transferring": view.transfer.is_some(),
    "read-unconfirmed": view.pending_reads > 0,
    "write-forwarded": !leads && it.proposals() > 0,
    "lease-query-forwarded": it.leases.waiting() > 0,
    "lease-revoking": leads && it.has_uncommitted(REVOKE_TAG),
    "lease-checkpointing": leads && it.has_uncommitted(CHECKPOINT_TAG),
    "first-start": view.log.last_index() <= LogIndex(1),
    "catching-up": !it.is_caught_up(),
    "store-damaged": it.damage().next().is_some(),
    "log-damaged": view.abstains,
    "over-quota": it.is_full() && it.cluster_state().alarms().list(None).next().is_none(),
}

impl Member {
    /// Whether the entry at this index revokes a lease.
    #[doc(hidden)]
    #[must_use]
    pub fn revokes_lease(&self, index: LogIndex) -> bool {
        self.entry(index).is_some_and(|entry| entry.payload.first() == Some(&REVOKE_TAG))
    }

    #[inline]
    fn has_uncommitted(&self, tag: u8) -> bool {
        let raft = &self.core.consensus.raft;
        let indexes = (raft.commit().0..raft.log().last_index().0).take(MAX_ENTRIES_SEARCHED);
        let mut entries = indexes.filter_map(|before| self.entry(LogIndex(before + 1)));
        entries.any(|entry| entry.payload.first() == Some(&tag))
    }
}
