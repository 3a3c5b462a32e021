//! Translates operations of a history into etcd's requests, and etcd's responses into results. A
//! field that some release of etcd does not fill reliably is left unobserved.

use bytes::Bytes;
use prost::{DecodeError, Message};
use quorate_history::{
    Compare, CompareTarget, Data, DeleteRange, DeleteRangeResponse, EtcdOp, EtcdResponse,
    EtcdResult, KeyValue, LeaseId, LeaseResponse, MemberId, Put, PutResponse, Range, RangeResponse,
    Relation, Revision, SortOrder, SortTarget, Term, Txn, TxnResponse, Version, Watch, WatchEvent,
    WatchEventKind, WatchFilter, WatchResponse,
};
use quorate_proto::etcdserverpb::compare::{self, CompareResult, TargetUnion};
use quorate_proto::etcdserverpb::request_op::Request;
use quorate_proto::etcdserverpb::response_op::Response;
use quorate_proto::etcdserverpb::watch_create_request::FilterType;
use quorate_proto::etcdserverpb::{self as pb, range_request};
use quorate_proto::mvccpb;

use crate::connections::Call;
use crate::padded_values;

/// The call for an operation. `is_physical`: a compaction is answered once its keys have left the
/// disk.
pub(crate) fn call(op: &EtcdOp, is_physical: bool) -> Call {
    let (method, message) = match op {
        EtcdOp::Put(put) => ("/etcdserverpb.KV/Put", put_request(put).encode_to_vec()),
        EtcdOp::Range(range) => ("/etcdserverpb.KV/Range", range_request(range).encode_to_vec()),
        EtcdOp::DeleteRange(delete) => {
            ("/etcdserverpb.KV/DeleteRange", delete_request(delete).encode_to_vec())
        }
        EtcdOp::Txn(txn) => ("/etcdserverpb.KV/Txn", txn_request(txn).encode_to_vec()),
        EtcdOp::Compact { at } => {
            let request = pb::CompactionRequest { revision: at.0 as i64, physical: is_physical };
            ("/etcdserverpb.KV/Compact", request.encode_to_vec())
        }
        EtcdOp::LeaseGrant { id, ttl } => {
            let request = pb::LeaseGrantRequest { id: id.0, ttl: *ttl };
            ("/etcdserverpb.Lease/LeaseGrant", request.encode_to_vec())
        }
        EtcdOp::LeaseRevoke { id } => {
            let request = pb::LeaseRevokeRequest { id: id.0, grant: None };
            ("/etcdserverpb.Lease/LeaseRevoke", request.encode_to_vec())
        }
        EtcdOp::LeaseKeepAlive { id } => {
            let request = pb::LeaseKeepAliveRequest { id: id.0 };
            ("/etcdserverpb.Lease/LeaseKeepAlive", request.encode_to_vec())
        }
        EtcdOp::LeaseTimeToLive { id } => {
            let request = pb::LeaseTimeToLiveRequest { id: id.0, keys: false };
            ("/etcdserverpb.Lease/LeaseTimeToLive", request.encode_to_vec())
        }
        other => unreachable!("no client calls {}", other.name()),
    };
    Call { method, message }
}

pub(crate) fn defragment() -> Call {
    Call { method: "/etcdserverpb.Maintenance/Defragment", message: Vec::new() }
}

pub(crate) fn watch_request(watch: &Watch) -> pb::WatchCreateRequest {
    let filter = |filter: &WatchFilter| match filter {
        WatchFilter::NoPut => FilterType::Noput as i32,
        WatchFilter::NoDelete => FilterType::Nodelete as i32,
    };
    pb::WatchCreateRequest {
        key: bytes(&watch.key),
        range_end: range_end(&watch.range_end),
        start_revision: signed(watch.start),
        progress_notify: watch.progress,
        filters: watch.filters.iter().map(filter).collect(),
        prev_kv: watch.prev_kv,
        // The member chooses: etcd 3.3 takes no id.
        watch_id: 0,
        fragment: watch.fragment,
    }
}

fn put_request(put: &Put) -> pb::PutRequest {
    pb::PutRequest {
        key: bytes(&put.key),
        value: padded_values::expand(&put.value),
        lease: put.lease.unwrap_or_default().0,
        prev_kv: put.prev_kv,
        ignore_value: put.ignore_value,
        ignore_lease: put.ignore_lease,
    }
}

fn range_request(range: &Range) -> pb::RangeRequest {
    let sort_order = match range.sort.map(|sort| sort.order) {
        None | Some(SortOrder::None) => range_request::SortOrder::None,
        Some(SortOrder::Ascend) => range_request::SortOrder::Ascend,
        Some(SortOrder::Descend) => range_request::SortOrder::Descend,
    };
    let sort_target = match range.sort.map(|sort| sort.target) {
        None | Some(SortTarget::Key) => range_request::SortTarget::Key,
        Some(SortTarget::Version) => range_request::SortTarget::Version,
        Some(SortTarget::Create) => range_request::SortTarget::Create,
        Some(SortTarget::Mod) => range_request::SortTarget::Mod,
        Some(SortTarget::Value) => range_request::SortTarget::Value,
    };
    pb::RangeRequest {
        key: bytes(&range.key),
        range_end: range_end(&range.range_end),
        limit: range.limit as i64,
        revision: signed(range.at),
        sort_order: sort_order.into(),
        sort_target: sort_target.into(),
        serializable: range.serializable,
        keys_only: range.keys_only,
        count_only: range.count_only,
        min_mod_revision: signed(range.min_mod),
        max_mod_revision: signed(range.max_mod),
        min_create_revision: signed(range.min_create),
        max_create_revision: signed(range.max_create),
    }
}

fn delete_request(delete: &DeleteRange) -> pb::DeleteRangeRequest {
    pb::DeleteRangeRequest {
        key: bytes(&delete.key),
        range_end: range_end(&delete.range_end),
        prev_kv: delete.prev_kv,
    }
}

fn txn_request(txn: &Txn) -> pb::TxnRequest {
    let request = |op: &EtcdOp| pb::RequestOp {
        request: Some(match op {
            EtcdOp::Put(put) => Request::RequestPut(put_request(put)),
            EtcdOp::Range(range) => Request::RequestRange(range_request(range)),
            EtcdOp::DeleteRange(delete) => Request::RequestDeleteRange(delete_request(delete)),
            EtcdOp::Txn(txn) => Request::RequestTxn(txn_request(txn)),
            other => unreachable!("no transaction holds {}", other.name()),
        }),
    };
    pb::TxnRequest {
        compare: txn.compare.iter().map(comparison).collect(),
        success: txn.then.iter().map(request).collect(),
        failure: txn.or_else.iter().map(request).collect(),
    }
}

fn comparison(compare: &Compare) -> pb::Compare {
    use compare::CompareTarget as Target;
    let result = match compare.op {
        Relation::Equal => CompareResult::Equal,
        Relation::NotEqual => CompareResult::NotEqual,
        Relation::Less => CompareResult::Less,
        Relation::Greater => CompareResult::Greater,
    };
    let (target, operand) = match &compare.target {
        CompareTarget::Version(it) => (Target::Version, TargetUnion::Version(it.0 as i64)),
        CompareTarget::Create(it) => (Target::Create, TargetUnion::CreateRevision(it.0 as i64)),
        CompareTarget::Mod(it) => (Target::Mod, TargetUnion::ModRevision(it.0 as i64)),
        CompareTarget::Value(it) => (Target::Value, TargetUnion::Value(padded_values::expand(it))),
        CompareTarget::Lease(it) => (Target::Lease, TargetUnion::Lease(it.0)),
    };
    pb::Compare {
        result: result.into(),
        target: target.into(),
        key: bytes(&compare.key),
        range_end: range_end(&compare.range_end),
        target_union: Some(operand),
    }
}

fn bytes(data: &Data) -> Bytes {
    Bytes::copy_from_slice(data)
}

fn range_end(end: &Option<Data>) -> Bytes {
    end.as_ref().map(bytes).unwrap_or_default()
}

fn signed(revision: Option<Revision>) -> i64 {
    revision.unwrap_or_default().0 as i64
}

/// Decodes the response to `op`.
pub(crate) fn result(op: &EtcdOp, answer: Bytes) -> Result<EtcdResult, DecodeError> {
    let lease =
        |id, ttl| EtcdResponse::Lease(LeaseResponse { id: Some(LeaseId(id)), ttl: Some(ttl) });
    let (header, response) = match op {
        EtcdOp::Put(_) => {
            let put = pb::PutResponse::decode(answer)?;
            (put.header, put_response(&put))
        }
        EtcdOp::Range(_) => {
            let range = pb::RangeResponse::decode(answer)?;
            (range.header, range_response(Some(op), &range))
        }
        EtcdOp::DeleteRange(_) => {
            let delete = pb::DeleteRangeResponse::decode(answer)?;
            (delete.header, delete_response(&delete))
        }
        EtcdOp::Txn(_) => {
            let txn = pb::TxnResponse::decode(answer)?;
            (txn.header, txn_response(Some(op), &txn))
        }
        EtcdOp::Compact { .. } => {
            (pb::CompactionResponse::decode(answer)?.header, EtcdResponse::Done {})
        }
        EtcdOp::LeaseGrant { .. } => {
            let grant = pb::LeaseGrantResponse::decode(answer)?;
            (grant.header, lease(grant.id, grant.ttl))
        }
        EtcdOp::LeaseRevoke { .. } => {
            (pb::LeaseRevokeResponse::decode(answer)?.header, EtcdResponse::Done {})
        }
        EtcdOp::LeaseKeepAlive { .. } => {
            let renewal = pb::LeaseKeepAliveResponse::decode(answer)?;
            (renewal.header, lease(renewal.id, renewal.ttl))
        }
        EtcdOp::LeaseTimeToLive { .. } => {
            let left = pb::LeaseTimeToLiveResponse::decode(answer)?;
            (left.header, lease(left.id, left.ttl))
        }
        other => unreachable!("no client calls {}", other.name()),
    };
    // etcd reads the revision for a compaction's header when it answers, not when it compacts.
    let has_exact_revision = !matches!(op, EtcdOp::Compact { .. });
    Ok(EtcdResult {
        revision: header.filter(|_| has_exact_revision).map(|header| revision(header.revision)),
        member: header.map(|header| MemberId(header.member_id)),
        term: header.map(|header| Term(header.raft_term)),
        response,
    })
}

fn put_response(put: &pb::PutResponse) -> EtcdResponse {
    EtcdResponse::Put(PutResponse { prev_kv: Some(put.prev_kv.as_ref().map(key_value)) })
}

fn range_response(op: Option<&EtcdOp>, range: &pb::RangeResponse) -> EtcdResponse {
    let mut kvs: Vec<_> = range.kvs.iter().map(key_value).collect();
    if matches!(op, Some(EtcdOp::Range(Range { keys_only: true, .. }))) {
        // etcd 3.7 answers from its index, which has no leases.
        kvs.iter_mut().for_each(|kv| kv.lease = None);
    }
    let (count, more) = (Some(range.count as u64), Some(range.more));
    EtcdResponse::Range(RangeResponse { kvs: Some(kvs), count, more })
}

fn delete_response(delete: &pb::DeleteRangeResponse) -> EtcdResponse {
    EtcdResponse::DeleteRange(DeleteRangeResponse {
        deleted: Some(delete.deleted as u64),
        prev_kvs: Some(delete.prev_kvs.iter().map(key_value).collect()),
    })
}

fn txn_response(op: Option<&EtcdOp>, txn: &pb::TxnResponse) -> EtcdResponse {
    let branch: &[EtcdOp] = match op {
        Some(EtcdOp::Txn(requested)) if txn.succeeded => &requested.then,
        Some(EtcdOp::Txn(requested)) => &requested.or_else,
        _ => &[],
    };
    let response = |(index, one): (usize, &pb::ResponseOp)| match &one.response {
        Some(Response::ResponsePut(put)) => put_response(put),
        Some(Response::ResponseRange(range)) => range_response(branch.get(index), range),
        Some(Response::ResponseDeleteRange(delete)) => delete_response(delete),
        Some(Response::ResponseTxn(nested)) => txn_response(branch.get(index), nested),
        None => EtcdResponse::Done {},
    };
    let responses = txn.responses.iter().enumerate().map(response).collect();
    EtcdResponse::Txn(TxnResponse { succeeded: Some(txn.succeeded), responses: Some(responses) })
}

pub(crate) fn watch_response(response: &pb::WatchResponse) -> WatchResponse {
    let positive = |number: i64| (number > 0).then(|| revision(number));
    WatchResponse {
        // etcd's header has no revision when a compaction cancels the watch.
        revision: response.header.and_then(|header| positive(header.revision)),
        events: response.events.iter().map(event).collect(),
        progress: response.events.is_empty() && !response.created && !response.canceled,
        compact_revision: positive(response.compact_revision),
        fragment: response.fragment,
    }
}

fn event(event: &mvccpb::Event) -> WatchEvent {
    let kv = event.kv.as_ref().map(key_value).unwrap_or_default();
    let prev_kv = Some(event.prev_kv.as_ref().map(key_value));
    match event.r#type() {
        mvccpb::event::EventType::Put => WatchEvent { kind: WatchEventKind::Put, kv, prev_kv },
        mvccpb::event::EventType::Delete => {
            let kv = KeyValue { key: kv.key, modified: kv.modified, ..KeyValue::default() };
            WatchEvent { kind: WatchEventKind::Delete, kv, prev_kv }
        }
    }
}

fn key_value(kv: &mvccpb::KeyValue) -> KeyValue {
    KeyValue {
        key: Data::from(&kv.key[..]),
        value: Some(padded_values::abbreviate(&kv.value)),
        create: Some(revision(kv.create_revision)),
        modified: Some(revision(kv.mod_revision)),
        version: Some(Version(kv.version as u64)),
        lease: Some(LeaseId(kv.lease)),
    }
}

/// A negative revision becomes 0, which no key and no store has.
fn revision(number: i64) -> Revision {
    Revision(number.max(0) as u64)
}
