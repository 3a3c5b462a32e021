//! Guarantees 30 and 31: a member refuses an oversized request before it proposes it.

use quorate_mvcc::{MAX_TXN_DEPTH, PutRequest, RangeRequest, RequestOp, TxnRequest};

use super::cluster_harness::Group;
use quorate_member::{Error, Request};

fn put(bytes: usize) -> Request {
    let (key, value) = ("a".into(), vec![7; bytes].into());
    Request::Put(PutRequest { key, value, ..PutRequest::default() })
}

fn txn(operations: usize) -> Request {
    let get = RequestOp::Range(RangeRequest { key: "a".into(), ..RangeRequest::default() });
    Request::Txn(TxnRequest { success: vec![get; operations], ..TxnRequest::default() })
}

#[test]
fn guarantee_30_a_request_has_one_and_a_half_mebibytes_at_most() {
    let mut group = Group::led(3);
    let limit = 1_536 * 1024;
    for (at, bytes, is_taken) in [(0, limit - 100, true), (1, limit, false), (0, limit, false)] {
        let last = group.members[0].view().log.last_index();
        let token = group.ask(at, put(bytes));
        group.settle();
        let answer = group.answer(token).map(|_| ());
        assert_eq!(answer, if is_taken { Ok(()) } else { Err(Error::TooLarge) }, "{bytes} bytes");
        let has_grown = group.members[0].view().log.last_index() > last;
        assert_eq!(has_grown, is_taken, "{bytes} bytes at member {at}");
    }
    assert_eq!(Error::TooLarge.to_string(), "etcdserver: request is too large");
}

#[test]
fn transactions_nest_as_deep_as_a_log_can_say() {
    let mut group = Group::led(1);
    for (depth, is_taken) in [(MAX_TXN_DEPTH, true), (MAX_TXN_DEPTH + 1, false)] {
        let mut operation = RequestOp::Put(PutRequest { key: "a".into(), ..PutRequest::default() });
        for _ in 1..depth {
            let success = vec![operation];
            operation = RequestOp::Txn(TxnRequest { success, ..TxnRequest::default() });
        }
        let txn = TxnRequest { success: vec![operation], ..TxnRequest::default() };
        let token = group.ask(0, Request::Txn(txn));
        group.settle();
        let answer = group.answer(token).map(|_| ());
        let refused = Error::Store(quorate_mvcc::Error::TooManyOperations);
        assert_eq!(answer, if is_taken { Ok(()) } else { Err(refused) }, "{depth}");
    }
}

#[test]
fn guarantee_31_a_transaction_has_128_operations_at_most() {
    let mut group = Group::led(1);
    for (operations, is_taken) in [(128, true), (129, false)] {
        let token = group.ask(0, txn(operations));
        group.settle();
        let answer = group.answer(token).map(|_| ());
        let refused = Error::Store(quorate_mvcc::Error::TooManyOperations);
        assert_eq!(answer, if is_taken { Ok(()) } else { Err(refused) }, "{operations}");
    }
}
