//! The states in which a loss of power can leave a disk, as plain data.
//!
//! `Kernel::loss_states` lists those of a moment, and `Kernel::choose_loss` makes the next loss of
//! power leave one of them. A disk numbers all its changes in their order: those of metadata, and
//! each write to a page.

use std::path::{Path, PathBuf};

use quorate_world::trace::{DiskAction, DiskOperation};
use serde::{Deserialize, Serialize};

/// Which of the changes that nobody has synced survive. Repro files hold it.
///
/// At another moment, or in another program, its numbers mean other changes. It then still gives a
/// state that the file system allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LossState {
    pub(crate) metadata: KeptMetadata,
    pub(crate) data: KeptData,
}

/// Metadata are names, lengths, modes and times.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum KeptMetadata {
    All,
    Before(u64),
    /// A journal loses all later changes too.
    AllBut(u64),
}

/// A file or a page is named by the number of any write to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum KeptData {
    Nothing,
    /// Without a journal, files have their new lengths all the same.
    Lengths,
    All,
    AllButFile(u64),
    OnlyFile(u64),
    AllButPage(u64),
    OnlyWrite(u64),
    Before(u64),
    /// Also the first half of the sectors that this write has changed.
    TornAt(u64),
}

impl LossState {
    /// Only what was synced survives.
    pub const ALL_LOST: LossState =
        LossState { metadata: KeptMetadata::Before(0), data: KeptData::Nothing };
    /// The journal was committed, and no data was written that could wait.
    pub const DATA_LOST: LossState =
        LossState { metadata: KeptMetadata::All, data: KeptData::Nothing };
    /// The files are as after a kill.
    pub const ALL_KEPT: LossState = LossState { metadata: KeptMetadata::All, data: KeptData::All };
}

/// The distinct states of one moment, with the simplest and most harmful first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LossStates {
    pub states: Vec<PossibleLoss>,
    /// Whether a bound has ended the list.
    pub is_cut: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PossibleLoss {
    pub state: LossState,
    /// Of the names, modes and bytes that are left. It can be compared with those of other moments.
    pub digest: u64,
    pub summary: LossSummary,
}

/// What a state keeps and loses. Its size does not depend on the number of files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LossSummary {
    /// The last unsynced change of a name or a length that survives.
    pub last_kept: Option<DiskOperation>,
    /// The first that does not, and how many do not.
    pub first_lost: Option<DiskOperation>,
    pub lost_changes: usize,
    /// A file that has its old mode again.
    pub lost_mode: Option<PathBuf>,
    /// Of the files that lack data, the one that was written last, and how many there are.
    pub incomplete_file: Option<PathBuf>,
    pub incomplete_files: usize,
    /// Whether some unsynced data of that file survives.
    pub is_partly_written: bool,
}

impl LossSummary {
    /// Whether the files have the names and bytes that a kill would leave.
    pub fn loses_nothing(&self) -> bool {
        self.lost_changes == 0 && self.incomplete_files == 0 && self.lost_mode.is_none()
    }

    /// Such as "the rename of f.tmp to f was kept, but the data of f was lost". Paths within
    /// `folder` are relative to it.
    pub fn describe(&self, folder: &Path) -> String {
        let mut lost = Vec::new();
        if let Some(change) = &self.first_lost {
            let others = and_others(self.lost_changes, "later change");
            lost.push(format!("{}{others}", describe_change(change, folder)));
        } else if let Some(file) = &self.lost_mode {
            lost.push(format!("the new mode of {}", relative(file, folder)));
        }
        if let Some(file) = &self.incomplete_file {
            let part = if self.is_partly_written { "part of " } else { "" };
            let others = and_others(self.incomplete_files, "other file");
            lost.push(format!("{part}the data of {}{others}", relative(file, folder)));
        }
        let verb = if self.lost_changes > 1 { "were" } else { "was" };
        let lost = match &lost[..] {
            [] => return "all that was written had reached the disk".to_owned(),
            [only] => format!("{only} {verb} lost"),
            [changes, data, ..] => format!("{changes} {verb} lost, and so was {data}"),
        };
        match &self.last_kept {
            Some(change) => format!("{} was kept, but {lost}", describe_change(change, folder)),
            None => lost,
        }
    }
}

fn and_others(total: usize, noun: &str) -> String {
    match total {
        0 | 1 => String::new(),
        2 => format!(" and 1 {noun}"),
        _ => format!(" and {} {noun}s", total - 1),
    }
}

fn describe_change(change: &DiskOperation, folder: &Path) -> String {
    let path = relative(change.path.as_ref(), folder);
    match (change.action, &change.to) {
        (_, Some(to)) => format!("the rename of {path} to {}", relative(to.as_ref(), folder)),
        (DiskAction::Create, _) => format!("the creation of {path}"),
        (DiskAction::Remove, _) => format!("the removal of {path}"),
        _ if change.bytes == Some(0) => format!("the truncation of {path}"),
        _ => format!("the new length of {path}"),
    }
}

fn relative(path: &Path, folder: &Path) -> String {
    let within = path.strip_prefix(folder).ok().filter(|it| !it.as_os_str().is_empty());
    within.unwrap_or(path).display().to_string()
}
