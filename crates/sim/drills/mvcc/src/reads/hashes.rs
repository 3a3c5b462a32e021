//! Computes the digest and the hashes of a store from the model's history.
//!
//! Members of different versions compare their hashes, and manifests keep the digest. So the hash
//! function is a format, of which this is a second implementation.

use std::collections::BTreeMap;

use quorate_drill_kit::verdict::{at_most, same};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_mvcc::{
    Change, Error, Failure, Hashing, HistoryReader, KvHash, Lease, LeaseId, RECORD_WORK, Revision,
};

use super::{DATA_FILES, requests};
use crate::harness::{ITEM_WORK, StoreHarness, changes};

const SEED: u64 = 0x9e37_79b9_7f4a_7c15;
const MULTIPLIER: u128 = 0xbb67_ae85_84ca_a73b;

/// The first word of each kind of change.
const PUT: u64 = 1;
const TOMBSTONE: u64 = 2;
const COMPACTION: u64 = 3;
const GRANT: u64 = 4;
const REVOCATION: u64 = 5;
const REMAINING_TTL: u64 = 6;

fn mix(hash: u64, words: &[u64]) -> u64 {
    words.iter().fold(hash, |hash, word| {
        let product = u128::from(hash ^ word) * MULTIPLIER;
        SEED.wrapping_add((product ^ (product >> 64)) as u64)
    })
}

/// The length, and then the bytes with one to eight zeros after them.
fn mix_bytes(hash: u64, bytes: &[u8]) -> u64 {
    let padded = [bytes, &[0; 8]].concat();
    let words = padded.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word));
    words.fold(mix(hash, &[bytes.len() as u64]), |hash, word| mix(hash, &[word]))
}

fn mix_change(hash: u64, Change { sub, is_deletion, kv }: &Change) -> u64 {
    let kind = if *is_deletion { TOMBSTONE } else { PUT };
    let hash = mix(hash, &[kind + 256 * u64::from(*sub), kv.mod_revision.0 as u64]);
    let hash = mix_bytes(hash, &kv.key);
    if *is_deletion {
        return hash;
    }
    let numbers = [kv.create_revision.0, kv.version, LeaseId::to_wire(kv.lease)];
    mix_bytes(mix(hash, &numbers.map(|number| number as u64)), &kv.value)
}

/// The digest of all that the model has applied.
pub(super) struct Digest {
    hash: u64,
    /// How many of the model's events it covers.
    events: usize,
    compacted: Revision,
    leases: BTreeMap<LeaseId, Lease>,
}

impl Digest {
    pub(super) fn new() -> Digest {
        Digest {
            hash: SEED,
            events: 0,
            compacted: Revision::NEVER_COMPACTED,
            leases: BTreeMap::new(),
        }
    }

    /// Has to follow each request.
    pub(super) fn check(&mut self, harness: &StoreHarness) -> Checked {
        let model = &harness.model;
        let changes = changes(&model.events[self.events..], &|_| true);
        self.events += changes.len();
        let mut words = Vec::new();
        if self.compacted != model.state.compacted {
            self.compacted = model.state.compacted;
            words.extend([COMPACTION, self.compacted.0 as u64]);
        }
        let word = |id| LeaseId::to_wire(Some(id)) as u64;
        let mut before = std::mem::take(&mut self.leases);
        for (id, &lease) in model.leases() {
            let remaining = lease.remaining.map_or(0, |left| left.0 + 1);
            match before.remove(&id) {
                None => words.extend([GRANT, word(id), lease.ttl.0]),
                Some(old) if old != lease => words.extend([REMAINING_TTL, word(id), remaining]),
                Some(_) => {}
            }
            self.leases.insert(id, lease);
        }
        words.extend(before.into_keys().flat_map(|id| [REVOCATION, word(id)]));
        self.hash = mix(changes.iter().fold(self.hash, mix_change), &words);
        same("digest", harness.store.digest(), self.hash)
    }
}

/// A hash in progress, or an export that the drill hashes.
pub(super) struct OpenHash {
    source: Source,
    expected: KvHash,
    is_pinned: bool,
    pub(super) may_be_unpinned: bool,
}

enum Source {
    Hashing(Hashing),
    /// With the hash of the changes so far.
    Export(HistoryReader, u64),
}

/// Continues the open hash, or begins one.
pub(super) fn step(
    drill: &mut Drill,
    harness: &mut StoreHarness,
    open: &mut Option<OpenHash>,
) -> Checked {
    if open.is_none() {
        *open = OpenHash::begin(drill, harness)?;
    }
    drill.note(|| "the hash takes a few steps".to_owned());
    for _ in 0..drill.within(0..=8) {
        if let Some(hash) = open
            && hash.step(drill, harness)?
        {
            *open = None;
        }
    }
    Ok(())
}

impl OpenHash {
    fn begin(drill: &mut Drill, harness: &mut StoreHarness) -> Result<Option<OpenHash>, Breach> {
        let at = drill.one_in(3).then(|| requests::revision(drill, harness));
        drill.note(|| format!("a hash of the history up to {at:?}"));
        let expected = predict(harness, at);
        let at_once = harness.store.reader(&harness.disk).hash_kv(at);
        same("hash", &at_once, &expected)?;
        let Ok(expected) = expected else { return Ok(None) };
        let beside = requests::nth_key(drill.within(0..=9));
        same("hash-beside", expected.and(&beside), mix_bytes(expected.hash, &beside))?;
        let store = &mut harness.store;
        let exports = at.is_none() && drill.one_in(2);
        let is_pinned = exports && drill.one_in(2);
        let source = match exports {
            true if is_pinned => Source::Export(HistoryReader::pinned(store), SEED),
            true => Source::Export(HistoryReader::begin(store), SEED),
            false => Source::Hashing(Hashing::begin(store, at).expect("it was just hashed")),
        };
        Ok(Some(OpenHash { source, expected, is_pinned, may_be_unpinned: !harness.is_on_disk }))
    }

    /// Returns whether the hash has ended.
    fn step(&mut self, drill: &mut Drill, harness: &mut StoreHarness) -> Result<bool, Breach> {
        let is_overtaken = harness.model.state.compacted != self.expected.compact_revision;
        if let (Source::Hashing(hashing), true) = (&mut self.source, drill.one_in(3)) {
            hashing.pin(&mut harness.store);
            self.is_pinned |= !is_overtaken;
        }
        let budget = drill.pick(&[0, 4, 16, 64]) * RECORD_WORK;
        let is_unreadable = drill.one_in(8);
        harness.disk.unreadable = is_unreadable.then_some(DATA_FILES);
        let before = harness.store.work_done();
        let outcome = self.source.step(harness, budget as usize);
        harness.disk.unreadable = None;
        let compacted = Err(Failure::Refused(Error::Compacted));
        if is_overtaken && (!self.is_pinned || (self.may_be_unpinned && outcome == compacted)) {
            return same("overtaken-hash", &outcome, &compacted).map(|()| true);
        }
        let allowed = 2 * (budget + ITEM_WORK + harness.model.largest_bytes);
        at_most("work-of-hash-step", harness.store.work_done() - before, allowed)?;
        if outcome == Ok(None) || (is_unreadable && matches!(outcome, Err(Failure::Damaged(_)))) {
            return Ok(false);
        }
        if is_overtaken {
            drill.mark("reads-drill:hash-after-compaction");
        }
        let expected = KvHash { revision: harness.model.state.revision, ..self.expected };
        same("hash-in-steps", &outcome, &Ok(Some(expected))).map(|()| true)
    }
}

impl Source {
    fn step(&mut self, harness: &StoreHarness, budget: usize) -> Result<Option<KvHash>, Failure> {
        match self {
            Source::Hashing(hashing) => hashing.step(&harness.store, &harness.disk, budget),
            Source::Export(reader, hash) => {
                let part = reader.next(&harness.store, &harness.disk, budget)?;
                *hash = part.changes.iter().fold(*hash, mix_change);
                Ok(part.is_last.then(|| KvHash {
                    revision: harness.store.revision(),
                    hash: *hash,
                    hash_revision: reader.through(),
                    compact_revision: reader.compacted(),
                }))
            }
        }
    }
}

fn predict(harness: &StoreHarness, at: Option<Revision>) -> Result<KvHash, Failure> {
    let header = harness.model.history.begin(harness.model.state).hash_kv(at)?;
    let covered = changes(&harness.model.events, &|event| {
        event.kv.mod_revision <= header.hash_revision
            && harness.model.survives(event, header.compact_revision)
    });
    Ok(KvHash { hash: covered.iter().fold(SEED, mix_change), ..header })
}
