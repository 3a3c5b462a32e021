//! Draws etcd's messages of the KV service, and judges how the server's codec reads odd ones.
//!
//! The drawn messages have the form that a member writes, so an entry has to hold them unchanged.

use bytes::Bytes;
use quorate_drill_kit::verdict::same;
use quorate_drill_kit::{Checked, Drill};
use quorate_member::wire::{self, Malformed};
use quorate_mvcc::{Error, RequestOp};
use quorate_oracle::etcd_model::validation::MAX_DEPTH;
use quorate_proto::etcdserverpb as pb;
use quorate_proto::etcdserverpb::compare::TargetUnion;
use quorate_proto::etcdserverpb::request_op::Request as Operation;

/// No enumeration of the API has this value.
const UNDEFINED: i32 = 9;
/// The ids differ only in their highest bit.
pub(super) const LEASES: [i64; 2] = [1, i64::MIN + 1];

/// A key and a range's end, which may be empty or inverted. Some ranges touch without overlapping.
pub(super) fn keys(drill: &mut Drill) -> (Bytes, Bytes) {
    let key = if drill.one_in(30) { "" } else { drill.pick(&["a", "a\0", "b", "c", "d"]) };
    (key.into(), drill.pick(&["", "", "", "\0", "a\0", "b", "c", "d", "e"]).into())
}

pub(super) fn operation(drill: &mut Drill, revision: i64, depth: u32) -> Operation {
    let (key, range_end) = keys(drill);
    let prev_kv = drill.one_in(3);
    match drill.within(0..=7) {
        0 | 1 => Operation::RequestRange(range(drill, revision)),
        2 => Operation::RequestDeleteRange(pb::DeleteRangeRequest { key, range_end, prev_kv }),
        3 | 4 if depth < 2 => {
            let compare = (0..drill.within(0..=2)).map(|_| compare(drill)).collect();
            let [success, failure] = [(); 2].map(|()| {
                let count = drill.within(0..=2);
                (0..count).map(|_| wrap(operation(drill, revision, depth + 1))).collect()
            });
            Operation::RequestTxn(pb::TxnRequest { compare, success, failure })
        }
        _ => Operation::RequestPut(pb::PutRequest {
            key,
            value: drill.pick(&["", "v", "a longer value"]).into(),
            lease: drill.pick(&[0, 0, 0, 0, LEASES[0], LEASES[1]]),
            prev_kv,
            ignore_value: drill.one_in(12),
            ignore_lease: drill.one_in(12),
        }),
    }
}

fn range(drill: &mut Drill, newest: i64) -> pb::RangeRequest {
    let (key, range_end) = keys(drill);
    let revision = |drill: &mut Drill| match drill.one_in(5) {
        true if drill.one_in(4) => number(drill),
        true => drill.within(1..=newest as u64 + 1) as i64,
        false => 0,
    };
    pb::RangeRequest {
        key,
        range_end,
        limit: number(drill),
        revision: revision(drill),
        sort_order: drill.within(0..=2) as i32,
        sort_target: drill.within(0..=4) as i32,
        serializable: drill.one_in(2),
        keys_only: drill.one_in(4),
        count_only: drill.one_in(6),
        min_mod_revision: revision(drill),
        max_mod_revision: revision(drill),
        min_create_revision: revision(drill),
        max_create_revision: revision(drill),
    }
}

fn compare(drill: &mut Drill) -> pb::Compare {
    let (key, range_end) = keys(drill);
    let target = drill.pick(&[0, 1, 2, 3, 4, UNDEFINED]);
    let target_union = operand(target, number(drill) * drill.pick(&[1, 1, 1, -1]));
    pb::Compare {
        result: drill.pick(&[0, 1, 2, 3, UNDEFINED]),
        target,
        key,
        range_end,
        target_union,
    }
}

/// Mostly a number that the few keys have, and otherwise one of any size.
fn number(drill: &mut Drill) -> i64 {
    let any = drill.magnitude(1..=i64::MAX as u64) as i64;
    drill.pick(&[0, 0, 1, 2, any])
}

fn operand(target: i32, number: i64) -> Option<TargetUnion> {
    let by_target = [
        TargetUnion::Version(number),
        TargetUnion::CreateRevision(number),
        TargetUnion::ModRevision(number),
        TargetUnion::Value("v".repeat(number as usize % 4).into()),
        TargetUnion::Lease(number),
    ];
    by_target.into_iter().nth(target as usize)
}

/// A range means the same in a transaction, and negative numbers and missing operands mean zero.
pub(super) fn check_equivalent_messages(drill: &mut Drill) -> Checked {
    let plain = range(drill, 5);
    let within = wire::to_txn(txn(vec![wrap(Operation::RequestRange(plain.clone()))]));
    let [limit, revision] = [plain.limit, plain.revision].map(|it| if it == 0 { -1 } else { it });
    let alone = wire::to_range(pb::RangeRequest { limit, revision, ..plain });
    let alone = alone.map(|range| vec![RequestOp::Range(range)]);
    same("converted-range", alone, within.map(|txn| txn.success))?;
    let compare = compare(drill);
    let operands = [operand(compare.target + 1, 1), operand(compare.target, 0)];
    let [foreign, zero] = operands.map(|target_union| {
        let compare = vec![pb::Compare { target_union, ..compare.clone() }];
        wire::to_txn(pb::TxnRequest { compare, ..Default::default() })
    });
    same("converted-comparison", foreign, zero)
}

/// A message that the member's types cannot express gets etcd's error for its first defect.
pub(super) fn check_malformed_message(drill: &mut Drill) -> Checked {
    let range = |key: &'static str, sort_order, sort_target| {
        let range =
            pb::RangeRequest { key: key.into(), sort_order, sort_target, ..Default::default() };
        wrap(Operation::RequestRange(range))
    };
    let (defect, mut expected) = drill.pick(&[
        (range("a", UNDEFINED, 0), Malformed::Store(Error::InvalidSortOption)),
        (range("a", 0, UNDEFINED), Malformed::Store(Error::InvalidSortOption)),
        (range("", UNDEFINED, 0), Malformed::Store(Error::EmptyKey)),
        (pb::RequestOp::default(), Malformed::Store(Error::KeyNotFound)),
    ]);
    let depth = drill.pick(&[1, 2, MAX_DEPTH, MAX_DEPTH + 1]);
    let nest = |inner, _| txn(vec![wrap(Operation::RequestTxn(inner))]);
    let mut message = (1..depth).fold(txn(vec![defect]), nest);
    if drill.one_in(4) {
        message.success.insert(0, range("", 0, 0));
        expected = Malformed::Store(Error::EmptyKey);
    } else if depth > MAX_DEPTH {
        expected = Malformed::Nesting;
    }
    drill.note(|| format!("the server reads a transaction with a defect at depth {depth}"));
    same("malformed-message", wire::to_txn(message), Err(expected))
}

fn txn(success: Vec<pb::RequestOp>) -> pb::TxnRequest {
    pb::TxnRequest { success, ..Default::default() }
}

fn wrap(operation: Operation) -> pb::RequestOp {
    pb::RequestOp { request: Some(operation) }
}
