//! Reports what recovery would decide, for tools that look at a stopped member's files.

use prost::Message;
use quorate_mvcc::OpenError;
use quorate_proto::etcdserverpb::Metadata;
use quorate_raft::{LogIndex, NodeId};
use quorate_vfs::{Disk, DiskPath};
use quorate_wal::snap::{self, Loaded};
use quorate_wal::{Contents, SnapshotId, WalError};

use super::error::{NothingLeft, RecoveryError};
use super::known_peers::Peers;
use super::plan::{self, MAX_SNAPSHOT_ID, Plan};
use crate::config::Config;
use crate::layout::Layout;

/// The decisions of [`Member::start`](crate::Member::start) about a disk, made by the same code.
///
/// A preview ends before the log is replayed, so it misses invalid entries and a lost record. It
/// takes the member's id from the log, and knows the founders only from the log's first entry.
#[derive(Debug)]
#[non_exhaustive]
pub struct RecoveryPreview {
    /// The log as recovery reads it.
    pub log: Result<Contents, WalError>,
    /// Whether the member has peers.
    pub peers: Peers,
    /// The snapshot that recovery tries first, and the damaged newer ones. Without a readable log
    /// it is the newest intact snapshot.
    pub newest: Loaded,
    /// The index and the error of each snapshot that is passed over because of its store. Empty if
    /// the member does not start.
    pub damaged_stores: Vec<(LogIndex, OpenError)>,
    /// Where the member starts from, or why it does not start.
    pub start: Result<StartFrom, RecoveryError>,
}

/// The source of the state with which a member starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartFrom {
    /// This snapshot and the log after it, or the whole log for [`SnapshotId::BEGINNING`].
    Snapshot(SnapshotId),
    /// The member keeps only its term and vote, and gets everything else from its peers.
    Peers,
}

impl RecoveryPreview {
    /// Previews a start from `disk`, which it only reads. Opening a store repairs its files, so
    /// stores are opened on `scratch`: a throwaway copy or overlay of `disk`.
    ///
    /// No member starts from etcd's files. For those the preview covers only log and snapshots.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn of(
        disk: &dyn Disk,
        scratch: &mut dyn Disk,
        layout: &Layout,
    ) -> Result<RecoveryPreview, RecoveryError> {
        Self::with(disk, layout, |config, contents, newest| {
            if plan::is_written_by_etcd(contents) {
                let newest = newest.snapshot.as_ref().map(|file| &file.metadata);
                let id = newest.map(|newest| SnapshotId { term: newest.term, index: newest.index });
                return without_store(config, disk, contents, id, layout);
            }
            plan::plan(config, scratch, contents, layout).map(summarize)
        })
    }

    /// Previews a start from a log that was copied without snapshots and store. It assumes that the
    /// newest snapshot in the log is usable.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn of_log(disk: &dyn Disk, wal: &DiskPath) -> Result<RecoveryPreview, RecoveryError> {
        let layout = Layout { wal: wal.clone(), ..Layout::at(wal.clone()) };
        Self::with(disk, &layout, |config, contents, _| {
            let newest = contents.snapshots().last();
            let id = newest.map(|newest| SnapshotId { term: newest.term, index: newest.index });
            without_store(config, disk, contents, id, &layout)
        })
    }

    fn with(
        disk: &dyn Disk,
        layout: &Layout,
        decide: impl FnOnce(&Config, &Contents, &Loaded) -> Result<Decision, RecoveryError>,
    ) -> Result<RecoveryPreview, RecoveryError> {
        let contents = match plan::read_log(disk, layout) {
            Ok(contents) => contents,
            Err(error) => return Self::without_log(disk, layout, error),
        };
        let metadata = Metadata::decode(contents.metadata().clone());
        let Metadata { node_id, cluster_id } = metadata.clone().unwrap_or_default();
        let config = Config::new(NodeId(node_id), cluster_id, None, 0);
        let contents = plan::correct_if_alone(&config, disk, contents, layout)?;
        let peers = match plan::is_written_by_etcd(&contents) {
            // Recovery does not read etcd's type of membership change.
            true => Peers::Unknown,
            false => Peers::of(&config, disk, &contents, layout)?,
        };
        let newest = plan::newest_snapshot_file(disk, &contents, layout, MAX_SNAPSHOT_ID)?;
        let metadata = metadata.map_err(RecoveryError::Metadata);
        let (start, damaged_stores) =
            match metadata.and_then(|_| decide(&config, &contents, &newest)) {
                Ok((start, damaged_stores)) => (Ok(start), damaged_stores),
                Err(error) => (Err(error), Vec::new()),
            };
        RecoveryPreview { log: Ok(contents), peers, newest, damaged_stores, start }
            .unless_disk_failed()
    }

    fn without_log(
        disk: &dyn Disk,
        layout: &Layout,
        error: WalError,
    ) -> Result<RecoveryPreview, RecoveryError> {
        let start = match error {
            WalError::NoLog { .. } => plan::check_is_new(disk, layout),
            _ => Err(error.clone().into()),
        };
        let preview = RecoveryPreview {
            log: Err(error),
            peers: Peers::Unknown,
            newest: snap::load_newest(disk, &layout.snapshots, |_| true)?,
            damaged_stores: Vec::new(),
            start: start.map(|()| StartFrom::Snapshot(SnapshotId::BEGINNING)),
        };
        preview.unless_disk_failed()
    }

    /// An I/O error is no verdict on the files.
    fn unless_disk_failed(self) -> Result<RecoveryPreview, RecoveryError> {
        match self.start {
            Err(
                error @ (RecoveryError::Wal(WalError::Disk(_))
                | RecoveryError::Store { error: OpenError::Disk(_), .. }),
            ) => Err(error),
            _ => Ok(self),
        }
    }
}

/// Where the member starts from, and the stores that it passes over.
type Decision = (StartFrom, Vec<(LogIndex, OpenError)>);

fn summarize(plan: Plan) -> Decision {
    match plan {
        Plan::Resume(start) => (StartFrom::Snapshot(start.snapshot()), start.damaged_stores),
        Plan::StartOver { why, .. } => (StartFrom::Peers, why.stores),
    }
}

/// Decides as if the store of `snapshot` could be opened.
fn without_store(
    config: &Config,
    disk: &dyn Disk,
    contents: &Contents,
    snapshot: Option<SnapshotId>,
    layout: &Layout,
) -> Result<Decision, RecoveryError> {
    let snapshot = snapshot.unwrap_or(SnapshotId::BEGINNING);
    if !contents.continues(snapshot) {
        let why = NothingLeft::default();
        return plan::plan_start_over(config, disk, contents, why, layout).map(summarize);
    }
    plan::check_lost_entries(config, disk, contents, snapshot, layout)?;
    Ok((StartFrom::Snapshot(snapshot), Vec::new()))
}
