//! The Maintenance service's Snapshot: a backup of the store as of one moment, as a database of etcd's.
//!
//! The member's thread reads the history in steps. The backup is collected in a file without a name
//! in the data directory, since the database's size has to be known before its first byte is sent.
#![expect(clippy::disallowed_types, reason = "a backup is a file")]

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::Duration;

use crate::net::spawn_blocking;
use quorate_backup::{Beside, Checksum, Writer};
use quorate_member::{BackupStart, Error};
use quorate_mvcc::{Error as StoreError, Part};
use quorate_proto::etcdserverpb as pb;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tonic::Status;

use super::{Api, Caller, VERSION};
use crate::driver::handle::Refusal;

const PART_BYTES: u64 = 256 << 10;
/// How often a backup begins again if the store is compacted in the meantime.
const ATTEMPTS: u32 = 10;
/// How long to wait for the repair of a damaged change.
const PAUSE: Duration = Duration::from_millis(20);

/// Writes a backup, if the caller has permission for one. Returns the file and its revision.
pub(super) async fn write(api: &Api, caller: &Caller, dir: &Path) -> Result<(File, i64), Status> {
    let mut attempts = 0;
    loop {
        let start = api.member.begin_backup(caller.token.clone()).await?;
        let revision = start.history.through().0;
        match write_from(api, start, dir).await {
            Err(Failed::Refused(Refusal::Member(Error::Store(StoreError::Compacted))))
                if attempts < ATTEMPTS =>
            {
                attempts += 1;
            }
            Err(Failed::Refused(refusal)) => return Err(refusal.into()),
            Err(Failed::Io(error)) => {
                let what = format!("the backup cannot be written to {}: {error}", dir.display());
                return Err(Status::internal(what));
            }
            Ok(file) => return Ok((file, revision)),
        }
    }
}

enum Failed {
    Refused(Refusal),
    Io(io::Error),
}

impl From<io::Error> for Failed {
    fn from(error: io::Error) -> Failed {
        Failed::Io(error)
    }
}

async fn write_from(api: &Api, start: BackupStart, dir: &Path) -> Result<File, Failed> {
    let BackupStart { mut history, leases, auth, applied, voters } = start;
    let beside = Beside { compacted: history.compacted(), leases, auth, applied, voters };
    let mut writer = Writer::begin(tempfile::tempfile_in(dir)?, beside)?;
    loop {
        let (went_on, part) = api.member.read_history(history).await.map_err(Failed::Refused)?;
        history = went_on;
        let Some(Part { changes, is_last }) = part else {
            sleep(PAUSE).await;
            continue;
        };
        let written = spawn_blocking(move || {
            changes.iter().try_for_each(|change| writer.add(change))?;
            Ok::<_, io::Error>(writer)
        });
        writer = written.await.map_err(io::Error::other)??;
        if is_last {
            break;
        }
    }
    Ok(spawn_blocking(|| writer.finish()).await.map_err(io::Error::other)??)
}

/// Sends a backup part by part, and its checksum at the end, as long as the client listens.
pub(super) async fn send(
    file: File,
    header: pb::ResponseHeader,
    answers: mpsc::Sender<Result<pb::SnapshotResponse, Status>>,
) -> Result<(), Status> {
    let failed = |error: io::Error| Status::internal(error.to_string());
    let len = file.metadata().map_err(failed)?.len();
    let (mut at, mut checksum) = (0, Checksum::default());
    let answer = |remaining_bytes: u64, blob: Vec<u8>| {
        let (blob, version) = (blob.into(), VERSION.to_owned());
        Ok(pb::SnapshotResponse { header: Some(header), remaining_bytes, blob, version })
    };
    while at < len {
        let mut part = vec![0; PART_BYTES.min(len - at) as usize];
        file.read_exact_at(&mut part, at).map_err(failed)?;
        checksum.update(&part);
        at += part.len() as u64;
        if answers.send(answer(len - at, part)).await.is_err() {
            return Ok(());
        }
    }
    let _ = answers.send(answer(0, checksum.finish().to_vec())).await;
    Ok(())
}
