//! Who waits, who is refused and who is evicted when clients want more than a member has.

use quorate_member::Request;
use quorate_member::budgets::{
    AnswerBudget, Holding, LoginQueue, OpenConnection, answer_bytes, connection_to_evict,
    expected_answer_bytes,
};
use quorate_mvcc::{
    DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, SortOrder, SortTarget, TxnRequest,
};

use super::cluster_harness::{Group, SECOND, put};

const MIB: u64 = 1 << 20;

/// A budget of 100 MiB, of which clients have so many MiB to read.
fn holding(unread: &[(char, u64)]) -> AnswerBudget<char> {
    let mut budget = AnswerBudget::new(100 * MIB);
    for (client, mib) in unread {
        budget.resize(*client, Holding::Unread, 0, mib * MIB);
    }
    budget
}

/// Lets two seconds pass, in which each client reads so many bytes per check.
fn read(budget: &mut AnswerBudget<char>, pace: impl Fn(char) -> u64) {
    for _ in 0..20 {
        for client in Vec::from_iter(budget.readers()) {
            budget.note_sent(client, pace(client));
        }
    }
}

#[test]
fn an_answer_waits_unless_it_fits_or_is_small_or_half_of_the_budget_is_free() {
    assert!(holding(&[('a', 50)]).admits('b', 500 * MIB, true));
    let budget = holding(&[('a', 60)]);
    assert!(budget.admits('b', 40 * MIB, true));
    assert!(!budget.admits('b', 40 * MIB, false), "it overtakes nobody");
    assert!(!budget.admits('b', 41 * MIB, true));
    let budget = holding(&[('a', 500)]);
    assert!(budget.admits('b', 100_000, false));
    assert!(!budget.admits('a', 100_000, true));
    assert!(budget.rank('b', 9 * MIB) < budget.rank('a', MIB));
}

#[test]
fn only_an_answer_that_neither_was_expected_nor_fits_is_dropped() {
    let full = holding(&[('a', 100)]);
    assert!(full.keeps('a', 10 * MIB, 11 * MIB) && full.keeps('a', 0, 5_000));
    assert!(!full.keeps('a', 0, 11 * MIB));
    assert!(holding(&[]).keeps('a', 0, 11 * MIB));
}

#[test]
fn events_wait_to_be_encoded_only_behind_those_of_their_client_and_when_memory_is_short() {
    let mut budget = holding(&[('a', 10), ('b', 10)]);
    budget.resize('a', Holding::Encoded, 0, MIB);
    assert!(budget.may_encode('a'));
    budget.resize('b', Holding::Unread, 10 * MIB, 200 * MIB);
    assert!(!budget.may_encode('a') && budget.may_encode('b'));
}

#[test]
fn the_largest_clients_that_are_behind_make_way_and_one_that_reads_does_not() {
    let mut budget = holding(&[('r', 60), ('a', 10), ('b', 30), ('c', 20)]);
    budget.resize('w', Holding::Reserved, 0, 40 * MIB);
    assert_eq!(budget.evictions(true), [], "nobody has had time to read");
    read(&mut budget, |client| if client == 'r' { MIB } else { 1_000 });
    assert_eq!(budget.evictions(true), ['b', 'c']);
    assert_eq!(budget.evictions(false), [], "nobody needs the memory");
    budget.resize('w', Holding::Reserved, 40 * MIB, 50 * MIB);
    assert_eq!(budget.evictions(false), ['b', 'c'], "more than one answer exceeds the budget");
    read(&mut budget, |_| MIB);
    assert_eq!(budget.evictions(true), [], "they have caught up");
}

#[test]
fn a_client_has_less_time_while_twice_the_budget_is_held() {
    for (pieces, evicted) in [(150, vec![]), (250, vec!['a'])] {
        let mut budget = holding(&vec![('a', 1); pieces]);
        (0..4).for_each(|_| budget.note_sent('a', 0));
        assert_eq!(budget.evictions(false), evicted);
    }
}

#[test]
fn an_estimate_covers_the_answer_and_is_less_than_three_times_as_large() {
    let large = &*"x".repeat(2_000).leak();
    let all = RangeRequest { key: "a".into(), range_end: "z".into(), ..RangeRequest::default() };
    let (sort_target, sort_order) = (SortTarget::ModRevision, SortOrder::Descend);
    let newest = RangeRequest { sort_target, sort_order, limit: 1, ..all.clone() };
    let write = PutRequest { key: "e".into(), value: large.into(), ..PutRequest::default() };
    let success = vec![RequestOp::Put(write.clone()), RequestOp::Range(all.clone())];
    let nested = RequestOp::Txn(TxnRequest { success, ..TxnRequest::default() });
    for request in [
        Request::Range(all.clone()),
        Request::Range(newest),
        Request::Range(RangeRequest { count_only: true, ..all.clone() }),
        Request::Range(RangeRequest { keys_only: true, limit: 1, ..all }),
        Request::Put(PutRequest { key: "a".into(), prev_kv: true, ..write.clone() }),
        Request::Put(write),
        Request::DeleteRange(DeleteRangeRequest {
            key: "a".into(),
            range_end: "z".into(),
            prev_kv: true,
        }),
        Request::Txn(TxnRequest { success: vec![nested], ..TxnRequest::default() }),
    ] {
        let mut group = Group::led(1);
        group.write(["a", "b", "c", "d"].map(|key| put(key, large)));
        let expected = expected_answer_bytes(&request, group.members[0].store(), u64::MAX);
        assert_eq!(expected_answer_bytes(&request, group.members[0].store(), 7), expected.min(7));
        let token = group.ask(0, request);
        group.settle();
        let bytes = answer_bytes(&group.answer(token).expect("it is answered").body);
        assert!(bytes <= expected && expected <= 3 * bytes, "{expected} for {bytes}");
    }
}

#[test]
fn the_client_with_the_fewest_logins_goes_first_and_the_one_with_the_most_is_refused() {
    let mut queue = LoginQueue::new(5);
    let refused = Vec::from_iter((0..7).filter_map(|login| queue.push('a', 1, login)));
    assert_eq!(refused, [5, 6]);
    assert_eq!(queue.push('a', 2, 20), Some(4));
    assert_eq!(queue.push('b', 3, 30), Some(3));
    queue.drop_abandoned(|login| *login == 1);
    assert_eq!(Vec::from_iter(std::iter::from_fn(|| queue.pop())), [30, 20, 0, 2]);
}

#[test]
fn the_longest_idle_connection_of_the_largest_client_makes_way() {
    let evict = |open: &[(char, Option<u64>)], newcomer| {
        let open = open.iter().map(|&(address, idle_ns)| OpenConnection { address, idle_ns });
        connection_to_evict(&Vec::from_iter(open), newcomer)
    };
    let long = Some(9 * SECOND);
    let open = [('a', Some(1)), ('a', Some(2)), ('a', None), ('b', long)];
    assert_eq!(evict(&open, 'b'), Some(1));
    assert_eq!(evict(&open, 'c'), Some(1));
    assert_eq!(evict(&open, 'a'), None, "its own are in use, and the other client has fewer");
    assert_eq!(evict(&[('a', None), ('a', long)], 'a'), Some(1));
    assert_eq!(evict(&[('a', None), ('a', None)], 'b'), None);
}
