//! A request that waits for a leader or for the member's response.
//!
//! Thousands of requests wait at once, so this state is small, and keeps no copy of the request.

use std::pin::Pin;

use quorate_member::calls::Header;
use quorate_member::{Error, Response, ResponseBody};
use quorate_proto::etcdserverpb::ResponseHeader;

use crate::member_channel::{PendingResponse, Refusal};
use crate::metrics::Metrics;

pub(crate) struct PendingRequest {
    pub(super) stage: RequestStage,
    /// The metrics that count a write if its outcome stays unknown; `None` for a read.
    pub(super) metrics: Option<Metrics>,
    pub(super) cluster_id: u64,
}

type EnqueueResult = Result<PendingResponse, Refusal>;

pub(super) enum RequestStage {
    Enqueued(EnqueueResult),
    /// The future fails if no leader comes in time.
    AwaitsLeader(Pin<Box<dyn Future<Output = Result<EnqueueResult, Refusal>> + Send>>),
}

impl PendingRequest {
    pub(crate) async fn answer(self) -> Result<(ResponseHeader, ResponseBody), Refusal> {
        let cluster_id = self.cluster_id;
        let response = self.response().await?;
        Ok((to_wire(cluster_id, Header::of(&response)), response.body))
    }

    /// The member's response, without etcd's header.
    pub(super) async fn response(self) -> Result<Response, Refusal> {
        let enqueued = match self.stage {
            RequestStage::Enqueued(enqueued) => enqueued,
            RequestStage::AwaitsLeader(waiting) => waiting.await?,
        };
        let answer = match enqueued {
            Ok(sent) => sent.answer().await,
            Err(refusal) => Err(refusal),
        };
        if let Some(metrics) = self.metrics
            && matches!(answer, Err(Refusal::Stopped | Refusal::Member(Error::TimedOut)))
        {
            metrics.proposal_failed();
        }
        answer
    }
}

pub(super) const fn to_wire(cluster_id: u64, header: Header) -> ResponseHeader {
    let Header { member, term, revision } = header;
    ResponseHeader { cluster_id, member_id: member.0, revision: revision.0, raft_term: term.0 }
}
