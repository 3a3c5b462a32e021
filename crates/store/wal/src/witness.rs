//! The witness: a small file beside the segments that says how far the log had come.
//!
//! A log that has lost its end cannot tell by itself, since the lost records are the only ones that
//! knew. The witness has the term, the vote and the newest segment, so that such a loss shows and
//! costs no vote. It is written only when one of its [`Marks`] changes, and so never for a put.
//!
//! It is written after the batch that changes it is durable, and before that batch is acknowledged.
//! So no crash leaves it ahead of the log, and it is never behind what a peer was told.
//!
//! ```text
//! 0      4      12     20           28         36      44    52         60     61    63         508     512
//! ├──────┼──────┼──────┼────────────┼──────────┼───────┼─────┼──────────┼──────┼─────┼──────────┼───────┤
//! │ wit1 │ term │ vote │ entry term │ sequence │ first │ end │ file len │ etcd │ len │ metadata │ check │
//! └──────┴──────┴──────┴────────────┴──────────┴───────┴─────┴──────────┴──────┴─────┴──────────┴───────┘
//! ```
//!
//! All numbers are little-endian. The file has this sector twice. A crash leaves each copy old or
//! new, and either will do: the new one was not acknowledged yet. For the same reason one copy is
//! enough if the disk cannot read the other.

use bytes::{Buf as _, BufMut as _, Bytes};

use crate::disk::{Disk, DiskError, DiskOp, DiskPath, ReadDisk, SECTOR_BYTES};
use crate::segment::{SegmentName, WITNESS_FILE};

/// A start removes it like any temporary file.
const NEW_FILE: &str = "witness.new.tmp";
const MAGIC: &[u8; 4] = b"wit1";
/// The copies lie a page apart, since most disks lose 4 KiB at once.
const COPIES_AT: [u64; 2] = [0, 4096];
const CHECKED_BYTES: usize = SECTOR_BYTES as usize - 4;
/// What the other fields leave of a sector. A member's metadata has at most 22 bytes.
const MAX_METADATA_BYTES: usize = CHECKED_BYTES - 63;
/// The length that stands for metadata that did not fit.
const NO_METADATA: u16 = u16::MAX;

/// What a log must not forget, however much of it is lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Marks {
    pub(crate) term: u64,
    pub(crate) vote: u64,
    /// No entry or snapshot that the log ever had is of a later term.
    pub(crate) entry_term: u64,
    /// The newest segment.
    pub(crate) segment: SegmentName,
}

/// The content of the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Witness {
    pub(crate) marks: Marks,
    /// The newest segment had sealed batches up to this byte.
    pub(crate) end: u64,
    /// The length of its file, which shrinks only once another segment follows.
    pub(crate) file_len: u64,
    /// Whether the log begins with segments that etcd wrote, which have no seals.
    pub(crate) has_etcd_segments: bool,
    /// `None` if it does not fit.
    pub(crate) metadata: Option<Bytes>,
}

impl Witness {
    /// The newer of the intact copies. `None` if the log is older than witnesses, or has lost both.
    pub(crate) fn read(disk: &dyn ReadDisk, dir: &DiskPath) -> Result<Option<Witness>, DiskError> {
        let mut copies = read_copies(disk, dir);
        // A read that has gone astray must not cost the only intact copy.
        if !copies.iter().any(|copy| matches!(copy, Ok(Some(_)))) {
            copies = read_copies(disk, dir);
        }
        let copies = match copies {
            [Err(DiskError::NotFound { .. }), _] => return Ok(None),
            [Ok(Some(intact)), Err(DiskError::Io { .. })]
            | [Err(DiskError::Io { .. }), Ok(Some(intact))] => return Ok(Some(intact)),
            // A failed read is no evidence of damage: the next one may find the only intact copy.
            [first, second] => [first?, second?],
        };
        Ok(copies.into_iter().flatten().max_by_key(|copy| (copy.position(), copy.marks.term)))
    }

    /// The sequence number and the offset up to which the log was durable.
    pub(crate) fn position(&self) -> (u64, u64) {
        (self.marks.segment.sequence, self.end)
    }

    /// The operations that overwrite the file.
    pub(crate) fn write_ops(&self, dir: &DiskPath) -> [DiskOp; 3] {
        self.write_ops_for(path(dir))
    }

    /// The operations that put a new file in its place. Writes would not bring back a file that was
    /// removed or replaced while it was open.
    pub(crate) fn replacement_ops(&self, dir: &DiskPath) -> Vec<DiskOp> {
        let new = dir.join(NEW_FILE);
        let mut operations = vec![DiskOp::Create { file: new.clone() }];
        operations.extend(self.write_ops_for(new.clone()));
        operations.push(DiskOp::Rename { from: new, to: path(dir) });
        operations.push(DiskOp::SyncDir { dir: dir.clone() });
        operations
    }

    fn write_ops_for(&self, file: DiskPath) -> [DiskOp; 3] {
        let data = self.encode();
        let [first, second] = COPIES_AT.map(|offset| DiskOp::Write {
            file: file.clone(),
            offset,
            data: data.clone(),
        });
        [first, second, DiskOp::Sync { file }]
    }

    /// Writes the file, which need not exist. It is durable on return.
    pub(crate) fn save(&self, disk: &mut dyn Disk, dir: &DiskPath) -> Result<(), DiskError> {
        match disk.create(&path(dir)) {
            Ok(()) => {}
            // To write a part of a page, the system has to read the rest.
            Err(DiskError::AlreadyExists { .. }) if damaged_copy(disk, dir).is_err() => {
                return DiskOp::execute_all(&self.replacement_ops(dir), disk);
            }
            Err(DiskError::AlreadyExists { .. }) => {}
            Err(error) => return Err(error),
        }
        DiskOp::execute_all(&self.write_ops(dir), disk)?;
        // A process that has died may have created the file, without making its name durable.
        disk.sync_dir(dir)
    }

    fn encode(&self) -> Bytes {
        let Marks { term, vote, entry_term, segment } = self.marks;
        let SegmentName { sequence, first_index } = segment;
        let mut sector = MAGIC.to_vec();
        for number in [term, vote, entry_term, sequence, first_index, self.end, self.file_len] {
            sector.put_u64_le(number);
        }
        sector.put_u8(self.has_etcd_segments.into());
        match self.metadata.as_ref().filter(|metadata| metadata.len() <= MAX_METADATA_BYTES) {
            Some(metadata) => {
                sector.put_u16_le(metadata.len() as u16);
                sector.put_slice(metadata);
            }
            None => sector.put_u16_le(NO_METADATA),
        }
        sector.resize(CHECKED_BYTES, 0);
        sector.put_u32_le(crc32c::crc32c(&sector));
        sector.into()
    }

    fn decode(sector: &[u8]) -> Option<Witness> {
        let (checked, check) = sector.split_at_checked(CHECKED_BYTES)?;
        if check != crc32c::crc32c(checked).to_le_bytes() {
            return None;
        }
        let mut rest = checked.strip_prefix(MAGIC)?;
        let [term, vote, entry_term, sequence, first_index, end, file_len] =
            std::array::from_fn(|_| rest.get_u64_le());
        let segment = SegmentName { sequence, first_index };
        let has_etcd_segments = rest.get_u8() != 0;
        let metadata_bytes = usize::from(rest.get_u16_le());
        Some(Witness {
            marks: Marks { term, vote, entry_term, segment },
            end,
            file_len,
            has_etcd_segments,
            metadata: rest.get(..metadata_bytes).map(Bytes::copy_from_slice),
        })
    }
}

pub(crate) fn path(dir: &DiskPath) -> DiskPath {
    dir.join(WITNESS_FILE)
}

/// The file of a log's witness, if it is there and has no intact copy. A lost end of that log would
/// go unnoticed, as in one that has no witness yet.
#[doc(hidden)]
#[must_use]
pub fn unreadable_witness(disk: &dyn ReadDisk, dir: &DiskPath) -> Option<DiskPath> {
    matches!(read_copies(disk, dir), [Ok(None), Ok(None)]).then(|| path(dir))
}

/// The offset of the first copy that is damaged, if one is.
pub(crate) fn damaged_copy(disk: &dyn ReadDisk, dir: &DiskPath) -> Result<Option<u64>, DiskError> {
    let [first, second] = read_copies(disk, dir);
    let mut copies = [first?, second?].into_iter().zip(COPIES_AT);
    Ok(copies.find_map(|(copy, offset)| copy.is_none().then_some(offset)))
}

fn read_copies(disk: &dyn ReadDisk, dir: &DiskPath) -> [Result<Option<Witness>, DiskError>; 2] {
    let file = path(dir);
    COPIES_AT.map(|offset| Ok(Witness::decode(&disk.read(&file, offset, SECTOR_BYTES as usize)?)))
}
