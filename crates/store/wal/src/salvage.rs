//! Reads all intact entries of a damaged log, also from the segments that were set aside.
//!
//! A log ends at its first damage, since nothing says whether the lost part has replaced entries.
//! But an index and a term name one entry in the whole cluster, so each intact record is still true
//! by itself, and may be the last copy. This module only finds such records. The member decides
//! which of them make a log.
//!
//! A record counts if the seal of its batch matches, or if its checksum continues that of the record
//! before it. A client's value may hold a copy of a log, so a frame is never taken from just
//! anywhere: the frames before it have to lead to it from a seal, or those after it to one. That
//! gives up the records between two places of one batch at which lengths are destroyed.

use prost::Message as _;
use quorate_proto::raftpb::{Entry, EntryType};
use quorate_proto::walpb;

use crate::disk::{DiskError, DiskPath, ReadDisk, read_past_bad_sectors};
use crate::indices_and_terms::EntryRange;
use crate::record::seal::{self, LocatedSeal};
use crate::record::{self, LENGTH_BYTES, Record, RecordType};
use crate::segment::{DAMAGED_SUFFIX, SegmentName};

/// An entry that a damaged log once had. A later one may have replaced it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Salvaged {
    /// The entry.
    pub entry: Entry,
    /// The term of the entry before it, unless damage lies between the two.
    pub previous_term: Option<u64>,
}

/// The intact entries with an index above `after`, in the order in which they were written. It reads
/// the log's segments and its [`set_aside_segments`], but none with other `metadata`. Changes nothing.
/// If two reads differ, the entries of the second follow those of the first.
///
/// # Errors
/// If the directory cannot be listed. A file that cannot be read has no entries.
pub fn salvage(
    disk: &dyn ReadDisk,
    dir: &DiskPath,
    metadata: &[u8],
    after: u64,
) -> Result<Vec<Salvaged>, DiskError> {
    let mut segments = Vec::from_iter(disk.list(dir)?.into_iter().filter_map(|file| {
        let name = file.name().strip_suffix(DAMAGED_SUFFIX).unwrap_or(file.name());
        Some((SegmentName::parse(name)?, file))
    }));
    segments.sort_unstable();
    // A read that fails or goes astray once must not hide the last copy of an entry.
    let [mut found, again] = [(); 2].map(|()| read_segments(disk, &segments, metadata, after));
    if again != found {
        found.extend(again);
    }
    Ok(found)
}

fn read_segments(
    disk: &dyn ReadDisk,
    segments: &[(SegmentName, DiskPath)],
    metadata: &[u8],
    after: u64,
) -> Vec<Salvaged> {
    let mut reader =
        SalvageReader { after, chain: None, unbroken: EntryRange::unknown(), found: Vec::new() };
    for (name, file) in segments {
        let end = disk.data_end(file);
        let bytes = end.and_then(|end| read_past_bad_sectors(disk, file, 0, end as usize));
        if let Some(bytes) = bytes.ok().filter(|bytes| !is_of_another_log(bytes, metadata)) {
            reader.read_segment(&bytes, name.sequence);
        }
    }
    reader.found
}

/// The segments that were set aside as damaged.
///
/// # Errors
/// If the disk fails. A directory that does not exist has none.
pub fn set_aside_segments(disk: &dyn ReadDisk, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
    let mut files = match disk.list(dir) {
        Err(DiskError::NotFound { .. }) => Vec::new(),
        files => files?,
    };
    files
        .retain(|it| it.name().strip_suffix(DAMAGED_SUFFIX).and_then(SegmentName::parse).is_some());
    Ok(files)
}

/// Whether a segment's header is intact, and names another owner.
fn is_of_another_log(segment: &[u8], metadata: &[u8]) -> bool {
    let mut header = frames(segment, 0);
    header.next().zip(header.next()).is_some_and(|(chain, owner)| {
        owner.continues(chain.record.crc) && owner.data().is_some_and(|data| data != metadata)
    })
}

struct SalvageReader {
    after: u64,
    /// The checksum that the last frame has stored, right or not.
    chain: Option<u32>,
    /// The entries since the last damage.
    unbroken: EntryRange,
    found: Vec<Salvaged>,
}

impl SalvageReader {
    fn read_segment(&mut self, bytes: &[u8], sequence: u64) {
        let mut at = 0;
        while let Some(seal) = seal::find(bytes, sequence, at as u64) {
            let through_seal = &bytes[..seal.end as usize];
            let sealed_from = if seal.is_intact { seal.start } else { seal.end } as usize;
            let stop = self.read_frames(through_seal, at, sealed_from);
            if stop < through_seal.len() {
                self.chain = None;
                let resumed = start_of_last_chain(through_seal, stop, &seal);
                self.read_frames(through_seal, resumed, sealed_from);
            }
            at = through_seal.len();
        }
        self.read_frames(bytes, at, bytes.len());
    }

    /// Reads the frames from `at` on, as far as their lengths can be trusted, and returns where they
    /// end. A seal vouches for those from `sealed_from` on.
    fn read_frames(&mut self, bytes: &[u8], at: usize, sealed_from: usize) -> usize {
        let mut end = at;
        for frame in frames(bytes, at) {
            let is_chained = self.chain.is_some_and(|chain| frame.continues(chain));
            let is_sealed = frame.at >= sealed_from;
            if !is_chained {
                self.unbroken = EntryRange::unknown();
            }
            if let Some(data) = frame.data().filter(|_| is_chained || is_sealed) {
                self.take(data, is_sealed.then_some(frame.record.kind));
            }
            self.chain = Some(frame.record.crc);
            end = frame.end;
        }
        end
    }

    /// Only a seal covers a record's type, so without one its data has to tell what it is.
    fn take(&mut self, data: &[u8], sealed_type: Option<u64>) {
        let entry = Entry::decode(data).ok().filter(is_possible);
        match (entry, sealed_type) {
            (Some(entry), None) if may_be_hard_state(&entry) => {
                self.unbroken = EntryRange::unknown();
            }
            (Some(entry), None) => self.take_entry(entry),
            (Some(entry), Some(kind)) if kind == RecordType::Entry as u64 => self.take_entry(entry),
            _ => {
                if let Ok(walpb::Snapshot { index, term, conf_state: Some(_) }) =
                    walpb::Snapshot::decode(data)
                {
                    let _ = self.unbroken.snapshot(index, term);
                }
            }
        }
    }

    fn take_entry(&mut self, entry: Entry) {
        let Entry { index, term, .. } = entry;
        let previous_term = if index == 1 { Some(0) } else { self.unbroken.term(index - 1) };
        if self.unbroken.append(index, term).is_err() {
            self.unbroken = EntryRange::unknown();
            self.unbroken.append(index, term).expect("any entry may follow unknown ones");
        }
        if index > self.after {
            self.found.push(Salvaged { entry, previous_term });
        }
    }
}

fn is_possible(entry: &Entry) -> bool {
    let kinds = [EntryType::EntryNormal, EntryType::EntryConfChangeV2];
    entry.index > 0 && entry.term > 0 && kinds.iter().any(|kind| *kind as i32 == entry.r#type)
}

/// A hard state has the same three fields as an entry without data, with its term in the place of
/// the type. No hard state of term 0 has a vote.
fn may_be_hard_state(entry: &Entry) -> bool {
    entry.data.is_none() && entry.r#type != 0
}

/// The first offset after `from` whose frames lead to the seal with an unbroken chain.
fn start_of_last_chain(through_seal: &[u8], mut from: usize, seal: &LocatedSeal) -> usize {
    loop {
        let mut last: Option<Frame<'_>> = None;
        for frame in frames(through_seal, from) {
            if last.as_ref().is_some_and(|last| !frame.continues(last.record.crc)) {
                break;
            }
            last = Some(frame);
        }
        let reached = last.map_or(from, |last| last.at);
        if reached >= seal.at as usize {
            return from.min(seal.at as usize);
        }
        from = reached + LENGTH_BYTES;
    }
}

/// A frame whose length field agrees with the length of its record. Its checksum may be wrong.
struct Frame<'a> {
    at: usize,
    end: usize,
    record: Record,
    /// The record's bytes.
    body: &'a [u8],
}

fn frames(bytes: &[u8], at: usize) -> impl Iterator<Item = Frame<'_>> {
    std::iter::successors(Frame::at(bytes, at), |frame| Frame::at(bytes, frame.end))
}

impl<'a> Frame<'a> {
    fn at(bytes: &'a [u8], at: usize) -> Option<Frame<'a>> {
        let (field, rest) = bytes.get(at..)?.split_first_chunk()?;
        let len = record::record_len(u64::from_le_bytes(*field))?;
        let body = rest.get(..len)?;
        let record = record::parse(body).filter(|record| record.len == len)?;
        Some(Frame { at, end: at + record::frame_len(len), record, body })
    }

    fn continues(&self, chain: u32) -> bool {
        self.record.checksum(chain, self.body) == self.record.crc
    }

    /// The data that the checksum covers.
    fn data(&self) -> Option<&'a [u8]> {
        let is_covered = self.record.kind != RecordType::Checksum as u64;
        self.record.data.clone().filter(|_| is_covered).map(|data| &self.body[data])
    }
}
