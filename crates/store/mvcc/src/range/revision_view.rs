//! The store at one revision, for one step of a read: walks that end when the budget is spent.
//!
//! Guarantees that each walk gets past at least one key, however small the budget is, unless its
//! visitor pauses.

use std::iter::from_fn;

use bytes::Bytes;
use quorate_vfs::Disk;

use crate::error::Failure;
use crate::index::VisibleKey;
use crate::index::key_index::KeyMetadata;
use crate::key_range::KeyRange;
use crate::keyspace::Keyspace;
use crate::range::KeySize;
use crate::request::RangeRequest;
use crate::response::KeyValue;
use crate::revision::Revision;
use crate::revision_log::Location;
use crate::revision_log::damage::Damage;
use crate::work_budget::Budget;
use crate::work_meter::{KEY_WORK, RECORD_WORK};

/// The keys that a walk has yet to visit, in etcd's convention.
#[derive(Clone, Debug)]
pub(crate) struct RemainingKeys {
    pub(crate) key: Bytes,
    pub(crate) range_end: Bytes,
}

impl RemainingKeys {
    pub(crate) fn of(request: &RangeRequest) -> RemainingKeys {
        RemainingKeys { key: request.key.clone(), range_end: request.range_end.clone() }
    }

    fn range(&self) -> KeyRange<'_> {
        KeyRange::new(&self.key, &self.range_end)
    }

    /// The rest of the range, from `next` on in the walk's direction.
    fn resuming_at(&self, mut next: Vec<u8>, descends: bool) -> RemainingKeys {
        if descends {
            next.push(0);
            RemainingKeys { key: self.key.clone(), range_end: next.into() }
        } else {
            RemainingKeys { key: next.into(), range_end: self.range_end.clone() }
        }
    }
}

/// What a walk does after a key.
pub(crate) enum WalkControl {
    /// Continue, and reserve this much of the budget for the caller's later work on the key.
    Continue { reserved: u64 },
    /// Leave this key and the remaining ones to the next step.
    Pause,
    /// Skip the remaining keys.
    Stop,
}

impl WalkControl {
    pub(crate) const CONTINUE: WalkControl = WalkControl::Continue { reserved: 0 };
}

#[derive(Clone, Copy)]
pub(crate) struct View<'s> {
    pub(crate) keyspace: &'s Keyspace,
    pub(crate) disk: &'s dyn Disk,
    pub(crate) at: Revision,
    pub(crate) budget: Budget,
}

impl<'s> View<'s> {
    /// Counts keys. Also returns the rest of the range if the budget ran out.
    pub(crate) fn count(self, keys: &RemainingKeys) -> (u64, Option<RemainingKeys>) {
        let max_keys = (self.budget.remaining(self.keyspace) / KEY_WORK).max(1);
        let (count, next) = self.keyspace.index().count_some(keys.range(), self.at, max_keys);
        (count, next.map(|next| keys.resuming_at(next, false)))
    }

    /// Visits the existing keys. Returns the rest of the range if the budget ran out.
    pub(crate) fn visit(
        self,
        keys: &RemainingKeys,
        descends: bool,
        mut visit: impl FnMut(VisibleKey<'s>) -> Result<WalkControl, Failure>,
    ) -> Result<Option<RemainingKeys>, Failure> {
        let mut entries = self.keyspace.index().entries(keys.range(), self.at);
        let (mut all_reserved, mut is_spent) = (0, false);
        while let Some(entry) = if descends { entries.next_back() } else { entries.next() } {
            let control = match is_spent {
                true => Ok(WalkControl::Pause),
                false => entry.found().map_or(Ok(WalkControl::CONTINUE), &mut visit),
            };
            if let Err(Failure::Damaged(damage)) = &control {
                let rest = from_fn(|| if descends { entries.next_back() } else { entries.next() });
                let rest = rest.take_while(|_| self.budget.remaining(self.keyspace) > all_reserved);
                let locations = rest.filter_map(|entry| Some(entry.found()?.location()));
                self.keyspace.log().read_ahead(damage, locations, self.disk);
            }
            match control? {
                WalkControl::Continue { reserved } => all_reserved += reserved,
                WalkControl::Pause => return Ok(Some(keys.resuming_at(entry.key(), descends))),
                WalkControl::Stop => break,
            }
            is_spent = self.budget.remaining(self.keyspace) <= all_reserved;
        }
        Ok(None)
    }

    /// Visits keys that are known to exist, until the budget runs out.
    pub(crate) fn visit_each<'k>(
        self,
        keys: impl Iterator<Item = &'k [u8]>,
        mut visit: impl FnMut(VisibleKey<'s>) -> WalkControl,
    ) {
        let mut all_reserved = 0;
        for key in keys {
            let entry = self.keyspace.index().entries(KeyRange::Key(key), self.at).next();
            let found = entry.and_then(|entry| entry.found()).expect("a revision never changes");
            let WalkControl::Continue { reserved } = visit(found) else { return };
            all_reserved += reserved;
            if self.budget.remaining(self.keyspace) <= all_reserved {
                return;
            }
        }
    }

    pub(crate) fn fetch(
        self,
        found: &[VisibleKey<'_>],
        keys_only: bool,
    ) -> Result<Vec<KeyValue>, Damage> {
        if keys_only {
            return self.map_keys(found, |found| self.without_value(found));
        }
        let locations: Vec<Location> = found.iter().map(VisibleKey::location).collect();
        let records = self.keyspace.log().get_all(&locations, self.disk)?;
        Ok(records.into_iter().map(|record| record.kv).collect())
    }

    fn without_value(self, found: &VisibleKey<'_>) -> Result<KeyValue, Damage> {
        if found.metadata().is_some() {
            self.keyspace.count_work(RECORD_WORK + found.key_len() as u64);
        }
        Ok(self.metadata(found)?.with_key(found.key()))
    }

    /// The size of the keys that [`View::fetch`] would return. Fetches only the records of which the
    /// index lacks something.
    pub(crate) fn measure(
        self,
        found: &[VisibleKey<'_>],
        keys_only: bool,
        size: KeySize,
    ) -> Result<u64, Damage> {
        let measure = |found: &VisibleKey<'_>| match found.value_len() {
            _ if keys_only => Ok(size(&self.without_value(found)?, 0)),
            Some(value_len) => Ok(size(&self.without_value(found)?, value_len)),
            None => {
                let mut kv = self.kv(found)?;
                let value = std::mem::take(&mut kv.value);
                Ok(size(&kv, value.len()))
            }
        };
        Ok(self.map_keys(found, measure)?.into_iter().sum())
    }

    /// Goes on after a read that is not ready, so that all are ready for the next attempt.
    fn map_keys<T>(
        self,
        found: &[VisibleKey<'_>],
        map: impl Fn(&VisibleKey<'_>) -> Result<T, Damage>,
    ) -> Result<Vec<T>, Damage> {
        let mut rest = found.iter();
        let mapped: Result<Vec<T>, Damage> = rest.by_ref().map(&map).collect();
        if mapped.as_ref().is_err_and(Damage::is_not_ready) {
            rest.for_each(|found| drop(map(found)));
        }
        mapped
    }

    /// A key's metadata. Fetches the record only if the write is not the key's newest.
    pub(crate) fn metadata(self, found: &VisibleKey<'_>) -> Result<KeyMetadata, Damage> {
        found.metadata().map_or_else(|| Ok(KeyMetadata::of(&self.kv(found)?)), Ok)
    }

    pub(crate) fn kv(self, found: &VisibleKey<'_>) -> Result<KeyValue, Damage> {
        Ok(self.keyspace.log().get(found.location(), self.disk)?.kv)
    }
}
