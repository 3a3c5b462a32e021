//! A store that is being received, segment by segment, in chunks.
//!
//! Verifies each record as it arrives, and each segment against the manifest's checksum, before the
//! store can be opened. Fetches only data files, and builds the keys files from them. Received
//! records survive an interrupted transfer or a crash, and the next transfer resumes after them.
//! Segments that the local store already has are not fetched.
//!
//! Incoming files have temporary names: `in-`, the transfer's id, and the segment's id, checksum
//! and length. They are renamed when all are complete.

use bytes::{Bytes, BytesMut};
use quorate_vfs::{Disk, DiskError, DiskOp, DiskPath};

use crate::manifest::Manifest;
use crate::revision_log::damage::Defect;
use crate::revision_log::keys_file::KeysWriter;
use crate::revision_log::record::{FrameHeader, HEADER_BYTES};
use crate::revision_log::segment::{Extent, SegmentId, SegmentInfo};
use crate::revision_log::{DataScan, Record, RevisionLog, ScannedRecord};

const TEMPORARY_PREFIX: &str = "in-";

/// A byte range of a segment's data file, which one member requests from another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChunkId {
    /// The sender's id of the segment.
    pub segment: SegmentId,
    /// The byte offset in the data file.
    pub offset: u64,
    /// The length in bytes.
    pub len: u32,
}

/// Why a chunk was rejected. [`Incoming::next_missing`] returns the one to request instead.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ChunkError {
    /// The chunk is not the next missing one: it is late, or a duplicate.
    #[error("the chunk is not the next missing one")]
    Unexpected,
    /// A record in the chunk is damaged.
    #[error("segment {segment}: the record at byte {offset} is damaged: {what}; ask for it again")]
    Damaged {
        /// The sender's id of the segment.
        segment: SegmentId,
        /// The byte offset in the data file.
        offset: u64,
        /// The kind of damage.
        what: Defect,
    },
    /// All records are intact, but the segment does not match the manifest. It is fetched again.
    #[error("segment {segment} does not match the manifest; it is fetched again")]
    Different {
        /// The sender's id of the segment.
        segment: SegmentId,
    },
}

/// A store that is being received.
#[derive(Clone, Debug)]
pub struct Incoming {
    dir: DiskPath,
    manifest: Manifest,
    /// The local id of the first segment; the others follow consecutively.
    first_id: SegmentId,
    /// For each segment of the manifest, its local info once it is complete.
    complete: Vec<Option<SegmentInfo>>,
    /// The segment that is being fetched.
    arriving: Option<IncomingSegment>,
    /// Disk operations to return with the next chunk.
    pending_ops: Vec<DiskOp>,
    /// The local data file of each fetched segment.
    data_files: Vec<Option<DiskPath>>,
    /// Whether each segment's keys file exists.
    keys_files: Vec<bool>,
    max_chunk: u32,
}

/// A segment that is being received.
#[derive(Clone, Debug)]
struct IncomingSegment {
    /// The segment's index in the manifest.
    number: usize,
    /// The records that were accepted so far.
    info: SegmentInfo,
    keys: KeysWriter,
    /// The blocks of the keys file, which is written when the segment is complete.
    blocks: Vec<u8>,
    /// The received bytes of an incomplete record, after the accepted ones.
    rest: BytesMut,
    /// Whether the data file exists.
    has_file: bool,
}

impl Incoming {
    /// Begins a transfer that reuses the intact segments of `log`, and allocates ids for the
    /// others.
    pub(crate) fn new(
        log: &mut RevisionLog,
        manifest: Manifest,
        damaged: &[SegmentId],
        max_chunk: u32,
    ) -> Incoming {
        assert!(max_chunk > 0, "max_chunk must not be zero");
        let storage = log.storage.as_ref().expect("a store in memory receives nothing");
        let dir = storage.dir.clone();
        let intact = |info: &SegmentInfo| !damaged.contains(&info.id);
        let have = log.segments_on_disk().map(|slot| log.segment(slot).info);
        let have: Vec<SegmentInfo> = have.filter(intact).collect();
        let is_same = |one: &SegmentInfo, other: &SegmentInfo| {
            (one.first, one.last, one.records, one.data)
                == (other.first, other.last, other.records, other.data)
        };
        let here = |remote: &SegmentInfo| have.iter().find(|info| is_same(info, remote)).copied();
        let complete: Vec<_> = manifest.segments.iter().map(here).collect();
        let keys_files = vec![false; complete.len()];
        let data_files = vec![None; complete.len()];
        let first_id = log.take_ids(manifest.segments.len() as u64);
        Incoming {
            dir,
            manifest,
            first_id,
            complete,
            arriving: None,
            pending_ops: Vec::new(),
            data_files,
            keys_files,
            max_chunk,
        }
    }

    /// The manifest of the sender.
    #[must_use]
    pub fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// The local segments that the incoming store reuses. Their files must stay.
    pub(crate) fn shared(&self) -> impl Iterator<Item = SegmentId> {
        self.complete.iter().flatten().map(|info| info.id)
    }

    /// The received bytes, and the total.
    #[must_use]
    pub fn received(&self) -> (u64, u64) {
        let complete = self.complete.iter().flatten().map(|info| info.data.len);
        let arriving = self.arriving.as_ref().map_or(0, |arriving| arriving.info.data.len);
        let total = self.manifest.segments.iter().map(|info| info.data.len).sum();
        (complete.sum::<u64>() + arriving, total)
    }

    /// The next chunk to request, or `None` if the transfer is complete. First reads and verifies
    /// the records that an earlier transfer left on the disk.
    ///
    /// # Errors
    /// If the disk cannot be read.
    pub fn next_missing(&mut self, disk: &dyn Disk) -> Result<Option<ChunkId>, DiskError> {
        while self.arriving.is_none() {
            let Some(number) = self.complete.iter().position(Option::is_none) else {
                return Ok(None);
            };
            let resumed = self.resume(number, disk)?;
            let arriving = self.rewrite_unless_synced(resumed, disk)?;
            if arriving.is(&self.manifest.segments[number]) {
                // The earlier transfer may not have synced the segment.
                let operations = self.complete(arriving);
                self.pending_ops.extend(operations);
            } else {
                self.arriving = Some(arriving);
            }
        }
        let arriving = self.arriving.as_ref().expect("a segment is being fetched");
        let remote = &self.manifest.segments[arriving.number];
        let offset = arriving.info.data.len + arriving.rest.len() as u64;
        let left = remote.data.len - offset;
        let len = left.min(u64::from(self.max_chunk)) as u32;
        Ok(Some(ChunkId { segment: remote.id, offset, len }))
    }

    /// Verifies a chunk, and returns the disk operations that store it.
    ///
    /// # Errors
    /// If the chunk is damaged or not the next missing one. None of it is accepted then.
    pub fn accept(&mut self, chunk: &ChunkId, data: &[u8]) -> Result<Vec<DiskOp>, ChunkError> {
        let mut arriving = self.arriving.take().ok_or(ChunkError::Unexpected)?;
        let remote = self.manifest.segments[arriving.number];
        let offset = arriving.info.data.len + arriving.rest.len() as u64;
        let end = offset + data.len() as u64;
        let is_next = (chunk.segment, chunk.offset) == (remote.id, offset);
        if !is_next || data.is_empty() || end > remote.data.len {
            self.arriving = Some(arriving);
            return Err(ChunkError::Unexpected);
        }
        arriving.rest.extend_from_slice(data);
        let begin = arriving.info.data.len;
        let intact = arriving.intact_records();
        let intact = match intact {
            Ok(intact) => intact,
            Err((offset, what)) => {
                // The damage may be in the record's bytes from an earlier chunk.
                arriving.rest.clear();
                self.arriving = Some(arriving);
                return Err(ChunkError::Damaged { segment: remote.id, offset, what });
            }
        };
        let data = arriving.take(intact);
        let (data_file, _) = self.files(arriving.number);
        let mut operations = std::mem::take(&mut self.pending_ops);
        if !std::mem::replace(&mut arriving.has_file, true) {
            operations.push(DiskOp::Create { file: data_file.clone() });
        }
        if !data.is_empty() {
            let file = data_file.clone();
            operations.push(DiskOp::Write { file, offset: begin, data });
        }
        if end < remote.data.len {
            self.arriving = Some(arriving);
            return Ok(operations);
        }
        if !arriving.is(&remote) {
            self.pending_ops = operations;
            self.arriving = Some(IncomingSegment::new(arriving.number, &remote, true));
            return Err(ChunkError::Different { segment: remote.id });
        }
        operations.extend(self.complete(arriving));
        Ok(operations)
    }

    /// Returns the operations that make a complete and intact segment durable.
    fn complete(&mut self, arriving: IncomingSegment) -> Vec<DiskOp> {
        let IncomingSegment { number, mut info, mut keys, mut blocks, .. } = arriving;
        let (data_file, keys_file) = self.files(number);
        // Sync the data first: a later transfer takes the keys file as proof of that sync.
        let mut operations = vec![
            DiskOp::SetLen { file: data_file.clone(), len: info.data.len },
            DiskOp::Sync { file: data_file },
        ];
        keys.flush(&mut info, &mut blocks);
        if !std::mem::replace(&mut self.keys_files[number], true) {
            operations.push(DiskOp::Create { file: keys_file.clone() });
        }
        operations.extend([
            DiskOp::SetLen { file: keys_file.clone(), len: 0 },
            DiskOp::Write { file: keys_file.clone(), offset: 0, data: Bytes::from(blocks) },
            DiskOp::Sync { file: keys_file },
            DiskOp::SyncDir { dir: self.dir.clone() },
        ]);
        self.complete[number] = Some(info);
        operations
    }

    /// Ends a complete transfer. Returns the local manifest and the last disk operations. Once
    /// these and all earlier ones have completed, call
    /// [`Store::note_arrival`](crate::Store::note_arrival); the manifest can then be
    /// [opened](crate::Store::open).
    ///
    /// # Panics
    /// If a segment is incomplete.
    #[must_use]
    pub fn finish(self) -> (Manifest, Vec<DiskOp>) {
        let mut operations = self.pending_ops.clone();
        let mut segments = Vec::with_capacity(self.complete.len());
        let mut id = self.first_id;
        for (number, complete) in self.complete.iter().enumerate() {
            let mut info = complete.expect("a transfer is finished when all is here");
            let has_arrived = info.id == SegmentId::default();
            if has_arrived {
                let (data, keys) = self.files(number);
                operations.push(DiskOp::Rename { from: data, to: id.data_file(&self.dir) });
                operations.push(DiskOp::Rename { from: keys, to: id.keys_file(&self.dir) });
                info.id = id;
            }
            id = id.next();
            segments.push(info);
        }
        operations.push(DiskOp::SyncDir { dir: self.dir.clone() });
        (Manifest { segments, ..self.manifest }, operations)
    }

    /// Returns the operations that remove the files of all other transfers.
    ///
    /// # Errors
    /// If the disk cannot be read.
    pub fn remove_others(&self, disk: &dyn Disk) -> Result<Vec<DiskOp>, DiskError> {
        let ends: Vec<String> = self.manifest.segments.iter().map(name_end).collect();
        let is_own = |file: &DiskPath| {
            let stem = file.name().rsplit_once('.').map_or(file.name(), |(stem, _)| stem);
            ends.iter().any(|end| stem.ends_with(end))
        };
        let is_other = |file: &DiskPath| file.name().starts_with(TEMPORARY_PREFIX) && !is_own(file);
        let others = disk.list(&self.dir)?.into_iter().filter(is_other);
        Ok(others.map(|file| DiskOp::Remove { file }).collect())
    }

    /// The temporary files of a segment. Their names are unique to this transfer, because another
    /// transfer may still have queued the creation of its files.
    fn own_files(&self, number: usize) -> (DiskPath, DiskPath) {
        let stem = format!("{TEMPORARY_PREFIX}{}", self.first_id);
        let end = name_end(&self.manifest.segments[number]);
        let file = |kind| self.dir.join(&format!("{stem}{end}.{kind}"));
        (file("data"), file("keys"))
    }

    /// A segment's files of this kind that transfers left on the disk.
    fn left_behind(
        &self,
        number: usize,
        kind: &str,
        disk: &dyn Disk,
    ) -> Result<Vec<DiskPath>, DiskError> {
        let end = format!("{}.{kind}", name_end(&self.manifest.segments[number]));
        let is_it = |file: &DiskPath| {
            file.name().starts_with(TEMPORARY_PREFIX) && file.name().ends_with(&end)
        };
        Ok(disk.list(&self.dir)?.into_iter().filter(is_it).collect())
    }

    /// The files of a segment that is being fetched, or was.
    fn files(&self, number: usize) -> (DiskPath, DiskPath) {
        let (_, keys) = self.own_files(number);
        let data = self.data_files[number].clone();
        (data.expect("its file was chosen when its fetching began"), keys)
    }

    /// Recovers the intact prefix of a segment that an earlier transfer left.
    fn resume(&mut self, number: usize, disk: &dyn Disk) -> Result<IncomingSegment, DiskError> {
        let remote = self.manifest.segments[number];
        let (own_data, keys_file) = self.own_files(number);
        let data_file =
            self.left_behind(number, "data", disk)?.into_iter().next().unwrap_or(own_data);
        self.data_files[number] = Some(data_file.clone());
        let found_len = |file: &DiskPath| match disk.len(file) {
            Ok(len) => Ok(Some(len)),
            Err(DiskError::NotFound { .. }) => Ok(None),
            Err(error) => Err(error),
        };
        self.keys_files[number] = found_len(&keys_file)?.is_some();
        let Some(len) = found_len(&data_file)? else {
            return Ok(IncomingSegment::new(number, &remote, false));
        };
        let mut arriving = IncomingSegment::new(number, &remote, true);
        let mut scan = DataScan::of_file(&data_file, remote.seed(), len.min(remote.data.len));
        loop {
            let scanned = match scan.next(disk) {
                Ok(Some(scanned)) => scanned,
                Err((_, what)) if what.is_not_ready() => {
                    return Err(DiskError::NotReady { path: data_file });
                }
                // Later chunks could not be written into it.
                Err((len, what)) if what.is_bad_sector() => {
                    self.pending_ops.push(DiskOp::SetLen { file: data_file.clone(), len });
                    break;
                }
                Ok(None) | Err(_) => break,
            };
            if !arriving.follows(&scanned.record) {
                break;
            }
            arriving.add(&scanned);
            arriving.info.data = scan.extent();
        }
        if arriving.info.data.len == remote.data.len && !arriving.is(&remote) {
            return Ok(IncomingSegment::new(number, &remote, true));
        }
        Ok(arriving)
    }

    /// Rewrites the records of an earlier transfer, unless it synced them. After a failed sync, the
    /// page cache may show records that no later sync would persist.
    ///
    /// A keys file that is not empty proves the sync. It says nothing about later writes, so it is
    /// emptied before a segment that has been damaged since is fetched again.
    fn rewrite_unless_synced(
        &mut self,
        resumed: IncomingSegment,
        disk: &dyn Disk,
    ) -> Result<IncomingSegment, DiskError> {
        let (number, extent) = (resumed.number, resumed.info.data);
        let is_complete = resumed.is(&self.manifest.segments[number]);
        for file in self.left_behind(number, "keys", disk)? {
            if !is_complete {
                self.pending_ops.push(DiskOp::SetLen { file, len: 0 });
            } else if disk.len(&file)? > 0 {
                return Ok(resumed);
            }
        }
        if extent.len == 0 {
            return Ok(resumed);
        }
        let (file, _) = self.files(number);
        let data = match disk.read(&file, 0, extent.len as usize) {
            Ok(data) if (data.len() as u64, crc32c::crc32c(&data)) == (extent.len, extent.crc) => {
                data
            }
            // The disk has failed or misdirected the read, and the peer still has these records.
            Ok(_) | Err(DiskError::Io { .. }) => {
                return Ok(IncomingSegment::new(number, &self.manifest.segments[number], true));
            }
            Err(error) => return Err(error),
        };
        self.pending_ops.push(DiskOp::Write { file, offset: 0, data });
        Ok(resumed)
    }
}

/// Reads a chunk on the sender's side.
pub(crate) fn read_chunk(
    log: &RevisionLog,
    chunk: &ChunkId,
    disk: &dyn Disk,
) -> Result<Bytes, DiskError> {
    let Some(storage) = &log.storage else {
        return Err(DiskError::NotFound { path: DiskPath::root() });
    };
    let file = chunk.segment.data_file(&storage.dir);
    disk.read(&file, chunk.offset, chunk.len as usize)
}

/// Returns the operations that remove the temporary files of all transfers.
pub(crate) fn remove_unfinished(
    log: &RevisionLog,
    disk: &dyn Disk,
) -> Result<Vec<DiskOp>, DiskError> {
    let Some(storage) = &log.storage else { return Ok(Vec::new()) };
    let files = disk.list(&storage.dir)?.into_iter();
    let unfinished = files.filter(|file| file.name().starts_with(TEMPORARY_PREFIX));
    Ok(unfinished.map(|file| DiskOp::Remove { file }).collect())
}

/// The suffix that identifies a segment in the names of temporary files.
fn name_end(remote: &SegmentInfo) -> String {
    let Extent { len, crc } = remote.data;
    format!("-{}-{crc:08x}-{len}", remote.id)
}

impl IncomingSegment {
    fn new(number: usize, remote: &SegmentInfo, has_file: bool) -> IncomingSegment {
        IncomingSegment {
            number,
            info: SegmentInfo {
                first: remote.first,
                cleaned: remote.cleaned,
                ..SegmentInfo::empty(SegmentId::default())
            },
            keys: KeysWriter::default(),
            blocks: Vec::new(),
            rest: BytesMut::new(),
            has_file,
        }
    }

    /// Decodes and verifies the complete records in `rest`.
    fn intact_records(&self) -> Result<Vec<ScannedRecord>, (u64, Defect)> {
        let rest = Bytes::copy_from_slice(&self.rest);
        let mut intact: Vec<ScannedRecord> = Vec::new();
        let mut at = 0;
        while rest.len() - at >= HEADER_BYTES {
            let offset = self.info.data.len + at as u64;
            let damaged = |what| (offset, what);
            let header = u32::try_from(offset)
                .ok()
                .and_then(|offset| FrameHeader::decode(&rest[at..], self.info.seed(), offset));
            let header = header.ok_or(damaged(Defect::Header))?;
            let frame_len = usize::try_from(header.frame_len());
            let frame_len = frame_len.map_err(|_| damaged(Defect::Header))?;
            if rest.len() - at < frame_len {
                break;
            }
            let body = rest.slice(at + HEADER_BYTES..at + frame_len);
            if crc32c::crc32c(&body) != header.body_crc {
                return Err(damaged(Defect::Body));
            }
            let record = Record::decode_body(&body).ok_or(damaged(Defect::Undecodable))?;
            let follows = match intact.last() {
                Some(before) => before.record.revision < record.revision,
                None => self.follows(&record),
            };
            if !follows {
                return Err(damaged(Defect::Foreign));
            }
            let (offset, body_crc) = (offset as u32, header.body_crc);
            intact.push(ScannedRecord { record, offset, body_crc });
            at += frame_len;
        }
        Ok(intact)
    }

    /// Accepts these records, and returns their bytes from `rest`.
    fn take(&mut self, intact: Vec<ScannedRecord>) -> Bytes {
        let len: usize = intact.iter().map(|scanned| scanned.record.frame_len() as usize).sum();
        let data = self.rest.split_to(len).freeze();
        for scanned in &intact {
            self.add(scanned);
        }
        self.info.data.append(&data);
        data
    }

    fn add(&mut self, scanned: &ScannedRecord) {
        let ScannedRecord { record, offset, body_crc } = scanned;
        self.info.last = record.revision;
        self.info.records += 1;
        self.keys.add(record, (*offset, *body_crc), &mut self.info, &mut self.blocks);
    }

    fn follows(&self, record: &Record) -> bool {
        if self.info.records == 0 {
            record.revision == self.info.first
        } else {
            record.revision > self.info.last
        }
    }

    /// Whether the accepted records are exactly the segment `remote`.
    fn is(&self, remote: &SegmentInfo) -> bool {
        let SegmentInfo { last, records, data, .. } = self.info;
        self.rest.is_empty() && (last, records, data) == (remote.last, remote.records, remote.data)
    }
}
