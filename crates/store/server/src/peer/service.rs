//! Receives the messages of peers.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use prost::Message as _;
use quorate_member::{Input, Standing};
use quorate_proto::quoratepb::{
    Acquaintance, Delivered, Frame, Hello, Introduced, Introduction, frame,
};
use quorate_raft::NodeId;
use tokio::sync::watch;
use tokio::time::Instant;
use tonic::metadata::MetadataMap;
use tonic::{Code, Request, Response, Status, Streaming};
use tracing::warn;

use super::admission::{Admission, SharedStatus};
use super::link::{REMOVED_CODE, URLS_HEADER};
use super::protocol_version::Versions;
use super::wire;
use crate::fault_injection::Faults;
use crate::member_channel::MemberHandle;
use crate::member_registry::MemberRegistry;
use crate::metrics::Metrics;
use crate::mutex::lock;
use crate::net::stubs::quoratepb::peer_server::Peer;

#[derive(Clone, Debug)]
pub(crate) struct PeerService {
    member: MemberHandle,
    metrics: Metrics,
    faults: Faults,
    own: NodeId,
    cluster_id: u64,
    /// The members of the cluster.
    members: MemberRegistry,
    refused: Arc<Mutex<LoggedRefusals>>,
    status: SharedStatus,
    stop: watch::Receiver<bool>,
}

impl PeerService {
    pub(crate) fn new(
        (member, metrics, faults): (MemberHandle, Metrics, Faults),
        (cluster_id, own): (u64, NodeId),
        members: MemberRegistry,
        stop: watch::Receiver<bool>,
    ) -> PeerService {
        PeerService {
            member,
            metrics,
            faults,
            own,
            cluster_id,
            members,
            refused: Arc::default(),
            status: SharedStatus::default(),
            stop,
        }
    }

    /// Checks a peer's greeting.
    fn check_greeting(&self, first: Option<Frame>) -> Result<NodeId, Status> {
        let Some(Frame { frame: Some(frame::Frame::Hello(hello)) }) = first else {
            return Err(Status::invalid_argument("a peer's first frame has to be its greeting"));
        };
        let Hello { cluster_id, from, to } = hello;
        if cluster_id != self.cluster_id {
            let is_founded_apart = to == self.own.0 && self.members.contains(NodeId(from));
            return Err(Status::failed_precondition(match is_founded_apart {
                true => format!(
                    "etcdserver: cluster ID mismatch: members {from:x} and {to:x} were founded \
                     with different data, or different --initial-cluster; restore all members from \
                     the same snapshot, with the same options"
                ),
                false => "etcdserver: cluster ID mismatch".to_owned(),
            }));
        }
        if to != self.own.0 {
            return Err(Status::failed_precondition(format!(
                "member {to:x} is not at this address, but member {:x}",
                self.own.0
            )));
        }
        Ok(NodeId(from))
    }

    /// Refuses a caller that is no member. An unknown one can still compare its log with ours.
    async fn check_caller(&self, caller: NodeId, headers: &MetadataMap) -> Result<(), Status> {
        let (standing, strangers) = (self.members.standing(caller), &self.members.strangers);
        if standing == Standing::Unknown
            && !self.faults.is_partitioned()
            && let Some(question) = strangers.hear(headers)
        {
            // The member may have ended.
            let _ = self.member.notify(Input::Peer(question.between(caller, self.own))).await;
        }
        check_standing(caller, standing).map_err(|refusal| strangers.with_answer(refusal, caller))
    }

    /// Hands a peer's messages to the member, until the peer closes the connection.
    async fn receive(&self, peer: NodeId, mut frames: Streaming<Frame>) -> Result<(), Status> {
        let counts = self.metrics.of_peer(peer);
        while let Some(frame) = frames.message().await? {
            counts.received(frame.encoded_len());
            self.handle_frame(peer, frame).await?;
        }
        Ok(())
    }

    /// Logs why a peer's connection was closed, if the peer's own messages were the reason.
    fn log_refusal(&self, peer: Option<NodeId>, status: &Status) {
        match status.code() {
            // A frame that is too large has the last of these codes.
            Code::InvalidArgument
            | Code::FailedPrecondition
            | Code::PermissionDenied
            | Code::OutOfRange => {}
            // Here the connection broke, or this server stops.
            _ => return,
        }
        let who = peer.map_or("a peer".to_owned(), |peer| self.members.name(peer).to_string());
        let line =
            format!("refused what {who} sent, and closed its connection: {}", status.message());
        let mut refused = lock(&self.refused);
        let now = Instant::now();
        refused.retain(|_, logged| now.duration_since(*logged) < REFUSAL_LOG_INTERVAL);
        if refused.len() < MAX_LOGGED_REFUSALS && !refused.contains_key(&line) {
            warn!("{line}");
            refused.insert(line, now);
        }
    }

    async fn handle_frame(&self, peer: NodeId, frame: Frame) -> Result<(), Status> {
        let message =
            wire::from_frame(frame).map_err(|error| Status::invalid_argument(error.to_string()))?;
        if message.from() != peer {
            return Err(Status::invalid_argument("the message names another sender than the peer"));
        }
        if self.faults.is_partitioned() {
            return Ok(());
        }
        check_standing(peer, self.members.standing(peer))?;
        let notified = self.member.notify(Input::Peer(message)).await;
        notified.map_err(|_| Status::unavailable("etcdserver: server stopped"))
    }
}

fn check_standing(peer: NodeId, standing: Standing) -> Result<(), Status> {
    match standing {
        Standing::Admitted => Ok(()),
        Standing::Unknown => Err(Status::permission_denied(format!(
            "member {:x} does not belong to this cluster",
            peer.0
        ))),
        Standing::Removed => Err(Status::new(
            REMOVED_CODE,
            "the member has been permanently removed from the cluster",
        )),
    }
}

/// The refusals that were logged, and when.
type LoggedRefusals = BTreeMap<String, Instant>;

/// A refused peer reconnects at once, so the same refusal is logged only once in this interval.
const REFUSAL_LOG_INTERVAL: Duration = Duration::from_secs(60);
/// How many different refusals are logged in that interval: any program may connect to the peer
/// port.
const MAX_LOGGED_REFUSALS: usize = 32;

#[tonic::async_trait]
impl Peer for PeerService {
    async fn deliver(
        &self,
        request: Request<Streaming<Frame>>,
    ) -> Result<Response<Delivered>, Status> {
        let versions = Versions::of(request.metadata());
        let urls = request.metadata().get(URLS_HEADER).and_then(|urls| urls.to_str().ok());
        let urls = urls.unwrap_or_default().split(',').filter_map(|url| url.parse().ok()).collect();
        let admission = request.extensions().get::<Admission>().cloned().unwrap_or_default();
        let headers = request.metadata().clone();
        let mut frames = request.into_inner();
        let mut stop = self.stop.clone();
        let mut peer = None;
        let listen = async {
            let greeted = self.check_greeting(frames.message().await?)?;
            self.check_caller(greeted, &headers).await?;
            peer = Some(greeted);
            versions.check()?;
            self.members.note_caller(greeted, urls);
            admission.grant();
            tokio::select! {
                biased;
                received = self.receive(greeted, frames) => received?,
                // A peer may have the entry that removes it, and never hear that the entry is
                // committed. Then it sends nothing that could be refused.
                standing = self.members.refusal(greeted) => check_standing(greeted, standing)?,
            }
            Ok(Response::new(Delivered {}))
        };
        let ended = tokio::select! {
            ended = listen => ended,
            _ = stop.wait_for(|stop| *stop) => {
                Err(Status::unavailable("etcdserver: server stopped"))
            }
        };
        if let Err(status) = &ended {
            self.log_refusal(peer, status);
        }
        ended
    }

    /// The answer holds no secrets, since only members may connect here.
    async fn introduce(&self, _: Request<Introduction>) -> Result<Response<Introduced>, Status> {
        let status = self.status.of(&self.member).await;
        let status = status.map_err(|_| Status::unavailable("etcdserver: server stopped"))?;
        let members = status.members.into_iter().chain(status.joining);
        let members = members.map(|member| Acquaintance {
            id: member.id.0,
            name: member.attributes.name,
            peer_urls: member.attributes.peer_urls,
        });
        let introduced = Introduced { cluster_id: self.cluster_id, members: members.collect() };
        let mut response = Response::new(introduced);
        Versions::add_ours(response.metadata_mut());
        Ok(response)
    }
}
