//! Tracks the members of the cluster, and opens and closes links accordingly.

use std::collections::BTreeMap;

use quorate_member::{KnownMember, Member};
use quorate_raft::{LogIndex, NodeId};

use crate::member_registry::MemberRegistry;
use crate::options::{InitialMember, Url};
use crate::peer::Links;

/// A removed member stops only after this many updates, so that its last messages reach the others.
const UPDATES_BEFORE_EXIT: u32 = 5;

/// This member's view of the membership.
#[derive(Debug)]
pub(crate) struct MembershipTracker {
    names: MemberRegistry,
    /// The members that this one knew at its first start.
    first: Vec<InitialMember>,
    /// The members of the last configuration that was seen committed.
    committed: Vec<NodeId>,
    /// The URLs of each member at the last update.
    urls: BTreeMap<NodeId, Vec<Url>>,
    /// Whether the member has belonged to the cluster. If so, a configuration without it means that
    /// it was removed.
    was_member: bool,
    /// The number of updates since this member's removal was committed.
    updates_since_removal: u32,
}

impl MembershipTracker {
    pub(crate) fn new(
        names: MemberRegistry,
        first: Vec<InitialMember>,
        joins: bool,
    ) -> MembershipTracker {
        // A joining member may already know peers that its log has yet to add.
        let committed = first.iter().map(|founder| founder.id).filter(|_| !joins).collect();
        MembershipTracker {
            names,
            first,
            committed,
            urls: BTreeMap::new(),
            was_member: false,
            updates_since_removal: 0,
        }
    }

    /// Fills in the names and URLs of founders that have not published them yet. A member that
    /// joins meanwhile could not reach them otherwise.
    pub(crate) fn complete(&self, members: &mut [KnownMember]) {
        for member in members.iter_mut().filter(|member| member.attributes.peer_urls.is_empty()) {
            if let Some(first) = self.first.iter().find(|first| first.id == member.id) {
                member.attributes.name.clone_from(&first.name);
                member.attributes.peer_urls = first.peer_urls.iter().map(Url::to_string).collect();
            }
        }
    }

    /// Updates the members and their links. Returns whether this member was removed for good.
    pub(crate) fn update(&mut self, member: &Member, links: &mut Links) -> bool {
        let view = member.view();
        if !view.configuration.contains(view.id) {
            // A member that joins first reads old entries, from before it was added. Until then it
            // knows the members that it was introduced to.
            let is_decided = view.membership.current_index() <= view.commit
                && view.membership.current_index() > LogIndex::ZERO;
            self.updates_since_removal += u32::from(self.was_member && is_decided);
            return self.updates_since_removal > UPDATES_BEFORE_EXIT || links.is_removed();
        }
        (self.was_member, self.updates_since_removal) = (true, 0);
        let newcomer = member.joining();
        let known: BTreeMap<_, _> = member
            .cluster_state()
            .members()
            .chain(&newcomer)
            .map(|known| (known.id, &known.attributes))
            .collect();
        let members = view.configuration.members();
        let urls = members.iter().map(|id| {
            let urls = known.get(id).map_or(&[][..], |known| &known.peer_urls[..]);
            (*id, urls.iter().filter_map(|url| url.parse().ok()).collect())
        });
        let urls: BTreeMap<NodeId, Vec<Url>> = urls.collect();
        // A member that has joined publishes its name long after its URLs are known.
        let name = |id: &NodeId| known.get(id).map_or(String::new(), |known| known.name.clone());
        self.names.update(members.iter().map(|id| (*id, name(id))));
        // An entry that removes a member may still be overwritten until it is committed.
        if view.membership.current_index() <= view.commit {
            let removed = self.committed.iter().filter(|id| !members.contains(id));
            removed.for_each(|id| self.names.mark_removed(*id));
            self.committed = members;
        }
        if urls != self.urls {
            links.update(urls.clone());
            self.urls = urls;
        }
        links.is_removed()
    }
}
