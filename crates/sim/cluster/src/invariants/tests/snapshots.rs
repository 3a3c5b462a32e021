//! Snapshots that stand for a part of the log, and leases.

use quorate_raft::{Log, Options, Raft, Restored};
use quorate_vfs::MemDisk;

use super::*;
use crate::invariants::raft::snapshot_consistent::{self, SnapshotConsistent};
use crate::invariants::reads::lease_exclusion::{self, LeaseExclusion};

fn snapshot(index: u64, term: u64, nodes: &[u32]) -> Snapshot {
    Snapshot { index: LogIndex(index), term: Term(term), configuration: voters(nodes) }
}

#[test]
fn snapshot_consistent_reports_a_snapshot_that_differs_from_the_committed_log() {
    let mut shadow = shadow(&[&[1, 1, 2], &[1], &[1]]);
    shadow.committed = log(&[1, 1, 2]);
    let takes = |snapshot: Snapshot| {
        SnapshotConsistent.check(&Change { snapshot: &snapshot, ..idle(&shadow, 0) }, &shadow)
    };
    let name = snapshot_consistent::NAME;
    assert_eq!(takes(snapshot(3, 2, &[0, 1, 2])), Ok(()));
    assert_reports(takes(snapshot(3, 1, &[0, 1, 2])), name, "has term 1 and the group n0 n1 n2");
    assert_reports(takes(snapshot(2, 1, &[0, 1])), name, "has term 1 and n0 n1 n2 there");
    assert_reports(takes(snapshot(4, 2, &[0, 1, 2])), name, "but only 3 are committed");
}

#[test]
fn snapshot_consistent_reports_a_log_that_begins_after_an_uncommitted_entry() {
    let committed = log(&[1, 1, 2]);
    let begins = |index, term| {
        let raft = Raft::new(Restored {
            id: raft_id(0),
            snapshot: snapshot(index, term, &[0, 1, 2]),
            hard_state: HardState::default(),
            log: Log::after(LogIndex(index), Term(term)),
            changes: Vec::new(),
            doubtful: LogIndex::ZERO,
            options: Options::default(),
        });
        let raft = raft.expect("it is a state that a member can have");
        crate::invariants::shadow_logs::update_checks::replaced_entries(
            &committed,
            NodeId(0),
            &raft.view(),
        )
        .map(<[Slot]>::len)
    };
    let name = snapshot_consistent::NAME;
    assert_eq!((begins(2, 1), begins(3, 2)), (Ok(2), Ok(3)));
    assert_reports(begins(3, 1).map(drop), name, "of term 1, but of term 2 is what was committed");
    assert_reports(begins(4, 2).map(drop), name, "but only 3 are committed");
}

#[test]
fn snapshot_consistent_reports_a_restored_store_that_differs_from_others() {
    let (ahead, same, other) = (store(&["v", "x"]), store(&["v"]), store(&["w"]));
    let disk = MemDisk::new();
    let restores = |restored: &Store| {
        let others = [(NodeId(0), ahead.reader(&disk))];
        snapshot_consistent::check_store(2, restored.reader(&disk), others)
    };
    assert_eq!(restores(&same), Ok(()), "as far as it goes");
    assert_eq!(restores(&ahead), Ok(()));
    let name = snapshot_consistent::NAME;
    assert_reports(restores(&other), name, "n2 has restored a snapshot, and up to revision 2");
}

#[test]
fn a_step_restores_a_store_if_the_log_does_not_explain_its_applied_index() {
    let shadow = shadow(&[&[1, 1, 1], &[1], &[1]]);
    let mut made = idle(&shadow, 0);
    (made.before.applied, made.after.applied) = (LogIndex(1), LogIndex(3));
    assert!(!made.restored(), "it applied the entries themselves");
    made.after.base = LogIndex(1);
    assert!(!made.restored(), "it has forgotten what it had applied");
    made.after.base = LogIndex(2);
    assert!(made.restored());
    made.after.applied = LogIndex(1);
    assert!(!made.restored(), "it waits for its disk");
    made.after.fetched = 1;
    assert!(made.restored(), "it is another member's");
    made.before.fetched = 1;
    (made.before.applied, made.after.applied, made.booted) = (LogIndex(3), LogIndex(3), true);
    assert!(made.restored(), "it started from it");
}

#[test]
fn lease_exclusion_reports_a_leader_while_the_lease_of_another_is_valid() {
    let shadow = shadow(&[&[2], &[2], &[2]]);
    let wins = |term, lease: Option<(usize, u64)>| {
        let made = leading(&shadow, 1, term);
        let lease_of = |member| lease.filter(|held| held.0 == member).map(|held| Term(held.1));
        LeaseExclusion::default().check(&made, 3, lease_of)
    };
    assert_eq!(wins(3, None), Ok(()));
    let name = lease_exclusion::NAME;
    assert_reports(wins(3, Some((0, 2))), name, "n0 holds a lease of term 2 by its clock");
    assert_eq!(wins(3, Some((1, 3))), Ok(()), "its own");
    assert_eq!(wins(3, Some((0, 4))), Ok(()), "it wins too late, and will learn of it");
}

#[test]
fn lease_exclusion_reports_a_lease_that_begins_after_another_leads() {
    let shadow = shadow(&[&[2], &[2], &[2]]);
    let mut invariant = LeaseExclusion::default();
    let won = leading(&shadow, 1, 3);
    assert_eq!(invariant.check(&won, 3, |_| None), Ok(()));
    let mut deposed = leading(&shadow, 0, 2);
    deposed.before.role = Role::Leader;
    assert_eq!(invariant.check(&deposed, 3, |_| None), Ok(()), "it does not know yet");
    let renewed = invariant.check(&deposed, 3, |_| Some(Term(2)));
    assert_reports(renewed, lease_exclusion::NAME, "though n1 leads in term 3");
}
