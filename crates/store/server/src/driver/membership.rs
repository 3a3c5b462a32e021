//! Passes the member's view of its peers on to the peer service, and opens and closes links.

use std::collections::BTreeMap;

use quorate_member::Member;
use quorate_raft::NodeId;

use crate::member_registry::MemberRegistry;
use crate::options::Url;
use crate::peer::Links;

/// A removed member stops only after this many updates, so that its last messages reach the others,
/// and its last answers their clients.
const UPDATES_BEFORE_EXIT: u32 = 5;

#[derive(Debug)]
pub(crate) struct MembershipTracker {
    registry: MemberRegistry,
    /// The URLs of each link at the last update.
    urls: BTreeMap<NodeId, Vec<Url>>,
    /// The number of updates since this member has learnt of its removal.
    updates_since_removal: u32,
}

impl MembershipTracker {
    pub(crate) fn new(registry: MemberRegistry) -> MembershipTracker {
        MembershipTracker { registry, urls: BTreeMap::new(), updates_since_removal: 0 }
    }

    /// Updates the registry and the links. Returns whether this member has to stop.
    pub(crate) fn update(&mut self, member: &mut Member, links: &mut Links) -> bool {
        if links.is_removed() {
            member.note_removal();
        }
        self.registry.update(member.peers(), member.admission());
        self.registry.strangers.set_own_question(member.log_question());
        let urls = self.registry.urls();
        if urls != self.urls {
            links.update(urls.clone());
            self.urls = urls;
        }
        self.updates_since_removal += u32::from(member.is_removed());
        self.updates_since_removal > UPDATES_BEFORE_EXIT
    }
}
