//! The time to open a log: cold, from the disk itself, and warm, from the system's page cache. The
//! folder is the system's temporary one; TMPDIR=/dev/shm has no disk, and both are alike.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::print_stdout,
    reason = "a bench measures time on real files, and says so"
)]

use std::fs::File;
use std::path::Path;
use std::time::{Duration, Instant};

use bytes::Bytes;
use cpu_time::ProcessTime;
use quorate_disk::FsDisk;
use quorate_proto::raftpb::Entry;
use quorate_vfs::{DiskOp, DiskPath};
use quorate_wal::{Wal, WalOptions};

const ENTRIES: u64 = 1_000_000;
const ENTRY_BYTES: usize = 128;
const BATCH: u64 = 16;
const ROUNDS: usize = 5;

fn dir() -> DiskPath {
    DiskPath::new("wal").expect("a valid name")
}

/// Writes a log, and returns its size in bytes. It is synced only at the end, so that this takes
/// seconds.
fn write(disk: &mut FsDisk) -> u64 {
    let options = WalOptions::default();
    let mut wal = Wal::create(disk, &dir(), Bytes::new(), options).expect("an empty disk");
    let data = Bytes::from(vec![7; ENTRY_BYTES]);
    let entry = |index| Entry { term: 1, index, data: Some(data.clone()), ..Entry::default() };
    let (mut bytes, mut syncs) = (0, Vec::new());
    for first in (1..=ENTRIES).step_by(BATCH as usize) {
        wal.append(None, (first..first + BATCH).map(entry));
        let operations = wal.take_ops();
        bytes += operations.iter().map(DiskOp::written_bytes).sum::<u64>();
        for operation in operations {
            if matches!(operation, DiskOp::Sync { .. }) {
                syncs = vec![operation];
            } else {
                operation.execute(disk).expect("there is room");
            }
        }
    }
    DiskOp::execute_all(&syncs, disk).expect("a healthy disk");
    bytes
}

/// Evicts the files from the page cache, which only Linux can be asked to do.
fn forget(folder: &Path) {
    for file in std::fs::read_dir(folder).expect("it is there") {
        let file = File::open(file.expect("it is there").path()).expect("it is there");
        file.sync_all().expect("a healthy disk");
        #[cfg(target_os = "linux")]
        rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed).expect("it is a file");
    }
}

fn main() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut disk = FsDisk::open(folder.path()).expect("nobody else has it");
    let bytes = write(&mut disk);
    for (name, is_cold) in [("cold", true), ("warm", false)] {
        let mut times = Vec::new();
        for _ in 0..ROUNDS {
            if is_cold {
                forget(&folder.path().join("wal"));
            }
            let begun = (Instant::now(), ProcessTime::now());
            let recovered = Wal::open(&mut disk, &dir(), WalOptions::default());
            let recovered = recovered.expect("a valid log");
            times.push((begun.0.elapsed(), begun.1.elapsed()));
            assert_eq!(recovered.entries.len() as u64, ENTRIES);
        }
        let speed = |pick: fn(&(Duration, Duration)) -> Duration| {
            let mut times: Vec<Duration> = times.iter().map(pick).collect();
            times.sort_unstable();
            bytes as f64 / 1e6 / times[times.len() / 2].as_secs_f64()
        };
        println!(
            "{ENTRIES} entries, {} MB, {name}: {:.0} MB/s, {:.0} MB a second of the processor",
            bytes / 1_000_000,
            speed(|times| times.0),
            speed(|times| times.1),
        );
    }
}
