//! Converts the requests of the KV service to and from etcd's messages.
//!
//! It refuses only values that the member's types cannot express. The store validates the rest.

use quorate_mvcc::{
    Compare, CompareResult, CompareTarget, DeleteRangeRequest, Error, LeaseId, MAX_TXN_DEPTH,
    PutRequest, RangeRequest, RequestOp, Revision, SortOrder, SortTarget, TxnRequest,
    validate_operations,
};
use quorate_proto::etcdserverpb as pb;

/// Why a message is not a valid request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// An error that the store would report as well.
    #[error(transparent)]
    Store(#[from] Error),
    /// A request about alarms with an action or a type that the API does not define for it.
    #[error("etcdserver: invalid {part} {value} of an alarm request")]
    Alarm {
        /// The invalid field.
        part: &'static str,
        /// Its number.
        value: i32,
    },
    /// A permission of a kind that the API does not define.
    #[error("etcdserver: invalid type {value} of a permission")]
    Permission {
        /// Its number.
        value: i32,
    },
    /// A login's entry lacks the auth revision at which the password was checked.
    #[error("etcdserver: an authentication does not say as of which revision it was checked")]
    Authenticate,
    /// Transactions are nested too deeply.
    #[error("etcdserver: transactions are nested more than {MAX_TXN_DEPTH} deep")]
    Nesting,
}

/// Converts a range request.
///
/// # Errors
/// If the API does not define its sort order or target.
pub fn to_range(range: pb::RangeRequest) -> Result<RangeRequest, Malformed> {
    let sort = SortTarget::try_from(range.sort_target)
        .and_then(|target| Ok((target, SortOrder::try_from(range.sort_order)?)));
    // An empty key is reported first.
    let (sort_target, sort_order) =
        sort.map_err(|error| if range.key.is_empty() { Error::EmptyKey } else { error })?;
    Ok(RangeRequest {
        key: range.key,
        range_end: range.range_end,
        // A negative revision means the newest, like zero.
        revision: Revision::from_wire(range.revision.max(0)),
        // A negative limit means no limit, like zero.
        limit: u64::try_from(range.limit).unwrap_or(0),
        sort_target,
        sort_order,
        serializable: range.serializable,
        keys_only: range.keys_only,
        count_only: range.count_only,
        min_mod_revision: Revision::from_wire(range.min_mod_revision),
        max_mod_revision: Revision::from_wire(range.max_mod_revision),
        min_create_revision: Revision::from_wire(range.min_create_revision),
        max_create_revision: Revision::from_wire(range.max_create_revision),
    })
}

/// Converts a put request.
pub fn to_put(put: pb::PutRequest) -> PutRequest {
    PutRequest {
        key: put.key,
        value: put.value,
        lease: LeaseId::from_wire(put.lease),
        prev_kv: put.prev_kv,
        ignore_value: put.ignore_value,
        ignore_lease: put.ignore_lease,
    }
}

/// Converts a delete request.
pub fn to_delete_range(delete: pb::DeleteRangeRequest) -> DeleteRangeRequest {
    DeleteRangeRequest { key: delete.key, range_end: delete.range_end, prev_kv: delete.prev_kv }
}

/// Converts a transaction.
///
/// # Errors
/// If it has a value that the API does not define, or nests too deeply.
pub fn to_txn(txn: pb::TxnRequest) -> Result<TxnRequest, Malformed> {
    to_nested_txn(txn, MAX_TXN_DEPTH)
}

fn to_nested_txn(txn: pb::TxnRequest, depth: usize) -> Result<TxnRequest, Malformed> {
    let depth = depth.checked_sub(1).ok_or(Malformed::Nesting)?;
    let mut read = TxnRequest::default();
    let read_all = || -> Result<(), Malformed> {
        read.compare = txn.compare.into_iter().map(to_compare).collect();
        for (branch, operations) in
            [(&mut read.success, txn.success), (&mut read.failure, txn.failure)]
        {
            branch.reserve_exact(operations.len());
            for operation in operations {
                branch.push(to_operation(operation, depth)?);
            }
        }
        Ok(())
    };
    match read_all() {
        Ok(()) => Ok(read),
        // etcd reports the first error, which may be in an operation that was converted already.
        Err(error) => {
            validate_operations(&read).map_or_else(|first| Err(first.into()), |()| Err(error))
        }
    }
}

fn to_operation(operation: pb::RequestOp, depth: usize) -> Result<RequestOp, Malformed> {
    use pb::request_op::Request;
    Ok(match operation.request {
        Some(Request::RequestRange(range)) => {
            // Within a transaction a negative revision is older than all others, not the newest.
            let revision = Revision::from_wire(range.revision);
            RequestOp::Range(RangeRequest { revision, ..to_range(range)? })
        }
        Some(Request::RequestPut(put)) => RequestOp::Put(to_put(put)),
        Some(Request::RequestDeleteRange(delete)) => {
            RequestOp::DeleteRange(to_delete_range(delete))
        }
        Some(Request::RequestTxn(txn)) => RequestOp::Txn(to_nested_txn(txn, depth)?),
        // etcd returns this error for an empty operation.
        None => return Err(Error::KeyNotFound.into()),
    })
}

/// The target decides; an operand that is missing, or another target's, counts as zero or empty.
fn to_compare(compare: pb::Compare) -> Compare {
    use pb::compare::CompareResult as Result;
    use pb::compare::{CompareTarget as Target, TargetUnion};
    let result = match Result::try_from(compare.result) {
        Ok(Result::Equal) => CompareResult::Equal,
        Ok(Result::Greater) => CompareResult::Greater,
        Ok(Result::Less) => CompareResult::Less,
        Ok(Result::NotEqual) => CompareResult::NotEqual,
        Err(_) => CompareResult::Undefined(compare.result),
    };
    let target = match (Target::try_from(compare.target), compare.target_union) {
        (Ok(Target::Version), Some(TargetUnion::Version(version))) => {
            CompareTarget::Version(version)
        }
        (Ok(Target::Version), _) => CompareTarget::Version(0),
        (Ok(Target::Create), Some(TargetUnion::CreateRevision(revision))) => {
            CompareTarget::CreateRevision(revision)
        }
        (Ok(Target::Create), _) => CompareTarget::CreateRevision(0),
        (Ok(Target::Mod), Some(TargetUnion::ModRevision(revision))) => {
            CompareTarget::ModRevision(revision)
        }
        (Ok(Target::Mod), _) => CompareTarget::ModRevision(0),
        (Ok(Target::Value), Some(TargetUnion::Value(value))) => CompareTarget::Value(value),
        (Ok(Target::Value), _) => CompareTarget::Value(bytes::Bytes::new()),
        (Ok(Target::Lease), Some(TargetUnion::Lease(lease))) => CompareTarget::Lease(lease),
        (Ok(Target::Lease), _) => CompareTarget::Lease(0),
        (Err(_), _) => CompareTarget::Undefined(compare.target),
    };
    Compare { key: compare.key, range_end: compare.range_end, result, target }
}

pub(crate) fn from_put(put: &PutRequest) -> pb::PutRequest {
    pb::PutRequest {
        key: put.key.clone(),
        value: put.value.clone(),
        lease: LeaseId::to_wire(put.lease),
        prev_kv: put.prev_kv,
        ignore_value: put.ignore_value,
        ignore_lease: put.ignore_lease,
    }
}

pub(crate) fn from_delete_range(delete: &DeleteRangeRequest) -> pb::DeleteRangeRequest {
    pb::DeleteRangeRequest {
        key: delete.key.clone(),
        range_end: delete.range_end.clone(),
        prev_kv: delete.prev_kv,
    }
}

pub(crate) fn from_txn(txn: &TxnRequest) -> pb::TxnRequest {
    pb::TxnRequest {
        compare: txn.compare.iter().map(from_compare).collect(),
        success: txn.success.iter().map(from_operation).collect(),
        failure: txn.failure.iter().map(from_operation).collect(),
    }
}

fn from_range(range: &RangeRequest) -> pb::RangeRequest {
    let wire = |revision: Option<Revision>| revision.map_or(0, |revision| revision.0);
    pb::RangeRequest {
        key: range.key.clone(),
        range_end: range.range_end.clone(),
        limit: i64::try_from(range.limit).unwrap_or(i64::MAX),
        revision: wire(range.revision),
        sort_order: from_sort_order(range.sort_order) as i32,
        sort_target: from_sort_target(range.sort_target) as i32,
        serializable: range.serializable,
        keys_only: range.keys_only,
        count_only: range.count_only,
        min_mod_revision: wire(range.min_mod_revision),
        max_mod_revision: wire(range.max_mod_revision),
        min_create_revision: wire(range.min_create_revision),
        max_create_revision: wire(range.max_create_revision),
    }
}

fn from_sort_order(order: SortOrder) -> pb::range_request::SortOrder {
    match order {
        SortOrder::None => pb::range_request::SortOrder::None,
        SortOrder::Ascend => pb::range_request::SortOrder::Ascend,
        SortOrder::Descend => pb::range_request::SortOrder::Descend,
    }
}

fn from_sort_target(target: SortTarget) -> pb::range_request::SortTarget {
    match target {
        SortTarget::Key => pb::range_request::SortTarget::Key,
        SortTarget::Version => pb::range_request::SortTarget::Version,
        SortTarget::CreateRevision => pb::range_request::SortTarget::Create,
        SortTarget::ModRevision => pb::range_request::SortTarget::Mod,
        SortTarget::Value => pb::range_request::SortTarget::Value,
    }
}

fn from_operation(operation: &RequestOp) -> pb::RequestOp {
    use pb::request_op::Request as Wire;
    let request = match operation {
        RequestOp::Range(range) => Wire::RequestRange(from_range(range)),
        RequestOp::Put(put) => Wire::RequestPut(from_put(put)),
        RequestOp::DeleteRange(delete) => Wire::RequestDeleteRange(from_delete_range(delete)),
        RequestOp::Txn(txn) => Wire::RequestTxn(from_txn(txn)),
    };
    pb::RequestOp { request: Some(request) }
}

fn from_compare(compare: &Compare) -> pb::Compare {
    use pb::compare::{CompareResult as Result, CompareTarget as Target, TargetUnion};
    let result = match compare.result {
        CompareResult::Equal => Result::Equal as i32,
        CompareResult::Greater => Result::Greater as i32,
        CompareResult::Less => Result::Less as i32,
        CompareResult::NotEqual => Result::NotEqual as i32,
        CompareResult::Undefined(number) => number,
    };
    let (target, operand) = match &compare.target {
        CompareTarget::Version(version) => (Target::Version, TargetUnion::Version(*version)),
        CompareTarget::CreateRevision(revision) => {
            (Target::Create, TargetUnion::CreateRevision(*revision))
        }
        CompareTarget::ModRevision(revision) => (Target::Mod, TargetUnion::ModRevision(*revision)),
        CompareTarget::Value(value) => (Target::Value, TargetUnion::Value(value.clone())),
        CompareTarget::Lease(lease) => (Target::Lease, TargetUnion::Lease(*lease)),
        CompareTarget::Undefined(number) => {
            let (key, range_end) = (compare.key.clone(), compare.range_end.clone());
            return pb::Compare { result, target: *number, key, range_end, target_union: None };
        }
    };
    pb::Compare {
        result,
        target: target as i32,
        key: compare.key.clone(),
        range_end: compare.range_end.clone(),
        target_union: Some(operand),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn undefined_values_are_refused_as_etcd_refuses_them() {
        for range in [
            pb::RangeRequest { sort_order: 3, ..Default::default() },
            pb::RangeRequest { sort_target: 5, ..Default::default() },
            pb::RangeRequest { sort_order: -1, ..Default::default() },
        ] {
            assert_eq!(to_range(range.clone()), Err(Malformed::Store(Error::EmptyKey)));
            let range = pb::RangeRequest { key: "a".into(), ..range };
            assert_eq!(to_range(range), Err(Malformed::Store(Error::InvalidSortOption)));
        }
        let empty =
            pb::TxnRequest { success: vec![pb::RequestOp { request: None }], ..Default::default() };
        assert_eq!(to_txn(empty), Err(Malformed::Store(Error::KeyNotFound)));
    }

    #[test]
    fn the_first_error_of_a_transaction_is_reported() {
        use pb::request_op::Request;
        let range = pb::RangeRequest { key: "a".into(), sort_order: 3, ..Default::default() };
        let [deletes, ranges] = [
            Request::RequestDeleteRange(pb::DeleteRangeRequest::default()),
            Request::RequestRange(range),
        ]
        .map(|request| pb::RequestOp { request: Some(request) });
        let txn = |success: &[&pb::RequestOp]| pb::TxnRequest {
            success: success.iter().map(|operation| (*operation).clone()).collect(),
            ..Default::default()
        };
        for (operations, error) in [
            ([&deletes, &ranges], Error::EmptyKey),
            ([&ranges, &deletes], Error::InvalidSortOption),
        ] {
            assert_eq!(to_txn(txn(&operations)), Err(Malformed::Store(error)));
        }
    }

    #[test]
    fn numbers_below_zero_mean_what_zero_means() {
        let range = pb::RangeRequest { revision: -3, limit: -1, ..Default::default() };
        let range = to_range(range).expect("a range");
        assert_eq!((range.revision, range.limit), (None, 0));
    }

    #[test]
    fn transactions_nest_up_to_a_bound() {
        let nested = |depth: usize| {
            (1..depth).fold(pb::TxnRequest::default(), |inner, _| pb::TxnRequest {
                success: vec![pb::RequestOp {
                    request: Some(pb::request_op::Request::RequestTxn(inner)),
                }],
                ..Default::default()
            })
        };
        assert!(to_txn(nested(MAX_TXN_DEPTH)).is_ok());
        assert_eq!(to_txn(nested(MAX_TXN_DEPTH + 1)), Err(Malformed::Nesting));
    }
}
