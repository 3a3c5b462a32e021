//! The Cluster service: lists the members, and changes them.

use std::time::Duration;

use quorate_member::{
    Error, KnownMember, MembersRequest, Request as MemberRequest, ResponseBody, calls,
};
use quorate_proto::etcdserverpb as pb;
use quorate_raft::NodeId;
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status};

use super::error_codes::from_call;
use super::{Api, Caller, wrong_kind};
use crate::member_channel::Refusal;
use crate::net::stubs::etcdserverpb::cluster_server::Cluster;
use crate::options::Url;

const ADMISSION_POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Clone, Debug)]
pub(crate) struct ClusterService(pub(crate) Api);

impl ClusterService {
    /// Sends a request whose answer is the list of members.
    async fn call(
        &self,
        metadata: &MetadataMap,
        request: MembersRequest,
    ) -> Result<(Option<pb::ResponseHeader>, Vec<pb::Member>), Status> {
        match self.0.call(metadata, MemberRequest::Members(request)).await? {
            (header, ResponseBody::Members { members, .. }) => {
                Ok((Some(header), members.into_iter().map(to_wire).collect()))
            }
            (_, other) => wrong_kind("request about members", &other),
        }
    }

    /// Reads the peer URLs of a request about a member. One that another member has in a different
    /// spelling gets that spelling, so that it is refused as taken. The replicated list itself has
    /// to compare texts, or members of different releases would apply an update differently.
    async fn peer_urls(&self, of: NodeId, texts: &[String]) -> Result<Vec<String>, Status> {
        let (_, status) = self.0.member_status().await?;
        let others = status.members.iter().chain(&status.joining).filter(|other| other.id != of);
        let taken = Vec::from_iter(others.flat_map(|other| &other.attributes.peer_urls));
        let spell = |text: &String| {
            let url: Url = text.parse().map_err(|_| Refusal::Member(Error::BadUrls))?;
            let same = taken.iter().find(|it| it.parse().is_ok_and(|it| url.is_same(&it)));
            Ok(same.map_or_else(|| url.to_string(), |same| (*same).clone()))
        };
        texts.iter().map(spell).collect()
    }

    /// Waits until the only voter has accepted a second one. The cluster commits nothing until the
    /// new member runs, not even this change. But the operator starts that member only after the
    /// response, so the response cannot wait for the commit.
    async fn wait_for_admission(
        &self,
        id: NodeId,
    ) -> (Option<pb::ResponseHeader>, Vec<pb::Member>) {
        loop {
            tokio::time::sleep(ADMISSION_POLL_INTERVAL).await;
            let Ok((header, status)) = self.0.member_status().await else { continue };
            if status.newcomer.as_ref().is_some_and(|newcomer| newcomer.id == id) {
                let members = status.members.into_iter().chain(status.newcomer);
                return (Some(header), members.map(to_wire).collect());
            }
        }
    }
}

#[tonic::async_trait]
impl Cluster for ClusterService {
    /// Unless the list has to be linearizable, the member answers by itself: an operator needs the
    /// list most when there is no quorum.
    async fn member_list(
        &self,
        request: Request<pb::MemberListRequest>,
    ) -> Result<Response<pb::MemberListResponse>, Status> {
        if !request.get_ref().linearizable {
            let mut driver = self.0.driver(Caller::of(request.metadata()));
            let (header, members) = calls::local_members(&mut driver).await.map_err(from_call)?;
            let header = Some(self.0.header_of(header));
            let members = members.into_iter().map(to_wire).collect();
            return Ok(Response::new(pb::MemberListResponse { header, members }));
        }
        self.call(request.metadata(), MembersRequest::List).await?;
        let (header, status) = self.0.member_status().await?;
        let members = status.members.into_iter().chain(status.newcomer).map(to_wire).collect();
        Ok(Response::new(pb::MemberListResponse { header: Some(header), members }))
    }

    async fn member_add(
        &self,
        request: Request<pb::MemberAddRequest>,
    ) -> Result<Response<pb::MemberAddResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        // The id is random, so no member has or ever had it.
        let id = NodeId(rand::random::<u64>().max(1));
        let peer_urls = self.peer_urls(id, &message.peer_ur_ls).await?;
        let add = MembersRequest::Add { id, peer_urls, is_learner: message.is_learner };
        let (header, members) = tokio::select! {
            biased;
            answer = self.call(&metadata, add) => answer?,
            admitted = self.wait_for_admission(id) => admitted,
        };
        let member = members.iter().find(|member| member.id == id.0).cloned();
        Ok(Response::new(pb::MemberAddResponse { header, member, members }))
    }

    async fn member_remove(
        &self,
        request: Request<pb::MemberRemoveRequest>,
    ) -> Result<Response<pb::MemberRemoveResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let remove = MembersRequest::Remove(NodeId(message.id));
        let (header, members) = self.call(&metadata, remove).await?;
        Ok(Response::new(pb::MemberRemoveResponse { header, members }))
    }

    async fn member_update(
        &self,
        request: Request<pb::MemberUpdateRequest>,
    ) -> Result<Response<pb::MemberUpdateResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let id = NodeId(message.id);
        let peer_urls = self.peer_urls(id, &message.peer_ur_ls).await?;
        let update = MembersRequest::Update { id, peer_urls };
        let (header, members) = self.call(&metadata, update).await?;
        Ok(Response::new(pb::MemberUpdateResponse { header, members }))
    }

    async fn member_promote(
        &self,
        request: Request<pb::MemberPromoteRequest>,
    ) -> Result<Response<pb::MemberPromoteResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let promote = MembersRequest::Promote(NodeId(message.id));
        let (header, members) = self.call(&metadata, promote).await?;
        Ok(Response::new(pb::MemberPromoteResponse { header, members }))
    }
}

fn to_wire(member: KnownMember) -> pb::Member {
    let KnownMember { id, is_learner, attributes } = member;
    pb::Member {
        id: id.0,
        name: attributes.name,
        peer_ur_ls: attributes.peer_urls,
        client_ur_ls: attributes.client_urls,
        is_learner,
    }
}
