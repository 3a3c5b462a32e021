//! Publishes a member's name, URLs and version through the log, as etcd's members do.

use crate::action_queue::Actions;
use crate::api::members::MembersRequest;
use crate::api::request::Request;
use crate::core::Core;
use crate::time::Time;

#[derive(Debug, Default)]
pub(crate) struct Announcements {
    /// When the member last proposed an announcement.
    last: Option<Time>,
}

impl Announcements {
    /// Proposes this member's attributes until they are applied. The leader also proposes the
    /// cluster version.
    ///
    /// A member whose log has lost its end announces itself again. It cannot tell how many entries
    /// it had, but all of them come before this one.
    pub(crate) fn announce(&mut self, core: &Core, actions: &mut Actions) {
        let retry_ns = core.config.read_retry_ns;
        let waits = |last: Time| last.after(retry_ns) > core.now;
        if !core.state.is_caught_up() || self.last.is_some_and(waits) {
            return;
        }
        let again = || {
            let id = core.config.id;
            let known =
                core.state.cluster.members.get(id).filter(|_| core.consensus.has_lost_end())?;
            Some(MembersRequest::Publish { id, attributes: known.attributes.clone() })
        };
        let Some(request) = announcement(core).or_else(again) else { return };
        self.last = Some(core.now);
        actions.propose(Request::Members(request));
    }
}

/// Whether the member has applied an announcement of its current attributes.
pub(crate) fn is_published(core: &Core) -> bool {
    let is_listed = core.state.cluster.members.get(core.config.id).is_some();
    is_listed && !matches!(announcement(core), Some(MembersRequest::Publish { .. }))
}

fn announcement(core: &Core) -> Option<MembersRequest> {
    let (id, members) = (core.config.id, &core.state.cluster.members);
    let known = &members.get(id)?.attributes;
    let mut own = core.config.attributes.clone();
    if !known.peer_urls.is_empty() {
        own.peer_urls.clone_from(&known.peer_urls);
    }
    if *known != own {
        return Some(MembersRequest::Publish { id, attributes: own });
    }
    // The leader waits until every member has published its version.
    let oldest = members.known().map(|member| member.attributes.version).min().flatten()?;
    let is_newer = members.version().is_none_or(|version| version < oldest);
    (core.consensus.leads() && is_newer).then_some(MembersRequest::Speak(oldest))
}
