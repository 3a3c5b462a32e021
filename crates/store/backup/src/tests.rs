//! Round trips of backups, and the rejection of invalid files.

use std::fs::File;
use std::io::{Seek as _, Write as _};
use std::os::unix::fs::FileExt as _;

use bytes::Bytes;
use quorate_auth::AuthStore;
use quorate_mvcc::{Change, GrantNumber, KeyValue, Lease, LeaseId, Revision, Ttl};

use super::*;

fn change(number: i64, value: Bytes) -> Change {
    let kv = KeyValue {
        key: format!("key/{number}").into(),
        value,
        create_revision: Revision(number),
        mod_revision: Revision(number),
        version: 1,
        lease: LeaseId::from_wire(number % 3),
    };
    Change { sub: 0, is_deletion: false, kv }
}

fn metadata() -> Metadata {
    let lease = |id, ttl| {
        let lease = Lease { grant: GrantNumber(0), ttl: Ttl(ttl), remaining: None };
        (LeaseId::from_wire(id).expect("not zero"), lease)
    };
    Metadata {
        compacted: Revision(1),
        leases: vec![lease(-5, 7), lease(1, 60), lease(2, 80)],
        auth: AuthStore::new(),
        applied: (9, 3),
        voters: vec![1, 2],
    }
}

/// Values of all sizes, some of several pages, and enough of them for two levels of branches.
fn changes() -> Vec<Change> {
    let value = |number: i64| {
        let len = if number % 1_000 == 0 { 10_000 } else { number % 100 };
        Bytes::from(vec![number as u8; len as usize])
    };
    (2..30_000).map(|number| change(number, value(number))).collect()
}

fn written(changes: &[Change]) -> File {
    written_with(changes, metadata())
}

fn written_with(changes: &[Change], metadata: Metadata) -> File {
    let file = tempfile::tempfile().expect("a file");
    let mut writer = Writer::begin(file, metadata).expect("it is written");
    changes.iter().for_each(|change| writer.add(change).expect("it is written"));
    writer.finish().expect("it is written")
}

fn read(backup: &Backup) -> Result<Vec<Change>, BackupError> {
    let mut found = Vec::new();
    backup.each_change(|change| {
        found.push(change);
        Ok::<_, BackupError>(())
    })?;
    Ok(found)
}

#[test]
fn a_backup_reads_back_as_written() {
    for changes in [Vec::new(), changes()] {
        let backup = Backup::open(written(&changes)).expect("it is one");
        assert_eq!((backup.compacted(), backup.applied()), (Revision(1), 9));
        let ids: Vec<i64> =
            backup.leases().iter().map(|(grant, _)| LeaseId::to_wire(Some(grant.id))).collect();
        assert_eq!(ids, [1, 2, -5]);
        assert!(read(&backup).expect("it is whole") == changes);
    }
}

#[test]
fn a_wrong_checksum_is_refused_and_a_missing_one_accepted() {
    let mut file = written(&changes());
    let len = file.metadata().expect("its length").len();
    let mut bytes = vec![0; len as usize];
    file.read_exact_at(&mut bytes, 0).expect("it is read");
    let mut checksum = Checksum::default();
    checksum.update(&bytes);
    file.seek(std::io::SeekFrom::End(0)).expect("its end");
    file.write_all(&checksum.finish()).expect("it is written");
    assert!(Backup::open(file.try_clone().expect("a handle")).expect("it is right").has_checksum());
    file.write_all_at(&[bytes[9_000] ^ 1], 9_000).expect("it is written");
    Backup::open_unverified(file.try_clone().expect("a handle")).expect("nothing is verified");
    assert!(matches!(Backup::open(file), Err(BackupError::Checksum)));
    assert!(!Backup::open(written(&[])).expect("it is one").has_checksum());
}

#[test]
fn a_bumped_revision_is_an_empty_record_that_is_no_change() {
    let changes = &changes()[..10];
    let bumped = Metadata { compacted: Revision(1_000), ..metadata() };
    let file = written_with(changes, bumped);
    let bolt = bolt::reader::BoltReader::open(file.try_clone().expect("a handle"));
    let mut last = None;
    let walked = bolt.expect("it is one").each("key", |key, value| {
        last = Some((bucket_records::parse_revision(key), value));
        Ok::<_, BackupError>(())
    });
    walked.expect("it is whole");
    assert_eq!(last, Some((Some((Revision(1_000), 0, false)), Bytes::new())));

    let mut backup = Backup::open(file).expect("it is one");
    assert_eq!(read(&backup).expect("it is whole"), changes);
    backup.bump_revision(5).expect("it is little");
    assert_eq!(backup.compacted(), Revision(1_005));
    for amount in [1 << 61, u64::MAX] {
        assert!(matches!(backup.bump_revision(amount), Err(BackupError::Bump { .. })));
    }
}

#[test]
fn the_digest_changes_with_the_data_and_with_nothing_else() {
    let digest = |changes: &[Change], metadata| {
        let backup = Backup::open(written_with(changes, metadata)).expect("it is one");
        backup.digest().expect("it is whole")
    };
    let changes = &changes()[..10];
    let plain = digest(changes, metadata());
    assert_eq!(
        plain,
        digest(changes, Metadata { applied: (10, 4), voters: vec![7], ..metadata() })
    );
    let other_value = [&changes[..9], &[change(11, "other".into())]].concat();
    let mut image = AuthStore::new().encode();
    image.roles.push(quorate_proto::quoratepb::AuthRole { name: "r".into(), ..Default::default() });
    let auth = AuthStore::decode(image).expect("a role");
    for other in [
        digest(&changes[..9], metadata()),
        digest(&other_value, metadata()),
        digest(changes, Metadata { compacted: Revision(5), ..metadata() }),
        digest(changes, Metadata { leases: Vec::new(), ..metadata() }),
        digest(changes, Metadata { auth, ..metadata() }),
    ] {
        assert_ne!(other, plain);
    }
}

#[test]
fn a_damaged_backup_gives_an_error_and_never_a_panic() {
    let sound = written(&changes()[..3_000]);
    let len = sound.metadata().expect("its length").len();
    let mut bytes = vec![0; len as usize];
    sound.read_exact_at(&mut bytes, 0).expect("it is read");
    for step in 0..400 {
        let mut bytes = bytes.clone();
        // These offsets mostly hit the headers of pages and entries.
        let at = (step * 4096 * 7 + step * 5 % 60) % bytes.len();
        bytes[at] ^= 0xff;
        let mut file = tempfile::tempfile().expect("a file");
        file.write_all(&bytes).expect("it is written");
        if let Ok(backup) = Backup::open(file) {
            let _ = read(&backup);
        }
    }
    for foreign in ["", "no database", &"x".repeat(10_000)] {
        let mut file = tempfile::tempfile().expect("a file");
        file.write_all(foreign.as_bytes()).expect("it is written");
        assert!(Backup::open(file).is_err());
    }
}
