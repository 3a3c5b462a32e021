//! The KV service: reads, writes, transactions, compactions.

use quorate_member::calls::Cleanup;
use quorate_member::{Request as MemberRequest, ResponseBody, wire};
use quorate_mvcc::{CompactRequest, Error as StoreError, Revision};
use quorate_proto::etcdserverpb as pb;
use tokio_stream::wrappers::ReceiverStream;
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status};

use super::large_range::PendingList;
use super::{Api, Caller, error_codes, kv_responses, range_stream, wrong_kind};
use crate::member_channel::CallAccount;
use crate::net::stubs::etcdserverpb::kv_server::Kv;
use crate::slow_log::RequestTimer;

#[derive(Clone, Debug)]
pub(crate) struct KvService {
    pub(crate) api: Api,
    /// The largest number of operations in one list of a transaction.
    pub(crate) max_operations: usize,
}

/// A unary request of the KV service.
pub(crate) trait Unary {
    type Answer;

    /// Converts the request to the member's type.
    fn to_member(self, service: &KvService) -> Result<MemberRequest, Status>;

    /// Converts the member's response to etcd's message.
    fn to_client(header: pb::ResponseHeader, body: ResponseBody) -> Self::Answer;
}

impl KvService {
    /// Sends a request to the member, for a caller that can stream a list.
    pub(crate) fn send(
        &self,
        metadata: &MetadataMap,
        request: impl Unary,
        timer: Option<&RequestTimer>,
        call: Option<&CallAccount>,
    ) -> Result<PendingList, Status> {
        let request = self.convert(request, timer)?;
        Ok(PendingList::send(&self.api, Caller::paying(metadata, call), request))
    }

    /// Converts a request to the member's type, and describes it for the log of slow requests.
    fn convert(
        &self,
        request: impl Unary,
        timer: Option<&RequestTimer>,
    ) -> Result<MemberRequest, Status> {
        let request = request.to_member(self)?;
        if let Some(timer) = timer {
            timer.describe(&request);
        }
        Ok(request)
    }

    async fn respond<U: Unary>(&self, request: Request<U>) -> Result<Response<U::Answer>, Status> {
        let (metadata, extensions, request) = request.into_parts();
        let request = self.convert(request, extensions.get())?;
        let caller = Caller::paying(&metadata, extensions.get());
        let (header, body) = self.api.send(caller, request).answer().await?;
        Ok(Response::new(U::to_client(header, body)))
    }
}

#[tonic::async_trait]
impl Kv for KvService {
    async fn range(
        &self,
        request: Request<pb::RangeRequest>,
    ) -> Result<Response<pb::RangeResponse>, Status> {
        self.respond(request).await
    }

    type RangeStreamStream = ReceiverStream<Result<pb::RangeStreamResponse, Status>>;

    async fn range_stream(
        &self,
        request: Request<pb::RangeRequest>,
    ) -> Result<Response<Self::RangeStreamStream>, Status> {
        let (metadata, extensions, range) = request.into_parts();
        let range = self.convert(range, extensions.get())?;
        let (api, caller) = (self.api.clone(), Caller::paying(&metadata, extensions.get()));
        Ok(self.api.stream(caller.needs_leader, |answers| async move {
            range_stream::answer(&api, &caller, range, &answers).await
        }))
    }

    async fn put(
        &self,
        request: Request<pb::PutRequest>,
    ) -> Result<Response<pb::PutResponse>, Status> {
        self.respond(request).await
    }

    async fn delete_range(
        &self,
        request: Request<pb::DeleteRangeRequest>,
    ) -> Result<Response<pb::DeleteRangeResponse>, Status> {
        self.respond(request).await
    }

    async fn txn(
        &self,
        request: Request<pb::TxnRequest>,
    ) -> Result<Response<pb::TxnResponse>, Status> {
        self.respond(request).await
    }

    async fn compact(
        &self,
        request: Request<pb::CompactionRequest>,
    ) -> Result<Response<pb::CompactionResponse>, Status> {
        let pb::CompactionRequest { revision, physical } = *request.get_ref();
        let response = self.respond(request).await?;
        if physical {
            self.api.member.clean_up(Cleanup::Compaction(Revision(revision))).await?;
        }
        Ok(response)
    }
}

impl Unary for pb::RangeRequest {
    type Answer = pb::RangeResponse;

    fn to_member(self, _: &KvService) -> Result<MemberRequest, Status> {
        wire::to_range(self).map(MemberRequest::Range).map_err(error_codes::from_malformed)
    }

    fn to_client(header: pb::ResponseHeader, body: ResponseBody) -> Self::Answer {
        match body {
            ResponseBody::Range(answer) => kv_responses::from_range(header, answer),
            other => wrong_kind("range", &other),
        }
    }
}

impl Unary for pb::PutRequest {
    type Answer = pb::PutResponse;

    fn to_member(self, _: &KvService) -> Result<MemberRequest, Status> {
        Ok(MemberRequest::Put(wire::to_put(self)))
    }

    fn to_client(header: pb::ResponseHeader, body: ResponseBody) -> Self::Answer {
        match body {
            ResponseBody::Put(answer) => kv_responses::from_put(header, answer),
            other => wrong_kind("put", &other),
        }
    }
}

impl Unary for pb::DeleteRangeRequest {
    type Answer = pb::DeleteRangeResponse;

    fn to_member(self, _: &KvService) -> Result<MemberRequest, Status> {
        Ok(MemberRequest::DeleteRange(wire::to_delete_range(self)))
    }

    fn to_client(header: pb::ResponseHeader, body: ResponseBody) -> Self::Answer {
        match body {
            ResponseBody::DeleteRange(answer) => kv_responses::from_delete_range(header, answer),
            other => wrong_kind("delete_range", &other),
        }
    }
}

impl Unary for pb::TxnRequest {
    type Answer = pb::TxnResponse;

    fn to_member(self, service: &KvService) -> Result<MemberRequest, Status> {
        // As in etcd, the number of operations is checked before the operations themselves.
        let longest = self.compare.len().max(self.success.len()).max(self.failure.len());
        if longest > service.max_operations {
            return Err(error_codes::from_malformed(StoreError::TooManyOperations.into()));
        }
        wire::to_txn(self).map(MemberRequest::Txn).map_err(error_codes::from_malformed)
    }

    fn to_client(header: pb::ResponseHeader, body: ResponseBody) -> Self::Answer {
        match body {
            ResponseBody::Txn(answer) => kv_responses::from_txn(header, answer),
            other => wrong_kind("txn", &other),
        }
    }
}

impl Unary for pb::CompactionRequest {
    type Answer = pb::CompactionResponse;

    fn to_member(self, _: &KvService) -> Result<MemberRequest, Status> {
        Ok(MemberRequest::Compact(CompactRequest { revision: Revision(self.revision) }))
    }

    fn to_client(header: pb::ResponseHeader, body: ResponseBody) -> Self::Answer {
        match body {
            ResponseBody::Compact(_) => pb::CompactionResponse { header: Some(header) },
            other => wrong_kind("compact", &other),
        }
    }
}
