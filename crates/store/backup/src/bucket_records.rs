//! The records of leases, users and roles in the database, which are etcd's messages, and the
//! encoding of revisions.

use bytes::{Buf as _, Bytes};
use quorate_mvcc::Revision;
use quorate_proto::authpb::{Permission, UserAddOptions};

/// `leasepb.Lease`.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Lease {
    #[prost(int64, tag = "1")]
    pub(crate) id: i64,
    #[prost(int64, tag = "2")]
    pub(crate) ttl: i64,
    /// The remaining TTL; 0 for the full TTL.
    #[prost(int64, tag = "3")]
    pub(crate) remaining: i64,
}

/// `authpb.User`.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct User {
    #[prost(bytes = "vec", tag = "1")]
    pub(crate) name: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) password: Vec<u8>,
    #[prost(string, repeated, tag = "3")]
    pub(crate) roles: Vec<String>,
    #[prost(message, optional, tag = "4")]
    pub(crate) options: Option<UserAddOptions>,
}

/// `authpb.Role`.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Role {
    #[prost(bytes = "vec", tag = "1")]
    pub(crate) name: Vec<u8>,
    #[prost(message, repeated, tag = "2")]
    pub(crate) permissions: Vec<Permission>,
}

/// The key of a change.
pub(crate) fn revision_key(revision: Revision, sub: u32, is_deletion: bool) -> Vec<u8> {
    let mut key = revision.0.to_be_bytes().to_vec();
    key.push(b'_');
    key.extend(u64::from(sub).to_be_bytes());
    if is_deletion {
        key.push(b't');
    }
    key
}

/// Decodes a change's key: main revision, sub revision, and whether it is a deletion.
pub(crate) fn parse_revision(mut key: Bytes) -> Option<(Revision, u32, bool)> {
    if key.len() < 17 || key[8] != b'_' {
        return None;
    }
    let revision = Revision(key.get_i64());
    key.advance(1);
    let sub = u32::try_from(key.get_u64()).ok()?;
    match &key[..] {
        b"" => Some((revision, sub, false)),
        b"t" => Some((revision, sub, true)),
        _ => None,
    }
}
