//! The Election service: one of several candidates leads, and observers receive what it proclaims.

use bytes::Bytes;
use quorate_member::recipes::{
    Acquisition, Departure, LockKey, Observation, RecipeError, RecipeStep, leader, led_by,
    proclaim, proclaimed,
};
use quorate_member::{ResponseBody, StreamResponse};
use quorate_mvcc::{EventKind, KeyValue, LeaseId, Revision, WatchNews, WatchRequest};
use quorate_proto::etcdserverpb::ResponseHeader;
use quorate_proto::v3electionpb as pb;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use super::{from_recipe, from_refusal, next_events};
use crate::api::{Api, Caller, kv_responses, wrong_kind};
use crate::member_channel::Refusal;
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
        let acquisition = Acquisition::campaign(message.name, lease, message.value);
        let (header, place) = self.0.acquire(caller, acquisition).await?;
        Ok(Response::new(pb::CampaignResponse { header, leader: Some(from_lock_key(place)) }))
    }

    async fn proclaim(
        &self,
        request: Request<pb::ProclaimRequest>,
    ) -> Result<Response<pb::ProclaimResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let request = proclaim(&to_lock_key(message.leader)?, message.value);
        match self.0.call(&metadata, request).await.map_err(from_refusal)? {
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
        match self.0.call(&metadata, leader(&message.name)).await.map_err(from_refusal)? {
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
        Ok(self.0.stream(caller.needs_leader, |answers| {
            Observer { api, caller, answers, last_sent: None }.observe(message.name)
        }))
    }

    async fn resign(
        &self,
        request: Request<pb::ResignRequest>,
    ) -> Result<Response<pb::ResignResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let departure = Departure::resign(&to_lock_key(message.leader)?);
        let (header, left) = self.0.depart(&Caller::of(&metadata), departure).await?;
        left.map_err(from_recipe)?;
        Ok(Response::new(pb::ResignResponse { header }))
    }
}

/// A client that observes an election.
struct Observer {
    api: Api,
    caller: Caller,
    answers: mpsc::Sender<Result<pb::LeaderResponse, Status>>,
    /// The key and the revision of the last value that the client got.
    last_sent: Option<(Bytes, Revision)>,
}

impl Observer {
    /// Runs until it is refused. `Api::stream` drops it when the client leaves.
    async fn observe(mut self, name: Bytes) -> Result<(), Status> {
        let mut observation = Observation::of(name);
        loop {
            match observation.next() {
                RecipeStep::Done(RecipeError::Refused(error)) => {
                    return Err(Refusal::Member(error).into());
                }
                RecipeStep::Done(error) => return Err(from_recipe(error)),
                RecipeStep::Wait(watch) => {
                    match watch.range_end.is_empty() {
                        true => self.follow_leader(watch).await?,
                        false => self.api.wait_for(&self.caller, watch).await?,
                    }
                    observation.woken();
                }
                RecipeStep::Ask(request) => {
                    let answer = self.api.try_call(&self.caller, request).await?;
                    let header = answer.as_ref().ok().map(|answer| self.api.header_of(answer));
                    if let Some(proclamation) = observation.answered(answer) {
                        self.send(header, proclamation).await;
                    }
                }
            }
        }
    }

    /// Sends each value of the leader's key, until the key is deleted or its watch ends. As in
    /// etcd, the values come from the watch, which outlives the client's token.
    async fn follow_leader(&mut self, watch: WatchRequest) -> Result<(), Refusal> {
        let mut stream = self.api.watch(&self.caller, watch).await?;
        while let Some(StreamResponse { member, term, response }) = next_events(&mut stream).await?
        {
            let header = self.api.header(member.0, term.0, response.revision.0);
            let WatchNews::Events { events, .. } = response.news else { continue };
            for event in &events {
                if event.kind == EventKind::Delete {
                    return Ok(());
                }
                self.send(Some(header), event.kv.clone()).await;
            }
        }
        Ok(())
    }

    async fn send(&mut self, header: Option<ResponseHeader>, proclamation: KeyValue) {
        // After a watch has ended, the leader is read again, and may have the same value.
        let sent = Some((proclamation.key.clone(), proclamation.mod_revision));
        if self.last_sent != sent {
            self.last_sent = sent;
            let kv = Some(kv_responses::from_key_value(proclamation));
            // The client may be gone.
            let _ = self.answers.send(Ok(pb::LeaderResponse { header, kv })).await;
        }
    }
}
