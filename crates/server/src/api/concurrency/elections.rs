//! The Election service: one of several candidates leads, and observers receive what it proclaims.

use quorate_member::ResponseBody;
use quorate_member::recipes::{
    Acquisition, Departure, LockKey, Observation, RecipeError, Step, leader, led_by, proclaim,
    proclaimed,
};
use quorate_mvcc::{KeyValue, LeaseId, Revision};
use quorate_proto::v3electionpb as pb;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use super::{WaiterGuard, from_recipe};
use crate::api::{Api, Caller, kv_responses, wrong_kind};
use crate::net::stubs::v3electionpb::election_server::Election;

#[derive(Clone, Debug)]
pub(crate) struct ElectionService(pub(crate) Api);

fn to_lock_key(leader: Option<pb::LeaderKey>) -> Result<LockKey, Status> {
    let leader = leader.ok_or_else(|| Status::unknown("\"leader\" field must be provided"))?;
    let lease = LeaseId::from_wire(leader.lease);
    let lease = lease.ok_or_else(|| from_recipe(RecipeError::NotLeader))?;
    Ok(LockKey { name: leader.name, key: leader.key, revision: Revision(leader.rev), lease })
}

fn from_lock_key(place: LockKey) -> pb::LeaderKey {
    let LockKey { name, key, revision, lease } = place;
    pb::LeaderKey { name, key, rev: revision.0, lease: LeaseId::to_wire(Some(lease)) }
}

#[tonic::async_trait]
impl Election for ElectionService {
    async fn campaign(
        &self,
        request: Request<pb::CampaignRequest>,
    ) -> Result<Response<pb::CampaignResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let caller = Caller::of(&metadata);
        let lease = self.0.lease(&caller, message.lease).await?;
        let mut acquisition = Acquisition::campaign(message.name, lease, message.value);
        let guard = WaiterGuard::new(&self.0, &caller, &acquisition);
        let (header, place) = self.0.run_recipe(&caller, &mut acquisition).await?;
        let place = place.map_err(from_recipe)?;
        guard.disarm();
        Ok(Response::new(pb::CampaignResponse { header, leader: Some(from_lock_key(place)) }))
    }

    async fn proclaim(
        &self,
        request: Request<pb::ProclaimRequest>,
    ) -> Result<Response<pb::ProclaimResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let request = proclaim(&to_lock_key(message.leader)?, message.value);
        match self.0.call(&metadata, request).await? {
            (header, ResponseBody::Txn(answer)) => {
                proclaimed(&answer).map_err(from_recipe)?;
                Ok(Response::new(pb::ProclaimResponse { header: Some(header) }))
            }
            (_, other) => wrong_kind("proclamation", &other),
        }
    }

    async fn leader(
        &self,
        request: Request<pb::LeaderRequest>,
    ) -> Result<Response<pb::LeaderResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        match self.0.call(&metadata, leader(&message.name)).await? {
            (header, ResponseBody::Range(answer)) => {
                let kv = led_by(&answer).map_err(from_recipe)?.clone();
                let kv = Some(kv_responses::from_key_value(kv));
                Ok(Response::new(pb::LeaderResponse { header: Some(header), kv }))
            }
            (_, other) => wrong_kind("query about a leader", &other),
        }
    }

    type ObserveStream = ReceiverStream<Result<pb::LeaderResponse, Status>>;

    async fn observe(
        &self,
        request: Request<pb::LeaderRequest>,
    ) -> Result<Response<Self::ObserveStream>, Status> {
        let (metadata, _, message) = request.into_parts();
        let (api, caller) = (self.0.clone(), Caller::of(&metadata));
        Ok(self.0.stream(caller.needs_leader, |answers| async move {
            let mut observation = Observation::of(message.name);
            loop {
                let message = match observation.next() {
                    Step::Done(error) => return Err(from_recipe(error)),
                    Step::Wait(watch) => {
                        api.wait_for(&caller, watch).await?;
                        observation.woken();
                        continue;
                    }
                    Step::Ask(request) => request,
                };
                let answer = api.try_call(&caller, message).await?;
                let header = answer.as_ref().ok().map(|answer| api.header_of(answer));
                let Some(proclamation) = observation.answered(answer) else { continue };
                if answers.send(Ok(to_response(header, proclamation))).await.is_err() {
                    return Ok(());
                }
            }
        }))
    }

    async fn resign(
        &self,
        request: Request<pb::ResignRequest>,
    ) -> Result<Response<pb::ResignResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let mut departure = Departure::resign(&to_lock_key(message.leader)?);
        let (header, left) = self.0.run_recipe(&Caller::of(&metadata), &mut departure).await?;
        left.map_err(from_recipe)?;
        Ok(Response::new(pb::ResignResponse { header }))
    }
}

fn to_response(
    header: Option<quorate_proto::etcdserverpb::ResponseHeader>,
    proclamation: KeyValue,
) -> pb::LeaderResponse {
    pb::LeaderResponse { header, kv: Some(kv_responses::from_key_value(proclamation)) }
}
