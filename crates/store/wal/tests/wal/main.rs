//! The log through its public interface: its format, its recovery, its refusals.

mod bad_sector_in_witness;
mod bit_flips;
mod crash;
mod create_append_reopen;
mod damage;
mod enumeration;
mod failed_sync;
mod format;
mod independent_format_reader;
mod lost_entries;
mod reset_to_empty;
mod salvage;
mod scrub;
mod snapshots;
mod witnessed_end;
mod written_by_etcd;

use std::ops::Range;

use bytes::Bytes;
use quorate_drill_kit::Drill;
use quorate_proto::raftpb::{Entry, HardState};
use quorate_vfs::{Disk, DiskOp, DiskPath, MemDisk, ReadDisk};
use quorate_wal::{Contents, Recovered, UNKNOWN_LAST_INDEX, Wal, WalError, WalOptions};
use quorate_wal_drills::{COMPONENT, DIR, segments, witness};

/// Small segments, so that a test sees many of them.
const SMALL_SEGMENTS: WalOptions = WalOptions { segment_bytes: 2048 };
/// The frame that ends each batch.
const SEAL_BYTES: usize = 80;

/// Random appends, snapshots and releases, with crashes and damage at any point.
#[test]
fn the_log_passes_its_drills() {
    COMPONENT.test(quorate_testing::seed(), quorate_testing::size(300, 20_000));
}

fn dir() -> DiskPath {
    DIR.clone()
}

fn entry(index: u64, term: u64, data: impl Into<Bytes>) -> Entry {
    Entry { term, index, data: Some(data.into()), ..Entry::default() }
}

fn state(term: u64, vote: u64, commit: u64) -> HardState {
    HardState { term, vote, commit }
}

fn created(options: WalOptions) -> (MemDisk, Wal) {
    let mut disk = MemDisk::new();
    let wal = Wal::create(&mut disk, &dir(), Bytes::from_static(b"member"), options)
        .expect("an empty disk");
    (disk, wal)
}

/// Appends one batch and makes it durable.
fn save(disk: &mut MemDisk, wal: &mut Wal, hard_state: Option<HardState>, entries: &[Entry]) {
    wal.append(hard_state, entries);
    DiskOp::execute_all(&wal.take_ops(), disk).expect("a healthy disk");
}

fn open(disk: &mut MemDisk) -> Result<Recovered, WalError> {
    Wal::open(disk, &dir(), SMALL_SEGMENTS)
}

fn read(disk: &MemDisk) -> Contents {
    Wal::read(disk, &dir()).unwrap_or_else(|error| panic!("{error}"))
}

fn indices(recovered: &Recovered) -> Vec<u64> {
    recovered.entries.iter().map(|entry| entry.index).collect()
}

fn content(disk: &MemDisk, file: &DiskPath) -> Vec<u8> {
    let len = disk.len(file).expect("the file is there") as usize;
    disk.read(file, 0, len).expect("the file is there").to_vec()
}

/// Puts durable bytes there, as damage would.
fn overwrite(disk: &mut MemDisk, file: &DiskPath, offset: usize, data: &[u8]) {
    disk.write(file, offset as u64, data).expect("free space");
    disk.sync(file).expect("the file is there");
}

/// The position of the operation that writes a batch's records, with its file and its bytes.
fn write_of_records(operations: &[DiskOp]) -> (usize, &DiskPath, Range<usize>) {
    let found = operations.iter().enumerate().find_map(|(position, operation)| match operation {
        DiskOp::Write { file, offset, data } if file.name().ends_with(".wal") => {
            Some((position, file, *offset as usize..*offset as usize + data.len()))
        }
        _ => None,
    });
    found.expect("the batch has a record")
}

/// Like [`save`], but the process dies once the records are durable. So they are not acknowledged,
/// and a test may turn them into a torn write.
fn save_unacknowledged(
    disk: &mut MemDisk,
    wal: &mut Wal,
    hard_state: Option<HardState>,
    entries: &[Entry],
) {
    wal.append(hard_state, entries);
    let operations = wal.take_ops();
    let (write, ..) = write_of_records(&operations);
    DiskOp::execute_all(&operations[..write + 2], disk).expect("a healthy disk");
}

/// Leaves a log as releases up to 0.6.0 wrote it.
fn remove_witness(disk: &mut MemDisk) {
    disk.remove(&witness()).and_then(|()| disk.sync_dir(&dir())).expect("the log has a witness");
}
