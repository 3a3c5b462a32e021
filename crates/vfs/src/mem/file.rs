//! One file of a simulated disk: its cached content, and the changes that a power loss would undo.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::Unsynced;
use super::flaws::Flaws;
use crate::SECTOR_BYTES;

const SECTOR: usize = SECTOR_BYTES as usize;

/// A file's content, as programs see it. Each dirty sector's durable content is kept beside it, so
/// that the cost of writes and syncs depends on the bytes written and not on the file's size.
#[derive(Debug, Clone, Default)]
pub struct MemFile {
    /// A prefix of the content. The rest of the file is zero.
    data: Vec<u8>,
    /// The length, at least that of `data`.
    len: u64,
    /// The length after a loss of power that spares nothing.
    durable_len: u64,
    /// The minimum length since the last sync.
    shortest_len: u64,
    /// The sectors written since the last sync, ascending.
    dirty: Vec<DirtySector>,
    /// The durable contents of the dirty sectors.
    before: Vec<u8>,
    /// The first and last sector of each multi-sector write since the last sync.
    writes: Vec<(u64, u64)>,
    flaws: Flaws,
    /// The flaws in the durable contents of the dirty sectors.
    flaws_before: Flaws,
    /// The durable content of sectors that a failed sync has left clean without writing them.
    stale: BTreeMap<usize, Vec<u8>>,
}

#[derive(Debug, Clone, Copy)]
struct DirtySector {
    sector: u64,
    /// The slot in `before` with the sector's durable content; `None` if that is all zeros.
    before: Option<u32>,
}

impl MemFile {
    /// Its length, as programs see it.
    #[must_use]
    #[expect(clippy::len_without_is_empty, reason = "it is no collection")]
    pub fn len(&self) -> u64 {
        self.len
    }

    /// The length that it had at its last sync.
    #[must_use]
    pub fn durable_len(&self) -> u64 {
        self.durable_len
    }

    /// The file's minimum length since its last sync.
    #[must_use]
    pub fn shortest_len(&self) -> u64 {
        self.shortest_len
    }

    /// The dirty sectors, in the order in which faults call `keep` for them.
    pub fn unsynced_sectors(&self) -> impl Iterator<Item = u64> {
        self.dirty.iter().map(|dirty| dirty.sector)
    }

    /// The offset from which the file is all zeros.
    #[must_use]
    pub fn data_end(&self) -> u64 {
        self.data.len() as u64
    }

    /// Whether the whole file is synced.
    #[must_use]
    pub fn is_clean(&self) -> bool {
        self.dirty.is_empty() && self.stale.is_empty() && self.len == self.durable_len
    }

    pub(super) fn dirty_sectors(&self) -> u64 {
        self.dirty.len() as u64
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.data.capacity()
            + self.before.capacity()
            + self.dirty.capacity() * size_of::<DirtySector>()
            + self.writes.capacity() * size_of::<(u64, u64)>()
    }

    /// Reads up to `len` bytes.
    #[must_use]
    pub fn read(&self, offset: u64, len: usize) -> Bytes {
        let available = self.len.saturating_sub(offset);
        let len = len.min(usize::try_from(available).unwrap_or(usize::MAX));
        let start = usize::try_from(offset).map_or(self.data.len(), |at| at.min(self.data.len()));
        let held = &self.data[start..self.data.len().min(start.saturating_add(len))];
        if held.len() == len {
            return Bytes::copy_from_slice(held);
        }
        let mut bytes = Vec::with_capacity(len);
        bytes.extend_from_slice(held);
        bytes.resize(len, 0);
        Bytes::from(bytes)
    }

    /// Writes `data` at `offset`, extending the file if necessary.
    ///
    /// # Panics
    /// If the offset does not fit into memory.
    pub fn write(&mut self, offset: u64, data: &[u8]) {
        if data.is_empty() {
            return;
        }
        let start = usize::try_from(offset).expect("a simulated file fits into memory");
        let end = start + data.len();
        let (first, last) = (start / SECTOR, (end - 1) / SECTOR);
        self.mark_dirty(first, last);
        if first < last {
            self.writes.push((first as u64, last as u64));
        }
        if self.data.len() < end {
            self.data.resize(end, 0);
        }
        self.data[start..end].copy_from_slice(data);
        self.flaws.clear(start..end);
        self.len = self.len.max(end as u64);
    }

    /// Extends the file with zeros, or truncates it.
    pub fn set_len(&mut self, len: u64) {
        if len < self.data_end() {
            // Truncated bytes read as zero if the file grows again.
            let len = len as usize;
            self.mark_dirty(len / SECTOR, (self.data.len() - 1) / SECTOR);
            self.data.truncate(len);
        }
        if len <= self.len {
            self.flaws.clear(len as usize..usize::MAX);
        }
        (self.len, self.shortest_len) = (len, self.shortest_len.min(len));
    }

    /// Makes its content and its length durable.
    pub fn sync(&mut self) {
        (self.durable_len, self.shortest_len) = (self.len, self.len);
        self.dirty.clear();
        self.flaws_before = Flaws::default();
        self.before.clear();
        self.writes.clear();
    }

    /// Simulates a failed sync: each dirty sector becomes clean, with its old or its new content. A
    /// changed length stays unsynced.
    pub fn fail_sync(&mut self, keep: &mut impl FnMut(Unsynced) -> bool) {
        for DirtySector { sector, before } in std::mem::take(&mut self.dirty) {
            if !keep(Unsynced::Sector) {
                self.restore(sector as usize, before);
            }
        }
        if self.len < self.data_end() {
            self.data.truncate(self.len as usize);
        }
        self.before.clear();
        self.writes.clear();
    }

    /// A sync that fails and leaves the cache as it is: each dirty sector is clean, whether it has
    /// reached the medium or not.
    pub fn fail_sync_cached(&mut self, keep: &mut impl FnMut(Unsynced) -> bool) {
        for DirtySector { sector, before } in std::mem::take(&mut self.dirty) {
            if !keep(Unsynced::Sector) {
                let durable = match before {
                    Some(slot) => self.before[slot as usize * SECTOR..][..SECTOR].to_vec(),
                    None => vec![0; SECTOR],
                };
                self.stale.insert(sector as usize, durable);
            }
        }
        self.before.clear();
        self.writes.clear();
    }

    /// Writes only the sectors for which `keep` returns true.
    pub(super) fn write_some(&mut self, offset: u64, data: &[u8], keep: impl Fn(u64) -> bool) {
        let mut at = 0;
        let mut sector = 0;
        while at < data.len() {
            let in_sector = (offset + at as u64) % SECTOR_BYTES;
            let end = data.len().min(at + (SECTOR_BYTES - in_sector) as usize);
            if keep(sector) {
                self.write(offset + at as u64, &data[at..end]);
            }
            (at, sector) = (end, sector + 1);
        }
    }

    /// The end offset of the durable data.
    pub(super) fn durable_end(&self) -> u64 {
        self.durable_len.min(self.data_end())
    }

    /// Inverts a bit of the durable content, and returns whether that is visible, now or after a
    /// loss of power.
    pub(super) fn flip_bit(&mut self, bit: u64) -> bool {
        let (byte, mask) = ((bit / 8) as usize, 1_u8 << (bit % 8));
        let sector = (byte / SECTOR) as u64;
        match self.dirty.binary_search_by_key(&sector, |dirty| dirty.sector) {
            Err(_) => {
                self.flaws.rot(byte, self.data[byte]);
                self.data[byte] ^= mask;
            }
            Ok(position) => {
                let Some(slot) = self.dirty[position].before else { return false };
                let durable = &mut self.before[slot as usize * SECTOR + byte % SECTOR];
                self.flaws_before.rot(byte, *durable);
                *durable ^= mask;
            }
        }
        true
    }

    /// Makes a sector unreadable, unless it is that already or is about to be written.
    pub(super) fn spoil_sector(&mut self, sector: u64) -> bool {
        self.unsynced_sectors().all(|dirty| dirty != sector)
            && self.flaws.make_unreadable(sector as usize)
    }

    /// Takes a write for done that has not arrived.
    pub(super) fn lose_write(&mut self, offset: u64, data: &[u8]) {
        let start = offset as usize;
        let bytes = start..start + data.len();
        if self.flaws.is_readable(bytes.clone()) {
            self.flaws.clear(bytes.clone());
        }
        bytes.zip(data).for_each(|(byte, right)| self.flaws.rot(byte, *right));
    }

    pub(super) fn is_readable(&self, offset: u64, len: usize) -> bool {
        self.flaws.is_readable(offset as usize..(offset as usize).saturating_add(len))
    }

    /// Whether a write needs nothing of a bad sector. To write a part of one, the system has to read
    /// the rest.
    pub(super) fn is_writable(&self, offset: u64, len: usize) -> bool {
        let end = offset + len as u64;
        let keeps_start = !offset.is_multiple_of(SECTOR_BYTES);
        let keeps_end = !end.is_multiple_of(SECTOR_BYTES) && end < self.len;
        (!keeps_start || self.is_readable(offset, 1)) && (!keeps_end || self.is_readable(end, 1))
    }

    /// See [`MemDisk::rotten_bytes`](super::MemDisk::rotten_bytes).
    pub(super) fn rotten_bytes(&self) -> impl Iterator<Item = u64> {
        self.flaws.bytes_in(&self.data).map(|byte| byte as u64)
    }

    /// Whether the file has a flaw now, or may have one after a loss of power.
    pub(super) fn has_flaws(&self) -> bool {
        self.rotten_bytes().next().is_some()
            || !self.dirty.is_empty() && !self.flaws_before.is_empty()
    }

    /// Undoes the sectors and the length that were not synced, unless `keep` returns true. Returns
    /// how many writes it has torn.
    pub fn power_loss(&mut self, keep: &mut impl FnMut(Unsynced) -> bool) -> u64 {
        let mut lost = Vec::new();
        for DirtySector { sector, before } in std::mem::take(&mut self.dirty) {
            if !keep(Unsynced::Sector) {
                self.restore(sector as usize, before);
                lost.push(sector);
            }
        }
        // Nothing would ever have written these sectors, so the caller has no choice about them.
        while let Some((&sector, _)) = self.stale.first_key_value() {
            let durable = self.save(sector);
            self.restore(sector, durable);
        }
        let is_torn = |(first, last): &&(u64, u64)| {
            let until = |sector| lost.partition_point(|lost| *lost < sector) as u64;
            let lost = until(last + 1) - until(*first);
            0 < lost && lost <= last - first
        };
        let torn = self.writes.iter().filter(is_torn).count() as u64;
        if self.len != self.durable_len && !keep(Unsynced::Length) {
            self.len = self.durable_len;
        }
        if self.len < self.data_end() {
            self.data.truncate(self.len as usize);
            self.flaws.clear(self.len as usize..usize::MAX);
        }
        self.sync();
        torn
    }

    fn mark_dirty(&mut self, first: usize, last: usize) {
        for sector in first..=last {
            let position = match self.dirty.last() {
                None => 0,
                Some(newest) if newest.sector < sector as u64 => self.dirty.len(),
                Some(newest) if newest.sector == sector as u64 => continue,
                Some(_) => {
                    match self.dirty.binary_search_by_key(&(sector as u64), |dirty| dirty.sector) {
                        Ok(_) => continue,
                        Err(position) => position,
                    }
                }
            };
            let before = self.save(sector);
            if !(self.flaws.is_empty() && self.flaws_before.is_empty()) {
                self.flaws_before.copy_sector(&self.flaws, sector);
            }
            self.dirty.insert(position, DirtySector { sector: sector as u64, before });
        }
    }

    /// Copies the durable content of a clean sector.
    fn save(&mut self, sector: usize) -> Option<u32> {
        let stale = self.stale.remove(&sector);
        let held = stale.as_deref().or_else(|| self.data.get(sector * SECTOR..))?;
        let held = &held[..held.len().min(SECTOR)];
        if held.is_empty() {
            return None;
        }
        let slot = self.before.len() / SECTOR;
        self.before.extend_from_slice(held);
        self.before.resize((slot + 1) * SECTOR, 0);
        Some(u32::try_from(slot).expect("less than 2 TiB are dirty"))
    }

    fn restore(&mut self, sector: usize, before: Option<u32>) {
        let start = sector * SECTOR;
        self.flaws.copy_sector(&self.flaws_before, sector);
        match before {
            Some(slot) => {
                if self.data.len() < start + SECTOR {
                    self.data.resize(start + SECTOR, 0);
                }
                let slot = slot as usize * SECTOR;
                self.data[start..start + SECTOR].copy_from_slice(&self.before[slot..slot + SECTOR]);
            }
            None if start < self.data.len() => {
                let end = self.data.len().min(start + SECTOR);
                self.data[start..end].fill(0);
            }
            None => {}
        }
    }
}
