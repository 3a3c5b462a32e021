//! A user gets exactly what its permissions allow, wherever in a request it names a key.
//!
//! One forbidden part refuses a whole request, and so hides a missing check of any other part.
//! Therefore each request has a single part that may be forbidden.

use bytes::Bytes;
use quorate_auth::PermissionKind::{Read, ReadWrite, Write};
use quorate_auth::{Permission, vouched};
use quorate_drill_kit::verdict::same;
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{LeaseRequest, Request};
use quorate_mvcc::{
    Compare, CompareResult, CompareTarget, DeleteRangeRequest, LeaseId, PutRequest, RangeRequest,
    RequestOp, TxnRequest,
};
use quorate_oracle::etcd_model::{Model, ROOT};

use crate::harness::{Cluster, USER, auth_setup, describe, grant, revoke};

const STEPS: u32 = 300;
const KEYS: u64 = 6;
/// The user may always read and write this key.
const OWN_KEY: u64 = 0;

pub(super) fn run(drill: &mut Drill) -> Checked {
    let mut cluster = Cluster::with_leader(1, &|_| {});
    let mut model = Model::new();
    let mut send = |drill: &mut Drill, user: &str, request: Request| {
        cluster.note(drill, || format!("{user} sends {}", describe(&request)));
        let credential = vouched(user, None);
        let sender = model.identify(model.last_index(), Some(&credential));
        let expected = sender.and_then(|it| model.apply(it.as_ref(), &request));
        let token = cluster.request_as(0, Some(credential), request);
        same("permission", cluster.await_reply(0, token).map(Result::err), Some(expected.err()))
    };
    for request in auth_setup(draw_permissions(drill)) {
        send(drill, ROOT, request)?;
    }
    let id = LeaseId::from_wire(1).expect("it is not 0");
    while drill.next_step(STEPS) {
        let (user, request) = match drill.below(12) {
            0 => (ROOT, grant(Some(id), 1_000)),
            // Through the lease, the user's requests reach keys that they do not name.
            1 => (ROOT, Request::Put(draw_put(drill, id))),
            2 => (USER, draw_lease_request(drill, id)),
            _ => (USER, draw_request(drill, id)),
        };
        send(drill, user, request)?;
    }
    Ok(())
}

fn draw_permissions(drill: &mut Drill) -> Vec<Permission> {
    let permission = |number| {
        let kind = match number {
            OWN_KEY => ReadWrite,
            _ => drill.pick(&[None, Some(Read), Some(Write), Some(Write), Some(ReadWrite)])?,
        };
        Some(Permission { kind, key: key(number), range_end: key(number + 1) })
    };
    (0..KEYS).filter_map(permission).collect()
}

fn draw_lease_request(drill: &mut Drill, id: LeaseId) -> Request {
    match drill.below(4) {
        0 => revoke(id),
        1 => Request::Lease(LeaseRequest::List),
        2 => Request::Lease(LeaseRequest::KeepAlive(id)),
        _ => Request::Lease(LeaseRequest::TimeToLive { id, keys: drill.one_in(2) }),
    }
}

fn draw_request(drill: &mut Drill, lease: LeaseId) -> Request {
    let mut operation = draw_operation(drill, lease);
    drill.note(|| format!("the next request contains {operation:?}"));
    for _ in 0..drill.below(4) {
        let own = RequestOp::Range(RangeRequest { key: key(OWN_KEY), ..RangeRequest::default() });
        let mut txn = TxnRequest::default();
        let branch = if drill.one_in(2) { &mut txn.success } else { &mut txn.failure };
        *branch = hide_among(drill, operation, own);
        operation = RequestOp::Txn(txn);
    }
    match operation {
        RequestOp::Range(range) => Request::Range(range),
        RequestOp::Put(put) => Request::Put(put),
        RequestOp::DeleteRange(delete) => Request::DeleteRange(delete),
        RequestOp::Txn(txn) => Request::Txn(txn),
    }
}

fn draw_operation(drill: &mut Drill, lease: LeaseId) -> RequestOp {
    let own_key = key(OWN_KEY);
    let first = drill.below(KEYS);
    let range_end = drill.pick(&[Bytes::new(), key(first + 1), key(first + 2), "\0".into()]);
    let key = key(first);
    match drill.below(4) {
        0 => RequestOp::Put(draw_put(drill, lease)),
        1 => {
            RequestOp::DeleteRange(DeleteRangeRequest { key, range_end, prev_kv: drill.one_in(2) })
        }
        2 => RequestOp::Range(RangeRequest {
            key,
            range_end,
            serializable: drill.one_in(2),
            keys_only: drill.one_in(3),
            count_only: drill.one_in(3),
            ..RangeRequest::default()
        }),
        _ => {
            let target = drill.pick(&[CompareTarget::Version(0), CompareTarget::Value("v".into())]);
            let condition = Compare { key, range_end, result: CompareResult::Equal, target };
            let own = Compare { key: own_key, range_end: Bytes::new(), ..condition.clone() };
            let compare = hide_among(drill, condition, own);
            RequestOp::Txn(TxnRequest { compare, ..TxnRequest::default() })
        }
    }
}

fn draw_put(drill: &mut Drill, lease: LeaseId) -> PutRequest {
    PutRequest {
        key: key(drill.below(KEYS)),
        lease: drill.one_in(2).then_some(lease),
        prev_kv: drill.one_in(2),
        ignore_value: drill.one_in(6),
        ..PutRequest::default()
    }
}

/// Puts a part at any place among up to two permitted ones.
fn hide_among<T: Clone>(drill: &mut Drill, part: T, permitted: T) -> Vec<T> {
    let count = drill.within(0..=2);
    let mut parts = vec![permitted; count as usize];
    parts.insert(drill.within(0..=count) as usize, part);
    parts
}

fn key(number: u64) -> Bytes {
    format!("k{number}").into()
}
