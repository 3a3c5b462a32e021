//! The Cluster service: lists the members, and changes them.

use quorate_member::calls::{self, CallResult, MemberList};
use quorate_member::{KnownMember, MembersRequest, Request as MemberRequest, ResponseBody};
use quorate_proto::etcdserverpb as pb;
use quorate_raft::NodeId;
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status};

use super::error_codes::from_call;
use super::{Api, Caller, wrong_kind};
use crate::net::stubs::etcdserverpb::cluster_server::Cluster;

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

    /// The header and the members in the result of a call.
    fn translate(
        &self,
        result: CallResult<MemberList>,
    ) -> Result<(Option<pb::ResponseHeader>, Vec<pb::Member>), Status> {
        let (header, members) = result.map_err(from_call)?;
        Ok((Some(self.0.header_of(header)), members.into_iter().map(to_wire).collect()))
    }
}

#[tonic::async_trait]
impl Cluster for ClusterService {
    async fn member_list(
        &self,
        request: Request<pb::MemberListRequest>,
    ) -> Result<Response<pb::MemberListResponse>, Status> {
        let mut driver = self.0.driver(Caller::of(request.metadata()));
        let (header, members) = self.translate(match request.get_ref().linearizable {
            true => calls::members(&mut driver).await,
            false => calls::local_members(&mut driver).await,
        })?;
        Ok(Response::new(pb::MemberListResponse { header, members }))
    }

    async fn member_add(
        &self,
        request: Request<pb::MemberAddRequest>,
    ) -> Result<Response<pb::MemberAddResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        // The id is random, so no member has or ever had it.
        let id = NodeId(rand::random::<u64>().max(1));
        let [mut driver, mut lookout] = [(); 2].map(|()| self.0.driver(Caller::of(&metadata)));
        let (urls, is_learner) = (&message.peer_ur_ls, message.is_learner);
        let added = calls::add_member(&mut driver, &mut lookout, id, urls, is_learner).await;
        let (header, members) = self.translate(added)?;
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
        let mut driver = self.0.driver(Caller::of(&metadata));
        let updated = calls::update_member(&mut driver, NodeId(message.id), &message.peer_ur_ls);
        let (header, members) = self.translate(updated.await)?;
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
