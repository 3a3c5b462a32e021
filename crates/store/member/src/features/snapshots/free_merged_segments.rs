//! Frees the disk space of merged segments that only snapshots still name.
//!
//! A segment stays while one of the last two snapshots names it. A busy member soon takes new
//! snapshots anyway; an idle one takes them as soon as that frees enough space. Each snapshot needs
//! a new index, so a leader appends an empty entry, and a follower requests one. The same mechanism
//! releases damaged log segments.

use super::Snapshots;
use crate::action_queue::{Action, Actions};
use crate::core::Core;

impl Snapshots {
    /// Removes the segments that nobody needs. If the last snapshots keep many of them, new ones
    /// are taken as soon as possible.
    pub(crate) fn free_space(&mut self, core: &mut Core) {
        let incoming = self.incoming.as_ref().and_then(|incoming| incoming.segments());
        core.state.store.retain(&self.manifests(), incoming);
        if self.is_writing() {
            return;
        }
        let kept = self.kept_manifests();
        let is_log_damaged = core.consensus.journal.is_log_damaged();
        self.needs_new |= is_log_damaged || core.state.store.is_crowded_by(&kept);
    }

    /// Schedules a snapshot, because the newest one names damaged or rebuilt files.
    pub(crate) fn replace_newest(&mut self) {
        self.needs_new = true;
    }

    /// As a follower, requests an empty entry if a snapshot is due and the log has no new index.
    pub(crate) fn request_empty_entry(&self, core: &Core, actions: &mut Actions) {
        let raft = &core.consensus.raft;
        let follows = raft.leader().is_some_and(|leader| leader != core.config.id);
        if follows && self.needs_new && raft.log().last_index() == raft.view().snapshot.index {
            actions.push(Action::AddEntry);
        }
    }
}
