//! The changes of one transaction: they share its revision and are numbered within it.
//!
//! Guarantees that a transaction takes one revision exactly if it changes something, that each
//! change enters the log, the index, the leases and the digest alike, and that all changes can be
//! rolled back until the transaction ends. Never refuses a request: callers check it before the
//! first change.

use bytes::Bytes;
use quorate_vfs::Disk;

use crate::error::Failure;
use crate::index::key_index::KeyState;
use crate::key_range::KeyRange;
use crate::keyspace::Keyspace;
use crate::request::{DeleteRangeRequest, PutRequest};
use crate::response::{DeleteRangeResponse, KeyValue, PutResponse};
use crate::response_limit::{KEY_VALUE_BYTES, ResponseLimit, kv_bytes};
use crate::revision::{ChangeRevision, LeaseId, Revision};
use crate::revision_log::damage::Damage;
use crate::revision_log::{Record, Savepoint};
use crate::store_hash_function::Fingerprint;

/// A transaction in progress: see [`Keyspace::transact`].
pub(crate) struct Writer<'a> {
    pub(crate) keyspace: &'a mut Keyspace,
    pub(crate) disk: &'a dyn Disk,
    /// Whether its response is wanted, and how large it may still become.
    pub(crate) response_limit: ResponseLimit,
    /// The revision that the transaction takes if it changes something.
    main: Revision,
    /// How many changes the earlier parts of a long write have made.
    earlier: u32,
    /// The keys changed so far, each with its state before.
    changes: Vec<(Bytes, Option<KeyState>)>,
    /// The state of the log and the digest before the transaction.
    before: (Savepoint, Fingerprint),
}

impl Keyspace {
    /// Runs `change` atomically: all its changes take effect at one revision, or none if it fails.
    ///
    /// # Errors
    /// That of `change`; [`Failure::TooLarge`] if only the response is too large, which undoes
    /// nothing.
    pub(crate) fn transact<T, E: Into<Failure>>(
        &mut self,
        disk: &dyn Disk,
        response_limit: ResponseLimit,
        change: impl FnOnce(&mut Writer<'_>) -> Result<T, E>,
    ) -> Result<T, Failure> {
        let mut writer = Writer::begin(0, self, disk, response_limit);
        match change(&mut writer) {
            Ok(response) => writer.commit().complete(response),
            Err(error) => {
                writer.roll_back();
                Err(error.into())
            }
        }
    }

    /// Advances the revision, which makes all parts of a long write visible.
    pub(crate) fn commit_long_write(&mut self) {
        self.current = self.current.next();
    }
}

impl<'a> Writer<'a> {
    /// Begins a transaction, or a part of a long write that has made `earlier` changes.
    pub(crate) fn begin(
        earlier: u32,
        keyspace: &'a mut Keyspace,
        disk: &'a dyn Disk,
        response_limit: ResponseLimit,
    ) -> Writer<'a> {
        let main = keyspace.current.next();
        let before = (keyspace.log.savepoint(), keyspace.digest);
        Writer { keyspace, disk, response_limit, main, earlier, changes: Vec::new(), before }
    }

    /// The store's revision as the transaction sees it.
    pub(crate) fn revision(&self) -> Revision {
        if self.earlier == 0 && self.changes.is_empty() { self.keyspace.current } else { self.main }
    }

    /// Commits the transaction, and advances the revision if a key changed. Returns the remaining
    /// response limit.
    fn commit(self) -> ResponseLimit {
        let is_alone = self.changes.is_empty() || !self.keyspace.log.is_tail_held();
        assert!(is_alone, "no write comes between the parts of a long one");
        self.keyspace.current = self.revision();
        self.keyspace.log.end_transaction();
        self.response_limit
    }

    /// Ends a part of a long write. Returns the number of changes so far, and the remaining
    /// response limit.
    pub(crate) fn end_part(self) -> (u32, ResponseLimit) {
        self.keyspace.log.end_transaction();
        (self.earlier + self.changes.len() as u32, self.response_limit)
    }

    /// Undoes the transaction.
    pub(crate) fn roll_back(self) {
        let Keyspace { index, log, leases, digest, .. } = self.keyspace;
        for (key, before) in self.changes.into_iter().rev() {
            let undone = index.state(&key);
            index.roll_back(&key, self.main, before);
            leases.attach(&key, lease_of(undone), lease_of(before));
        }
        let (savepoint, before) = self.before;
        log.roll_back(savepoint);
        *digest = before;
    }

    /// Writes a key.
    ///
    /// # Errors
    /// If the key's record is needed and cannot be read. Nothing was changed then.
    ///
    /// # Panics
    /// If `ignore_value` or `ignore_lease` is set and the key does not exist, which `check_put`
    /// rules out.
    pub(crate) fn put(&mut self, request: &PutRequest) -> Result<PutResponse, Damage> {
        let answers_previous = request.prev_kv && self.response_limit.is_wanted();
        let previous = if answers_previous || request.ignore_value {
            self.newest(&request.key, true)?
        } else if request.ignore_lease {
            self.newest(&request.key, false)?
        } else {
            None
        };
        let kept = || previous.as_ref().expect("a put that keeps something was checked");
        let value = if request.ignore_value { &kept().value } else { &request.value };
        let lease = if request.ignore_lease { kept().lease } else { request.lease };

        let revision =
            ChangeRevision { main: self.main, sub: self.earlier + self.changes.len() as u32 };
        let Keyspace { index, log, leases, digest, .. } = &mut *self.keyspace;
        let kv = KeyValue {
            key: request.key.clone(),
            value: value.clone(),
            mod_revision: revision.main,
            lease,
            ..KeyValue::default()
        };
        let mut record = Record { revision, is_tombstone: false, kv };
        let location = log.next_location(&record);
        let (generation, before) =
            index.put(&request.key, revision.main, location, lease, value.len());
        record.kv.create_revision = generation.created;
        record.kv.version = generation.version();
        digest.record(&record);
        log.push(record);
        leases.attach(&request.key, lease_of(before), lease);
        self.changes.push((request.key.clone(), before));
        let prev_kv =
            previous.filter(|kv| answers_previous && self.response_limit.take(kv_bytes(kv)));
        Ok(PutResponse { revision: self.main, prev_kv })
    }

    /// Deletes keys.
    ///
    /// # Errors
    /// If the record of a requested previous value is unreadable.
    pub(crate) fn delete_range(
        &mut self,
        request: &DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse, Damage> {
        let answers_previous = request.prev_kv && self.response_limit.is_wanted();
        let mut newest_writes = Vec::new();
        let (main, changes) = (self.main, &mut self.changes);
        let before = changes.len();
        let Keyspace { index, log, leases, digest, .. } = &mut *self.keyspace;
        let range = KeyRange::new(&request.key, &request.range_end);
        index.delete(range, main, |key, state, newest| {
            if answers_previous {
                newest_writes.push(newest);
            }
            let revision = ChangeRevision { main, sub: self.earlier + changes.len() as u32 };
            let record = tombstone(key, state.created(), revision);
            leases.attach(key, state.lease(), None);
            changes.push((record.kv.key.clone(), Some(state)));
            digest.record(&record);
            log.push(record)
        });
        let costs = newest_writes.iter().map(|newest| KEY_VALUE_BYTES + newest.size_bound());
        if !self.response_limit.take(costs.sum()) {
            newest_writes.clear();
        }
        let mut prev_kvs = Vec::with_capacity(newest_writes.len());
        let mut locations = newest_writes.into_iter();
        while let Some(newest) = locations.next() {
            let record = log.get(newest, self.disk);
            let read_ahead = |damage: &Damage| log.read_ahead(damage, &mut locations, self.disk);
            prev_kvs.push(record.inspect_err(read_ahead)?.kv);
        }
        let deleted = (changes.len() - before) as u64;
        Ok(DeleteRangeResponse { revision: self.revision(), deleted, prev_kvs })
    }

    fn newest(&self, key: &[u8], needs_value: bool) -> Result<Option<KeyValue>, Damage> {
        let Some(location) = self.keyspace.index.newest(key) else { return Ok(None) };
        let record = self.keyspace.log.get_needed(location, needs_value, self.disk)?;
        Ok(Some(record.kv))
    }
}

fn lease_of(state: Option<KeyState>) -> Option<LeaseId> {
    state.and_then(|state| state.lease())
}

fn tombstone(key: &Bytes, created: Revision, revision: ChangeRevision) -> Record {
    let kv = KeyValue {
        key: key.clone(),
        create_revision: created,
        mod_revision: revision.main,
        ..KeyValue::default()
    };
    Record { revision, is_tombstone: true, kv }
}
