//! Draws clients' requests, with arguments from the model's present state.

use bytes::Bytes;
use quorate_auth::{Permission, PermissionKind, Request as Auth, vouched};
use quorate_drill_kit::Drill;
use quorate_member::{Alarm, AlarmKind, AlarmRequest, LeaseRequest, Request};
use quorate_mvcc::{
    DeleteRangeRequest, LeaseId, PutRequest, RangeRequest, RequestOp, Revision, SortTarget, Ttl,
    WatchId, WatchRequest,
};
use quorate_oracle::etcd_model::{Model, ROOT, State};
use quorate_raft::LogIndex;

use super::lease_times::MAX_LEASES;
use crate::harness::{USER, grant, id_of, revoke, txn};

pub(super) const KEYS: u64 = 24;
const MAX_VALUE_BYTES: u64 = 200;

pub(super) fn root() -> Option<String> {
    Some(vouched(ROOT, None))
}

/// Mostly a valid credential, and often the newest token, which some member may not know yet.
pub(super) fn credential(drill: &mut Drill, model: &Model) -> Option<String> {
    if model.present().auth.revision() == model.state(LogIndex::ZERO).auth.revision() {
        return None;
    }
    if model.tokens.is_empty() {
        return Some(vouched(drill.pick(&[ROOT, USER, USER]), None));
    }
    match drill.within(0..=15) {
        0 => None,
        1 => Some(format!("unknown.{}", model.last_index().0 + drill.pick(&[0, 1, 2, 4, 1 << 32]))),
        2 | 3 => drill.any(model.tokens.keys()).cloned(),
        4 | 5 => Some(vouched(USER, None)),
        6..=9 => root(),
        _ => model.tokens.iter().max_by_key(|(_, (made, _))| *made).map(|(token, _)| token.clone()),
    }
}

pub(super) fn write(drill: &mut Drill, model: &Model) -> Request {
    let number = drill.within(0..=KEYS - 1);
    let lease = live_lease(drill, model).filter(|_| drill.one_in(2));
    let put = put(drill, number, lease);
    match drill.within(0..=7) {
        0 => fill(drill, model),
        1 => large_delete(drill, model),
        2 | 3 => txn(vec![RequestOp::Put(put), RequestOp::Range(list())]),
        _ => Request::Put(put),
    }
}

/// Writes most keys, so that reading or deleting them is long work.
pub(super) fn fill(drill: &mut Drill, model: &Model) -> Request {
    let lease = live_lease(drill, model);
    txn((drill.within(0..=KEYS / 2)..KEYS)
        .map(|it| RequestOp::Put(put(drill, it, lease)))
        .collect())
}

pub(super) fn large_delete(drill: &mut Drill, model: &Model) -> Request {
    let delete = DeleteRangeRequest {
        key: key(drill.within(0..=KEYS)),
        range_end: key(KEYS),
        prev_kv: drill.one_in(2),
    };
    match live_lease(drill, model) {
        Some(id) if drill.one_in(3) => revoke(id),
        _ if drill.one_in(3) => txn(vec![RequestOp::DeleteRange(delete)]),
        _ => Request::DeleteRange(delete),
    }
}

pub(super) fn read(drill: &mut Drill, model: &Model) -> Request {
    let mut range = match drill.within(0..=4) {
        0 => RangeRequest { sort_target: SortTarget::Value, ..list() },
        1 | 2 => list(),
        _ => RangeRequest { key: key(drill.within(0..=KEYS)), ..RangeRequest::default() },
    };
    range.serializable = drill.one_in(2);
    let State { compacted, revision, .. } = *model.present();
    if drill.one_in(if compacted.0 > 0 { 2 } else { 6 }) {
        let boundary = drill.pick(&[Revision(compacted.0 - 1), compacted, revision]);
        range.revision = Some(Revision(drill.around(boundary.0.max(2) as u64) as i64));
    }
    match drill.within(0..=5) {
        0 => txn(vec![RequestOp::Range(range)]),
        1 => txn(vec![RequestOp::Range(list()), RequestOp::Range(range)]),
        _ => Request::Range(range),
    }
}

/// Often just one id, so that all that happens meets on it. Any two differ in few bits.
pub(super) fn lease_ids(drill: &mut Drill) -> Vec<LeaseId> {
    let first = drill.magnitude(1..=u64::MAX);
    let shift = drill.pick(&[0, 8, 32, 61]);
    let count = drill.pick(&[1, 1, 2, MAX_LEASES]);
    (0..count).filter_map(|it| LeaseId::from_wire((first ^ (it << shift)) as i64)).collect()
}

pub(super) fn any_grant(drill: &mut Drill, id: LeaseId) -> Request {
    let any = drill.magnitude(2..=Ttl::MAX.0);
    grant(Some(id), drill.pick(&[2, 2, 2, 3, 5, 9, any]))
}

pub(super) fn lease_query(drill: &mut Drill, model: &Model, any: LeaseId) -> Request {
    let id = live_lease(drill, model).filter(|_| !drill.one_in(8)).unwrap_or(any);
    Request::Lease(match drill.within(0..=7) {
        0 => LeaseRequest::List,
        1..=3 => LeaseRequest::TimeToLive { id, keys: !drill.one_in(3) },
        _ => LeaseRequest::KeepAlive(id),
    })
}

pub(super) fn watch(drill: &mut Drill, known: Revision) -> WatchRequest {
    WatchRequest {
        id: Some(WatchId(drill.within(1..=1 << 60) as i64)),
        key: if drill.one_in(6) { Bytes::new() } else { key(drill.within(0..=KEYS / 2 - 1)) },
        range_end: key(drill.pick(&[KEYS / 2, KEYS])),
        start: drill.one_in(2).then(|| Revision(drill.within(1..=known.0 as u64) as i64)),
        prev_kv: drill.one_in(2),
        progress: drill.one_in(2),
        ..WatchRequest::default()
    }
}

pub(super) fn login(drill: &mut Drill, model: &Model) -> Request {
    let checked = model.present().auth.revision();
    Request::Auth(Auth::Authenticate {
        name: drill.pick(&[ROOT, USER]).into(),
        checked,
        nonce: "token".into(),
    })
}

pub(super) fn auth_change(drill: &mut Drill, model: &Model) -> Request {
    let first = Bytes::from_static(&[0]);
    Request::Auth(match drill.within(0..=5) {
        _ if !model.present().auth.enabled => Auth::Enable,
        0 => Auth::Disable,
        1 => Auth::UserRevokeRole { name: USER.into(), role: USER.into() },
        4 => Auth::UserGrantRole { name: USER.into(), role: USER.into() },
        2 => Auth::UserChangePassword { name: USER.into(), password: "hash".into() },
        3 => Auth::RoleRevokePermission { name: USER.into(), key: first, range_end: key(KEYS) },
        _ => Auth::RoleGrantPermission {
            name: USER.into(),
            permission: Some(permission(first, KEYS)),
        },
    })
}

/// Raises or ends the alarm that refuses everything, expiries too.
pub(super) fn toggle_alarm(model: &Model) -> Request {
    let alarm = Alarm { member: id_of(0), kind: AlarmKind::Corrupt };
    Request::Alarm(if model.present().alarms.is_empty() {
        AlarmRequest::Activate(alarm)
    } else {
        AlarmRequest::Disarm(alarm)
    })
}

pub(super) fn list() -> RangeRequest {
    RangeRequest { key: key(0), range_end: key(KEYS), ..RangeRequest::default() }
}

pub(super) fn permission(first: Bytes, end: u64) -> Permission {
    Permission { kind: PermissionKind::ReadWrite, key: first, range_end: key(end) }
}

fn put(drill: &mut Drill, number: u64, lease: Option<LeaseId>) -> PutRequest {
    let mut value = drill.next_u64().to_string().into_bytes();
    value.resize(drill.within(20..=MAX_VALUE_BYTES) as usize, b'.');
    PutRequest { key: key(number), value: value.into(), lease, ..PutRequest::default() }
}

pub(super) fn key(number: u64) -> Bytes {
    Bytes::from(vec![b'k', b'a' + number as u8])
}

fn live_lease(drill: &mut Drill, model: &Model) -> Option<LeaseId> {
    drill.any(model.leases(model.last_index())).map(|(id, _)| id)
}
