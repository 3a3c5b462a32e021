//! Translates between a client's planned actions, the requests to a member, and the history.

mod any_request;

#[path = "../../workloads/leases/requests.rs"]
mod leases;
#[path = "../../workloads/kv/request_options.rs"]
mod options;
#[path = "../../workloads/kv/random_requests.rs"]
mod random_kv_requests;

use bytes::Bytes;
use quorate_history as history;
use quorate_history::{Data, EtcdOp, EtcdResponse, EtcdResult};
use quorate_member::{Alarm, AlarmKind, AlarmRequest, Request, Response, ResponseBody};
use quorate_mvcc as mvcc;
use quorate_mvcc::{LeaseId, Revision};

use crate::model::{Part, Route, any_part};
use crate::schedule::{Action, Key, WatchedKeys};

pub(super) use any_request::AnyRequest;

use super::auth;
use super::client::Knowledge;

/// The first key of the workload's keyspace, and its exclusive end.
const FIRST_KEY: &[u8] = b"k";
const END_KEY: &[u8] = b"l";

/// The request for an action, given what the client knows.
pub(crate) fn to_request(action: &Action, knowledge: &Knowledge) -> Request {
    match action {
        Action::Put(key, value) => Request::Put(put(*key, value.bytes())),
        Action::Get(key) => Request::Range(get(*key)),
        Action::GetSerializable(key) => {
            Request::Range(mvcc::RangeRequest { serializable: true, ..get(*key) })
        }
        Action::GetBack(key, back) => Request::Range(get_back(*key, *back, knowledge)),
        Action::List(limit) => Request::Range(list(*limit)),
        Action::ListSerializable(limit) => {
            Request::Range(mvcc::RangeRequest { serializable: true, ..list(*limit) })
        }
        Action::ListFrom(key) => {
            Request::Range(mvcc::RangeRequest { range_end: Bytes::from_static(b"\0"), ..get(*key) })
        }
        Action::Delete(key) => Request::DeleteRange(mvcc::DeleteRangeRequest {
            key: key.bytes(),
            range_end: Bytes::new(),
            prev_kv: true,
        }),
        Action::DeleteRange(from, to) => Request::DeleteRange(mvcc::DeleteRangeRequest {
            key: from.bytes(),
            range_end: to.bytes(),
            prev_kv: true,
        }),
        Action::CompareAndSwap(key, value) => {
            let known = knowledge.mod_revision(&key.bytes());
            Request::Txn(mvcc::TxnRequest {
                compare: vec![compare(*key, mvcc::CompareTarget::ModRevision(known))],
                success: vec![mvcc::RequestOp::Put(put(*key, value.bytes()))],
                failure: vec![mvcc::RequestOp::Range(get(*key))],
            })
        }
        Action::WriteBoth(one, other, value) => Request::Txn(mvcc::TxnRequest {
            compare: vec![mvcc::Compare {
                result: mvcc::CompareResult::Greater,
                ..compare(*one, mvcc::CompareTarget::Version(0))
            }],
            success: vec![
                mvcc::RequestOp::Put(put(*one, value.bytes())),
                mvcc::RequestOp::Put(put(*other, value.bytes())),
                mvcc::RequestOp::Range(get(*one)),
            ],
            failure: vec![mvcc::RequestOp::Put(put(*other, value.bytes()))],
        }),
        Action::WriteNested(key, value) => {
            let put = mvcc::RequestOp::Put(put(*key, value.bytes()));
            let inner = mvcc::TxnRequest { success: vec![put], ..mvcc::TxnRequest::default() };
            let success = vec![mvcc::RequestOp::Txn(inner)];
            Request::Txn(mvcc::TxnRequest { success, ..mvcc::TxnRequest::default() })
        }
        Action::WriteReadingBack(key, value, back) => {
            let put = mvcc::RequestOp::Put(put(*key, value.bytes()));
            let past = mvcc::RequestOp::Range(get_back(*key, *back, knowledge));
            Request::Txn(mvcc::TxnRequest {
                success: vec![put, past],
                ..mvcc::TxnRequest::default()
            })
        }
        Action::ReadAhead(key, value, number) => {
            read_ahead(*key, value.bytes(), *number, knowledge)
        }
        Action::ListWith(number) => Request::Range(options::list(*number, knowledge)),
        Action::PutKeeping(keeps, key, value) => {
            Request::Put(options::put(*keeps, *key, value.bytes()))
        }
        Action::WriteIf(one, other, value, number) => Request::Txn(mvcc::TxnRequest {
            compare: vec![options::compare(*one, *other, *number, knowledge)],
            success: vec![mvcc::RequestOp::Put(put(*one, value.bytes()))],
            failure: vec![mvcc::RequestOp::Range(get(*one)), mvcc::RequestOp::Range(get(*other))],
        }),
        Action::Anything(key, Key::ANY, value, number) => {
            AnyRequest::new(*key, value.bytes(), *number, knowledge).draw(None).0
        }
        Action::Anything(one, other, value, number) => {
            random_kv_requests::request(*one, *other, &value.bytes(), *number, knowledge)
        }
        Action::WriteReadingOften(key, value, reads) => {
            let mut success = vec![mvcc::RequestOp::Put(put(*key, value.bytes()))];
            success.extend((0..*reads).map(|_| mvcc::RequestOp::Range(get(*key))));
            Request::Txn(mvcc::TxnRequest { success, ..mvcc::TxnRequest::default() })
        }
        Action::ReadBoth(one, other) => Request::Txn(mvcc::TxnRequest {
            compare: Vec::new(),
            success: vec![mvcc::RequestOp::Range(get(*one)), mvcc::RequestOp::Range(get(*other))],
            failure: Vec::new(),
        }),
        Action::Compact(keep) => {
            Request::Compact(mvcc::CompactRequest { revision: knowledge.revision_before(*keep) })
        }
        Action::Auth(action) => Request::Auth(auth::to_request(action, knowledge)),
        Action::Lease(lease) => leases::to_request(lease),
    }
}

/// The keys of a watch as a request names them.
pub(super) fn key_range(keys: WatchedKeys) -> (Bytes, Bytes) {
    match keys {
        WatchedKeys::One(key) => (key.bytes(), Bytes::new()),
        WatchedKeys::Range(from, to) => (from.bytes(), to.bytes()),
        WatchedKeys::All => (Bytes::from_static(FIRST_KEY), Bytes::from_static(END_KEY)),
    }
}

fn put(key: Key, value: Bytes) -> mvcc::PutRequest {
    mvcc::PutRequest { key: key.bytes(), value, prev_kv: true, ..mvcc::PutRequest::default() }
}

fn get(key: Key) -> mvcc::RangeRequest {
    mvcc::RangeRequest { key: key.bytes(), ..mvcc::RangeRequest::default() }
}

/// A read of a key as it was `back` revisions before the last one that the client knows of.
fn get_back(key: Key, back: u32, knowledge: &Knowledge) -> mvcc::RangeRequest {
    mvcc::RangeRequest { revision: Some(knowledge.revision_before(back)), ..get(key) }
}

/// A request for a future revision, as far as the client knows: a read, a compaction, or a
/// transaction (nested or not) that writes and reads.
fn read_ahead(key: Key, value: Bytes, number: u32, knowledge: &Knowledge) -> Request {
    const AHEAD: [i64; 6] = [1, 1, 2, 3, 8, 1_000_000];
    let ahead = AHEAD[(number / 4) as usize % AHEAD.len()];
    let revision = Revision(knowledge.revision + ahead);
    let read = mvcc::RangeRequest { revision: Some(revision), ..get(key) };
    let txn = |success| mvcc::TxnRequest { success, ..mvcc::TxnRequest::default() };
    let both = vec![mvcc::RequestOp::Put(put(key, value)), mvcc::RequestOp::Range(read.clone())];
    match number % 4 {
        0 => Request::Range(read),
        1 => Request::Compact(mvcc::CompactRequest { revision }),
        2 => Request::Txn(txn(both)),
        _ => Request::Txn(txn(vec![mvcc::RequestOp::Txn(txn(both))])),
    }
}

fn list(limit: u32) -> mvcc::RangeRequest {
    mvcc::RangeRequest {
        key: Bytes::from_static(FIRST_KEY),
        range_end: Bytes::from_static(END_KEY),
        limit: u64::from(limit),
        ..mvcc::RangeRequest::default()
    }
}

fn compare(key: Key, target: mvcc::CompareTarget) -> mvcc::Compare {
    mvcc::Compare {
        key: key.bytes(),
        range_end: Bytes::new(),
        result: mvcc::CompareResult::Equal,
        target,
    }
}

/// Whether a request has something that a history cannot express.
pub(super) fn is_beyond_histories(request: &Request) -> bool {
    match request {
        Request::Compact(compact) => compact.revision.0 < 0,
        Request::Auth(quorate_auth::Request::RoleGrantPermission { permission, .. }) => {
            permission.is_none()
        }
        Request::Auth(_) => Route::of(request) != Route::Log,
        _ => any_part(request, |part| match part {
            Part::Compare(it) => {
                matches!(it.result, mvcc::CompareResult::Undefined(_))
                    || matches!(it.target, mvcc::CompareTarget::Undefined(_))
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
        AlarmRequest::List(kind) => (history::AlarmAction::Get, None, kind),
        AlarmRequest::Activate(Alarm { member, kind }) => {
            (history::AlarmAction::Activate, Some(member), Some(kind))
        }
        AlarmRequest::Disarm(Alarm { member, kind }) => {
            (history::AlarmAction::Deactivate, Some(member), Some(kind))
        }
    };
    let member = member.map(|member| history::MemberId(member.0));
    let alarm = kind.map(|kind| match kind {
        AlarmKind::NoSpace => history::AlarmKind::Nospace,
        AlarmKind::Corrupt => history::AlarmKind::Corrupt,
    });
    EtcdOp::Alarm { action, member, alarm }
}

/// The ranges of all keys that clients write: the usual ones, and binary ones before and after.
pub(crate) const KEY_RANGES: [(&[u8], &[u8]); 3] =
    [(FIRST_KEY, END_KEY), (b"\0", b"\x01"), (b"\xff", b"\0")];

fn data(bytes: &Bytes) -> Data {
    Data::from(&bytes[..])
}

fn range_end(bytes: &Bytes) -> Option<Data> {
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
            mvcc::RequestOp::Range(range) => EtcdOp::Range(from_range(range)),
            mvcc::RequestOp::Put(put) => EtcdOp::Put(from_put(put)),
            mvcc::RequestOp::DeleteRange(delete) => EtcdOp::DeleteRange(from_delete(delete)),
            mvcc::RequestOp::Txn(txn) => EtcdOp::Txn(from_txn(txn)),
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
            mvcc::CompareTarget::Version(version) => {
                history::CompareTarget::Version(history::Version(number(*version)))
            }
            mvcc::CompareTarget::CreateRevision(revision) => {
                history::CompareTarget::Create(history::Revision(number(*revision)))
            }
            mvcc::CompareTarget::ModRevision(revision) => {
                history::CompareTarget::Mod(history::Revision(number(*revision)))
            }
            mvcc::CompareTarget::Value(value) => history::CompareTarget::Value(data(value)),
            mvcc::CompareTarget::Lease(lease) => {
                history::CompareTarget::Lease(history::LeaseId(*lease))
            }
            mvcc::CompareTarget::Undefined(_) => unreachable!("clients send what the API defines"),
        },
    }
}

/// The result that the history records for an answer to `request`: everything that a client can
/// see.
pub(crate) fn to_result(request: &Request, response: &Response) -> EtcdResult {
    EtcdResult {
        revision: Some(revision(response.body.revision())),
        member: Some(history::MemberId(response.member.0)),
        term: Some(history::Term(response.term.0)),
        response: match (request, &response.body) {
            (_, ResponseBody::Range(range)) => from_range_response(range),
            (Request::Put(asked), ResponseBody::Put(put)) => from_put_response(asked, put),
            (Request::DeleteRange(asked), ResponseBody::DeleteRange(delete)) => {
                from_delete_response(asked, delete)
            }
            (Request::Txn(asked), ResponseBody::Txn(txn)) => from_txn_response(asked, txn),
            (
                _,
                ResponseBody::Compact(_) | ResponseBody::Auth { .. } | ResponseBody::Alarm { .. },
            ) => EtcdResponse::Done {},
            (_, ResponseBody::Lease(lease)) => leases::to_response(lease),
            (asked, answered) => unreachable!("{answered:?} does not answer {asked:?}"),
        },
    }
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

fn from_put_response(asked: &mvcc::PutRequest, put: &mvcc::PutResponse) -> EtcdResponse {
    let observed = asked.prev_kv.then(|| put.prev_kv.as_ref().map(key_value));
    EtcdResponse::Put(history::PutResponse { prev_kv: observed })
}

fn from_delete_response(
    asked: &mvcc::DeleteRangeRequest,
    delete: &mvcc::DeleteRangeResponse,
) -> EtcdResponse {
    EtcdResponse::DeleteRange(history::DeleteRangeResponse {
        deleted: Some(delete.deleted),
        prev_kvs: asked.prev_kv.then(|| delete.prev_kvs.iter().map(key_value).collect()),
    })
}

fn from_txn_response(asked: &mvcc::TxnRequest, txn: &mvcc::TxnResponse) -> EtcdResponse {
    let branch = if txn.succeeded { &asked.success } else { &asked.failure };
    let responses = branch.iter().zip(&txn.responses).map(|pair| match pair {
        (_, mvcc::ResponseOp::Range(range)) => from_range_response(range),
        (mvcc::RequestOp::Put(asked), mvcc::ResponseOp::Put(put)) => from_put_response(asked, put),
        (mvcc::RequestOp::DeleteRange(asked), mvcc::ResponseOp::DeleteRange(delete)) => {
            from_delete_response(asked, delete)
        }
        (mvcc::RequestOp::Txn(asked), mvcc::ResponseOp::Txn(txn)) => from_txn_response(asked, txn),
        (asked, answered) => unreachable!("{answered:?} does not answer {asked:?}"),
    });
    EtcdResponse::Txn(history::TxnResponse {
        succeeded: Some(txn.succeeded),
        responses: Some(responses.collect()),
    })
}

/// The operation that the history records for a watch.
pub(super) fn to_watch(request: &mvcc::WatchRequest) -> EtcdOp {
    let filters = [
        (request.no_put, history::WatchFilter::NoPut),
        (request.no_delete, history::WatchFilter::NoDelete),
    ];
    EtcdOp::Watch(history::Watch {
        key: data(&request.key),
        range_end: range_end(&request.range_end),
        start: request.start.map(revision),
        prev_kv: request.prev_kv,
        progress: request.progress,
        fragment: request.fragment,
        filters: filters
            .into_iter()
            .filter_map(|(is_set, filter)| is_set.then_some(filter))
            .collect(),
    })
}

/// Converts a watch response for the history.
pub(super) fn to_watch_response(
    request: &mvcc::WatchRequest,
    response: &mvcc::WatchResponse,
) -> history::WatchResponse {
    let base = history::WatchResponse {
        revision: Some(revision(response.revision)),
        ..history::WatchResponse::default()
    };
    match &response.news {
        mvcc::WatchNews::Created
        | mvcc::WatchNews::Canceled(mvcc::CancelReason::Asked | mvcc::CancelReason::NotPermitted) => {
            base
        }
        mvcc::WatchNews::Events { events, is_fragment } => history::WatchResponse {
            events: events.iter().map(|event| from_event(request, event)).collect(),
            fragment: *is_fragment,
            ..base
        },
        mvcc::WatchNews::Progress => history::WatchResponse { progress: true, ..base },
        mvcc::WatchNews::Canceled(mvcc::CancelReason::Compacted(oldest)) => {
            history::WatchResponse { compact_revision: Some(revision(*oldest)), ..base }
        }
        mvcc::WatchNews::Canceled(reason) => {
            unreachable!("a planned watch is possible: {reason:?}")
        }
    }
}

fn from_event(request: &mvcc::WatchRequest, event: &mvcc::Event) -> history::WatchEvent {
    let (kind, kv) = match event.kind {
        mvcc::EventKind::Put => (history::WatchEventKind::Put, key_value(&event.kv)),
        // A watch's response says nothing else about a deleted key.
        mvcc::EventKind::Delete => (
            history::WatchEventKind::Delete,
            history::KeyValue {
                key: data(&event.kv.key),
                value: None,
                create: None,
                modified: Some(revision(event.kv.mod_revision)),
                version: None,
                lease: None,
            },
        ),
    };
    let prev_kv = request.prev_kv.then(|| event.prev_kv.as_ref().map(key_value));
    history::WatchEvent { kind, kv, prev_kv }
}
