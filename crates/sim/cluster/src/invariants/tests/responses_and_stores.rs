//! The answers that clients get, and the stores that the answers come from.

use std::sync::Arc;

use quorate_vfs::MemDisk;

use super::*;
use crate::invariants::Invariants;
use crate::invariants::reads::fresh_request_ids::{self, FreshIds};
use crate::invariants::reads::no_stale_reads;
use crate::invariants::store::revision_monotonic::{self, RevisionMonotonic};
use crate::invariants::store::stores_agree::{self, StoresAgree};
use crate::schedule::fixture::three_members;

#[test]
fn read_safety_reports_a_linearizable_read_that_misses_an_acknowledged_write() {
    let shadow = shadow(&[&[1, 1], &[1, 1], &[]]);
    let reads = |is_linearizable_read, applied, acknowledged| {
        let acknowledged = LogIndex(acknowledged);
        let answered = Answer { is_linearizable_read, acknowledged, ..answer(1, 5, applied) };
        no_stale_reads::check(&idle(&shadow, 0).answering([answered]), &shadow)
    };
    assert_eq!(reads(true, 2, 2), Ok(()));
    assert_eq!(reads(false, 1, 2), Ok(()), "a serializable read may be stale");
    let stale = reads(true, 1, 2);
    assert_reports(stale, no_stale_reads::NAME, "from entry 1, though entry 2");
}

#[test]
fn stores_agree_reports_two_stores_after_the_same_entries() {
    let shadow = shadow(&[&[1, 1], &[1, 1], &[1, 1]]);
    let mut invariant = StoresAgree::default();
    let mut applies = |member, applied, digest| {
        let mut made = idle(&shadow, member);
        (made.after.applied, made.store.digest) = (LogIndex(applied), digest);
        invariant.check(&made, &shadow)
    };
    assert_eq!(applies(0, 2, 17), Ok(()));
    assert_eq!(applies(1, 1, 3), Ok(()), "it has not applied all of it");
    assert_eq!(applies(1, 2, 17), Ok(()));
    assert_reports(applies(2, 2, 18), stores_agree::NAME, "n2 has applied 2");
}

#[test]
fn stores_agree_reports_stores_that_hash_differently_at_the_end() {
    let (one, same) = (store(&["v", "x"]), store(&["v", "x"]));
    let (behind, other) = (store(&["v"]), store(&["w"]));
    let disk = MemDisk::new();
    let compare = |stores: [&Store; 2]| {
        let readers = stores.map(|store| store.reader(&disk));
        stores_agree::compare([NodeId(0), NodeId(1)].into_iter().zip(readers))
    };
    assert_eq!(compare([&one, &same]), Ok(()));
    assert_eq!(compare([&one, &behind]), Ok(()), "at another revision");
    assert_reports(compare([&behind, &other]), stores_agree::NAME, "n1 and n0 hash differently");
}

#[test]
fn revision_monotonic_reports_answers_that_go_back_even_over_a_restart() {
    let shadow = shadow(&[&[1], &[1], &[1]]);
    let mut invariant = RevisionMonotonic::new(3);
    let mut answers = |member, term, revision, booted| {
        let made = idle(&shadow, member).answering([answer(term, revision, 1)]);
        invariant.check(&Change { booted, ..made }, &shadow)
    };
    assert_eq!(answers(0, 2, 9, false), Ok(()));
    assert_eq!(answers(0, 2, 9, false), Ok(()), "the same again");
    assert_eq!(answers(1, 1, 4, false), Ok(()), "another member may be behind");
    let revision = answers(0, 2, 8, true);
    assert_reports(revision, revision_monotonic::NAME, "revision 8 and term 2, after revision 9");
    let term = answers(0, 1, 9, true);
    assert_reports(term, revision_monotonic::NAME, "term 1, after revision 9 and term 2");
}

#[test]
fn revision_monotonic_reports_a_store_that_goes_back_within_a_life() {
    let shadow = shadow(&[&[1], &[1], &[1]]);
    let mut invariant = RevisionMonotonic::new(3);
    let mut holds = |revision, compacted, booted| {
        let mut made = idle(&shadow, 0);
        (made.store.revision, made.booted) = (Revision(revision), booted);
        made.store.compacted = Revision(compacted);
        invariant.check(&made, &shadow)
    };
    assert_eq!(holds(7, 4, false), Ok(()));
    assert_eq!(holds(3, 2, true), Ok(()), "a new life begins with what was committed on its disk");
    assert_reports(holds(2, 2, false), revision_monotonic::NAME, "from revision 3 to 2");
    assert_reports(holds(3, 1, false), revision_monotonic::NAME, "store went");
}

#[test]
fn revision_monotonic_reports_an_applied_entry_that_is_not_durable() {
    let mut shadow = shadow(&[&[1, 1], &[1, 1], &[1, 1]]);
    shadow.members[0].durable.pop();
    let applies = |applied| {
        let mut made = idle(&shadow, 0);
        made.after.applied = LogIndex(applied);
        RevisionMonotonic::new(3).check(&made, &shadow)
    };
    assert_eq!(applies(1), Ok(()));
    assert_reports(applies(2), revision_monotonic::NAME, "entry 2, which is not on its disk");
}

#[test]
fn the_shadow_records_the_commits_and_answers_of_a_step() {
    let mut invariants = Invariants::new(Arc::new(three_members()));
    invariants.shadow = shadow(&[&[1, 1], &[1, 1], &[]]);
    let mut made = committing(&invariants.shadow, 0, 2).answering([answer(1, 3, 2)]);
    made.after.term = Term(1);
    assert_eq!(invariants.all.get_mut().check(&made, &invariants.shadow), Ok(()));
    invariants.shadow.record_committed(&made);
    assert_eq!(
        (invariants.shadow.committed.len(), invariants.shadow.acknowledged),
        (2, LogIndex(2))
    );
}

#[test]
fn fresh_ids_reports_a_number_of_an_earlier_life_of_the_same_member() {
    let (shadow, mut ids) = (shadow(&[&[1], &[1]]), FreshIds::default());
    let mut ask = |member, booted, id| {
        let made = idle(&shadow, member).sending(1, 1, Body::Other, Detail::Asks(id));
        ids.check(&Change { booted, ..made }, &shadow)
    };
    for (member, booted, id) in
        [(0, true, 5), (0, false, 6), (1, true, 5), (0, false, 6), (0, true, 4)]
    {
        assert_eq!(ask(member, booted, id), Ok(()));
    }
    assert_reports(ask(0, false, 5), fresh_request_ids::NAME, "with the number 5");
}
