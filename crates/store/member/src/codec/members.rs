//! Converts members' attributes to and from protobuf.

use quorate_proto::quoratepb as pb;
use quorate_raft::NodeId;

use crate::api::members::{Attributes, KnownMember, Version};

pub(crate) fn encode(member: &KnownMember) -> pb::Member {
    let KnownMember { id: NodeId(id), is_learner, attributes } = member.clone();
    let Attributes { name, peer_urls, client_urls, version } = attributes;
    pb::Member { id, name, peer_urls, client_urls, version: encode_version(version), is_learner }
}

pub(crate) fn decode(member: pb::Member) -> KnownMember {
    let pb::Member { id, name, peer_urls, client_urls, version, is_learner } = member;
    let version = version.parse().ok();
    let attributes = Attributes { name, peer_urls, client_urls, version };
    KnownMember { id: NodeId(id), is_learner, attributes }
}

/// Empty if there is none yet.
pub(crate) fn encode_version(version: Option<Version>) -> String {
    version.map_or_else(String::new, |version| version.to_string())
}
