//! Encodes requests as log entries: etcd's `InternalRaftRequest`, which etcd's tools can read.
//!
//! That message can express every write in a [`Request`], so encoding never fails.

use std::fmt;

use bytes::Bytes;
use prost::Message;
use quorate_auth::{AuthRevision, Identity, Request as AuthRequest};
use quorate_mvcc as mvcc;
use quorate_mvcc::Revision;
use quorate_proto::etcdserverpb as pb;
use quorate_raft::NodeId;

use crate::api::members::{Attributes, MembersRequest};
use crate::api::request::{Request, RequestId};
use crate::codec::auth::{from_auth, to_auth};
use crate::codec::kv::{self, Malformed};
use crate::codec::members;
use crate::codec::{alarms, leases};

/// Why an entry is not a request that a member can apply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum DecodeError {
    /// The payload is not an `InternalRaftRequest`.
    Malformed(prost::DecodeError),
    /// The message has no header, or no request that this version knows.
    Unknown,
    /// The request has a value that the API does not define.
    Request(Malformed),
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DecodeError::Malformed(error) => write!(f, "not an InternalRaftRequest: {error}"),
            DecodeError::Unknown => f.write_str("it holds no request that this version knows"),
            DecodeError::Request(malformed) => malformed.fmt(f),
        }
    }
}

/// The header of an entry's request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Header {
    /// The member at which the client waits.
    pub(crate) requester: NodeId,
    pub(crate) id: RequestId,
    /// The user who sent the request, if authentication was on.
    pub(crate) identity: Option<Identity>,
}

/// A write as the payload of an entry.
///
/// # Panics
/// If the request is not a write to the store.
pub(crate) fn encode(header: Header, request: &Request) -> Bytes {
    let Header { requester, id, identity } = header;
    let identity = match request {
        Request::Auth(AuthRequest::Authenticate { name, checked, .. }) => {
            Some(Identity { user: name.clone(), revision: *checked })
        }
        _ => identity,
    };
    let (username, auth_revision) =
        identity.map(|identity| (identity.user, identity.revision.0)).unwrap_or_default();
    let header =
        pb::RequestHeader { id: id.0, username, auth_revision, requester_member_id: requester.0 };
    let mut message = pb::InternalRaftRequest { header: Some(header), ..Default::default() };
    match request {
        Request::Put(put) => message.put = Some(kv::from_put(put)),
        Request::DeleteRange(delete) => message.delete_range = Some(kv::from_delete_range(delete)),
        Request::Txn(txn) => message.txn = Some(kv::from_txn(txn)),
        Request::Compact(compact) => {
            let revision = compact.revision.0;
            message.compaction = Some(pb::CompactionRequest { revision, physical: false });
        }
        Request::Auth(auth) => from_auth(auth, &mut message),
        Request::Alarm(alarm) => message.alarm = Some(alarms::from_request(*alarm)),
        Request::Lease(lease) => leases::encode(lease, &mut message),
        Request::Members(members) => match members {
            MembersRequest::Update { id, peer_urls } => {
                message.cluster_member_attr_set = Some(pb::ClusterMemberAttrSetRequest {
                    member_id: id.0,
                    peer_urls: peer_urls.clone(),
                    ..Default::default()
                });
            }
            MembersRequest::Publish { id, attributes } => {
                let Attributes { name, peer_urls, client_urls, version } = attributes.clone();
                message.cluster_member_attr_set = Some(pb::ClusterMemberAttrSetRequest {
                    member_id: id.0,
                    member_attributes: Some(pb::Attributes { name, client_urls }),
                    peer_urls,
                    version: members::encode_version(version),
                });
            }
            MembersRequest::Speak(version) => {
                let ver = version.to_string();
                message.cluster_version_set = Some(pb::ClusterVersionSetRequest { ver });
            }
            other => unreachable!("{other:?} does not go through the store's log"),
        },
        Request::Range(_)
        | Request::HashKv(_)
        | Request::Hash
        | Request::ChangeMembers(_)
        | Request::TransferLeadership(_) => {
            unreachable!("the request is not a write to the store")
        }
    }
    Bytes::from(message.encode_to_vec())
}

/// The write in an entry's payload. Keys and values share the payload's memory.
pub(crate) fn decode(payload: &Bytes) -> Result<(Header, Request), DecodeError> {
    // The message is large, with a field for every kind of request, so it is decoded in place.
    let mut message = pb::InternalRaftRequest::default();
    message.merge(payload.clone()).map_err(DecodeError::Malformed)?;
    let header = message.header.take().ok_or(DecodeError::Unknown)?;
    let identity = (header.auth_revision > 0).then_some(Identity {
        user: header.username,
        revision: AuthRevision(header.auth_revision),
    });
    let request = if let Some(put) = message.put {
        Request::Put(kv::to_put(put))
    } else if let Some(txn) = message.txn {
        Request::Txn(kv::to_txn(txn).map_err(DecodeError::Request)?)
    } else if let Some(delete) = message.delete_range {
        Request::DeleteRange(kv::to_delete_range(delete))
    } else if let Some(compaction) = message.compaction {
        Request::Compact(mvcc::CompactRequest { revision: Revision(compaction.revision) })
    } else if let Some(alarm) = message.alarm {
        Request::Alarm(alarms::to_request(&alarm).map_err(DecodeError::Request)?)
    } else if leases::is_in(&message) {
        Request::Lease(leases::decode(message).ok_or(DecodeError::Unknown)?)
    } else if let Some(set) = message.cluster_member_attr_set {
        let (id, peer_urls) = (NodeId(set.member_id), set.peer_urls);
        Request::Members(match set.member_attributes {
            Some(pb::Attributes { name, client_urls }) => {
                let version = set.version.parse().ok();
                let attributes = Attributes { name, peer_urls, client_urls, version };
                MembersRequest::Publish { id, attributes }
            }
            None => MembersRequest::Update { id, peer_urls },
        })
    } else if let Some(set) = message.cluster_version_set {
        let version = set.ver.parse().map_err(|()| DecodeError::Unknown)?;
        Request::Members(MembersRequest::Speak(version))
    } else {
        let auth = to_auth(message, identity.as_ref()).map_err(DecodeError::Request)?;
        Request::Auth(auth.ok_or(DecodeError::Unknown)?)
    };
    let (requester, id) = (NodeId(header.requester_member_id), RequestId(header.id));
    Ok((Header { requester, id, identity }, request))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use quorate_auth::{Permission, PermissionKind};
    use quorate_mvcc::LeaseId;

    use super::*;
    use crate::api::alarms::{Alarm, AlarmKind, AlarmRequest};
    use crate::api::members::Version;

    fn bytes() -> impl Strategy<Value = Bytes> {
        prop::collection::vec(any::<u8>(), 0..5).prop_map(Bytes::from)
    }

    fn lease() -> impl Strategy<Value = Option<LeaseId>> {
        any::<i64>().prop_map(LeaseId::from_wire)
    }

    fn revision() -> impl Strategy<Value = Option<Revision>> {
        (0i64..9).prop_map(Revision::from_wire)
    }

    fn put() -> impl Strategy<Value = mvcc::PutRequest> {
        (bytes(), bytes(), lease(), any::<[bool; 3]>()).prop_map(|(key, value, lease, flags)| {
            let [prev_kv, ignore_value, ignore_lease] = flags;
            mvcc::PutRequest { key, value, lease, prev_kv, ignore_value, ignore_lease }
        })
    }

    fn delete_range() -> impl Strategy<Value = mvcc::DeleteRangeRequest> {
        (bytes(), bytes(), any::<bool>()).prop_map(|(key, range_end, prev_kv)| {
            mvcc::DeleteRangeRequest { key, range_end, prev_kv }
        })
    }

    fn range() -> impl Strategy<Value = mvcc::RangeRequest> {
        let numbers = (revision(), 0u64..9, 0i32..5, 0i32..3);
        let bounds = (revision(), revision(), revision(), revision());
        (bytes(), bytes(), numbers, any::<[bool; 3]>(), bounds).prop_map(
            |(key, range_end, (revision, limit, target, order), flags, bounds)| {
                mvcc::RangeRequest {
                    key,
                    range_end,
                    revision,
                    limit,
                    sort_target: target.try_into().expect("a target"),
                    sort_order: order.try_into().expect("an order"),
                    serializable: flags[0],
                    keys_only: flags[1],
                    count_only: flags[2],
                    min_mod_revision: bounds.0,
                    max_mod_revision: bounds.1,
                    min_create_revision: bounds.2,
                    max_create_revision: bounds.3,
                }
            },
        )
    }

    fn compare() -> impl Strategy<Value = mvcc::Compare> {
        let result = prop_oneof![
            Just(mvcc::CompareResult::Equal),
            Just(mvcc::CompareResult::Greater),
            Just(mvcc::CompareResult::Less),
            Just(mvcc::CompareResult::NotEqual),
        ];
        let target = prop_oneof![
            any::<i64>().prop_map(mvcc::CompareTarget::Version),
            any::<i64>().prop_map(mvcc::CompareTarget::CreateRevision),
            any::<i64>().prop_map(mvcc::CompareTarget::ModRevision),
            bytes().prop_map(mvcc::CompareTarget::Value),
            any::<i64>().prop_map(mvcc::CompareTarget::Lease),
        ];
        (bytes(), bytes(), result, target).prop_map(|(key, range_end, result, target)| {
            mvcc::Compare { key, range_end, result, target }
        })
    }

    fn txn() -> impl Strategy<Value = mvcc::TxnRequest> {
        let leaf = prop_oneof![
            range().prop_map(mvcc::RequestOp::Range),
            put().prop_map(mvcc::RequestOp::Put),
            delete_range().prop_map(mvcc::RequestOp::DeleteRange),
        ];
        let nested = leaf.clone().prop_recursive(3, 12, 3, |inner| {
            branches(inner.boxed()).prop_map(mvcc::RequestOp::Txn)
        });
        branches(prop_oneof![leaf, nested].boxed())
    }

    fn branches(
        operation: BoxedStrategy<mvcc::RequestOp>,
    ) -> impl Strategy<Value = mvcc::TxnRequest> {
        let list = prop::collection::vec(operation, 0..3);
        (prop::collection::vec(compare(), 0..3), list.clone(), list)
            .prop_map(|(compare, success, failure)| mvcc::TxnRequest { compare, success, failure })
    }

    fn alarm() -> impl Strategy<Value = AlarmRequest> {
        let kind = prop_oneof![Just(AlarmKind::NoSpace), Just(AlarmKind::Corrupt)];
        let one = (any::<u64>(), kind.clone())
            .prop_map(|(member, kind)| Alarm { member: NodeId(member), kind });
        prop_oneof![
            prop::option::of(kind).prop_map(AlarmRequest::List),
            one.clone().prop_map(AlarmRequest::Activate),
            one.prop_map(AlarmRequest::Disarm),
        ]
    }

    fn identity() -> impl Strategy<Value = Identity> {
        let revision = (1..u64::MAX).prop_map(AuthRevision);
        ("[a-c]{0,2}", revision).prop_map(|(user, revision)| Identity { user, revision })
    }

    fn auth() -> impl Strategy<Value = AuthRequest> {
        use PermissionKind::{Read, ReadWrite, Write};
        let kind = prop::sample::select(vec![Read, Write, ReadWrite]);
        let permission = (kind, bytes(), bytes()).prop_map(|(kind, key, range_end)| Permission {
            kind,
            key,
            range_end,
        });
        let text = || "[a-c]{0,2}";
        let named = (text(), text()).prop_flat_map(|(name, other)| {
            prop::sample::select(vec![
                AuthRequest::UserDelete { name: name.clone() },
                AuthRequest::UserGet { name: name.clone() },
                AuthRequest::RoleAdd { name: name.clone() },
                AuthRequest::RoleDelete { name: name.clone() },
                AuthRequest::RoleGet { name: name.clone() },
                AuthRequest::UserAdd { name: name.clone(), password: None },
                AuthRequest::UserAdd { name: name.clone(), password: Some(other.clone()) },
                AuthRequest::UserChangePassword { name: name.clone(), password: other.clone() },
                AuthRequest::UserGrantRole { name: name.clone(), role: other.clone() },
                AuthRequest::UserRevokeRole { name, role: other },
            ])
        });
        prop_oneof![
            prop::sample::select(vec![
                AuthRequest::Enable,
                AuthRequest::Disable,
                AuthRequest::Status,
                AuthRequest::UserList,
                AuthRequest::RoleList,
            ]),
            named,
            (identity(), text()).prop_map(|(identity, nonce)| AuthRequest::Authenticate {
                name: identity.user,
                checked: identity.revision,
                nonce
            }),
            (text(), prop::option::of(permission)).prop_map(|(name, permission)| {
                AuthRequest::RoleGrantPermission { name, permission }
            }),
            (text(), bytes(), bytes()).prop_map(|(name, key, range_end)| {
                AuthRequest::RoleRevokePermission { name, key, range_end }
            }),
        ]
    }

    fn members() -> impl Strategy<Value = MembersRequest> {
        let urls = || prop::collection::vec("[a-z]{0,3}", 0..3);
        let version = prop::option::of((0u32..9, 0u32..99));
        let version =
            version.prop_map(|version| version.map(|(major, minor)| Version { major, minor }));
        let attributes = ("[a-z]{0,3}", urls(), urls(), version).prop_map(
            |(name, peer_urls, client_urls, version)| Attributes {
                name,
                peer_urls,
                client_urls,
                version,
            },
        );
        prop_oneof![
            (any::<u64>(), urls())
                .prop_map(|(id, peer_urls)| MembersRequest::Update { id: NodeId(id), peer_urls }),
            (any::<u64>(), attributes).prop_map(|(id, attributes)| MembersRequest::Publish {
                id: NodeId(id),
                attributes
            }),
            (0u32..9, 0u32..99)
                .prop_map(|(major, minor)| MembersRequest::Speak(Version { major, minor })),
        ]
    }

    fn request() -> impl Strategy<Value = Request> {
        prop_oneof![
            auth().prop_map(Request::Auth),
            members().prop_map(Request::Members),
            alarm().prop_map(Request::Alarm),
            put().prop_map(Request::Put),
            delete_range().prop_map(Request::DeleteRange),
            txn().prop_map(Request::Txn),
            any::<i64>().prop_map(|revision| {
                Request::Compact(mvcc::CompactRequest { revision: Revision(revision) })
            }),
            leases::tests::write().prop_map(Request::Lease),
        ]
    }

    proptest! {
        #![proptest_config(quorate_testing::proptest_config())]

        #[test]
        fn every_write_is_decoded_as_it_was_encoded(
            request in request(),
            numbers: [u64; 2],
            identity in prop::option::of(identity()),
        ) {
            let identity = match &request {
                Request::Auth(AuthRequest::Authenticate { name, checked, .. }) => {
                    Some(Identity { user: name.clone(), revision: *checked })
                }
                _ => identity,
            };
            let [requester, id] = numbers;
            let header = Header { requester: NodeId(requester), id: RequestId(id), identity };
            let payload = encode(header.clone(), &request);
            prop_assert_eq!(decode(&payload), Ok((header, request)));
        }

        #[test]
        fn no_payload_makes_the_decoder_panic(
            payload in prop::collection::vec(any::<u8>(), 0..60),
        ) {
            let _ = decode(&Bytes::from(payload));
        }
    }

    #[test]
    fn a_payload_without_a_request_is_refused() {
        assert_eq!(decode(&Bytes::new()), Err(DecodeError::Unknown));
        let header = Some(pb::RequestHeader::default());
        let empty = pb::InternalRaftRequest { header, ..Default::default() };
        assert_eq!(decode(&Bytes::from(empty.encode_to_vec())), Err(DecodeError::Unknown));
    }
}
