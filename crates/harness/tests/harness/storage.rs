//! Storage tests, of a log with one flaw or another.

use std::fs;

use quorate_testing::require;

use crate::package::Package;

mod samples {
    use std::fs::{self, File, OpenOptions};
    use std::io::Write as _;
    use std::path::Path;

    use quorate_harness::proptest::prelude::*;
    use quorate_harness::{Engine, Model, Result, Storage, StorageFault, sometimes};

    use crate::package::has;

    #[derive(Clone, Debug, Default, PartialEq)]
    struct Entries(Vec<u8>);

    #[derive(Clone, Debug)]
    enum Operation {
        Append(u8),
        Flush,
    }

    impl Model for Entries {
        type Operation = Operation;
        /// The number of entries.
        type Answer = usize;

        fn operations() -> impl Strategy<Value = Operation> {
            let entries = if has("strategy") { 5..=9_u8 } else { 1..=4_u8 };
            prop_oneof![3 => entries.prop_map(Operation::Append), 1 => Just(Operation::Flush)]
        }

        fn apply(&mut self, operation: &Operation) -> usize {
            if let Operation::Append(entry) = operation {
                self.0.push(*entry);
            }
            self.0.len()
        }
    }

    /// A record is an entry and its complement, each written by itself. With `BUFFERS`, only a flush
    /// promises anything.
    struct Log<const BUFFERS: bool> {
        file: File,
        entries: Vec<u8>,
        is_broken: bool,
    }

    impl<const BUFFERS: bool> Log<BUFFERS> {
        fn open(folder: &Path) -> Result<Self> {
            let path = folder.join("log");
            if has("header") && path.exists() && fs::metadata(&path)?.len() == 0 {
                return Err("the header is missing".into());
            }
            let mut file = OpenOptions::new().create(true).append(true).open(&path)?;
            File::open(folder)?.sync_all()?;
            let bytes = fs::read(&path)?;
            let records = bytes.chunks_exact(2).take_while(|record| record[0] == !record[1]);
            let mut entries = Vec::from_iter(records.map(|record| record[0]));
            sometimes!(bytes.len() > 2 * entries.len(), "a record is torn");
            if !has("keeps_tail") {
                file.set_len(2 * entries.len() as u64)?;
            }
            if has("header") && entries.is_empty() {
                file.write_all(&[0, !0])?;
            }
            entries.retain(|entry| *entry != 0);
            Ok(Log { file, entries, is_broken: false })
        }
    }

    impl<const BUFFERS: bool> Engine<Entries> for Log<BUFFERS> {
        fn apply(&mut self, operation: &Operation) -> Result<usize> {
            if std::mem::replace(&mut self.is_broken, !has("goes_on")) {
                return Err("an earlier operation has failed".into());
            }
            if let Operation::Append(entry) = *operation {
                self.file.write_all(&[entry])?;
                self.file.write_all(&[!entry])?;
                self.entries.push(entry);
            }
            if Self::is_durable(operation) && !has("no_sync") {
                self.file.sync_data()?;
            }
            self.is_broken = false;
            Ok(self.entries.len().min(if has("miscounts") { 1 } else { usize::MAX }))
        }

        fn contents(&mut self) -> Result<Entries> {
            Ok(Entries(self.entries.clone()))
        }

        fn is_durable(operation: &Operation) -> bool {
            !BUFFERS || matches!(operation, Operation::Flush)
        }
    }

    fn short<'a, E: Engine<Entries>>(
        open: impl Fn(&Path) -> Result<E> + 'a,
    ) -> Storage<'a, Entries, E> {
        Storage::new(open).cases(1).operations(3..=3)
    }

    #[test]
    #[ignore = "a sample"]
    fn synced_log() {
        let storage = short(Log::<false>::open);
        match has("spared") {
            true => storage.spare_creation().faults([StorageFault::Kill]).run(),
            false => storage.run(),
        }
    }

    #[test]
    #[ignore = "a sample"]
    fn buffered_log() {
        short(Log::<true>::open).faults([StorageFault::PowerLoss]).interrupt_recovery().run();
    }

    #[test]
    #[ignore = "a sample"]
    fn misplaced_log() {
        short(|_| Log::<false>::open(Path::new("."))).run();
    }

    /// It has no state, and so nothing to lose.
    #[derive(Clone, Debug, Default, PartialEq)]
    struct Nothing;

    impl Model for Nothing {
        type Operation = ();
        type Answer = ();

        fn operations() -> impl Strategy<Value = ()> {
            Just(())
        }

        fn apply(&mut self, (): &()) {}
    }

    impl Engine<Nothing> for File {
        fn apply(&mut self, (): &()) -> Result {
            Ok(self.write_all(b"data")?)
        }

        fn contents(&mut self) -> Result<Nothing> {
            Ok(Nothing)
        }
    }

    #[test]
    #[ignore = "a sample"]
    fn blind_check() {
        let storage = Storage::new(|folder| Ok(File::create(folder.join("file"))?));
        storage.cases(1).operations(1..=1).faults([StorageFault::Kill]).run();
    }
}

#[test]
fn a_lost_operation_is_shrunk_and_replayed_and_saved_until_it_is_fixed() {
    let mut package = require!(Package::new());
    package.rebuild_with("no_sync");
    let found = package.test("synced_log");
    found.assert_fails_with(&[
        "a power loss",
        "acknowledged operation 1",
        "   1. Append(1)\n\nsaved",
    ]);
    package.shell(&found.replay_command()).assert_fails_with(&["outcome  the same"]);

    package.rebuild_with("comment");
    package.test("synced_log").assert_fails_with(&["this is the saved failure"]);
    fs::remove_file(package.path().join("no_sync")).unwrap();
    package.test("synced_log").assert_passes_with(&[".txt passes now", "no failure in 1 case"]);
    package.rebuild_with("strategy");
    package.rebuild_with("spared");
    package.test("synced_log").assert_passes_with(&["strategy gives other operations by now"]);
}

#[test]
fn a_report_names_the_methods_of_the_test_and_no_flags() {
    let mut package = require!(Package::new());
    package.rebuild_with("no_sync");
    let found = package.test("synced_log");
    found.assert_fails_with(&[
        "ignore   Storage::known_failure(\"no-file-sync:sample",
        "at each point (Storage::disk_states)",
    ]);
    let has_flag = found.text.split("--").skip(1).any(|rest| rest.starts_with(char::is_alphabetic));
    assert!(!has_flag, "{}", found.text);
}

#[test]
fn each_kind_of_flaw_fails_with_its_reason() {
    for (flaw, reason) in [
        ("miscounts", "even without a fault"),
        ("keeps_tail", "the engine has recovered, and then got"),
        ("goes_on", "with an error for 1"),
    ] {
        let mut package = require!(Package::new());
        package.rebuild_with(flaw);
        package.test("synced_log").assert_fails_with(&[reason]);
    }
}

#[test]
fn a_fault_during_the_creation_counts_unless_that_is_spared() {
    let mut package = require!(Package::new());
    package.rebuild_with("header");
    package.test("synced_log").assert_fails_with(&["`spare_creation`", "the header is missing"]);
    package.rebuild_with("spared");
    package.test("synced_log").assert_passes_with(&[]);
}

#[test]
fn an_engine_may_lose_what_it_has_not_flushed() {
    require!(Package::new()).test("buffered_log").assert_passes_with(&["no failure in 1 case"]);
}

#[test]
fn a_test_whose_check_cannot_fail_does_not_pass() {
    let blind = require!(Package::new()).test("blind_check");
    blind.assert_fails_with(&["none of 4 cases has shown anything"]);
}

#[test]
fn a_saved_case_that_shows_nothing_does_not_count_as_fixed() {
    let package = require!(Package::new());
    let folder = package.path().join("quorate-regressions/sample/storage-samples-blind_check");
    fs::create_dir_all(&folder).unwrap();
    fs::write(folder.join("old.txt"), "1\n   1. ()\n").unwrap();
    package.test("blind_check").assert_has(&["old.txt leaves no data that a fault could take"]);
}

#[test]
fn an_engine_that_ignores_its_folder_is_told_so_each_time() {
    let package = require!(Package::new());
    for _ in 0..2 {
        package.test("misplaced_log").assert_fails_with(&["that `open` gets is still empty"]);
    }
    assert_eq!(package.saved_failures(), 0);
}
