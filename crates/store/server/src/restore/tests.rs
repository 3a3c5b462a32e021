//! Restores into all kinds of directories, and from directories that etcd wrote (`testdata`).

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, symlink};

use quorate_member::{Config, Time};
use quorate_raft::NodeId;
use tempfile::TempDir;

use super::*;
use crate::server::prepare;
use crate::{InitialCluster, StartError, Url};

const SEGMENT: &str = "member/wal/0000000000000000-0000000000000000.wal";

/// All files below a directory, by their path in it.
fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut all = BTreeMap::new();
    for entry in fs::read_dir(dir).expect("it is there") {
        let path = entry.expect("it can be listed").path();
        let name = PathBuf::from(path.file_name().expect("it has a name"));
        if path.is_dir() {
            all.extend(files(&path).into_iter().map(|(below, bytes)| (name.join(below), bytes)));
        } else {
            all.insert(name, fs::read(path).expect("it can be read"));
        }
    }
    all
}

fn testdata(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata/etcd-3.7").join(name)
}

fn copy(from: &Path, to: &Path) {
    for (name, bytes) in files(from) {
        let file = to.join(name);
        fs::create_dir_all(file.parent().expect("it is in a directory")).expect("there is space");
        fs::write(file, bytes).expect("there is space");
    }
}

fn copy_of(name: &str) -> TempDir {
    let folder = TempDir::new().expect("a folder");
    copy(&testdata(name), folder.path());
    folder
}

fn options(dir: impl Into<PathBuf>) -> Options {
    let url: Url = "http://127.0.0.1:0".parse().expect("a URL");
    let cluster = InitialCluster::alone("default", std::slice::from_ref(&url));
    Options::founding("default", dir, url.clone(), url, cluster)
}

/// A store at revision 3.
fn backup() -> Backup {
    backup_of_etcd(&testdata("stopped")).expect("etcd was stopped in good order")
}

fn start(dir: &Path) -> Result<Member, RecoveryError> {
    let mut disk = FsDisk::open(dir).expect("nobody uses it");
    let (cluster_id, id) = Member::owner_of(&disk).expect("it has a log");
    let config = Config::new(id, cluster_id, Some(vec![id]), 0);
    Member::start(config, &mut disk, Time(0)).map(|(member, _)| member)
}

/// The revision at which a server would start.
fn revision(dir: &Path) -> i64 {
    prepare(&options(dir), None).expect("it is ready for a start");
    start(dir).expect("it starts").store().revision().0
}

#[test]
fn a_trailing_slash_a_link_and_a_mount_point_are_filled_in_place() {
    let folder = TempDir::new().expect("a folder");
    let path = |name: &str| folder.path().join(name);
    for dir in ["empty", "target", "mounted/lost+found"] {
        fs::create_dir_all(path(dir)).expect("there is space");
    }
    symlink(path("target"), path("link")).expect("there is space");
    for name in ["new/", "new-too/below/.", "empty/", "link", "mounted"] {
        let inode = || fs::symlink_metadata(path(name)).ok().map(|found| found.ino());
        let before = inode();
        restore(&options(path(name)), &backup()).unwrap_or_else(|error| panic!("{name}: {error}"));
        assert!(before.is_none() || inode() == before, "{name} was replaced");
        assert!(!path(name).join(UNFINISHED).exists(), "{name}");
        assert_eq!(revision(&path(name)), 3, "{name}");
        let again = restore(&options(path(name)), &backup());
        assert!(matches!(again, Err(RestoreError::Exists(_))), "{name}: {again:?}");
    }
    // The volume behind such a link is probably not mounted.
    symlink(path("missing"), path("dangling")).expect("there is space");
    let refused = restore(&options(path("dangling")), &backup()).expect_err("it leads nowhere");
    assert!(refused.to_string().ends_with("dangling: not a directory"), "{refused}");
}

#[test]
fn no_member_starts_from_an_interrupted_restore_and_the_next_one_completes_it() {
    let whole = TempDir::new().expect("a folder");
    restore(&options(whole.path()), &backup()).expect("it is empty");
    // The process died before it wrote a file, or just before the rename.
    for has_files in [false, true] {
        let folder = TempDir::new().expect("a folder");
        let unfinished = folder.path().join(UNFINISHED);
        fs::create_dir(&unfinished).expect("there is space");
        if has_files {
            copy(whole.path(), &unfinished);
        }
        let is_refused = || {
            let refused = prepare(&options(folder.path()), None);
            matches!(refused, Err(StartError::Restore { error: RestoreError::Unfinished, .. }))
        };
        assert!(is_refused());
        restore(&options(folder.path()), &damaged_backup()).expect_err("it is damaged");
        assert!(is_refused(), "a failed attempt does not lift the refusal");
        restore(&options(folder.path()), &backup()).expect("nothing is in the way");
        assert_eq!(revision(folder.path()), 3);
    }
}

/// A backup that opens, and whose second change cannot follow its first.
fn damaged_backup() -> Backup {
    let beside = quorate_backup::Metadata {
        compacted: Revision::NEVER_COMPACTED,
        leases: Vec::new(),
        auth: quorate_auth::AuthStore::new(),
        applied: (1, 1),
        voters: vec![1],
    };
    let file = tempfile::tempfile().expect("a file");
    let mut writer = quorate_backup::Writer::begin(file, beside).expect("there is space");
    let twice = |change| Ok::<_, BackupError>(writer.add(&change).and(writer.add(&change))?);
    backup().each_change(twice).expect("there is space");
    Backup::open(writer.finish().expect("there is space")).expect("its pages are whole")
}

#[test]
fn a_restore_that_fails_leaves_the_directory_as_it_was() {
    let folder = TempDir::new().expect("a folder");
    for dir in [folder.path().to_owned(), folder.path().join("new")] {
        let failed = restore(&options(dir), &damaged_backup());
        assert!(matches!(failed, Err(RestoreError::Backup(_))), "{failed:?}");
        assert_eq!(fs::read_dir(folder.path()).expect("it is still there").count(), 0);
    }
}

#[test]
fn a_restored_member_whose_snapshot_is_damaged_does_not_start_with_an_empty_store() {
    let folder = TempDir::new().expect("a folder");
    restore(&options(folder.path()), &backup()).expect("it is empty");
    let snapshots = folder.path().join("member/snap");
    for name in files(&snapshots).keys() {
        fs::write(snapshots.join(name), "damaged").expect("there is space");
    }
    let refused = start(folder.path()).expect_err("nothing has its data");
    assert!(matches!(refused, RecoveryError::NothingLeft(_)), "{refused}");
}

#[test]
fn an_etcd_whose_log_has_or_may_hide_a_write_that_its_database_lacks_gives_no_backup() {
    let refused = backup_of_etcd(&testdata("killed")).expect_err("the put is only in the log");
    let MigrateError::Unapplied { applied, last } = refused else { panic!("{refused}") };
    assert_eq!(last, applied + 1);

    let damaged = copy_of("killed");
    let log = File::options().write(true).open(damaged.path().join(SEGMENT)).expect("it is there");
    log.write_all_at(b"damage", 600).expect("there is space");
    let missing = copy_of("killed");
    fs::remove_dir_all(missing.path().join("member/wal")).expect("it is there");
    for folder in [damaged, missing] {
        let refused = backup_of_etcd(folder.path()).expect_err("the put cannot be seen");
        assert!(matches!(refused, MigrateError::Log(_)), "{refused}");
    }

    let running = copy_of("stopped");
    let database = File::open(running.path().join(etcd_dir::DATABASE)).expect("it is there");
    rustix::fs::flock(&database, rustix::fs::FlockOperation::LockExclusive).expect("it is free");
    assert!(matches!(backup_of_etcd(running.path()), Err(MigrateError::Running)));
}

#[test]
fn what_etcdutl_has_restored_is_converted_with_its_ids_and_keeps_etcds_files() {
    let folder = copy_of("restored");
    let dir = folder.path();
    for _ in 0..2 {
        assert_eq!(revision(dir), 1_003);
    }
    let member = start(dir).expect("it starts");
    assert_eq!(member.store().compact_revision(), Revision(1_003));
    let owner = Member::owner_of(&FsDisk::open(dir).expect("nobody uses it"));
    assert_eq!(owner, Some((0xcdf8_1819_4e3a_8c32, NodeId(0x8e9e_05c5_2164_694d))));

    // A second restore by etcdutl does not overwrite the files of the first.
    fs::remove_dir_all(dir.join(MEMBER_DIR)).expect("it is there");
    copy(&testdata("restored"), dir);
    assert_eq!(revision(dir), 1_003);
    for kept in ["member.etcd", "member.etcd.2"] {
        assert!(files(&dir.join(kept)) == files(&testdata("restored/member")), "{kept}");
    }
}

#[test]
fn converted_founders_know_each_other_whatever_their_options_say() {
    let [one, two] = ["restored-one", "restored-two"].map(|name| {
        let folder = copy_of(name);
        assert_eq!(revision(folder.path()), 3);
        let disk = FsDisk::open(folder.path()).expect("nobody uses it");
        let (cluster_id, id) = Member::owner_of(&disk).expect("it has a log");
        (
            id.0,
            cluster_id,
            initial_cluster_file::read(&disk, cluster_id).expect("it names the founders"),
        )
    });
    assert_eq!((one.0, two.0), (0x7539_2d68_d7f7_b804, 0x2114_64ca_5e73_e2c8));
    assert_eq!((one.1, &one.2), (two.1, &two.2));
    let urls = one.2.iter().map(|founder| format!("{}={}", founder.name, founder.peer_urls[0]));
    let expected = ["two", "three", "one"].map(|name| format!("{name}=http://{name}.example:2380"));
    assert_eq!(urls.collect::<Vec<_>>(), expected);
}

#[test]
fn a_conversion_that_is_interrupted_at_any_rename_is_completed_by_the_next_start() {
    let converted = copy_of("restored");
    prepare(&options(converted.path()), None).expect("it is converted");
    let (ours, etcds) = (converted.path().join(MEMBER_DIR), testdata("restored/member"));
    for (ours_at, etcds_at) in [
        (".unfinished/member", "member"),
        ("member.converted", "member"),
        ("member.converted", "member.etcd"),
    ] {
        let folder = TempDir::new().expect("a folder");
        let dir = folder.path();
        copy(&ours, &dir.join(ours_at));
        copy(&etcds, &dir.join(etcds_at));
        assert_eq!(revision(dir), 1_003, "{ours_at}, {etcds_at}");
        assert!(files(&dir.join("member.etcd")) == files(&etcds));
        assert_eq!(fs::read_dir(dir).expect("it is there").count(), 2, "nothing else is left");
    }
}

#[test]
fn a_directory_in_which_etcd_has_run_is_refused_and_stays_as_it_is() {
    let without_log = copy_of("restored");
    fs::remove_dir_all(without_log.path().join("member/wal")).expect("it is there");
    for folder in [copy_of("stopped"), copy_of("killed"), without_log] {
        let before = files(folder.path());
        let refused = prepare(&options(folder.path()), None).expect_err("it is etcd's");
        assert!(refused.remedy().expect("it has one").contains(": quorate "), "{refused}");
        assert!(files(folder.path()) == before);
    }
}

#[test]
fn a_database_beside_our_own_files_changes_nothing() {
    let folder = TempDir::new().expect("a folder");
    restore(&options(folder.path()), &backup()).expect("it is empty");
    let database = etcd_dir::DATABASE;
    fs::copy(testdata("restored").join(database), folder.path().join(database)).expect("a copy");
    assert_eq!(revision(folder.path()), 3);
}

#[test]
fn a_wal_dir_that_is_left_over_neither_hides_writes_nor_prevents_a_conversion() {
    let other_log = testdata("restored/member/wal");
    let killed = copy_of("killed");
    let migrate = || backup_of_etcd_with_log(killed.path(), Some(&other_log));
    assert!(matches!(migrate(), Err(MigrateError::Unapplied { .. })));
    fs::remove_dir_all(killed.path().join("member/wal")).expect("it is there");
    assert!(matches!(migrate(), Err(MigrateError::Log(_))));
    prepare(&options(killed.path()), Some(&other_log)).expect_err("the log is not its own");

    let restored = copy_of("restored");
    prepare(&options(restored.path()), Some(Path::new("gone"))).expect("it has its log");
    let restored = copy_of("restored");
    let from_before = testdata("killed/member/wal");
    prepare(&options(restored.path()), Some(&from_before)).expect("etcdutl wrote the later log");
}

/// The database of one directory, with the log of another.
fn mixed(database: &str, log: &str) -> TempDir {
    let folder = copy_of(database);
    fs::copy(testdata(log).join(SEGMENT), folder.path().join(SEGMENT)).expect("there is space");
    folder
}

#[test]
fn an_old_copy_of_the_log_neither_hides_a_write_nor_hides_the_current_log() {
    // `restored` has the shortest log, and `killed` continues that of `stopped`.
    for (database, inside, named, expected) in [
        ("killed", "stopped", None, "too short"),
        ("stopped", "restored", None, "too short"),
        ("killed", "stopped", Some("restored"), "too short"),
        ("killed", "stopped", Some("killed"), "unapplied"),
        ("stopped", "stopped", Some("killed"), "unapplied"),
        ("stopped", "killed", Some("stopped"), "unapplied"),
        ("stopped", "restored", Some("stopped"), "whole"),
        ("stopped", "stopped", Some("restored"), "whole"),
        ("stopped", "stopped", Some("stopped"), "whole"),
    ] {
        let folder = mixed(database, inside);
        let wal_dir = named.map(|name| testdata(name).join("member/wal"));
        let found = match backup_of_etcd_with_log(folder.path(), wal_dir.as_deref()) {
            Ok(_) => "whole",
            Err(MigrateError::Unapplied { .. }) => "unapplied",
            Err(MigrateError::Log(why)) if why.contains("old log") => "too short",
            Err(other) => panic!("{other}"),
        };
        assert_eq!(found, expected, "database {database}, logs {inside} and {named:?}");
    }
}

#[test]
fn a_damaged_log_in_the_wal_dir_is_not_passed_over_for_a_whole_copy() {
    let damaged = copy_of("killed");
    let log = File::options().write(true).open(damaged.path().join(SEGMENT)).expect("it is there");
    log.write_all_at(b"damage", 600).expect("there is space");
    let wal_dir = damaged.path().join("member/wal");
    let refused = backup_of_etcd_with_log(&testdata("stopped"), Some(&wal_dir));
    assert!(matches!(refused, Err(MigrateError::Log(_))));
}

#[test]
fn an_old_log_of_etcdutl_does_not_make_a_directory_in_which_etcd_has_run_look_restored() {
    let folder = mixed("stopped", "restored");
    let before = files(folder.path());
    for wal_dir in [None, Some(testdata("stopped/member/wal"))] {
        prepare(&options(folder.path()), wal_dir.as_deref()).expect_err("etcd has run in it");
        assert!(files(folder.path()) == before);
    }
}
