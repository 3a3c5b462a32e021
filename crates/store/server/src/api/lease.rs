//! The Lease service.

use quorate_member::{Error, LeaseRequest, LeaseResponse, Request as MemberRequest, ResponseBody};
use quorate_mvcc::{Error as StoreError, LeaseId, LeaseRevokeRequest, Ttl};
use quorate_proto::etcdserverpb as pb;
use quorate_proto::etcdserverpb::ResponseHeader;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use super::{Api, Caller, Privilege, renewals, wrong_kind};
use crate::member_channel::Refusal;
use crate::net::stubs::etcdserverpb::lease_server::Lease;

const LEASE_NOT_FOUND: Refusal = Refusal::Member(Error::Store(StoreError::LeaseNotFound));

#[derive(Clone, Debug)]
pub(crate) struct LeaseService(pub(crate) Api);

impl LeaseService {
    async fn call(
        &self,
        caller: &Caller,
        request: LeaseRequest,
    ) -> Result<(ResponseHeader, LeaseResponse), Refusal> {
        match self.0.call_as(caller, MemberRequest::Lease(request)).await? {
            (header, ResponseBody::Lease(answer)) => Ok((header, answer)),
            (_, other) => wrong_kind("query about leases", &other),
        }
    }

    /// Parses a request's lease id. No lease has the id 0, so such a request never reaches the
    /// member, and the caller's login is checked here.
    async fn lease_id(&self, caller: &Caller, id: i64) -> Result<Option<LeaseId>, Refusal> {
        let id = LeaseId::from_wire(id);
        if id.is_none() {
            self.0.authorize(caller, Privilege::Login).await?;
        }
        Ok(id)
    }
}

#[tonic::async_trait]
impl Lease for LeaseService {
    async fn lease_grant(
        &self,
        request: Request<pb::LeaseGrantRequest>,
    ) -> Result<Response<pb::LeaseGrantResponse>, Status> {
        let (metadata, _, grant) = request.into_parts();
        let (id, ttl) = (LeaseId::from_wire(grant.id), Ttl::from_wire(grant.ttl));
        match self.call(&Caller::of(&metadata), LeaseRequest::Grant { id, ttl }).await? {
            (header, LeaseResponse::Granted(granted)) => {
                Ok(Response::new(pb::LeaseGrantResponse {
                    header: Some(header),
                    id: LeaseId::to_wire(Some(granted.id)),
                    ttl: granted.ttl.to_wire(),
                    error: String::new(),
                }))
            }
            (_, other) => unreachable!("a grant is answered with {other:?}"),
        }
    }

    async fn lease_revoke(
        &self,
        request: Request<pb::LeaseRevokeRequest>,
    ) -> Result<Response<pb::LeaseRevokeResponse>, Status> {
        let (metadata, _, revoke) = request.into_parts();
        let caller = Caller::of(&metadata);
        let Some(id) = self.lease_id(&caller, revoke.id).await? else {
            return Err(LEASE_NOT_FOUND.into());
        };
        let revoke = LeaseRequest::Revoke(LeaseRevokeRequest { id, grant: None });
        let (header, _) = self.call(&caller, revoke).await?;
        Ok(Response::new(pb::LeaseRevokeResponse { header: Some(header) }))
    }

    type LeaseKeepAliveStream = ReceiverStream<Result<pb::LeaseKeepAliveResponse, Status>>;

    async fn lease_keep_alive(
        &self,
        request: Request<Streaming<pb::LeaseKeepAliveRequest>>,
    ) -> Result<Response<Self::LeaseKeepAliveStream>, Status> {
        let caller = Caller::of(request.metadata());
        let api = self.0.clone();
        let requests = request.into_inner();
        Ok(self
            .0
            .stream(caller.needs_leader, |answers| renewals::serve(api, caller, requests, answers)))
    }

    async fn lease_time_to_live(
        &self,
        request: Request<pb::LeaseTimeToLiveRequest>,
    ) -> Result<Response<pb::LeaseTimeToLiveResponse>, Status> {
        let (metadata, extensions, message) = request.into_parts();
        let caller = Caller::paying(&metadata, extensions.get());
        let answer = match self.lease_id(&caller, message.id).await? {
            None => None,
            Some(id) => {
                let query = LeaseRequest::TimeToLive { id, keys: message.keys };
                match self.call(&caller, query).await {
                    Err(LEASE_NOT_FOUND) => None,
                    answer => Some(answer?),
                }
            }
        };
        let id = message.id;
        Ok(Response::new(match answer {
            Some((header, LeaseResponse::TimeToLive { granted, remaining, keys, .. })) => {
                pb::LeaseTimeToLiveResponse {
                    header: Some(header),
                    id,
                    ttl: remaining.to_wire(),
                    granted_ttl: granted.to_wire(),
                    keys,
                }
            }
            Some((_, other)) => unreachable!("a TTL query is answered with {other:?}"),
            None => pb::LeaseTimeToLiveResponse {
                header: Some(self.0.member_status().await?.0),
                id,
                ttl: -1,
                ..Default::default()
            },
        }))
    }

    async fn lease_leases(
        &self,
        request: Request<pb::LeaseLeasesRequest>,
    ) -> Result<Response<pb::LeaseLeasesResponse>, Status> {
        let caller = Caller::paying(request.metadata(), request.extensions().get());
        match self.call(&caller, LeaseRequest::List).await? {
            (header, LeaseResponse::Leases { ids, .. }) => {
                let status = |id| pb::LeaseStatus { id: LeaseId::to_wire(Some(id)) };
                let leases = ids.into_iter().map(status).collect();
                Ok(Response::new(pb::LeaseLeasesResponse { header: Some(header), leases }))
            }
            (_, other) => unreachable!("a list of leases is answered with {other:?}"),
        }
    }
}
