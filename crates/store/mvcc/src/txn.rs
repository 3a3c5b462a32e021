//! Transactions: conditions, then one of two branches, as one atomic step.
//!
//! Owns the three passes that make a transaction take effect as a whole or not at all. All
//! conditions are decided first, nested ones too; then every operation that will run is checked;
//! only then is anything changed, and from there on nothing can be refused. (etcd once checked some
//! reads only while it executed, so that members which had compacted differently answered and
//! applied differently: its bug 18667.) An unreadable record is no refusal: the changes before it
//! are rolled back, so that the transaction can be tried again.

use std::cmp::Ordering;
use std::slice;

use quorate_vfs::Disk;

use crate::error::{Error, Failure};
use crate::key_range::KeyRange;
use crate::keyspace::Keyspace;
use crate::keyspace::txn_writer::Writer;
use crate::range::read_range;
use crate::request::{Compare, CompareResult, CompareTarget, RangeRequest, RequestOp, TxnRequest};
use crate::response::{KeyValue, RangeResponse, ResponseOp, TxnResponse};
use crate::response_limit::ResponseLimit;
use crate::revision::{LeaseId, Revision};
use crate::revision_log::damage::Damage;
use crate::validate::validate_applied_txn;

/// The branch that each transaction takes, in pre-order: the outer one first, then those nested in
/// its branch.
type BranchPath = Vec<bool>;

/// Runs a transaction in one step.
pub(crate) fn apply_txn(
    keyspace: &mut Keyspace,
    request: &TxnRequest,
    disk: &dyn Disk,
    response_limit: ResponseLimit,
) -> Result<TxnResponse, Failure> {
    validate_applied_txn(request)?;
    let mut path = BranchPath::new();
    decide(keyspace, request, &mut path, disk)?;
    check(keyspace, request, &mut path.iter())?;
    keyspace.transact(disk, response_limit, |writer| {
        let response = execute(writer, request, &mut path.iter())?;
        Ok::<_, Failure>(TxnResponse { revision: writer.revision(), ..response })
    })
}

fn decide(
    keyspace: &Keyspace,
    request: &TxnRequest,
    path: &mut BranchPath,
    disk: &dyn Disk,
) -> Result<(), Damage> {
    let mut holds = true;
    for condition in &request.compare {
        if !condition_holds(keyspace, condition, disk)? {
            holds = false;
            break;
        }
    }
    path.push(holds);
    for operation in branch(request, holds) {
        if let RequestOp::Txn(nested) = operation {
            decide(keyspace, nested, path, disk)?;
        }
    }
    Ok(())
}

fn condition_holds(
    keyspace: &Keyspace,
    condition: &Compare,
    disk: &dyn Disk,
) -> Result<bool, Damage> {
    let range = KeyRange::new(&condition.key, &condition.range_end);
    let mut found = false;
    let needs_value = matches!(condition.target, CompareTarget::Value(_));
    let mut locations = keyspace.index().visible(range, keyspace.current());
    while let Some(location) = locations.next() {
        found = true;
        let record = keyspace.log().get_needed(location, needs_value, disk);
        let record =
            record.inspect_err(|damage| keyspace.log().read_ahead(damage, &mut locations, disk))?;
        if !compare(condition, &record.kv) {
            return Ok(false);
        }
    }
    if found {
        return Ok(true);
    }
    // A missing key's numbers are zero. It has no value, which a comparison could not
    // distinguish from the empty one, so a condition on it fails.
    Ok(!needs_value && compare(condition, &KeyValue::default()))
}

pub(crate) fn check(
    keyspace: &Keyspace,
    request: &TxnRequest,
    path: &mut slice::Iter<'_, bool>,
) -> Result<(), Error> {
    for operation in branch(request, next_decision(path)) {
        match operation {
            RequestOp::Range(range) => check_range(keyspace, range)?,
            RequestOp::Put(put) => keyspace.check_put(put)?,
            RequestOp::DeleteRange(_) => {}
            RequestOp::Txn(nested) => check(keyspace, nested, path)?,
        }
    }
    Ok(())
}

/// As in etcd, a negative revision counts as compacted within a transaction, while a range on
/// its own reads the current revision.
fn check_range(keyspace: &Keyspace, request: &RangeRequest) -> Result<(), Error> {
    match request.revision {
        Some(revision) if revision > keyspace.current() => Err(Error::FutureRevision),
        Some(revision) if revision < keyspace.compacted() => Err(Error::Compacted),
        _ => Ok(()),
    }
}

fn execute(
    writer: &mut Writer<'_>,
    request: &TxnRequest,
    path: &mut slice::Iter<'_, bool>,
) -> Result<TxnResponse, Failure> {
    assemble(request, path, &mut |operation| execute_one(writer, operation))
}

/// Runs a range, a put or a delete.
pub(crate) fn execute_one(
    writer: &mut Writer<'_>,
    operation: &RequestOp,
) -> Result<ResponseOp, Failure> {
    Ok(match operation {
        RequestOp::Range(_) if !writer.response_limit.is_wanted() => {
            ResponseOp::Range(RangeResponse::default())
        }
        RequestOp::Range(range) => {
            let (revision, disk) = (writer.revision(), writer.disk);
            match read_range(writer.keyspace, range, revision, disk, &mut writer.response_limit) {
                Err(Failure::Refused(_)) => unreachable!("the range's revision was checked"),
                // The transaction continues without building a response.
                Err(Failure::TooLarge) => ResponseOp::Range(RangeResponse::default()),
                response => ResponseOp::Range(response?),
            }
        }
        RequestOp::Put(put) => ResponseOp::Put(writer.put(put)?),
        RequestOp::DeleteRange(delete) => ResponseOp::DeleteRange(writer.delete_range(delete)?),
        RequestOp::Txn(_) => unreachable!("the operations of a transaction run one by one"),
    })
}

/// Builds a transaction's response from those to the operations that run, in their order.
pub(crate) fn assemble<'r>(
    request: &'r TxnRequest,
    path: &mut slice::Iter<'_, bool>,
    respond: &mut impl FnMut(&'r RequestOp) -> Result<ResponseOp, Failure>,
) -> Result<TxnResponse, Failure> {
    let succeeded = next_decision(path);
    let operations = branch(request, succeeded);
    let mut responses = Vec::with_capacity(operations.len());
    for operation in operations {
        responses.push(match operation {
            RequestOp::Txn(nested) => ResponseOp::Txn(assemble(nested, path, respond)?),
            operation => respond(operation)?,
        });
    }
    // The caller fills the header of the outermost transaction. As in etcd, a nested one has none.
    Ok(TxnResponse { revision: Revision(0), succeeded, responses })
}

pub(crate) fn branch(request: &TxnRequest, holds: bool) -> &[RequestOp] {
    if holds { &request.success } else { &request.failure }
}

fn next_decision(path: &mut slice::Iter<'_, bool>) -> bool {
    *path.next().expect("every transaction that runs was decided")
}

pub(crate) fn compare(condition: &Compare, kv: &KeyValue) -> bool {
    let ordering = match &condition.target {
        CompareTarget::Version(operand) => kv.version.cmp(operand),
        CompareTarget::CreateRevision(operand) => kv.create_revision.0.cmp(operand),
        CompareTarget::ModRevision(operand) => kv.mod_revision.0.cmp(operand),
        CompareTarget::Value(operand) => kv.value.cmp(operand),
        CompareTarget::Lease(operand) => LeaseId::to_wire(kv.lease).cmp(operand),
        CompareTarget::Undefined(_) => Ordering::Equal,
    };
    match condition.result {
        CompareResult::Equal => ordering == Ordering::Equal,
        CompareResult::Greater => ordering == Ordering::Greater,
        CompareResult::Less => ordering == Ordering::Less,
        CompareResult::NotEqual => ordering != Ordering::Equal,
        CompareResult::Undefined(_) => true,
    }
}
