//! Storage tests, of a log with one flaw or another.

use std::fs;

use quorate_testing::require;

use crate::package::Package;

mod samples {
    use std::collections::{BTreeMap, BTreeSet};
    use std::fs::{self, File, OpenOptions};
    use std::io::Write as _;
    use std::path::{Path, PathBuf};
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::sync::{Arc, Mutex};

    use quorate_harness::models::Change;
    use quorate_harness::proptest::prelude::*;
    use quorate_harness::{
        Call, Engine, LogEngine, MapEngine, Model, Result, Storage, StorageFault, sometimes,
    };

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
        syncs: bool,
    }

    /// It breaks the lock only if its holder is dead, or has given it back.
    fn take_lock(lock: &Path) -> Result {
        static HOLDS_IT: AtomicBool = AtomicBool::new(false);
        let holder = fs::read_to_string(lock).ok().and_then(|it| it.parse::<u32>().ok());
        let is_alive = holder.is_some_and(|it| Path::new(&format!("/proc/{it}")).exists());
        if !HOLDS_IT.swap(true, Ordering::Relaxed) && is_alive {
            return Err("another process has the log".into());
        }
        Ok(fs::write(lock, std::process::id().to_string())?)
    }

    fn wait_for_ever() -> ! {
        loop {
            std::thread::park();
        }
    }

    impl<const BUFFERS: bool> Log<BUFFERS> {
        fn open(folder: &Path) -> Result<Self> {
            let path = folder.join("log");
            if has("pid") {
                take_lock(&folder.join("pid"))?;
            }
            if has("header") && path.exists() && fs::metadata(&path)?.len() == 0 {
                return Err("the header is missing".into());
            }
            let mut file = OpenOptions::new().create(true).append(true).open(&path)?;
            File::open(folder)?.sync_all()?;
            let bytes = if has("reads_nothing") {
                fs::read(&path).unwrap_or_default()
            } else {
                fs::read(&path)?
            };
            if has("deadlock") && !bytes.is_empty() {
                wait_for_ever();
            }
            if has("waits_for_rest") && bytes.len() % 2 == 1 {
                wait_for_ever();
            }
            assert!(!has("fragile") || bytes.len() % 2 == 0, "half a record");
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
            let syncs = !has("no_sync") && (bytes.is_empty() || !has("syncs_when_new"));
            Ok(Log { file, entries, is_broken: false, syncs })
        }
    }

    impl<const BUFFERS: bool> Engine<Entries> for Log<BUFFERS> {
        fn apply(&mut self, operation: &Operation) -> Result<usize> {
            if std::mem::replace(&mut self.is_broken, !has("goes_on")) {
                if has("hang") {
                    wait_for_ever();
                } else if has("polls") {
                    loop {
                        std::thread::sleep(std::time::Duration::from_secs(1));
                    }
                } else if has("abort") {
                    std::process::abort();
                }
                assert_eq!([u8::from(has("assertion")); 8192], [0; 8192]);
                assert!(!has("panic"), "the log is poisoned");
                return Err("an earlier operation has failed".into());
            }
            if has("noise") {
                std::io::stderr().write_all("a line of tracing\n".repeat(2_000).as_bytes())?;
            }
            if let Operation::Append(entry) = *operation {
                self.file.write_all(&[entry])?;
                self.file.write_all(&[!entry])?;
                self.entries.push(entry);
            }
            if Self::is_durable(operation) && self.syncs {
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

    #[test]
    #[ignore = "a sample"]
    fn failing_disk() {
        short(Log::<false>::open).faults([StorageFault::IoError]).run();
    }

    #[test]
    #[ignore = "a sample"]
    fn known_flaw() {
        let name = fs::read_to_string("known").expect("the test has written it");
        let faults = [StorageFault::PowerLoss, StorageFault::IoError];
        short(Log::<false>::open).faults(faults).known_failure(&name).run();
    }

    /// Each record is a file, which gets its name when it is whole.
    struct Files(PathBuf);

    impl LogEngine for Files {
        fn append(&mut self, record: Vec<u8>) -> Result {
            let next = (0..).map(|number| self.0.join(format!("{number}"))).find(|it| !it.exists());
            let mut file = File::create(self.0.join("new"))?;
            file.write_all(&record)?;
            if record.len() < 100 || !has("large") {
                file.sync_all()?;
            }
            fs::rename(self.0.join("new"), next.expect("the numbers have no end"))?;
            Ok(File::open(&self.0)?.sync_all()?)
        }

        fn read(&mut self) -> Result<Vec<Vec<u8>>> {
            let files = (0..).map(|number| self.0.join(format!("{number}")));
            Ok(files.take_while(|it| it.exists()).map(fs::read).collect::<Result<_, _>>()?)
        }
    }

    /// It keeps each batch as a record.
    impl MapEngine for Files {
        fn commit(&mut self, mut changes: Vec<Change>) -> Result {
            let last = changes.split_off(if has("splits") { 1 } else { changes.len() });
            let batches = [changes, last].into_iter().filter(|it| !it.is_empty());
            batches.map(|it| serde_json::to_vec(&it)).try_for_each(|record| self.append(record?))
        }

        fn scan(&mut self) -> Result<Vec<(Vec<u8>, Vec<u8>)>> {
            let mut map = BTreeMap::new();
            for record in self.read()? {
                map.extend(serde_json::from_slice::<Vec<Change>>(&record)?);
            }
            Ok(map.into_iter().filter_map(|(key, value)| Some((key, value?))).collect())
        }
    }

    #[derive(Clone, Debug, Default, PartialEq)]
    struct Members(BTreeSet<u8>);

    impl Model for Members {
        type Operation = u8;
        type Answer = ();

        fn operations() -> impl Strategy<Value = u8> {
            1..=u8::MAX
        }

        fn apply(&mut self, member: &u8) {
            self.0.insert(*member);
        }

        fn commute(_: &u8, _: &u8) -> bool {
            true
        }
    }

    /// A group commit: one sync covers all members that were written before it. It has the length of
    /// the file that is synced.
    #[derive(Clone)]
    struct Group(PathBuf, Arc<Mutex<u64>>);

    impl Engine<Members> for Group {
        fn apply(&mut self, member: &u8) -> Result {
            let mut file = OpenOptions::new().append(true).open(&self.0)?;
            file.write_all(&[*member])?;
            let own = file.metadata()?.len();
            let mut synced = self.1.lock()?;
            if *synced < own {
                let written = file.metadata()?.len();
                file.sync_data()?;
                *synced = if has("counts_late") { file.metadata()?.len() } else { written };
            }
            Ok(())
        }

        fn call(&mut self, &member: &u8) -> Option<Call> {
            let mut own = self.clone();
            Some(Box::new(move || own.apply(&member)))
        }

        fn contents(&mut self) -> Result<Members> {
            Ok(Members(fs::read(&self.0)?.into_iter().filter(|it| *it != 0).collect()))
        }
    }

    #[test]
    #[ignore = "a sample"]
    fn group_commit() {
        let storage = Storage::new(|folder| {
            OpenOptions::new().create(true).append(true).open(folder.join("log"))?;
            File::open(folder)?.sync_all()?;
            Ok(Group(folder.join("log"), Arc::default()))
        });
        // About one in seven such short cases shows the flaw, and the test ends with the first.
        let cases = if has("counts_late") { 40 } else { 2 };
        storage.faults([StorageFault::PowerLoss]).cases(cases).operations(6..=6).run();
    }

    #[test]
    #[ignore = "a sample"]
    fn ready_log() {
        let storage = Storage::log(|folder| Ok(Files(folder.into())));
        storage.cases(1).operations(3..=3).faults([StorageFault::PowerLoss]).run();
    }

    #[test]
    #[ignore = "a sample"]
    fn ready_map() {
        let storage = Storage::map(|folder| Ok(Files(folder.into())));
        storage.cases(1).operations(2..=2).faults([StorageFault::Kill]).run();
    }

    #[test]
    #[ignore = "a sample"]
    fn ready_map_without_batches() {
        let storage = Storage::map_without_batches(|folder| Ok(Files(folder.into())));
        storage.cases(1).operations(2..=2).faults([StorageFault::Kill]).run();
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
        "        operation 1 begins\n",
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
        "ignore   Storage::known_failure(\"no-file-sync:engine",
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
        ("waits_for_rest", "It waits in:\n    harness::storage::samples::wait_for_ever"),
        ("fragile", "before that panic: the engine has acknowledged"),
    ] {
        let mut package = require!(Package::new());
        package.rebuild_with(flaw);
        package.test("synced_log").assert_fails_with(&[reason]);
    }
}

#[test]
fn the_failure_by_one_fault_does_not_hide_that_by_another() {
    let mut package = require!(Package::new());
    package.rebuild_with("syncs_when_new");
    package.rebuild_with("reads_nothing");
    let parts = ["fails in other ways too", "a power loss", "an I/O error"];
    package.test("synced_log").assert_fails_with(&parts);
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

#[test]
fn an_engine_that_was_opened_again_meets_faults_too() {
    let mut package = require!(Package::new());
    package.rebuild_with("syncs_when_new");
    package.test("synced_log").assert_fails_with(&["a power loss", ", and opened again\n   2. "]);
}

#[test]
fn after_an_error_an_engine_may_panic_but_not_hang_crash_or_fail_an_assertion() {
    for (flaw, parts) in [
        ("hang", &["then it hangs", "It waits in:", "known_failure(\"hang:wait_for_ever\")"][..]),
        ("abort", &["dies of signal 6", "known_failure(\"signal\")"]),
        ("assertion", &["assertion `left == right` failed", "known_failure(\"assertion\")"]),
        ("reads_nothing", &["read 2 bytes", "fails with EIO"]),
        ("panic", &[]),
        ("noise", &[]),
    ] {
        let mut package = require!(Package::new());
        package.rebuild_with(flaw);
        match parts {
            [] => package.test("failing_disk").assert_passes_with(&["no failure in 1 case"]),
            parts => package.test("failing_disk").assert_fails_with(parts),
        }
    }
}

#[test]
fn a_known_failure_hides_no_other_and_is_not_missed_in_the_report_of_that() {
    for (flaw, known, other) in [
        ("polls", "hang:wait_for_ever", Some("known_failure(\"hang:Log::apply\")")),
        ("polls", "hang:Log::apply", None),
        ("polls", "hang", None),
        ("no_sync", "no-file-sync:engine", None),
        // This was its name in 0.7.
        ("no_sync", "no-file-sync:sample", None),
    ] {
        let mut package = require!(Package::new());
        package.rebuild_with(flaw);
        fs::write(package.path().join("known"), known).unwrap();
        let printed = package.test("known_flaw");
        match other {
            Some(other) => printed.assert_fails_with(&[other]),
            None => printed.assert_passes_with(&[]),
        }
        assert!(!printed.text.contains("never seen"), "{}", printed.text);
    }
}

#[test]
fn a_deadlock_without_a_fault_ends_the_test() {
    let mut package = require!(Package::new());
    package.rebuild_with("deadlock");
    package.test("synced_log").assert_fails_with(&[
        "the engine hangs",
        "samples::wait_for_ever",
        "   1. ",
    ]);
}

#[test]
fn the_ready_made_models_pass_a_sound_engine_and_know_what_finds_bugs() {
    for (sample, flaw) in [("ready_log", "large"), ("ready_map", "splits")] {
        let mut package = require!(Package::new());
        package.test(sample).assert_passes_with(&["no failure in 1 case"]);
        package.rebuild_with(flaw);
        package.test(sample).assert_fails_with(&["it holds a wrong state"]);
    }
}

#[test]
fn a_map_without_batches_need_not_commit_several_changes_at_once() {
    let mut package = require!(Package::new());
    package.rebuild_with("splits");
    package.test("ready_map_without_batches").assert_passes_with(&["no failure in 1 case"]);
}

#[test]
fn a_kill_within_a_case_ends_the_process() {
    let mut package = require!(Package::new());
    package.rebuild_with("pid");
    package.rebuild_with("spared");
    package.test("synced_log").assert_passes_with(&["no failure in 1 case"]);
}

#[test]
fn several_callers_find_a_group_commit_that_counts_too_many_batches() {
    let mut package = require!(Package::new());
    package.test("group_commit").assert_passes_with(&["no failure in 2 cases"]);
    package.rebuild_with("counts_late");
    package.test("group_commit").assert_fails_with(&["begin at once", "it holds a wrong state"]);
}
