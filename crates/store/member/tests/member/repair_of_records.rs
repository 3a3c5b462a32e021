//! What a member asks its peers about damaged records, and what it does with their answers.

use quorate_member::{PeerMessage, Request, StoreMessage, Timer};
use quorate_mvcc::{ChangeId, CompactRequest, Damage, DamagedPart, Revision};
use quorate_raft::{Change, MembershipChange, NodeId};

use super::cluster_harness::{Group, SECOND, get, put};
use super::slow_store::{cold, finish_reads, stored};

const RETRY_NS: u64 = SECOND / 2;
/// The revision of "b".
const SECOND_WRITE: Revision = Revision(3);

fn from_peer(group: &mut Group, message: StoreMessage) {
    group.deliver(PeerMessage::Store { from: NodeId(2), to: NodeId(1), message });
}

fn change_of_b() -> ChangeId {
    ChangeId { key: "b".into(), revision: SECOND_WRITE }
}

/// Lets time pass, and returns the records that the first member then asks the second for.
fn requests_after(group: &mut Group, time: u64) -> Vec<ChangeId> {
    group.messages.clear();
    group.now.0 += time;
    group.fire(0, Timer::Upkeep);
    let wanted = group.messages.iter().filter_map(|message| match message {
        PeerMessage::Store {
            to: NodeId(2), message: StoreMessage::WantRecord { change }, ..
        } => Some(change.clone()),
        _ => None,
    });
    wanted.collect()
}

/// A leader that has found "b" and "c" damaged. They are in different segments, and it remembers
/// only the last block of keys that it has read.
fn two_damaged() -> Group {
    let mut group = stored(|config| {
        cold(config);
        config.store.segment_bytes = 1;
    });
    group.rot(0, &[".data"]);
    for change in [change_of_b(), ChangeId { key: "c".into(), revision: SECOND_WRITE.next() }] {
        from_peer(&mut group, StoreMessage::WantRecord { change });
    }
    assert_eq!(group.members[0].damage().count(), 2);
    group
}

#[test]
fn records_are_requested_32_at_a_time_until_their_copies_come_and_repair_them_at_once() {
    let mut group = stored(cold);
    group.write((0..40).map(|_| put("a", "2")));
    group.members[0].replace_snapshot();
    group.beat(0);
    group.rot(0, &[".data"]);
    group.members[0].set_scrub_interval(Some(0));
    let requests = [0, RETRY_NS - 1, 1].map(|time| requests_after(&mut group, time));
    assert_eq!(requests.each_ref().map(Vec::len), [32, 0, 32]);
    group.settle();
    let is_requested = |damage: &Damage| matches!(&damage.part, DamagedPart::Record { change: Some(it), .. } if requests[0].contains(it));
    assert!(!group.members[0].damage().any(is_requested));
    assert_eq!(group.members[0].health().repaired, 35);
}

#[test]
fn a_peers_request_for_a_damaged_record_starts_its_repair_here() {
    let mut group = stored(cold);
    group.rot(0, &[".data"]);
    from_peer(&mut group, StoreMessage::WantRecord { change: change_of_b() });
    assert_eq!(requests_after(&mut group, 0), [change_of_b()]);
}

#[test]
fn a_peer_is_asked_until_its_removal_is_committed() {
    let mut group = stored(cold);
    group.rot(0, &[".data"]);
    from_peer(&mut group, StoreMessage::WantRecord { change: change_of_b() });
    group.ask(0, Request::ChangeMembers(MembershipChange::single(Change::Remove(NodeId(2)))));
    group.settle_without(&[NodeId(3)]);
    assert!(!group.members[0].view().configuration.contains(NodeId(2)));
    assert_eq!(requests_after(&mut group, 0), [change_of_b()]);
    group.messages.clear();
    group.beat(0);
    assert_eq!(requests_after(&mut group, RETRY_NS), []);
    group.settle();
    assert!(group.members[0].health().repaired > 0, "the third member is asked");
}

#[test]
fn a_copy_is_kept_until_the_reads_that_check_it_are_done() {
    let mut group = two_damaged();
    assert_eq!(requests_after(&mut group, 0).len(), 2);
    group.hold_reads(0);
    group.settle_without(&[NodeId(3)]);
    assert_eq!(group.members[0].health().repaired, 0);
    finish_reads(&mut group, 0, |_| true);
    assert_eq!(group.members[0].health().repaired, 2);
}

#[test]
fn a_copy_that_cannot_be_checked_has_the_keys_file_repaired_first() {
    let mut group = two_damaged();
    requests_after(&mut group, 0);
    group.rot(0, &[".keys"]);
    group.now.0 += RETRY_NS - 1;
    group.settle();
    assert_eq!(group.members[0].health().repaired, 1, "only \"c\"");
    assert!(group.members[0].damage().any(|damage| damage.part == DamagedPart::Keys));
    assert_eq!(requests_after(&mut group, 1), [], "another copy would be of no use yet");
}

#[test]
fn a_read_stops_delaying_a_compaction_that_may_have_taken_its_record_from_the_peers() {
    for revision in [2, 3, 4].map(Revision) {
        let mut group = stored(cold);
        group.rot(0, &[".data"]);
        group.hold_reads(0);
        group.ask(0, get("b"));
        finish_reads(&mut group, 0, |_| true);
        group.write([Request::Compact(CompactRequest { revision })]);
        group.fire(0, Timer::Compaction);
        assert_eq!(group.members[0].store().delayed_compaction(), Some(revision));
        from_peer(&mut group, StoreMessage::Record { change: change_of_b(), record: None });
        group.fire(0, Timer::Compaction);
        let is_delayed = group.members[0].store().delayed_compaction().is_some();
        assert_eq!(is_delayed, revision < SECOND_WRITE, "{revision}");
    }
}
