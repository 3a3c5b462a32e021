//! The peers as the member saw them last: their names, their addresses, and who may connect.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard};

use quorate_member::{Admission, Attributes, KnownMember, Standing};
use quorate_raft::NodeId;
use tokio::sync::watch;

use crate::mutex::lock;
use crate::options::Url;
use crate::strangers::Strangers;

/// The addresses of at most this many callers are kept, since any id may be admitted for a while.
const MAX_CALLERS: usize = 64;

/// The driver updates the registry; the peer service, the links and the log read it.
#[derive(Clone, Debug, Default)]
pub(crate) struct MemberRegistry {
    peers: Arc<Mutex<Peers>>,
    admission: watch::Sender<Admission>,
    pub(crate) strangers: Strangers,
}

#[derive(Debug, Default)]
struct Peers {
    listed: BTreeMap<NodeId, Attributes>,
    /// The addresses that admitted callers gave for themselves. A member that has missed a peer's
    /// addition or move could not answer it otherwise.
    callers: BTreeMap<NodeId, Vec<Url>>,
    /// This member's addresses by its options. If it was moved while it was down, its list lacks
    /// them until a leader reaches it.
    configured: Vec<Url>,
}

impl MemberRegistry {
    pub(crate) fn new(configured: Vec<Url>) -> MemberRegistry {
        let peers = Arc::new(Mutex::new(Peers { configured, ..Peers::default() }));
        MemberRegistry { peers, ..MemberRegistry::default() }
    }

    fn peers(&self) -> MutexGuard<'_, Peers> {
        lock(&self.peers)
    }

    pub(crate) fn update(&self, listed: Vec<KnownMember>, admission: &Admission) {
        if *self.admission.borrow() != *admission {
            self.admission.send_replace(admission.clone());
        }
        let mut peers = self.peers();
        peers.listed = listed.into_iter().map(|member| (member.id, member.attributes)).collect();
        peers.callers.retain(|id, _| admission.of(*id) == Standing::Admitted);
    }

    /// Notes where a peer that has connected says that it is reached.
    pub(crate) fn note_caller(&self, caller: NodeId, urls: Vec<Url>) {
        let mut peers = self.peers();
        if peers.callers.len() < MAX_CALLERS || peers.listed.contains_key(&caller) {
            peers.callers.insert(caller, urls);
        }
    }

    pub(crate) fn contains(&self, member: NodeId) -> bool {
        self.peers().listed.contains_key(&member)
    }

    /// The addresses that this member gives for itself when it calls a peer.
    pub(crate) fn own_urls(&self, own: NodeId) -> Vec<String> {
        let peers = self.peers();
        let listed = peers.listed.get(&own).map_or(&[][..], |it| &it.peer_urls);
        let is_listed =
            |url: &Url| listed.iter().flat_map(|it| it.parse()).any(|it| url.is_same(&it));
        let further = peers.configured.iter().filter(|url| !is_listed(url)).map(Url::to_string);
        listed.iter().cloned().chain(further).collect()
    }

    /// The addresses of all peers, in the order in which to try them.
    pub(crate) fn urls(&self) -> BTreeMap<NodeId, Vec<Url>> {
        let peers = self.peers();
        let parse = |listed: &Attributes| {
            Vec::from_iter(listed.peer_urls.iter().filter_map(|url| url.parse::<Url>().ok()))
        };
        let mut all = BTreeMap::from_iter(peers.listed.iter().map(|(id, it)| (*id, parse(it))));
        for (id, given) in &peers.callers {
            let urls = all.entry(*id).or_default();
            let is_new = |url: &&Url| !urls.iter().any(|known| known.is_same(url));
            let further = Vec::from_iter(given.iter().filter(is_new).cloned());
            urls.extend(further);
        }
        all
    }

    pub(crate) fn standing(&self, peer: NodeId) -> Standing {
        self.admission.borrow().of(peer)
    }

    /// Waits until a peer is no longer admitted, and returns its standing then.
    pub(crate) async fn refusal(&self, peer: NodeId) -> Standing {
        let mut admission = self.admission.subscribe();
        let changed = admission.wait_for(|it| it.of(peer) != Standing::Admitted).await;
        changed.expect("`self` has a sender").of(peer)
    }

    /// The member's name for messages.
    pub(crate) fn name(&self, member: NodeId) -> MemberName {
        let name = self.peers().listed.get(&member).map(|listed| listed.name.clone());
        MemberName { id: member, name: name.filter(|name| !name.is_empty()) }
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
