//! Automatic compaction, by time and by number of revisions.

use quorate_member::{Retention, Timer};

use super::cluster_harness::{Group, SECOND, put};

/// Lets a member write a key each minute for half an hour. Answers with its revision and its last
/// compaction.
fn after_half_an_hour(mut group: Group) -> (i64, i64) {
    for _ in 0..30 {
        group.write([put("a", "1")]);
        group.now.0 += 60 * SECOND;
        group.fire(0, Timer::Upkeep);
        group.settle();
    }
    let store = group.members[0].store();
    (store.revision().0, store.compact_revision().0)
}

fn led(adjust: fn(&mut quorate_member::Config)) -> Group {
    let mut group = Group::with(1, adjust);
    group.campaign(0);
    group.settle();
    group
}

#[test]
fn auto_compaction_keeps_the_configured_history() {
    let by_time = led(|config| config.retention = Some(Retention::Time(600 * SECOND)));
    let (revision, compacted) = after_half_an_hour(by_time);
    assert!((10..=21).contains(&(revision - compacted)), "{revision} and {compacted}");
    let by_number = led(|config| config.retention = Some(Retention::Revisions(7)));
    let (revision, compacted) = after_half_an_hour(by_number);
    assert!((7..=12).contains(&(revision - compacted)), "{revision} and {compacted}");
    let (_, compacted) = after_half_an_hour(led(|_| {}));
    assert!(compacted <= 0, "{compacted}: nobody has asked for it");
}

#[test]
fn a_compaction_that_raft_drops_is_proposed_again_at_the_next_tick() {
    let mut group = led(|config| {
        config.retention = Some(Retention::Time(600 * SECOND));
        config.raft.max_uncommitted_bytes = 1;
    });
    let compacted_after = |group: &mut Group, seconds: u64| {
        group.now.0 += seconds * SECOND;
        group.fire(0, Timer::Upkeep);
        group.settle();
        group.members[0].store().compact_revision().0
    };
    group.write([put("a", "1")]);
    compacted_after(&mut group, 60);
    group.ask(0, put("a", "2"));
    assert!(compacted_after(&mut group, 600) <= 0, "the uncommitted write leaves no room");
    assert_eq!(compacted_after(&mut group, 1), 2);
}

#[test]
fn the_longest_retention_and_other_such_durations_never_pass() {
    let group = led(|config| {
        config.retention = Some(Retention::Time(u64::MAX));
        config.request_timeout_ns = u64::MAX;
    });
    let (revision, compacted) = after_half_an_hour(group);
    assert!(revision == 31 && compacted <= 0, "{revision} and {compacted}");
}
