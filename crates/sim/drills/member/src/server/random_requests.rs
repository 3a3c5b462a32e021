//! Draws requests about few keys, leases, users and roles, so that most meet a live one. No other
//! client relies on the cluster, so they may also remove root, or raise an alarm.

use quorate_auth::{AuthRevision, Permission, PermissionKind, Request as Auth};
use quorate_drill_kit::Drill;
use quorate_member::{Alarm, AlarmKind, LeaseRequest, MembersRequest, Request, alarms, wire};
use quorate_mvcc::{LeaseId, LeaseRevokeRequest, Revision, Ttl};
use quorate_oracle::etcd_model::State;
use quorate_proto::etcdserverpb::alarm_request::AlarmAction;
use quorate_proto::etcdserverpb::request_op::Request as Operation;
use quorate_proto::etcdserverpb::{AlarmRequest, CompactionRequest, InternalRaftRequest};
use quorate_raft::NodeId;

use super::kv_messages;
use crate::harness::compact;

pub(super) const USERS: [&str; 6] = ["root", "root", "u", "u", "v", ""];
const ROLES: [&str; 6] = ["root", "r", "r", "r", "s", ""];
const SCHEMES: [&str; 5] = ["http://", "https://", "unix:/", "unixs:", "ftp://"];
const ADDRESSES: [&str; 8] = ["h:1", "h:2", "h:65535", "h:65536", "h", "h/p:1", ":1", ""];

/// A request, and etcd's message for it, if it was read from one.
pub(super) fn request(drill: &mut Drill, state: &State) -> (Request, Option<InternalRaftRequest>) {
    let mut message = InternalRaftRequest::default();
    let request = match drill.within(0..=24) {
        0..=3 => return (Request::Auth(auth(drill, state.auth.revision())), None),
        4..=8 => return (Request::Lease(lease(drill)), None),
        9 => return (Request::Members(members(drill)), None),
        10 | 11 => {
            let alarm = message.alarm.insert(alarm(drill, state));
            Request::Alarm(alarms::to_request(alarm).expect("the API defines its action and type"))
        }
        12 => {
            let revision = drill.around(state.revision.0 as u64) as i64;
            message.compaction = Some(CompactionRequest { revision, physical: false });
            compact(Revision(revision))
        }
        _ => match kv_messages::operation(drill, state.revision.0, 0) {
            Operation::RequestRange(range) => {
                Request::Range(wire::to_range(range).expect("the API defines its options"))
            }
            Operation::RequestPut(put) => {
                message.put = Some(put.clone());
                Request::Put(wire::to_put(put))
            }
            Operation::RequestDeleteRange(delete) => {
                message.delete_range = Some(delete.clone());
                Request::DeleteRange(wire::to_delete_range(delete))
            }
            Operation::RequestTxn(txn) => {
                message.txn = Some(txn.clone());
                Request::Txn(wire::to_txn(txn).expect("the API defines its options"))
            }
        },
    };
    (request, Some(message))
}

/// Some of the requests that add root and a user with few permissions, and turn authentication on.
pub(super) fn auth_setup(drill: &mut Drill) -> Vec<Auth> {
    let mut requests = Vec::new();
    for (name, role) in [("root", "root"), ("u", "r")] {
        requests.push(Auth::UserAdd { name: name.into(), password: Some("hash".into()) });
        requests.push(Auth::RoleAdd { name: role.into() });
        requests.push(Auth::UserGrantRole { name: name.into(), role: role.into() });
    }
    for _ in 0..3 {
        let permission = Some(permission(drill));
        requests.push(Auth::RoleGrantPermission { name: "r".into(), permission });
    }
    requests.push(Auth::Enable);
    requests.retain(|_| !drill.one_in(8));
    requests
}

pub(super) fn auth(drill: &mut Drill, revision: AuthRevision) -> Auth {
    let name = drill.pick(&USERS).to_owned();
    let role = drill.pick(&ROLES).to_owned();
    let password = drill.pick(&["hash", "other hash"]).to_owned();
    let (key, range_end) = kv_messages::keys(drill);
    match drill.within(0..=34) {
        0 => Auth::Disable,
        1 => Auth::Status,
        2 => Auth::UserList,
        3 => Auth::RoleList,
        4 => Auth::Password { name },
        5 => Auth::UserGet { name },
        6 => Auth::RoleGet { name: role },
        7 => Auth::UserDelete { name },
        8 => Auth::RoleDelete { name: role },
        9 => Auth::UserChangePassword { name, password },
        10 => Auth::UserRevokeRole { name, role },
        11..=13 => Auth::Enable,
        14..=16 => Auth::UserAdd { name, password: Some(password).filter(|_| !drill.one_in(4)) },
        17..=19 => Auth::RoleAdd { name: role },
        20..=22 => Auth::UserGrantRole { name, role },
        23..=26 => Auth::RoleRevokePermission { name: role, key, range_end },
        27..=30 => {
            let checked = AuthRevision(drill.around(revision.0));
            Auth::Authenticate { name, checked, nonce: "no.nce".to_owned() }
        }
        _ => {
            let permission = (!drill.one_in(10)).then(|| permission(drill));
            Auth::RoleGrantPermission { name: role, permission }
        }
    }
}

fn permission(drill: &mut Drill) -> Permission {
    let (key, range_end) = kv_messages::keys(drill);
    let kinds = [PermissionKind::Read, PermissionKind::Write, PermissionKind::ReadWrite];
    Permission { kind: drill.pick(&kinds), key, range_end }
}

fn lease(drill: &mut Drill) -> LeaseRequest {
    let id = LeaseId::from_wire(drill.pick(&kv_messages::LEASES)).expect("it is not 0");
    match drill.within(0..=5) {
        0 => LeaseRequest::Revoke(LeaseRevokeRequest { id, grant: None }),
        1 => LeaseRequest::KeepAlive(id),
        2 => LeaseRequest::List,
        _ => {
            let any = drill.magnitude(1..=i64::MAX as u64);
            let ttl = Ttl(drill.pick(&[0, 1, 2, 3, any, any, Ttl::MAX.0, Ttl::MAX.0 + 1]));
            LeaseRequest::Grant { id: Some(id), ttl }
        }
    }
}

fn members(drill: &mut Drill) -> MembersRequest {
    if drill.one_in(4) {
        return MembersRequest::List;
    }
    let count = drill.pick(&[0, 1, 1, 1, 2]);
    let urls = (0..count).map(|_| [drill.pick(&SCHEMES), drill.pick(&ADDRESSES)].concat());
    MembersRequest::Update { peer_urls: urls.collect(), id: NodeId(drill.within(1..=2)) }
}

fn alarm(drill: &mut Drill, state: &State) -> AlarmRequest {
    let kind = drill.pick(&[AlarmKind::NoSpace, AlarmKind::NoSpace, AlarmKind::Corrupt]);
    let alarm = Alarm { member: NodeId(drill.pick(&[1, 2, 1 + (1 << 63)])), kind };
    let (action, alarm) = match drill.within(0..=11) {
        0 => return AlarmRequest::default(),
        1 | 2 => (AlarmAction::Get, Alarm { member: NodeId(0), kind }),
        3 | 4 => (AlarmAction::Activate, alarm),
        _ => (AlarmAction::Deactivate, state.alarms.first().copied().unwrap_or(alarm)),
    };
    // A client names an alarm as the server has listed it.
    let listed = alarms::to_member(alarm);
    AlarmRequest { action: action as i32, member_id: listed.member_id, alarm: listed.alarm }
}
