//! Automatic compaction, by time and by number of revisions.

use quorate_member::{Retention, Timer};

use super::in_memory_group::{Group, SECOND, put};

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
