//! A cache of records that were read or overwritten recently, as encoded bytes.
//!
//! The bytes lie in a ring buffer, where new records overwrite the oldest. A hit in the older half
//! copies the record to the front, so hot records stay. A set-associative table locates the
//! records; a new entry replaces the oldest of its group. So caching a record costs one copy and no
//! allocation, and the cache is deterministic.

use bytes::Bytes;

use super::segment::SegmentId;

/// The table has one entry for this many bytes of the limit: smaller records do not fill the ring.
const BYTES_PER_ENTRY: usize = 256;

/// How many records of the same hash the table holds.
const ENTRIES_PER_GROUP: usize = 4;

/// A record's segment and offset. Unlike slots, segment ids are never reused.
type CacheKey = (SegmentId, u32);

/// A bounded cache of records.
#[derive(Clone, Debug)]
pub(crate) struct Cache {
    /// How many groups of [`ENTRIES_PER_GROUP`] entries the table has, once it is needed.
    groups: usize,
    table: Vec<Entry>,
    /// How long the ring is when it is full, in bytes.
    ring_bytes: usize,
    ring: Vec<u8>,
    /// The total bytes ever written into the ring, including padding at its end.
    written: u64,
}

/// An entry of the table. One of length 0 is empty.
#[derive(Clone, Copy, Debug, Default)]
struct Entry {
    key: CacheKey,
    len: u32,
    /// The value of `Cache::written` at the record's first byte.
    begin: u64,
}

impl Cache {
    /// A cache of at most `limit_bytes`, its table included.
    pub(crate) fn new(limit_bytes: usize) -> Cache {
        let groups = limit_bytes / (BYTES_PER_ENTRY * ENTRIES_PER_GROUP);
        let table_bytes = groups * ENTRIES_PER_GROUP * size_of::<Entry>();
        let ring_bytes = if groups > 0 { limit_bytes - table_bytes } else { 0 };
        Cache { groups, table: Vec::new(), ring_bytes, ring: Vec::new(), written: 0 }
    }

    /// Returns a copy of a cached record.
    pub(crate) fn get(&mut self, key: CacheKey) -> Option<Bytes> {
        let group = self.table.get(self.group(key))?;
        let entry = *group.iter().find(|entry| entry.key == key && self.holds(entry))?;
        let begin = self.position(entry.begin);
        let bytes = Bytes::copy_from_slice(&self.ring[begin..begin + entry.len as usize]);
        if self.written - entry.begin > self.ring_bytes as u64 / 2 {
            self.insert(key, &bytes);
        }
        Some(bytes)
    }

    /// Keeps a record's bytes, unless they would take more than half of the ring.
    pub(crate) fn insert(&mut self, key: CacheKey, bytes: &[u8]) {
        if bytes.is_empty() || bytes.len() > self.ring_bytes / 2 {
            return;
        }
        if self.table.is_empty() {
            self.table = vec![Entry::default(); self.groups * ENTRIES_PER_GROUP];
            self.ring.reserve_exact(self.ring_bytes);
        }
        let begin = self.write(bytes);
        let range = self.group(key);
        let group = &mut self.table[range];
        // Replace the record's own entry first, so that it never has two.
        let age = |entry: &&mut Entry| (entry.key != key, entry.begin);
        let entry = group.iter_mut().min_by_key(age).expect("a group has entries");
        *entry = Entry { key, len: bytes.len() as u32, begin };
    }

    /// The size of the cache in bytes, never above its limit.
    pub(crate) fn bytes(&self) -> usize {
        size_of_val(self.table.as_slice()) + self.ring.len()
    }

    /// Like [`bytes`](Self::bytes), with the part of the ring that is not in use yet.
    pub(crate) fn allocated_bytes(&self) -> usize {
        size_of_val(self.table.as_slice()) + self.ring.capacity()
    }

    /// Writes bytes into the ring, in one piece, and returns how much had been written before.
    fn write(&mut self, bytes: &[u8]) -> u64 {
        let left = self.ring_bytes - self.position(self.written);
        if bytes.len() > left {
            self.written += left as u64;
        }
        let (begin, at) = (self.written, self.position(self.written));
        let end = at + bytes.len();
        if self.ring.len() < end {
            self.ring.resize(end, 0);
        }
        self.ring[at..end].copy_from_slice(bytes);
        self.written += bytes.len() as u64;
        begin
    }

    /// Whether the ring still holds the entry's record.
    fn holds(&self, entry: &Entry) -> bool {
        entry.len > 0 && self.written - entry.begin <= self.ring_bytes as u64
    }

    fn position(&self, written: u64) -> usize {
        (written % self.ring_bytes as u64) as usize
    }

    /// The table entries that may hold a record. Adjacent records map to distant groups.
    fn group(&self, (segment, offset): CacheKey) -> std::ops::Range<usize> {
        let number = segment.0.rotate_left(32) ^ u64::from(offset);
        // Fibonacci hashing: the upper bits depend on the whole number.
        let spread = number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        let group = ((spread * self.groups as u64) >> 32) as usize;
        group * ENTRIES_PER_GROUP..(group + 1) * ENTRIES_PER_GROUP
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bytes(number: u32, len: usize) -> Vec<u8> {
        (0..len).map(|at| (number as usize * 31 + at) as u8).collect()
    }

    #[test]
    fn the_cache_stays_within_its_limit_and_keeps_records_in_use() {
        let limit = 20_000;
        let mut cache = Cache::new(limit);
        let favourite = (SegmentId(1), 0);
        let mut misses = 0;
        for number in 1..5000 {
            let (key, own) = ((SegmentId(1), number), bytes(number, 1 + number as usize * 7 % 900));
            cache.insert(key, &own);
            assert!(cache.bytes() <= limit);
            assert_eq!(cache.get(key).as_deref(), Some(&own[..]), "it came last");
            match cache.get(favourite) {
                Some(kept) => assert_eq!(kept, bytes(0, 100)),
                None => {
                    misses += 1;
                    cache.insert(favourite, &bytes(0, 100));
                }
            }
        }
        assert!(misses < 100, "it was gone {misses} times, though used each time");
        assert_eq!(cache.get((SegmentId(1), 1)), None, "used long ago");
        assert_eq!(cache.get((SegmentId(2), 0)), None, "of another segment");
    }

    #[test]
    fn the_cache_returns_the_newest_bytes_and_uses_most_of_its_room() {
        let mut cache = Cache::new(1 << 20);
        let key = |number| (SegmentId(u64::from(number % 3)), number * 340);
        for number in 0..10_000 {
            cache.insert(key(number), &bytes(number, 340));
        }
        let mut there = 0;
        for number in 0..10_000 {
            if let Some(kept) = cache.get(key(number)) {
                assert_eq!(kept, bytes(number, 340));
                there += 1;
            }
        }
        let fit = (1 << 20) / 340;
        assert!(there > fit * 7 / 10, "{there} of {fit} records");
    }

    #[test]
    fn the_cache_skips_records_above_half_its_size_and_a_tiny_cache_keeps_none() {
        let mut cache = Cache::new(2000);
        cache.insert((SegmentId(1), 0), &bytes(1, 1001));
        assert_eq!((cache.get((SegmentId(1), 0)), cache.bytes()), (None, 0));
        let mut cache = Cache::new(1000);
        cache.insert((SegmentId(1), 0), &bytes(1, 40));
        assert_eq!((cache.get((SegmentId(1), 0)), cache.bytes()), (None, 0));
    }
}
