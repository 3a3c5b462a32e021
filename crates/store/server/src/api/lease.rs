//! The Lease service.

use quorate_member::{LeaseRequest, LeaseResponse, Request as MemberRequest, ResponseBody, calls};
use quorate_mvcc::{LeaseId, Ttl};
use quorate_proto::etcdserverpb as pb;
use quorate_proto::etcdserverpb::ResponseHeader;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use super::error_codes::from_call;
use super::{Api, Caller, renewals, wrong_kind};
use crate::member_channel::Refusal;
use crate::net::stubs::etcdserverpb::lease_server::Lease;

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
        let mut driver = self.0.driver(Caller::of(&metadata));
        let revoked = calls::revoke_lease(&mut driver, LeaseId::from_wire(revoke.id)).await;
        let header = Some(self.0.header_of(revoked.map_err(from_call)?));
        Ok(Response::new(pb::LeaseRevokeResponse { header }))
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
        let pb::LeaseTimeToLiveRequest { id, keys } = message;
        let mut driver = self.0.driver(Caller::paying(&metadata, extensions.get()));
        let answer = calls::time_to_live(&mut driver, LeaseId::from_wire(id), keys).await;
        let (header, lease) = answer.map_err(from_call)?;
        let (ttl, granted_ttl, keys) = lease.map_or((-1, 0, Vec::new()), |lease| {
            (lease.remaining.to_wire(), lease.granted.to_wire(), lease.keys)
        });
        let header = Some(self.0.header_of(header));
        Ok(Response::new(pb::LeaseTimeToLiveResponse { header, id, ttl, granted_ttl, keys }))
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
