//! Chooses and words the advice to an operator whose member has damaged files.

use quorate_mvcc::{Damage, DamagedPart};
use quorate_wal::WalError;

use super::dry_run::{RecoveryPreview, StartFrom};
use super::error::{RecoveryError, lacks_segment};
use super::known_peers::Peers;

/// The remedy for damage to a member's files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Remedy {
    /// The operator has to replace the member, or restore a backup.
    ReplaceMember,
    /// The operator has to bring a missing file of the log back.
    RestoreFile,
    /// The member gets its whole state from its peers.
    StartOver,
    /// The member gets lost entries from its peers.
    FetchEntries,
    /// The member sets damaged log segments aside, and needs nothing in them.
    SetSegmentsAside,
    /// The member falls back to an older snapshot.
    UseOlderSnapshot,
    /// The member corrects a flipped bit of its log.
    CorrectBit,
    /// The member rebuilds keys files of its store.
    RebuildKeys,
    /// The member repairs records of its store while it runs.
    RepairRecords,
}

impl Remedy {
    /// The advice as text. For [`Peers::Unknown`] it covers both cases.
    #[must_use]
    pub fn advice(self, peers: Peers) -> String {
        match (self.wording(), peers) {
            ((text, None), _) | ((text, _), Peers::Present) | ((_, Some(text)), Peers::Absent) => {
                text.to_owned()
            }
            ((text, Some(alone)), Peers::Unknown) => {
                format!("in a cluster, {text}; alone, {alone}")
            }
        }
    }

    /// The advice for a member with peers, and for one without if that differs.
    fn wording(self) -> (&'static str, Option<&'static str>) {
        match self {
            Remedy::ReplaceMember => (
                "remove this member, empty its data directory and add it anew",
                Some("restore a backup"),
            ),
            Remedy::RestoreFile => (
                "put the file back if it was moved away; otherwise remove this member, empty its \
                 data directory and add it anew",
                Some("put the file back if it was moved away; otherwise restore a backup"),
            ),
            Remedy::StartOver => (
                "start the member: it keeps its vote, and gets everything else from its peers",
                Some("bring any missing files back, or restore a backup"),
            ),
            Remedy::FetchEntries => (
                "start the member: it keeps the entries before the damage, and gets the rest from \
                 its peers",
                Some("restore a backup"),
            ),
            Remedy::SetSegmentsAside => (
                "start the member: it needs none of the damaged records, and sets their segments \
                 aside",
                None,
            ),
            Remedy::UseOlderSnapshot => (
                "start the member: it goes on from an older snapshot, or from its log's beginning",
                None,
            ),
            Remedy::CorrectBit => {
                ("start the member: it corrects the bit, and nothing is lost", None)
            }
            Remedy::RebuildKeys => {
                ("start the member: it writes its keys files anew from the data", None)
            }
            Remedy::RepairRecords => (
                "start the member: it gets damaged records from its peers",
                Some(
                    "start the member: it looks for damaged records in its log and its older \
                     snapshot; if it stops because one is lost, restore a backup",
                ),
            ),
        }
    }
}

impl RecoveryPreview {
    /// The remedy for the worst damage that recovery meets; `None` if it meets none.
    #[must_use]
    pub fn remedy(&self) -> Option<Remedy> {
        let snapshot = match &self.start {
            Ok(StartFrom::Snapshot(snapshot)) => *snapshot,
            Ok(StartFrom::Peers) | Err(RecoveryError::NothingLeft(_)) => {
                return Some(Remedy::StartOver);
            }
            Err(
                RecoveryError::Wal(WalError::MissingSegment { .. })
                | RecoveryError::LogMissing { .. },
            ) => return Some(Remedy::RestoreFile),
            Err(RecoveryError::Alone { damage, .. }) if lacks_segment(damage) => {
                return Some(Remedy::RestoreFile);
            }
            Err(_) => return Some(Remedy::ReplaceMember),
        };
        let log = self.log.as_ref().ok()?;
        if log.preview_open(snapshot).is_ok_and(|opened| opened.loses) {
            Some(Remedy::FetchEntries)
        } else if !self.newest.damaged.is_empty() || !self.damaged_stores.is_empty() {
            Some(Remedy::UseOlderSnapshot)
        } else if !log.damage().is_empty() {
            Some(Remedy::SetSegmentsAside)
        } else {
            (!log.flipped().is_empty()).then_some(Remedy::CorrectBit)
        }
    }

    /// The remedy if the store of the [newest](Self::newest) snapshot has this damage.
    #[must_use]
    pub fn store_remedy(&self, damage: &[Damage]) -> Option<Remedy> {
        let is_used =
            matches!(self.start, Ok(StartFrom::Snapshot(_))) && self.damaged_stores.is_empty();
        if !is_used || damage.is_empty() {
            return self.remedy();
        }
        let only_keys = damage.iter().all(|damage| damage.part == DamagedPart::Keys);
        Some(if only_keys { Remedy::RebuildKeys } else { Remedy::RepairRecords })
    }
}
