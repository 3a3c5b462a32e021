//! The work that a member owes and has not done, which is a reason to hand over.

use quorate_member::{Input, Member, PeerMessage, StoreMessage};
use quorate_raft::LogIndex;

use super::clock::Instant;

#[derive(Debug, Default)]
pub(super) struct OwedWork {
    /// Its applied index, and since when a later entry has been committed.
    entries: Option<(LogIndex, Instant)>,
    /// When a follower began to fetch a snapshot, if one still needs it.
    snapshot: Option<Instant>,
    /// Its commit index, and since when its log has had a later entry.
    uncommitted: Option<(LogIndex, Instant)>,
}

impl OwedWork {
    /// The beginning of the longest debt at an input.
    pub(super) fn since(&mut self, input: &Input, now: Instant) -> Instant {
        if let Input::Peer(PeerMessage::Store { message: StoreMessage::Fetch { .. }, .. }) = input {
            self.snapshot.get_or_insert(now);
        }
        self.entries
            .map(|(_, since)| since)
            .into_iter()
            .chain(self.snapshot)
            .fold(now, Instant::min)
    }

    /// Since when the member has both committed nothing and owed a snapshot.
    pub(super) fn stuck_since(&self, now: Instant) -> Instant {
        self.snapshot.zip(self.uncommitted).map_or(now, |(fetched, (_, since))| fetched.max(since))
    }

    pub(super) fn note_step(&mut self, member: &Member, now: Instant) {
        let view = member.view();
        let applied = member.applied();
        let same = self.entries.filter(|(earlier, _)| *earlier == applied);
        self.entries = (applied < view.commit).then(|| same.unwrap_or((applied, now)));
        let same = self.uncommitted.filter(|(earlier, _)| *earlier == view.commit);
        let waits = view.commit < view.log.last_index();
        self.uncommitted = waits.then(|| same.unwrap_or((view.commit, now)));
        self.snapshot.take_if(|_| view.progress.iter().all(|it| it.matched >= view.log.base()));
    }
}
