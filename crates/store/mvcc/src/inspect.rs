//! Surveys the files of a store without changing them, for people and for tools that decide what to
//! do about a damaged disk.
//!
//! Reads everything that a manifest names, including values. Never repairs anything.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_vfs::{Disk, DiskError, DiskPath};

use crate::index::Index;
use crate::key_range::KeyRange;
use crate::manifest::Manifest;
use crate::options::StoreOptions;
use crate::repair::check_record;
use crate::revision_log::damage::{Damage, Defect};
use crate::revision_log::keys_file::{KeysEntry, KeysReader};
use crate::revision_log::segment::{Segment, SegmentId, SegmentInfo, SegmentUse};
use crate::revision_log::{Location, RevisionLog, Storage, scan_entries};

/// The result of a survey.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Survey {
    /// The segments that the manifest names, oldest first.
    pub segments: Vec<SegmentUse>,
    /// How many keys exist at the store's revision; `None` if too much is damaged to say.
    pub keys: Option<u64>,
    /// The damaged records and keys files.
    pub damage: Vec<Damage>,
    /// Segments whose content is unknown, because both files are damaged.
    pub lost: Vec<SegmentId>,
    /// The first record that is intact but violates an invariant of the store.
    pub incoherent: Option<(SegmentId, &'static str)>,
    /// Files in the directory that the manifest does not name: written after it, or left over.
    pub others: Vec<DiskPath>,
}

impl Survey {
    /// Whether the survey found no problem.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.damage.is_empty() && self.lost.is_empty() && self.incoherent.is_none()
    }
}

/// Reads all of the store that a manifest names.
///
/// # Errors
/// If the directory cannot be listed. Unreadable files are reported as damage.
pub fn survey(disk: &dyn Disk, dir: &DiskPath, manifest: &Manifest) -> Result<Survey, DiskError> {
    let storage = Storage { dir: dir.clone(), options: StoreOptions::default() };
    let mut log = RevisionLog::new(Some(storage), SegmentId(u64::MAX - 1));
    let (mut index, mut survey) = (Index::default(), Survey::default());
    for info in &manifest.segments {
        let slot = log.restore(Segment::restored(*info));
        let entries = entries(disk, dir, info, &mut survey);
        let mut piece = (0, Bytes::new());
        for entry in entries {
            let checked = check_record(&log, log.segment(slot), &entry, &mut piece, disk);
            survey.damage.extend(checked.err());
            let location = Location::new(slot, entry.offset, entry.frame_len);
            let dead = |dead| log.note_dead(dead);
            let loaded =
                index.load(&entry.record, entry.value_len(), location, manifest.compacted, dead);
            if let Err(reason) = loaded
                && survey.lost.is_empty()
            {
                survey.incoherent.get_or_insert((info.id, reason));
            }
        }
    }
    survey.segments = log.uses().collect();
    let all = KeyRange::From(&[]);
    survey.keys = survey.lost.is_empty().then(|| index.count(all, manifest.current));
    let named: BTreeSet<SegmentId> = manifest.segments.iter().map(|info| info.id).collect();
    let is_other =
        |file: &DiskPath| SegmentId::of_file(file.name()).is_none_or(|id| !named.contains(&id));
    survey.others = disk.list(dir)?.into_iter().filter(is_other).collect();
    Ok(survey)
}

/// The entries of a segment, from its keys file or, if that is damaged, from its data.
fn entries(
    disk: &dyn Disk,
    dir: &DiskPath,
    info: &SegmentInfo,
    survey: &mut Survey,
) -> Vec<KeysEntry> {
    let mut reader = KeysReader::new(dir, info);
    let mut entries = Vec::new();
    let what = loop {
        match reader.next_block(disk) {
            Ok(block) if !block.is_empty() => entries.extend(block),
            Ok(_) if reader.extent() == info.keys => return entries,
            Ok(_) => break Defect::Foreign,
            Err(what) => break what,
        }
    };
    survey.damage.push(Damage::of_keys(info.id, what));
    let mut entries = Vec::new();
    if scan_entries(dir, info, disk, |entry| entries.push(entry)).is_err() {
        survey.lost.push(info.id);
        return Vec::new();
    }
    entries
}
