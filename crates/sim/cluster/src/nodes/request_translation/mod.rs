//! Translates between a client's planned actions, the requests to a member, and the history.

mod arbitrary_request;

mod auth;
mod kv;
mod kv_parts;
mod leases;
mod live_arguments;
mod options;
mod random_kv_requests;
mod watches;

pub(super) use arbitrary_request::AnyRequest;
use bytes::Bytes;
pub(super) use kv::to_request;
pub(super) use kv_parts::KEY_RANGES;
use kv_parts::{END_KEY, FIRST_KEY};
pub(super) use live_arguments::LiveArguments;
use quorate_auth::Request::{Password, RoleGrantPermission};
use quorate_history::{self as history, AlarmAction, Data, EtcdOp, EtcdResponse, EtcdResult};
use quorate_member::{AlarmKind, AlarmRequest, Request, Response, ResponseBody};
use quorate_mvcc::{self as mvcc, CompareTarget, LeaseId, RequestOp, ResponseOp, Revision};
use quorate_oracle::etcd_model::{Part, Route, any_part};
use quorate_raft::{NodeId, Term};
pub(super) use watches::{key_range, to_watch_response};
pub(crate) use watches::{to_watch, to_watch_event};

/// Whether a request has something that a history cannot express.
pub(super) fn is_beyond_histories(request: &Request) -> bool {
    match request {
        Request::Compact(compact) => compact.revision.0 < 0,
        Request::Auth(RoleGrantPermission { permission, .. }) => permission.is_none(),
        Request::Auth(_) => Route::of(request) != Route::Log,
        _ => any_part(request, |part| match part {
            Part::Compare(it) => {
                matches!(it.result, mvcc::CompareResult::Undefined(_))
                    || matches!(it.target, CompareTarget::Undefined(_))
            }
            Part::Range(it) => [it.revision, it.min_mod_revision, it.max_mod_revision]
                .into_iter()
                .chain([it.min_create_revision, it.max_create_revision])
                .flatten()
                .any(|revision| revision.0 < 0),
            Part::Put(_) | Part::Delete(_) => false,
        }),
    }
}

/// The operation that the history records for a request.
pub(crate) fn to_operation(request: &Request) -> EtcdOp {
    match request {
        Request::Range(range) => EtcdOp::Range(from_range(range)),
        Request::Put(put) => EtcdOp::Put(from_put(put)),
        Request::DeleteRange(delete) => EtcdOp::DeleteRange(from_delete(delete)),
        Request::Txn(txn) => EtcdOp::Txn(from_txn(txn)),
        Request::Compact(compact) => EtcdOp::Compact { at: revision(compact.revision) },
        // The first step of a login stands for all of it.
        Request::Auth(Password { name }) => EtcdOp::Authenticate { name: name.clone() },
        Request::Auth(auth) => EtcdOp::Auth(auth::to_change(auth)),
        Request::Lease(lease) => leases::to_operation(lease),
        Request::Alarm(alarm) => from_alarm(*alarm),
        Request::HashKv(_)
        | Request::Hash
        | Request::Members(_)
        | Request::ChangeMembers(_)
        | Request::TransferLeadership(_) => {
            unreachable!("clients of the store do not change the cluster")
        }
    }
}

fn from_alarm(request: AlarmRequest) -> EtcdOp {
    let (action, member, kind) = match request {
        AlarmRequest::List(kind) => (AlarmAction::Get, None, kind),
        AlarmRequest::Activate(it) => (AlarmAction::Activate, Some(it.member), Some(it.kind)),
        AlarmRequest::Disarm(it) => (AlarmAction::Deactivate, Some(it.member), Some(it.kind)),
    };
    let member = member.map(|member| history::MemberId(member.0));
    let alarm = kind.map(|kind| match kind {
        AlarmKind::NoSpace => history::AlarmKind::Nospace,
        AlarmKind::Corrupt => history::AlarmKind::Corrupt,
    });
    EtcdOp::Alarm { action, member, alarm }
}

pub(super) fn data(bytes: &Bytes) -> Data {
    Data::from(&bytes[..])
}

pub(super) fn range_end(bytes: &Bytes) -> Option<Data> {
    (!bytes.is_empty()).then(|| data(bytes))
}

/// # Panics
/// If the revision is negative, which no workload of ours asks for and no store answers.
pub(super) fn revision(revision: Revision) -> history::Revision {
    history::Revision(u64::try_from(revision.0).expect("revisions in a history are not negative"))
}

pub(super) fn lease(lease: Option<LeaseId>) -> Option<history::LeaseId> {
    lease.map(|lease| history::LeaseId(LeaseId::to_wire(Some(lease))))
}

fn from_range(range: &mvcc::RangeRequest) -> history::Range {
    history::Range {
        key: data(&range.key),
        range_end: range_end(&range.range_end),
        at: range.revision.map(revision),
        limit: range.limit,
        serializable: range.serializable,
        count_only: range.count_only,
        keys_only: range.keys_only,
        sort: from_sort(range.sort_target, range.sort_order),
        min_mod: range.min_mod_revision.map(revision),
        max_mod: range.max_mod_revision.map(revision),
        min_create: range.min_create_revision.map(revision),
        max_create: range.max_create_revision.map(revision),
    }
}

fn from_sort(target: mvcc::SortTarget, order: mvcc::SortOrder) -> Option<history::Sort> {
    if (target, order) == (mvcc::SortTarget::Key, mvcc::SortOrder::None) {
        return None;
    }
    let target = match target {
        mvcc::SortTarget::Key => history::SortTarget::Key,
        mvcc::SortTarget::Version => history::SortTarget::Version,
        mvcc::SortTarget::CreateRevision => history::SortTarget::Create,
        mvcc::SortTarget::ModRevision => history::SortTarget::Mod,
        mvcc::SortTarget::Value => history::SortTarget::Value,
    };
    let order = match order {
        mvcc::SortOrder::None => history::SortOrder::None,
        mvcc::SortOrder::Ascend => history::SortOrder::Ascend,
        mvcc::SortOrder::Descend => history::SortOrder::Descend,
    };
    Some(history::Sort { target, order })
}

fn from_put(put: &mvcc::PutRequest) -> history::Put {
    history::Put {
        key: data(&put.key),
        value: data(&put.value),
        lease: lease(put.lease),
        prev_kv: put.prev_kv,
        ignore_value: put.ignore_value,
        ignore_lease: put.ignore_lease,
    }
}

fn from_delete(delete: &mvcc::DeleteRangeRequest) -> history::DeleteRange {
    history::DeleteRange {
        key: data(&delete.key),
        range_end: range_end(&delete.range_end),
        prev_kv: delete.prev_kv,
    }
}

fn from_txn(txn: &mvcc::TxnRequest) -> history::Txn {
    let branch = |operations: &[mvcc::RequestOp]| {
        let operations = operations.iter().map(|operation| match operation {
            RequestOp::Range(range) => EtcdOp::Range(from_range(range)),
            RequestOp::Put(put) => EtcdOp::Put(from_put(put)),
            RequestOp::DeleteRange(delete) => EtcdOp::DeleteRange(from_delete(delete)),
            RequestOp::Txn(txn) => EtcdOp::Txn(from_txn(txn)),
        });
        operations.collect()
    };
    history::Txn {
        compare: txn.compare.iter().map(from_compare).collect(),
        then: branch(&txn.success),
        or_else: branch(&txn.failure),
    }
}

fn from_compare(compare: &mvcc::Compare) -> history::Compare {
    use history::CompareTarget as Target;
    let number =
        |number: i64| u64::try_from(number).expect("the workload compares with numbers from 0 on");
    history::Compare {
        key: data(&compare.key),
        range_end: range_end(&compare.range_end),
        op: match compare.result {
            mvcc::CompareResult::Equal => history::Relation::Equal,
            mvcc::CompareResult::Greater => history::Relation::Greater,
            mvcc::CompareResult::Less => history::Relation::Less,
            mvcc::CompareResult::NotEqual => history::Relation::NotEqual,
            mvcc::CompareResult::Undefined(_) => unreachable!("clients send what the API defines"),
        },
        target: match &compare.target {
            CompareTarget::Version(version) => Target::Version(history::Version(number(*version))),
            CompareTarget::CreateRevision(revision) => {
                Target::Create(history::Revision(number(*revision)))
            }
            CompareTarget::ModRevision(revision) => {
                Target::Mod(history::Revision(number(*revision)))
            }
            CompareTarget::Value(value) => Target::Value(data(value)),
            CompareTarget::Lease(lease) => Target::Lease(history::LeaseId(*lease)),
            CompareTarget::Undefined(_) => unreachable!("clients send what the API defines"),
        },
    }
}

/// The result that the history records for an answer to `request`: everything that a client can
/// see.
pub(crate) fn to_result(request: &Request, response: &Response) -> EtcdResult {
    EtcdResult {
        response: match (request, &response.body) {
            (_, ResponseBody::Range(range)) => from_range_response(range),
            (Request::Put(request), ResponseBody::Put(put)) => from_put_response(request, put),
            (Request::DeleteRange(request), ResponseBody::DeleteRange(delete)) => {
                from_delete_response(request, delete)
            }
            (Request::Txn(request), ResponseBody::Txn(txn)) => from_txn_response(request, txn),
            (
                _,
                ResponseBody::Compact(_) | ResponseBody::Auth { .. } | ResponseBody::Alarm { .. },
            ) => EtcdResponse::Done {},
            (_, ResponseBody::Lease(lease)) => leases::to_response(lease),
            (request, answer) => unreachable!("{answer:?} does not answer {request:?}"),
        },
        ..header(response.member, response.term, response.body.revision())
    }
}

/// The result of an answer that has nothing but its header.
pub(super) fn header(member: NodeId, term: Term, at: Revision) -> EtcdResult {
    let (member, term) = (Some(history::MemberId(member.0)), Some(history::Term(term.0)));
    EtcdResult { revision: Some(revision(at)), member, term, response: EtcdResponse::Done {} }
}

fn key_value(kv: &mvcc::KeyValue) -> history::KeyValue {
    history::KeyValue {
        key: data(&kv.key),
        value: Some(data(&kv.value)),
        create: Some(revision(kv.create_revision)),
        modified: Some(revision(kv.mod_revision)),
        version: Some(history::Version(u64::try_from(kv.version).expect("versions count from 1"))),
        lease: Some(lease(kv.lease).unwrap_or_default()),
    }
}

fn from_range_response(range: &mvcc::RangeResponse) -> EtcdResponse {
    EtcdResponse::Range(history::RangeResponse {
        kvs: Some(range.kvs.iter().map(key_value).collect()),
        count: Some(range.count),
        more: Some(range.more),
    })
}

fn from_put_response(request: &mvcc::PutRequest, put: &mvcc::PutResponse) -> EtcdResponse {
    let observed = request.prev_kv.then(|| put.prev_kv.as_ref().map(key_value));
    EtcdResponse::Put(history::PutResponse { prev_kv: observed })
}

fn from_delete_response(
    request: &mvcc::DeleteRangeRequest,
    delete: &mvcc::DeleteRangeResponse,
) -> EtcdResponse {
    EtcdResponse::DeleteRange(history::DeleteRangeResponse {
        deleted: Some(delete.deleted),
        prev_kvs: request.prev_kv.then(|| delete.prev_kvs.iter().map(key_value).collect()),
    })
}

fn from_txn_response(request: &mvcc::TxnRequest, txn: &mvcc::TxnResponse) -> EtcdResponse {
    let branch = if txn.succeeded { &request.success } else { &request.failure };
    let responses = branch.iter().zip(&txn.responses).map(|pair| match pair {
        (_, ResponseOp::Range(range)) => from_range_response(range),
        (RequestOp::Put(request), ResponseOp::Put(put)) => from_put_response(request, put),
        (RequestOp::DeleteRange(request), ResponseOp::DeleteRange(delete)) => {
            from_delete_response(request, delete)
        }
        (RequestOp::Txn(request), ResponseOp::Txn(txn)) => from_txn_response(request, txn),
        (request, answer) => unreachable!("{answer:?} does not answer {request:?}"),
    });
    EtcdResponse::Txn(history::TxnResponse {
        succeeded: Some(txn.succeeded),
        responses: Some(responses.collect()),
    })
}
