//! A power loss after each single disk operation of log, store and snapshots, and a failure of each
//! single sync.

use bytes::Bytes;
use quorate_mvcc::{CompactRequest, HistoryReader, PutRequest, RangeRequest, Revision};
use quorate_vfs::{DiskFailure, DiskOp, MemDisk};

use super::cluster_harness::{Group, config};
use quorate_member::{Config, Input, Member, Output, Request, RequestToken, Time, Timer};

/// Small files and frequent snapshots, so that a short run has every kind of operation.
fn busy(config: &mut Config) {
    config.snapshot_every = 6;
    config.snapshot_keep = 3;
    config.wal.segment_bytes = 1 << 12;
    config.store.segment_bytes = 700;
    config.store.flush_bytes = 200;
    config.upkeep_bytes = 400;
}

/// The number that is written last.
fn write(number: u64) -> Request {
    let value = Bytes::from([vec![b'.'; 60], number.to_string().into_bytes()].concat());
    Request::Put(PutRequest { key: "key".into(), value, ..PutRequest::default() })
}

fn written(member: &Member, disk: &MemDisk) -> u64 {
    let request = RangeRequest { key: "key".into(), ..RangeRequest::default() };
    let range = member.store().reader(disk).range(&request).expect("nothing is damaged");
    let Some(kv) = range.kvs.first() else { return 0 };
    let number = std::str::from_utf8(&kv.value[60..]).expect("digits");
    number.parse().expect("a number")
}

/// Starts a member from a disk, alone, and lets it do all that it has to.
fn start(disk: &mut MemDisk, life: u64, now: Time) -> Member {
    let mut config = config(0, 1, life);
    busy(&mut config);
    let started = Member::start(config, disk, now);
    let (mut member, _) = started.unwrap_or_else(|error| panic!("it does not start: {error}"));
    settle(&mut member, disk, now);
    member
}

fn settle(member: &mut Member, disk: &mut MemDisk, now: Time) {
    while let Some(output) = member.poll() {
        match output {
            Output::Disk { batch, operations, .. } => {
                DiskOp::execute_all(&operations, disk).expect("the disk is sound");
                member.handle(now, Input::Disk { batch, result: Ok(()) }, disk);
            }
            Output::Reads(batch) => member.handle(now, Input::Reads(batch.execute(disk)), disk),
            Output::Halt(reason) => panic!("it halts: {reason}"),
            _ => {}
        }
    }
}

#[test]
fn a_member_comes_back_with_all_that_was_acknowledged_wherever_the_power_goes() {
    let mut group = Group::with(1, busy);
    group.settle();
    let (mut points, mut acknowledged, mut lost) = (0_u32, 0, 0_u32);
    for number in 1..=90_u64 {
        let asked = group.ask(0, write(number));
        if number % 7 == 0 {
            let revision = Revision(number as i64 - 3);
            group.ask(0, Request::Compact(CompactRequest { revision }));
            group.fire(0, Timer::Upkeep);
        }
        while let Some((batch, operations)) = group.batches[0].pop_front() {
            for operation in &operations {
                operation.execute(&mut group.disks[0]).expect("the disk is sound");
                points += 1;
                // None, all, or every second one of the unsynced writes survive.
                for pattern in [0b00, 0b11, 0b01, 0b10] {
                    let mut disk = group.disks[0].clone();
                    let mut piece = 0;
                    disk.power_loss(|_| {
                        piece += 1;
                        pattern >> (piece % 2) & 1 == 1
                    });
                    let member = start(&mut disk, u64::from(points) + 1, group.now);
                    let found = written(&member, &disk);
                    assert!(
                        (acknowledged..=number).contains(&found),
                        "{found} of {acknowledged} to {number}, after operation {points}"
                    );
                    lost += u32::from(found < number);
                }
            }
            group.input(0, Input::Disk { batch, result: Ok(()) });
            if group.replies.contains_key(&asked) {
                acknowledged = number;
            }
        }
        assert_eq!(acknowledged, number, "it was answered");
    }
    assert!(points > 400, "only {points} operations");
    assert!(lost > 50, "only {lost} times something was lost that nobody had been told of");
    assert!(group.members[0].view().snapshot.index.0 > 80);
}

#[test]
fn a_member_that_starts_after_a_failed_sync_loses_nothing_when_the_power_goes_later() {
    let mut group = Group::with(1, busy);
    group.settle();
    let mut failed = Vec::new();
    for number in 1..=40_u64 {
        group.ask(0, write(number));
        if number % 7 == 0 {
            let revision = Revision(number as i64 - 3);
            group.ask(0, Request::Compact(CompactRequest { revision }));
            group.fire(0, Timer::Upkeep);
        }
        while let Some((batch, operations)) = group.batches[0].pop_front() {
            for operation in &operations {
                if let DiskOp::Sync { file } = operation {
                    let mut disk = group.disks[0].clone();
                    disk.arm(DiskFailure::SyncKeepingCache { spared: 0 });
                    operation.execute(&mut disk).expect_err("it fails");
                    // Few writes keep the failed batch in the log, many bring a snapshot.
                    for writes in [1, 8] {
                        write_on_and_lose_power(disk.clone(), writes, group.now);
                    }
                    failed.push(file.name().to_owned());
                }
                operation.execute(&mut group.disks[0]).expect("the disk is sound");
            }
            group.input(0, Input::Disk { batch, result: Ok(()) });
        }
    }
    for ending in [".wal", ".wal.tmp", ".snap.tmp", ".data", ".keys"] {
        assert!(failed.iter().any(|name| name.ends_with(ending)), "no sync of {ending} failed");
    }
}

/// Restarts on a disk, writes, and expects the same history after a loss of power.
fn write_on_and_lose_power(mut disk: MemDisk, writes: u64, now: Time) {
    let history = |member: &Member, disk: &MemDisk| {
        let mut reader = HistoryReader::begin(member.store());
        reader.next(member.store(), disk, usize::MAX).expect("nothing is damaged").changes
    };
    let mut member = start(&mut disk, 2, now);
    for number in 1_001..=1_000 + writes {
        let (token, request) = (RequestToken(number), write(number));
        member.handle(now, Input::Request { token, credential: None, request }, &disk);
        settle(&mut member, &mut disk, now);
    }
    let before = history(&member, &disk);
    disk.power_loss(|_| false);
    let member = start(&mut disk, 3, now);
    assert_eq!(written(&member, &disk), 1_000 + writes);
    assert_eq!(history(&member, &disk), before);
}
