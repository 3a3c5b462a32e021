//! The least that a start has to make of a log after a fault, by `docs/operating/recovery.md`.
//!
//! A reader is free to do better: to correct more, to keep more, or to refuse less.

use std::ops::Range;

use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::require;
use quorate_proto::raftpb::HardState;
use quorate_wal::Contents;
use quorate_wal::inspect::ItemKind;

use super::comparison::Compared;
use super::files::{Files, FrameBoundary};
use super::format::{Frame, HEADER_FRAMES, SECTOR, Segment};
use super::log_state::id;

/// The witness has no room for longer metadata.
const MAX_WITNESSED_METADATA_BYTES: usize = 445;
/// The manual promises to correct a flipped bit in batches and records up to this length.
pub(super) const CORRECTED_BYTES: usize = 4 << 10;

pub(super) struct Promise {
    /// All before this boundary is kept, or else in doubt.
    pub(super) durable: FrameBoundary,
    /// The batches whose entries may be lost, from the first to the last.
    pub(super) damaged: Option<Range<FrameBoundary>>,
    pub(super) may_refuse: bool,
    /// No seal may be left that says how long the log was.
    pub(super) may_lose_end: bool,
    /// The last term and vote are kept, whatever has become of their records.
    pub(super) keeps_vote: bool,
    /// Snapshots below this index lack files.
    pub(super) first_index: u64,
    /// An interrupted start ends like any other. That fails where erasing a part of a damaged tail
    /// restores a frame's zeros.
    pub(super) is_repeatable: bool,
}

impl Promise {
    pub(super) fn after_crash(durable: FrameBoundary) -> Promise {
        Promise {
            durable,
            damaged: None,
            may_refuse: false,
            may_lose_end: false,
            keeps_vote: false,
            first_index: 0,
            is_repeatable: true,
        }
    }

    /// `None` if the format cannot reveal this damage for certain. If the log has a witness,
    /// `witnessed_len` is the length that its last file had.
    pub(super) fn after_damage(
        log: &Files,
        all: &[Compared<'_>],
        is_alone: bool,
        witnessed_len: Option<usize>,
    ) -> Option<Promise> {
        let has_witness = witnessed_len.is_some();
        // The loss of the oldest files looks like their release.
        let files = &all[all.iter().position(|file| file.len.is_some()).unwrap_or(0)..];
        let has_lost_vote = files.len() < all.len() && !repeats_hard_state(files[0].segment);
        let has_false_metadata = files[0].has_other_valid_metadata() && !has_metadata(files);
        let is_metadata_witnessed = has_witness && fits_into_witness(files[0].segment);
        let may_deceive = files.iter().any(|file| file.may_deceive() && is_of_etcd(file.segment));
        if has_lost_vote || has_false_metadata && !is_metadata_witnessed || may_deceive {
            return None;
        }
        // Such a log has the bytes of one that etcd has written.
        let is_ours = !is_of_etcd(log.last());
        if is_ours && !has_witness && last_intact_seal(files).is_none() {
            return None;
        }
        let tail = first_change(files, proven_end(files));
        // A reader that finds the last sealed batch damaged goes on after its seal. What follows may
        // still look torn.
        let sealed_end = last_intact_seal(files).map(|(file, seal)| file.boundary(seal + 1));
        let stops = tail.into_iter().chain(first_change(files, sealed_end)).map(past_types);
        // A log is created with its first header, so that is never torn.
        let created = files[0].boundary(HEADER_FRAMES);
        let mut stops = stops.filter(|(file, it)| file.boundary(*it) >= created);
        let torn = stops.find(|(file, it)| file.may_look_torn(*it) && !has_later_save(file, *it));
        let durable = match torn {
            Some((file, frame)) => durable_before(files, file.boundary(frame))?,
            None => log.end(),
        };
        let last = files.last()?;
        let is_corrected = files.iter().all(|file| is_corrected(file, is_alone));
        let has_stray_bits = files.iter().any(|file| file.stray_bits > 0);
        // Only an intact seal proves that stray bits in an earlier file are no remains of records.
        let has_seal = (0..last.segment.frames.len()).any(|frame| last.is_intact_seal(frame));
        let needs_seal = files.iter().rev().skip(1).any(|file| file.stray_bits > 0);
        let is_shortened = last.len < witnessed_len;
        let ends_within_sector = last.len.is_some_and(|len| !len.is_multiple_of(SECTOR));
        let may_lose_end = last.len.is_none()
            || is_shortened
            || tail.is_some()
            || last.stray_bits > 1
            || last.stray_bits > 0 && (!last.changed.is_empty() || ends_within_sector)
            || has_stray_bits && is_of_etcd(last.segment)
            || needs_seal && !has_seal;
        let is_file_missing = all.iter().any(|file| file.len.is_none());
        let may_refuse = !has_witness && (may_lose_end || is_file_missing)
            || !is_metadata_witnessed && !has_metadata(files);
        let mut damaged = damaged_batches(log, files);
        if is_shortened {
            damaged = Some(damaged.map_or(log.end(), |batches| batches.start)..log.end());
        } else if is_corrected && !has_stray_bits {
            damaged = None;
        }
        Some(Promise {
            durable,
            damaged,
            may_refuse,
            may_lose_end,
            keeps_vote: has_witness,
            first_index: files[0].segment.first_index,
            is_repeatable: tail.is_none() && !has_stray_bits,
        })
    }

    /// What lies in intact batches is found: each snapshot, and the entries after the last damage.
    pub(super) fn check_found(
        &self,
        log: &Files,
        file: &Compared<'_>,
        contents: &Contents,
    ) -> Checked {
        let frames = file.segment.frames.iter().enumerate();
        for (number, frame) in frames.take_while(|(it, _)| file.boundary(*it) < self.durable) {
            match &frame.item {
                ItemKind::Snapshot(snapshot)
                    if snapshot.index >= self.first_index.max(log.state().base) =>
                {
                    let is_lost = file.is_vouched_for(number) && !contents.continues(id(snapshot));
                    require(!is_lost, "snapshot-lost", || {
                        format!("the intact record of snapshot {} is lost", snapshot.index)
                    })?;
                }
                ItemKind::Entry(entry) if log.state().entries.last() == Some(entry) => {
                    let is_past_damage =
                        self.damaged.as_ref().is_none_or(|it| it.end < file.boundary(number));
                    let is_lost = is_past_damage
                        && file.len.is_some()
                        && contents.entries().all(|it| it != entry);
                    require(!is_lost, "entry-unread", || {
                        format!("the intact entry {} is not read", entry.index)
                    })?;
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// If only one batch is damaged, a report has to point at it.
pub(super) fn check_report(
    files: &[Compared<'_>],
    promise: &Promise,
    contents: &Contents,
) -> Checked {
    let changed = Vec::from_iter(files.iter().filter(|file| !file.is_whole()));
    if let [file] = changed[..]
        && let [batch] = &file.changed_batches[..]
        && let [report, ..] = contents.damage()
        && file.stray_bits == 0
        && promise.damaged == Some(file.boundary(batch.start)..file.boundary(batch.end - 1))
        && file.is_intact_seal(batch.end - 1)
    {
        let bytes = file.bytes_of(batch);
        let is_there = report.segment == file.segment.file
            && (bytes.start..=file.segment.offset(file.changed[0]))
                .contains(&(report.start as usize))
            && report.start < report.end;
        require(is_there, "damage-misplaced", || {
            format!("a report misses the damage at bytes {bytes:?}\n{report}")
        })?;
    }
    Ok(())
}

fn is_of_etcd(segment: &Segment) -> bool {
    segment.seal_of(0).is_none()
}

fn fits_into_witness(segment: &Segment) -> bool {
    matches!(&segment.frames[1].item, ItemKind::Metadata(it) if it.len() <= MAX_WITNESSED_METADATA_BYTES)
}

fn last_intact_seal<'a>(files: &'a [Compared<'a>]) -> Option<(&'a Compared<'a>, usize)> {
    files.iter().rev().find_map(|file| {
        let seal = (0..file.segment.frames.len()).rfind(|frame| file.is_intact_seal(*frame))?;
        Some((file, seal))
    })
}

/// The end of the frames that a seal proves to have been written.
fn proven_end(files: &[Compared<'_>]) -> Option<FrameBoundary> {
    let (file, seal) = last_intact_seal(files)?;
    let last_file = files.iter().rfind(|file| file.len.is_some())?;
    let is_last = file.segment.sequence == last_file.segment.sequence;
    let may_be_torn = is_last && file.has_lost_sectors(seal) && !file.is_intact(seal + 1);
    Some(file.boundary(if may_be_torn { file.segment.batch_of(seal) } else { seal + 1 }))
}

/// The first frame that stops a reader who begins at `from`, or else at the log's beginning.
fn first_change<'a>(
    files: &'a [Compared<'a>],
    from: Option<FrameBoundary>,
) -> Option<(&'a Compared<'a>, usize)> {
    let mut changed = files.iter().flat_map(|file| file.changed.iter().map(move |it| (file, *it)));
    changed.find(|(file, it)| Some(file.boundary(*it)) >= from && !file.is_seal_with_one_flip(*it))
}

/// A reader passes over records with another type, and so may stop at a later change of their batch.
fn past_types<'a>((file, first): (&'a Compared<'a>, usize)) -> (&'a Compared<'a>, usize) {
    let batch = first..=file.segment.seal_of(first).unwrap_or(first);
    let mut changed = file.changed.iter().copied().filter(|frame| batch.contains(frame));
    let is_passed = |frame| file.has_only_other_type(frame) && !file.may_look_torn(frame);
    (file, changed.find(|frame| !is_passed(*frame)).unwrap_or(first))
}

/// Where a log may end that seems torn at a frame: after the last seal, or in etcd's log at the
/// frame itself. `None` within the first header, which alone tells of the released records.
fn durable_before(files: &[Compared<'_>], torn: FrameBoundary) -> Option<FrameBoundary> {
    let last_before = |matches: fn(&Frame) -> bool| {
        files.iter().rev().find_map(|file| {
            let mut frames = file.segment.frames.iter().enumerate();
            let (last, _) =
                frames.rfind(|(at, frame)| matches(frame) && file.boundary(*at) < torn)?;
            Some(file.boundary(last + 1))
        })
    };
    // Without a whole header, nothing tells that the segment before has lost its end.
    let is_header_torn = |file: &Compared<'_>| {
        file.segment.sequence == torn.sequence && file.segment.batch_of(torn.frame) == 0
    };
    if files.windows(2).any(|pair| pair[0].is_cut_cleanly() && is_header_torn(&pair[1])) {
        return None;
    }
    let is_entry = |frame: &Frame| matches!(frame.item, ItemKind::Entry(_));
    last_before(Frame::is_seal).or_else(|| last_before(is_entry).map(|_| torn))
}

/// Whether etcd has visibly saved more after a long entry. It ends each save with the hard state.
fn has_later_save(file: &Compared<'_>, frame: usize) -> bool {
    let frames = &file.segment.frames;
    let mut later = (frame + 1..).take_while(|it| file.is_intact(*it)).map(|it| &frames[it].item);
    file.segment.seal_of(0).is_none()
        && matches!(frames[frame].item, ItemKind::Entry(_))
        && frames[frame].end - frames[frame].at > SECTOR
        && file.has_its_length(frame)
        && later.any(|item| matches!(item, ItemKind::HardState(_)))
        && later.any(|item| matches!(item, ItemKind::Entry(_)))
}

/// Whether each change is one bit of a seal or, for a member without peers, of a short batch.
fn is_corrected(file: &Compared<'_>, is_alone: bool) -> bool {
    file.changed_batches.iter().all(|batch| {
        let seal = batch.end - 1;
        let is_short = file.segment.batch_before(seal).len() <= CORRECTED_BYTES;
        file.segment.frames[seal].is_seal()
            && file.flipped_bits(batch) == Some(1)
            && (!file.is_intact(seal) || is_alone && is_short)
    })
}

/// A header that was torn after its metadata has the hard state only in its seal, and so a copy
/// without seals has none.
fn repeats_hard_state(segment: &Segment) -> bool {
    let mut header = segment.frames.iter().take_while(|it| !matches!(it.item, ItemKind::Entry(_)));
    segment.before.hard_state == HardState::default()
        || header.any(|it| matches!(it.item, ItemKind::HardState(_) | ItemKind::Seal(_)))
}

fn has_metadata(files: &[Compared<'_>]) -> bool {
    (0..HEADER_FRAMES).all(|frame| files[0].is_intact(frame))
        || files.iter().any(|file| file.is_vouched_for(0))
        || is_corrected(&files[0], true)
}

/// From the first changed batch up to the first intact seal after all changes.
fn damaged_batches(log: &Files, files: &[Compared<'_>]) -> Option<Range<FrameBoundary>> {
    let first = files.iter().find(|file| !file.is_whole())?;
    let start = first.changed.first().copied().unwrap_or(first.segment.frames.len());
    let last = files.iter().rposition(|file| !file.is_whole())?;
    let last_change = files[last].changed.last().filter(|_| files[last].stray_bits == 0);
    let own = last_change.and_then(|frame| files[last].segment.seal_of(frame + 1));
    let later = files[last + 1..].iter().find_map(|it| Some(it.boundary(it.segment.seal_of(0)?)));
    let end = own.map(|seal| files[last].boundary(seal)).or(later).unwrap_or(log.end());
    // Only the next segment's first frame confirms one that etcd has written.
    let unconfirmed =
        files.windows(2).find(|pair| pair[1].segment.sequence == first.segment.sequence);
    match unconfirmed.filter(|pair| start == 0 && is_of_etcd(pair[0].segment)) {
        Some(pair) => Some(pair[0].boundary(0)..end),
        None => Some(first.boundary(first.segment.batch_of(start))..end),
    }
}
