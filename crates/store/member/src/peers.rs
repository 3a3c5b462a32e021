//! Decides who a member's peers are: for its repairs, its connections and its starts.
//!
//! A peer counts from the entry that adds it until its removal is committed. Before that, a later
//! leader may drop the removal, and the peer may have the only copy of what the others need to
//! commit it.

use std::collections::BTreeSet;

use quorate_raft::{LogIndex, NodeId, ProtocolView};

/// The members of a cluster, by the groups that a log has had, oldest first. Each comes with the
/// index from which it is in force.
pub(crate) fn members_among(
    groups: impl IntoIterator<Item = (LogIndex, Vec<NodeId>)>,
    commit: LogIndex,
) -> BTreeSet<NodeId> {
    let mut members = BTreeSet::new();
    for (index, group) in groups {
        if index <= commit {
            members.clear();
        }
        members.extend(group);
    }
    members
}

/// The same for a member that runs.
pub(crate) fn members_in(view: &ProtocolView<'_>) -> BTreeSet<NodeId> {
    let later = view.membership.changes(view.commit.next(), view.log.last_index());
    let indexes = std::iter::once(view.commit).chain(later.map(|(index, _)| index));
    members_among(indexes.map(|index| (index, view.membership.at(index).1.members())), view.commit)
}

/// Whether a member has lost its last peer, and its disk does not say yet that this is committed.
/// Only a later entry or a snapshot does that. Without one, a start after damage would wait for a
/// peer that is gone.
pub(crate) fn is_alone_unrecorded(view: &ProtocolView<'_>) -> bool {
    let changed = view.membership.current_index();
    view.durable.commit.max(view.snapshot.index) < changed
        && changed <= view.commit
        && view.configuration.members() == [view.id]
}
