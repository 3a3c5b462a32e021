//! The ids and names of the cluster's current members, and the ids of removed ones.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

use quorate_raft::NodeId;
use tokio::sync::watch;

use crate::options::InitialMember;

/// The driver updates the registry; the peer service and the log read it.
#[derive(Clone, Debug)]
pub(crate) struct MemberRegistry {
    names: Arc<RwLock<BTreeMap<NodeId, String>>>,
    /// The members whose removal this one knows to be committed.
    removed: watch::Sender<BTreeSet<NodeId>>,
}

impl MemberRegistry {
    pub(crate) fn of(members: &[InitialMember]) -> MemberRegistry {
        let names = members.iter().map(|member| (member.id, member.name.clone())).collect();
        MemberRegistry { names: Arc::new(RwLock::new(names)), removed: watch::Sender::default() }
    }

    fn read(&self) -> RwLockReadGuard<'_, BTreeMap<NodeId, String>> {
        self.names.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces the members. One that has no name yet keeps the name by which it was known.
    pub(crate) fn update(&self, members: impl IntoIterator<Item = (NodeId, String)>) {
        let mut names = self.names.write().unwrap_or_else(PoisonError::into_inner);
        let mut before = std::mem::take(&mut *names);
        for (id, name) in members {
            let earlier = before.remove(&id).unwrap_or_default();
            names.insert(id, if name.is_empty() { earlier } else { name });
        }
    }

    pub(crate) fn contains(&self, member: NodeId) -> bool {
        self.read().contains_key(&member)
    }

    /// Records a removal, which has to be committed: a peer shuts down when it is notified of its
    /// removal.
    pub(crate) fn mark_removed(&self, member: NodeId) {
        self.removed.send_if_modified(|removed| removed.insert(member));
    }

    pub(crate) fn is_removed(&self, member: NodeId) -> bool {
        self.removed.borrow().contains(&member)
    }

    /// Waits until the member is removed.
    pub(crate) async fn removal(&self, member: NodeId) {
        // The wait fails only without a sender, and `self` has one.
        let _ = self.removed.subscribe().wait_for(|removed| removed.contains(&member)).await;
    }

    /// The member's name for messages.
    pub(crate) fn name(&self, member: NodeId) -> MemberName {
        let name = self.read().get(&member).cloned().filter(|name| !name.is_empty());
        MemberName { id: member, name }
    }
}

/// Displays as `member 8e9e05c52164694d (one)`.
#[derive(Clone, Debug)]
pub(crate) struct MemberName {
    id: NodeId,
    name: Option<String>,
}

impl fmt::Display for MemberName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "member {:x}", self.id.0)?;
        self.name.as_ref().map_or(Ok(()), |name| write!(f, " ({name})"))
    }
}
