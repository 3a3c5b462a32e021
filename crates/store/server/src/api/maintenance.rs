//! The Maintenance service: alarms, the member's status, hashes, backups, and the transfer of
//! leadership.

use quorate_member::{Error, Request as MemberRequest, ResponseBody, alarms, calls};
use quorate_mvcc::Revision;
use quorate_proto::etcdserverpb as pb;
use quorate_raft::NodeId;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use super::error_codes::from_call;
use super::{Api, Caller, backup, error_codes, wrong_kind};
use crate::ETCD_VERSION;
use crate::member_status::MIN_DB_SIZE;
use crate::net::stubs::etcdserverpb::maintenance_server::Maintenance;

#[derive(Clone, Debug)]
pub(crate) struct MaintenanceService {
    pub(crate) api: Api,
    /// The quota of the store in bytes; `None` for no limit.
    pub(crate) quota_bytes: Option<u64>,
}

#[tonic::async_trait]
impl Maintenance for MaintenanceService {
    type SnapshotStream = ReceiverStream<Result<pb::SnapshotResponse, Status>>;

    async fn snapshot(
        &self,
        request: Request<pb::SnapshotRequest>,
    ) -> Result<Response<Self::SnapshotStream>, Status> {
        let caller = Caller::of(request.metadata());
        let begun = calls::backup(&mut self.api.driver(caller.clone())).await;
        let (header, start) = begun.map_err(from_call)?;
        let header = self.api.header_of(header);
        let api = self.api.clone();
        let call = request.extensions().get().cloned();
        let send = |answers| backup::send(api, start, header, answers, call);
        Ok(self.api.stream(caller.needs_leader, send))
    }

    async fn alarm(
        &self,
        request: Request<pb::AlarmRequest>,
    ) -> Result<Response<pb::AlarmResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        if message.alarm() == pb::AlarmType::None
            && message.action() != pb::alarm_request::AlarmAction::Get
        {
            let mut driver = self.api.driver(Caller::of(&metadata));
            let header = calls::change_no_alarm(&mut driver).await.map_err(from_call)?;
            let header = Some(self.api.header_of(header));
            return Ok(Response::new(pb::AlarmResponse { header, alarms: Vec::new() }));
        }
        let message = alarms::to_request(&message).map_err(error_codes::from_malformed)?;
        match self.api.call(&metadata, MemberRequest::Alarm(message)).await? {
            (header, ResponseBody::Alarm { alarms, .. }) => {
                let alarms = alarms.into_iter().map(alarms::to_member).collect();
                Ok(Response::new(pb::AlarmResponse { header: Some(header), alarms }))
            }
            (_, other) => wrong_kind("alarm", &other),
        }
    }

    async fn status(
        &self,
        request: Request<pb::StatusRequest>,
    ) -> Result<Response<pb::StatusResponse>, Status> {
        let mut driver = self.api.driver(Caller::of(request.metadata()));
        let (header, status) = calls::status(&mut driver).await.map_err(from_call)?;
        let db_size = to_wire(status.taken_bytes.max(MIN_DB_SIZE));
        let mut errors: Vec<String> = status
            .alarms
            .iter()
            .map(|alarm| {
                let alarm = alarms::to_member(*alarm);
                format!("memberID:{} alarm:{}", alarm.member_id, alarm.alarm().as_str_name())
            })
            .collect();
        if status.progress.leader.is_none() {
            errors.push(Error::NoLeader.to_string());
        }
        Ok(Response::new(pb::StatusResponse {
            header: Some(self.api.header_of(header)),
            storage_version: ETCD_VERSION.to_owned(),
            version: ETCD_VERSION.to_owned(),
            db_size,
            // No defragmentation would make room under the quota.
            db_size_in_use: db_size,
            db_size_quota: to_wire(self.quota_bytes.unwrap_or(0)),
            leader: status.progress.leader.map_or(0, |leader| leader.0),
            raft_index: status.progress.commit.0,
            raft_term: status.progress.term.0,
            raft_applied_index: status.progress.applied.0,
            errors,
            is_learner: status.is_learner,
        }))
    }

    async fn defragment(
        &self,
        request: Request<pb::DefragmentRequest>,
    ) -> Result<Response<pb::DefragmentResponse>, Status> {
        let mut driver = self.api.driver(Caller::of(request.metadata()));
        calls::defragment(&mut driver).await.map_err(from_call)?;
        Ok(Response::new(pb::DefragmentResponse::default()))
    }

    async fn hash(
        &self,
        request: Request<pb::HashRequest>,
    ) -> Result<Response<pb::HashResponse>, Status> {
        match self.api.call(request.metadata(), MemberRequest::Hash).await? {
            (header, ResponseBody::Hash { hash, .. }) => {
                Ok(Response::new(pb::HashResponse { header: Some(header), hash: hash as u32 }))
            }
            (_, other) => wrong_kind("hash", &other),
        }
    }

    async fn hash_kv(
        &self,
        request: Request<pb::HashKvRequest>,
    ) -> Result<Response<pb::HashKvResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let revision = Revision::from_wire(message.revision);
        match self.api.call(&metadata, MemberRequest::HashKv(revision)).await? {
            (header, ResponseBody::HashKv(hash)) => Ok(Response::new(pb::HashKvResponse {
                header: Some(header),
                hash: hash.hash as u32,
                compact_revision: hash.compact_revision.0,
                hash_revision: hash.hash_revision.0,
            })),
            (_, other) => wrong_kind("hash", &other),
        }
    }

    async fn move_leader(
        &self,
        request: Request<pb::MoveLeaderRequest>,
    ) -> Result<Response<pb::MoveLeaderResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let target = NodeId(message.target_id);
        let (header, _) =
            self.api.call(&metadata, MemberRequest::TransferLeadership(target)).await?;
        Ok(Response::new(pb::MoveLeaderResponse { header: Some(header) }))
    }
}

/// No store takes 2^63 bytes.
fn to_wire(bytes: u64) -> i64 {
    i64::try_from(bytes).unwrap_or(i64::MAX)
}
