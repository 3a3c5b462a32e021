//! The manifest of a checkpoint: which files, and how much of each, are the store at one moment.
//!
//! Owns the encoding. A member's snapshot holds only this of the store, and sends it to a member
//! that is far behind. It grows with the number of segments and leases. Equal manifests have equal
//! bytes.
//!
//! ```text
//! header    magic "qr-manif" · version u32 · length in all u32
//! state     current revision i64 · compacted revision i64 · digest u64
//! beside    length u32 · the bytes
//! leases    length u32 · the table of leases
//! segments  number u32, and for each: name u64 · number of records u64
//!           first revision i64 · sub revision u32 · last revision i64 · sub revision u32
//!           cleaned at revision i64
//!           length of its data u64 · checksum u32 · length of its keys u64 · checksum u32
//! checksum  u32, CRC-32C of all before
//! ```
//!
//! Numbers are little-endian.

use bytes::{Buf, BufMut, Bytes};

use crate::lease::table::Leases;
use crate::revision::{ChangeRevision, Revision};
use crate::revision_log::segment::{Extent, SegmentId, SegmentInfo};

const MAGIC: &[u8; 8] = b"qr-manif";
const VERSION: u32 = 2;
const FIXED_BYTES: usize = 8 + 4 + 4 + 24 + 4 + 4 + 4 + 4;
const SEGMENT_BYTES: usize = 8 + 8 + 12 + 12 + 8 + 12 + 12;

/// The files that make up a store: see the [module](self).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Manifest {
    /// The store's revision.
    pub current: Revision,
    /// Its last compaction, or [`Revision::NEVER_COMPACTED`].
    pub compacted: Revision,
    /// Its [digest](crate::Store::digest).
    pub digest: u64,
    /// The state that the store's owner replicates beside the keys, as of the same moment. The
    /// store never looks into it.
    pub beside: Bytes,
    /// The [leases](Leases), encoded.
    pub(crate) leases: Bytes,
    /// The segments, oldest first. The last one may have grown since.
    pub segments: Vec<SegmentInfo>,
}

/// Why a manifest cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ManifestError {
    /// The magic number is missing.
    #[error("these bytes are not a store manifest")]
    Foreign,
    /// The format version is unknown.
    #[error(
        "the manifest is of version {found}, but this program reads version {VERSION}: use the \
         release that wrote it"
    )]
    Version {
        /// The version in the header.
        found: u32,
    },
    /// The length or the checksum does not match.
    #[error("the manifest is damaged: {0}; an older snapshot, or a peer, has another one")]
    Damaged(&'static str),
    /// The checksum matches, but the content violates an invariant.
    #[error("the manifest is intact, but inconsistent: {0}")]
    Incoherent(&'static str),
}

impl Manifest {
    /// The total size of the data and keys files.
    #[must_use]
    pub fn total_bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.data.len + segment.keys.len).sum()
    }

    /// Decodes the leases. They are valid, since a store encoded them or `decode` checked them.
    pub(crate) fn leases(&self) -> Leases {
        Leases::decode(self.leases.clone()).expect("a manifest's leases were checked")
    }

    /// The manifest as bytes.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let sections = self.beside.len() + self.leases.len();
        let len = FIXED_BYTES + sections + self.segments.len() * SEGMENT_BYTES;
        let mut bytes = Vec::with_capacity(len);
        bytes.put_slice(MAGIC);
        bytes.put_u32_le(VERSION);
        bytes.put_u32_le(u32::try_from(len).expect("a manifest is far below 4 GiB"));
        bytes.put_i64_le(self.current.0);
        bytes.put_i64_le(self.compacted.0);
        bytes.put_u64_le(self.digest);
        for section in [&self.beside, &self.leases] {
            bytes.put_u32_le(section.len() as u32);
            bytes.put_slice(section);
        }
        bytes.put_u32_le(self.segments.len() as u32);
        for segment in &self.segments {
            bytes.put_u64_le(segment.id.0);
            bytes.put_u64_le(segment.records);
            for change in [segment.first, segment.last] {
                bytes.put_i64_le(change.main.0);
                bytes.put_u32_le(change.sub);
            }
            bytes.put_i64_le(segment.cleaned.0);
            for file in [segment.data, segment.keys] {
                bytes.put_u64_le(file.len);
                bytes.put_u32_le(file.crc);
            }
        }
        bytes.put_u32_le(crc32c::crc32c(&bytes));
        assert_eq!(bytes.len(), len, "the computed length is right");
        Bytes::from(bytes)
    }

    /// Decodes the bytes of [`encode`](Self::encode).
    ///
    /// # Errors
    /// If the bytes are not a valid manifest.
    pub fn decode(bytes: &[u8]) -> Result<Manifest, ManifestError> {
        let Some(mut rest) = bytes.strip_prefix(MAGIC) else { return Err(ManifestError::Foreign) };
        if bytes.len() < FIXED_BYTES {
            return Err(ManifestError::Damaged("it is truncated"));
        }
        let found = rest.get_u32_le();
        if found != VERSION {
            return Err(ManifestError::Version { found });
        }
        if rest.get_u32_le() as usize != bytes.len() {
            return Err(ManifestError::Damaged("its length does not match its header"));
        }
        let (covered, stored) = bytes.split_last_chunk().expect("its length was checked");
        if crc32c::crc32c(covered) != u32::from_le_bytes(*stored) {
            return Err(ManifestError::Damaged("its checksum does not match"));
        }
        let (current, compacted) = (Revision(rest.get_i64_le()), Revision(rest.get_i64_le()));
        let digest = rest.get_u64_le();
        let (beside, leases) = (section(&mut rest)?, section(&mut rest)?);
        Leases::decode(leases.clone()).map_err(ManifestError::Incoherent)?;
        let count = rest.get_u32_le() as usize;
        if rest.len() != count * SEGMENT_BYTES + 4 {
            return Err(ManifestError::Incoherent("the segment count does not match its length"));
        }
        let segments = (0..count).map(|_| decode_segment(&mut rest)).collect();
        let manifest = Manifest { current, compacted, digest, beside, leases, segments };
        manifest.check().map_err(ManifestError::Incoherent)?;
        Ok(manifest)
    }

    fn check(&self) -> Result<(), &'static str> {
        if self.current < Revision::INITIAL {
            return Err("the revision is below 1");
        }
        if self.compacted < Revision::NEVER_COMPACTED || self.compacted > self.current {
            return Err("the compacted revision is out of range");
        }
        let mut newest = ChangeRevision { main: Revision::INITIAL, sub: u32::MAX };
        let mut ids: Vec<SegmentId> = Vec::with_capacity(self.segments.len());
        for segment in &self.segments {
            if segment.records == 0 || segment.data.len == 0 || segment.keys.len == 0 {
                return Err("a segment is empty");
            }
            if u32::try_from(segment.data.len).is_err() {
                return Err("a segment is beyond 4 GiB");
            }
            if segment.first <= newest || segment.last < segment.first {
                return Err("a segment is not newer than the one before");
            }
            newest = segment.last;
            ids.push(segment.id);
        }
        if newest.main > self.current {
            return Err("a segment is newer than the store");
        }
        ids.sort_unstable();
        if ids.windows(2).any(|pair| pair[0] == pair[1]) {
            return Err("a segment is named twice");
        }
        Ok(())
    }
}

/// Reads a length-prefixed section. The segment count and the checksum must fit after it.
fn section(bytes: &mut &[u8]) -> Result<Bytes, ManifestError> {
    const TOO_LONG: ManifestError = ManifestError::Incoherent("a section extends beyond its end");
    let len = bytes.try_get_u32_le().map_err(|_| TOO_LONG)? as usize;
    let (section, rest) = bytes.split_at_checked(len).ok_or(TOO_LONG)?;
    if rest.len() < 8 {
        return Err(TOO_LONG);
    }
    *bytes = rest;
    Ok(Bytes::copy_from_slice(section))
}

fn decode_segment(bytes: &mut &[u8]) -> SegmentInfo {
    let (id, records) = (SegmentId(bytes.get_u64_le()), bytes.get_u64_le());
    let mut change =
        || ChangeRevision { main: Revision(bytes.get_i64_le()), sub: bytes.get_u32_le() };
    let (first, last) = (change(), change());
    let cleaned = Revision(bytes.get_i64_le());
    let mut file = || Extent { len: bytes.get_u64_le(), crc: bytes.get_u32_le() };
    let (data, keys) = (file(), file());
    SegmentInfo { id, first, last, cleaned, records, data, keys }
}
