//! Turns a member's files into those that an earlier release would have left.
//!
//! The formats of the log's segments and of the store have not changed, which their tests pin. So it
//! is enough to take away what later releases have added. `.ci/upgrade` runs the real programs.

use prost::Message as _;
use quorate_engine::FileKind;
use quorate_mvcc::Manifest;
use quorate_oracle::disk_layout::{directory, log_is_durable, witness_file};
use quorate_proto::quoratepb::ClusterState;
use quorate_vfs::{Disk, DiskError, DiskOp, MemDisk, ReadDisk};
use quorate_wal::{SnapshotId, snap};

use crate::schedule::Release;

/// Returns whether it has. A disk without a durable log stays as it is, and so does one that fails.
pub(super) fn convert(disk: &mut MemDisk, release: Release) -> bool {
    if !log_is_durable(disk) || disk.len(&witness_file()).is_err() {
        return false;
    }
    let mut converted = disk.clone();
    take_back(&mut converted, release).map(|()| *disk = converted).is_ok()
}

fn take_back(disk: &mut MemDisk, release: Release) -> Result<(), DiskError> {
    remove_past_terms(disk)?;
    if release < Release::V0_7 {
        disk.remove(&witness_file())?;
        disk.sync_dir(directory(FileKind::Log))?;
    }
    Ok(())
}

fn remove_past_terms(disk: &mut MemDisk) -> Result<(), DiskError> {
    let dir = directory(FileKind::Snapshot);
    for id in snap::later_than(disk, dir, SnapshotId::BEGINNING)? {
        let loaded = snap::load_newest(disk, dir, |other| other == id)?;
        let Some(mut snapshot) = loaded.snapshot else { continue };
        let data = snapshot.data.take().unwrap_or_default();
        let mut manifest = Manifest::decode(&data).expect("the member has written it");
        // The records follow the fields of this message, and so are dropped as unknown.
        let state = ClusterState::decode(manifest.beside).expect("the member has written it");
        manifest.beside = state.encode_to_vec().into();
        snapshot.data = Some(manifest.encode());
        DiskOp::execute_all(&snap::write_ops(dir, &snapshot), disk)?;
    }
    Ok(())
}
