//! The Maintenance service's Snapshot: streams a point-in-time backup in etcd's database format.
//!
//! The member's thread reads the history twice, in steps: first to compute the database's size,
//! which precedes its content, and then at the client's pace. So a backup needs no disk space.
//!
//! The file has etcd's storage version 3.6.0. A compaction waits five minutes for a backup, which
//! then fails. A hash starts over in that case.

use std::io::{self, Seek, Write};
use std::time::Duration;

use bytes::Bytes;
use quorate_backup::{Layout, Metadata, Stream, Writer};
use quorate_member::BackupStart;
use quorate_member::budgets::Holding;
use quorate_mvcc::{HistoryPart, HistoryReader};
use quorate_proto::etcdserverpb as pb;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tonic::Status;

use super::{Api, STREAM_QUEUE_CAPACITY};
use crate::ETCD_VERSION;
use crate::member_channel::CallAccount;
use crate::net::spawn_blocking;

const PART_BYTES: usize = 256 << 10;
/// The pause before the backup checks again whether a damaged record is repaired.
const REPAIR_POLL_INTERVAL: Duration = Duration::from_millis(20);

type ResponseSender = mpsc::Sender<Result<pb::SnapshotResponse, Status>>;

/// Sends a backup part by part, and its checksum at the end.
pub(super) async fn send(
    api: Api,
    start: BackupStart,
    header: pb::ResponseHeader,
    answers: ResponseSender,
    call: Option<CallAccount>,
) -> Result<(), Status> {
    let BackupStart { history, leases, auth, applied, voters } = start;
    let beside = Metadata { compacted: history.compacted(), leases, auth, applied, voters };

    let mut pass = Pass::begin(Layout::default(), history.clone(), beside.clone())?;
    while !pass.is_done {
        (pass, ()) = pass.step(&api, |_| ()).await?;
    }
    let layout = blocking(|| pass.writer.finish()).await?;

    let mut client = SnapshotSender { answers, call, header, remaining_bytes: layout.size() };
    let mut pass = Pass::begin(Stream::new(layout), history, beside)?;
    let mut unsent = Vec::new();
    while !pass.is_done {
        let bytes;
        (pass, bytes) = pass.step(&api, Stream::take_bytes).await?;
        match unsent.is_empty() {
            true => unsent = bytes,
            false => unsent.extend(bytes),
        }
        // As in etcd, a small store arrives in one part.
        if unsent.len() >= PART_BYTES {
            client.send(std::mem::take(&mut unsent).into()).await;
        }
    }
    let (rest, checksum) = blocking(|| pass.writer.finish()?.finish()).await?;
    unsent.extend(rest);
    client.send(unsent.into()).await;
    client.send(checksum.to_vec().into()).await;
    Ok(())
}

/// One pass over the history.
struct Pass<W> {
    history: HistoryReader,
    writer: Writer<W>,
    is_done: bool,
}

impl<W: Write + Seek + Send + 'static> Pass<W> {
    fn begin(file: W, history: HistoryReader, beside: Metadata) -> Result<Pass<W>, Status> {
        Ok(Pass { history, writer: Writer::begin(file, beside).map_err(failed)?, is_done: false })
    }

    /// Writes the next changes, and then calls `take` on the file.
    async fn step<T: Send + 'static>(
        self,
        api: &Api,
        take: fn(&mut W) -> T,
    ) -> Result<(Pass<W>, T), Status> {
        let Pass { history, mut writer, .. } = self;
        let (history, part) = api.member.read_history(history).await?;
        if part.is_none() {
            sleep(REPAIR_POLL_INTERVAL).await;
        }
        let HistoryPart { changes, is_last } = part.unwrap_or_default();
        blocking(move || {
            changes.iter().try_for_each(|change| writer.add(change))?;
            let taken = take(writer.file_mut());
            Ok((Pass { history, writer, is_done: is_last }, taken))
        })
        .await
    }
}

struct SnapshotSender {
    answers: ResponseSender,
    call: Option<CallAccount>,
    header: pb::ResponseHeader,
    /// As in etcd, the checksum does not count.
    remaining_bytes: u64,
}

impl SnapshotSender {
    async fn send(&mut self, mut bytes: Bytes) {
        // This waits only behind a full queue.
        let unread = (bytes.len() + STREAM_QUEUE_CAPACITY * PART_BYTES) as u64;
        let _charge = self.call.as_ref().map(|call| call.charge(Holding::Unread, unread));
        while !bytes.is_empty() {
            let blob = bytes.split_to(PART_BYTES.min(bytes.len()));
            self.remaining_bytes = self.remaining_bytes.saturating_sub(blob.len() as u64);
            let (header, remaining_bytes) = (Some(self.header), self.remaining_bytes);
            let part = pb::SnapshotResponse {
                header,
                remaining_bytes,
                blob,
                version: ETCD_VERSION.to_owned(),
            };
            // If the client has left, `Api::stream` drops the whole backup.
            let _ = self.answers.send(Ok(part)).await;
        }
    }
}

/// Keeps encoding and hashing off the threads that serve connections.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, Status> {
    spawn_blocking(work).await.map_err(failed)?.map_err(failed)
}

fn failed(error: impl std::fmt::Display) -> Status {
    Status::internal(format!("the backup has failed: {error}"))
}
