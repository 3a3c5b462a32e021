//! A joining member queries the existing members for its own id and the cluster's.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::quoratepb::{Introduced, Introduction};
use quorate_raft::NodeId;
use tokio::time::{Instant, sleep, timeout};
use tonic::Response;

use super::link::{cause, connect};
use crate::net::stubs::quoratepb::peer_client::PeerClient;
use crate::net::{Certificates, spawn_blocking};
use crate::options::{InitialMember, Url};

/// How long one member may take to answer, once it is dialled.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a joining member retries: its addition may not have reached all members yet.
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// A cluster, as one of its members describes it.
#[derive(Clone, Debug)]
pub(crate) struct KnownCluster {
    pub(crate) cluster_id: u64,
    /// The id of the joining member.
    pub(crate) id: NodeId,
    pub(crate) members: Vec<InitialMember>,
}

/// Why a member cannot join.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JoinError {
    /// No member has answered.
    #[error("no member of the cluster answers{}", .0.as_ref().map_or(String::new(), |why| format!(": {why}")))]
    Alone(Option<String>),
    /// The cluster has no member with these peer URLs.
    #[error("the cluster has no member that is reached at {0}")]
    Unknown(String),
}

/// Asks the others for the member with the URLs `own`.
pub(crate) async fn introduce(
    own: &[Url],
    others: &[Url],
    certificates: Option<&Arc<Certificates>>,
) -> Result<KnownCluster, JoinError> {
    let deadline = Instant::now() + JOIN_TIMEOUT;
    let mut urls: Vec<String> = own.iter().map(Url::to_string).collect();
    urls.sort_unstable();
    loop {
        let mut failure = JoinError::Alone(None);
        for url in others {
            match query(url, certificates).await {
                Err(why) if matches!(failure, JoinError::Alone(_)) => {
                    failure = JoinError::Alone(Some(format!("{url}: {why}")));
                }
                Err(_) => {}
                Ok(introduced) => match find(own, introduced).await {
                    Some(cluster) => return Ok(cluster),
                    None => failure = JoinError::Unknown(urls.join(",")),
                },
            }
        }
        if Instant::now() >= deadline {
            return Err(failure);
        }
        sleep(RETRY_DELAY).await;
    }
}

async fn query(url: &Url, certificates: Option<&Arc<Certificates>>) -> Result<Introduced, String> {
    let channel = connect(url, certificates).await.map_err(|error| cause(&error))?;
    let mut client = PeerClient::new(channel);
    let introduced = timeout(RESPONSE_TIMEOUT, client.introduce(Introduction {})).await;
    let introduced = introduced.map_err(|_| format!("no response within {RESPONSE_TIMEOUT:?}"))?;
    introduced.map(Response::into_inner).map_err(|status| status.message().to_owned())
}

async fn find(own: &[Url], introduced: Introduced) -> Option<KnownCluster> {
    let members = Vec::from_iter(introduced.members.into_iter().map(|member| InitialMember {
        id: NodeId(member.id),
        name: member.name,
        peer_urls: member.peer_urls.iter().filter_map(|url| url.parse().ok()).collect(),
    }));
    let own = own.to_vec();
    let identify = move || {
        // An older cluster may have two spellings of one address. A member must not take the id of
        // another, so the strictest comparison that matches has to match only one.
        let is_spelt_alike =
            |ours: &[Url], theirs: &[Url]| BTreeSet::from_iter(ours) == BTreeSet::from_iter(theirs);
        let comparisons = [is_spelt_alike, Url::are_same, Url::resolve_alike];
        let mut matches = comparisons.iter().map(|is_alike| {
            Vec::from_iter(members.iter().filter(|member| is_alike(&own, &member.peer_urls)))
        });
        let [member] = matches.find(|found| !found.is_empty())?[..] else { return None };
        Some(KnownCluster { cluster_id: introduced.cluster_id, id: member.id, members })
    };
    spawn_blocking(identify).await.ok()?
}
