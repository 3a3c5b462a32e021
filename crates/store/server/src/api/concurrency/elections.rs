//! The Election service: one of several candidates leads, and observers receive what it proclaims.

use quorate_member::calls::{self, Header};
use quorate_member::recipes::{LockKey, RecipeError};
use quorate_mvcc::{KeyValue, LeaseId, Revision};
use quorate_proto::v3electionpb as pb;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use super::from_call;
use crate::api::{Api, Caller, error_codes, kv_responses};
use crate::net::stubs::v3electionpb::election_server::Election;

#[derive(Clone, Debug)]
pub(crate) struct ElectionService(pub(crate) Api);

fn to_lock_key(leader: Option<pb::LeaderKey>) -> Result<LockKey, Status> {
    let leader = leader.ok_or_else(|| Status::unknown("\"leader\" field must be provided"))?;
    let lease = LeaseId::from_wire(leader.lease);
    let lease = lease.ok_or_else(|| from_call(RecipeError::NotLeader.into()))?;
    Ok(LockKey { name: leader.name, key: leader.key, revision: Revision(leader.rev), lease })
}

fn from_lock_key(place: LockKey) -> pb::LeaderKey {
    let LockKey { name, key, revision, lease } = place;
    pb::LeaderKey { name, key, rev: revision.0, lease: LeaseId::to_wire(Some(lease)) }
}

fn from_leader(api: &Api, header: Header, kv: KeyValue) -> pb::LeaderResponse {
    let kv = Some(kv_responses::from_key_value(kv));
    pb::LeaderResponse { header: Some(api.header_of(header)), kv }
}

#[tonic::async_trait]
impl Election for ElectionService {
    async fn campaign(
        &self,
        request: Request<pb::CampaignRequest>,
    ) -> Result<Response<pb::CampaignResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let caller = Caller::of(&metadata);
        let (header, place) =
            self.0.acquire(caller, message.name, message.lease, message.value).await?;
        Ok(Response::new(pb::CampaignResponse { header, leader: Some(from_lock_key(place)) }))
    }

    async fn proclaim(
        &self,
        request: Request<pb::ProclaimRequest>,
    ) -> Result<Response<pb::ProclaimResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let place = to_lock_key(message.leader)?;
        let mut driver = self.0.driver(Caller::of(&metadata));
        let header =
            calls::proclaim(&mut driver, &place, message.value).await.map_err(from_call)?;
        Ok(Response::new(pb::ProclaimResponse { header: Some(self.0.header_of(header)) }))
    }

    async fn leader(
        &self,
        request: Request<pb::LeaderRequest>,
    ) -> Result<Response<pb::LeaderResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let mut driver = self.0.driver(Caller::of(&metadata));
        let (header, kv) = calls::leader(&mut driver, &message.name).await.map_err(from_call)?;
        Ok(Response::new(from_leader(&self.0, header, kv)))
    }

    type ObserveStream = ReceiverStream<Result<pb::LeaderResponse, Status>>;

    async fn observe(
        &self,
        request: Request<pb::LeaderRequest>,
    ) -> Result<Response<Self::ObserveStream>, Status> {
        let (metadata, _, message) = request.into_parts();
        let (api, caller) = (self.0.clone(), Caller::of(&metadata));
        Ok(self.0.stream(caller.needs_leader, |answers| async move {
            let tell = |header, kv| {
                let sent = answers.send(Ok(from_leader(&api, header, kv)));
                // If the client has left, `Api::stream` drops the whole call.
                async move { drop(sent.await) }
            };
            let Err(error) = calls::observe(&mut api.driver(caller), message.name, tell).await;
            Err(error_codes::from_call(error))
        }))
    }

    async fn resign(
        &self,
        request: Request<pb::ResignRequest>,
    ) -> Result<Response<pb::ResignResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let place = to_lock_key(message.leader)?;
        let mut driver = self.0.driver(Caller::of(&metadata));
        let header = calls::resign(&mut driver, &place).await.map_err(from_call)?;
        Ok(Response::new(pb::ResignResponse { header: Some(self.0.header_of(header)) }))
    }
}
