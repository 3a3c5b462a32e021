//! A running member repairs rot in its log and its snapshot files, so that it can restart even
//! without peers.

use quorate_vfs::{DiskPath, ReadDisk};

use super::cluster_harness::{Group, get, put, value};
use super::snapshots::{led, write};
use quorate_member::Timer;

/// Flips one durable bit in each file of a member's directory.
fn rot(group: &mut Group, index: usize, directory: &str) {
    let disk = &mut group.disks[index];
    let files = disk.list(&DiskPath::new(directory).expect("a valid name")).expect("it is there");
    assert!(!files.is_empty());
    for file in files {
        let bits = disk.durable_end(&file) * 8;
        assert!(disk.flip_bit(&file, bits / 2));
    }
}

fn idle(group: &mut Group) {
    for _ in 0..20 {
        for index in 0..group.members.len() {
            group.fire(index, Timer::Upkeep);
            group.settle();
        }
        group.beat(0);
    }
}

#[test]
fn a_single_member_drops_rotten_parts_of_its_log() {
    let mut group = led(1);
    group.write([put("b", "2")]);
    write(&mut group, 40);
    rot(&mut group, 0, "member/wal");
    idle(&mut group);
    let health = group.members[0].health();
    assert_eq!((health.logs_damaged, health.logs_renewed), (1, 1));
    assert!(group.members[0].log_damage().is_some());
    let last = group.members[0].view().log.last_index();
    idle(&mut group);
    assert_eq!(group.members[0].view().log.last_index(), last, "it is over");
    let recovery = group.power_loss(0);
    assert_eq!((recovery.log_damage, recovery.damaged_snapshots), (vec![], vec![]));
    group.settle();
    let read = group.ask(0, get("b"));
    group.settle();
    assert_eq!(value(group.answer(read)).as_deref(), Some(&b"2"[..]));
}

#[test]
fn a_single_member_rewrites_rotten_snapshot_files() {
    let mut group = led(1);
    write(&mut group, 40);
    let snapshot = group.members[0].view().snapshot.index;
    rot(&mut group, 0, "member/snap");
    idle(&mut group);
    assert_eq!(group.members[0].health().snapshots_rewritten, 2);
    let recovery = group.power_loss(0);
    assert_eq!((recovery.snapshot, recovery.damaged_snapshots), (Some(snapshot), vec![]));
}

#[test]
fn a_follower_drops_rotten_parts_of_its_log_without_new_writes() {
    let mut group = led(3);
    write(&mut group, 40);
    rot(&mut group, 2, "member/wal");
    idle(&mut group);
    assert_eq!(group.members[2].health().logs_renewed, 1);
    let recovery = group.power_loss(2);
    assert_eq!(recovery.log_damage, vec![]);
    assert!(!group.members[2].view().abstains, "it has all that it has promised");
}
