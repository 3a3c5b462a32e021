//! Reads a segment's data from its beginning, without the keys file.

use bytes::Bytes;
use quorate_vfs::{Disk, DiskPath, read_ahead};

use super::damage::Defect;
use super::keys_file::{KeysEntry, KeysReader, KeysWriter};
use super::record::{FrameHeader, HEADER_BYTES, Record};
use super::segment::{ChecksumSeed, Extent, SegmentInfo};

/// The size of one disk read.
const READ_BYTES: usize = 256 << 10;

/// A record from a data file.
#[derive(Debug)]
pub(crate) struct ScannedRecord {
    pub(crate) record: Record,
    /// The offset of the frame in the data file.
    pub(crate) offset: u32,
    /// CRC-32C of its body.
    pub(crate) body_crc: u32,
}

impl ScannedRecord {
    /// The entry of the keys file for this record.
    pub(crate) fn into_entry(self) -> KeysEntry {
        let ScannedRecord { mut record, offset, body_crc } = self;
        let frame_len = record.frame_len();
        record.kv.value = Bytes::new();
        KeysEntry { record, offset, frame_len, body_crc }
    }
}

/// Rebuilds a keys file from the data, and returns the updated info and the file's bytes.
///
/// # Errors
/// Those of [`scan_entries`].
pub(crate) fn rebuild_keys(
    dir: &DiskPath,
    info: &SegmentInfo,
    disk: &dyn Disk,
) -> Result<(SegmentInfo, Vec<u8>), (u64, Defect)> {
    let mut rebuilt = SegmentInfo { keys: Extent::default(), ..*info };
    let (mut writer, mut bytes) = (KeysWriter::default(), Vec::new());
    scan_entries(dir, info, disk, |entry| {
        writer.add_entry(&entry, entry.offset, &mut rebuilt, &mut bytes);
    })?;
    writer.flush(&mut rebuilt, &mut bytes);
    Ok((rebuilt, bytes))
}

/// Derives the entries of a keys file from the data. One misdirected write may damage both files, so a
/// damaged record is skipped if an intact part of the keys file describes it.
///
/// # Errors
/// The offset and the kind of any other damage to the data.
pub(crate) fn scan_entries(
    dir: &DiskPath,
    info: &SegmentInfo,
    disk: &dyn Disk,
    mut visit: impl FnMut(KeysEntry),
) -> Result<(), (u64, Defect)> {
    let mut scan = DataScan::new(dir, info);
    // After a read that is not ready the scan begins again, so it reads the whole file at once.
    match disk.read(&scan.file, 0, scan.len as usize).map_err(Defect::from) {
        Ok(data) => scan.buffer = data,
        Err(what) if what.is_not_ready() => return Err((0, what)),
        // The pieces show where the file is unreadable.
        Err(_) => {}
    }
    let mut intact: Option<Vec<KeysEntry>> = None;
    let (mut records, mut last) = (0, None);
    loop {
        let entry = match scan.next(disk) {
            Ok(None) => break,
            Ok(Some(scanned)) => scanned.into_entry(),
            Err((at, what)) if what.is_not_ready() => return Err((at, what)),
            Err((at, what)) => {
                let intact = match &mut intact {
                    Some(intact) => intact,
                    None => intact.insert(intact_entries(dir, info, disk).map_err(|it| (at, it))?),
                };
                let entry = intact.iter().find(|entry| u64::from(entry.offset) == at);
                let entry = entry.ok_or((at, what))?;
                scan.skip(entry.frame_len);
                entry.clone()
            }
        };
        (records, last) = (records + 1, Some(entry.record.revision));
        visit(entry);
    }
    // A skipped record leaves the file's checksum unknown, but each other header has verified its
    // own offset.
    let is_it = match intact {
        None => scan.extent() == info.data,
        Some(_) => (records, last) == (info.records, Some(info.last)),
    };
    if is_it { Ok(()) } else { Err((0, Defect::Foreign)) }
}

/// The entries of a keys file up to the first damage. The error is that of a read which is not ready.
fn intact_entries(
    dir: &DiskPath,
    info: &SegmentInfo,
    disk: &dyn Disk,
) -> Result<Vec<KeysEntry>, Defect> {
    let mut reader = KeysReader::new(dir, info);
    let mut intact = Vec::new();
    loop {
        match reader.next_block(disk) {
            Ok(entries) if !entries.is_empty() => intact.extend(entries),
            Err(what) if what.is_not_ready() => return Err(what),
            _ => return Ok(intact),
        }
    }
}

/// A walk over the records of a segment's data.
#[derive(Debug)]
pub(crate) struct DataScan {
    file: DiskPath,
    seed: ChecksumSeed,
    /// The valid length of the file.
    len: u64,
    scanned: Extent,
    /// Bytes that were read and not decoded yet.
    buffer: Bytes,
}

impl DataScan {
    pub(crate) fn new(dir: &DiskPath, info: &SegmentInfo) -> DataScan {
        DataScan::of_file(&info.id.data_file(dir), info.seed(), info.data.len)
    }

    /// A walk over a file with the data of a segment.
    pub(crate) fn of_file(file: &DiskPath, seed: ChecksumSeed, len: u64) -> DataScan {
        let (scanned, buffer) = (Extent::default(), Bytes::new());
        DataScan { file: file.clone(), seed, len, scanned, buffer }
    }

    /// The part that was read so far.
    pub(crate) fn extent(&self) -> Extent {
        self.scanned
    }

    /// The next record, and none at the end.
    ///
    /// # Errors
    /// The offset and the kind of damage. The scan cannot continue from there.
    pub(crate) fn next(&mut self, disk: &dyn Disk) -> Result<Option<ScannedRecord>, (u64, Defect)> {
        let at = self.scanned.len;
        if at == self.len {
            return Ok(None);
        }
        self.decode(disk).map(Some).map_err(|what| (at, what))
    }

    /// Skips a damaged record. The checksum of the bytes read so far is unknown from then on.
    fn skip(&mut self, frame_len: u32) {
        self.scanned.len += u64::from(frame_len);
        self.buffer = Bytes::new();
    }

    fn decode(&mut self, disk: &dyn Disk) -> Result<ScannedRecord, Defect> {
        let offset = self.scanned.len as u32;
        self.fill(HEADER_BYTES, disk)?;
        let header = FrameHeader::decode(&self.buffer, self.seed, offset).ok_or(Defect::Header)?;
        let frame_len = usize::try_from(header.frame_len()).map_err(|_| Defect::Header)?;
        self.fill(frame_len, disk)?;
        let frame = self.buffer.split_to(frame_len);
        let body = frame.slice(HEADER_BYTES..);
        if crc32c::crc32c(&body) != header.body_crc {
            return Err(Defect::Body);
        }
        let record = Record::decode_body(&body).ok_or(Defect::Undecodable)?;
        self.scanned.append(&frame);
        Ok(ScannedRecord { record, offset, body_crc: header.body_crc })
    }

    fn fill(&mut self, wanted: usize, disk: &dyn Disk) -> Result<(), Defect> {
        if self.buffer.len() >= wanted {
            return Ok(());
        }
        let left = self.len - self.scanned.len;
        if wanted as u64 > left {
            return Err(Defect::Missing);
        }
        let len = wanted.max(READ_BYTES).min(left as usize);
        self.buffer = read_ahead(disk, &self.file, self.scanned.len, wanted, len)?;
        if self.buffer.len() < wanted { Err(Defect::Missing) } else { Ok(()) }
    }
}
