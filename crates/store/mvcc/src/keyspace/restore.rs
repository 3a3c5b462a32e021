//! Fills an empty keyspace: from a manifest and its files, or from the changes in a backup.

use crate::error::Error;
use crate::key_range::KeyRange;
use crate::keyspace::Keyspace;
use crate::lease::table::Ttl;
use crate::lease::{LeaseCheckpoint, LeaseGrantRequest};
use crate::manifest::Manifest;
use crate::revision::Revision;
use crate::revision_log::{Location, Record};
use crate::store_hash_function::Fingerprint;

impl Keyspace {
    /// Takes the revisions, the digest and the leases from a manifest.
    pub(crate) fn load_manifest(&mut self, manifest: &Manifest) {
        self.current = manifest.current;
        self.compacted = manifest.compacted;
        self.digest = Fingerprint::from_value(manifest.digest);
        self.leases = manifest.leases();
    }

    /// Indexes a record that is on the disk. The error says why it cannot follow the earlier ones.
    pub(crate) fn load_record(
        &mut self,
        record: &Record,
        value_len: usize,
        location: Location,
    ) -> Result<(), &'static str> {
        self.log.history_size.add(location);
        self.index
            .load(record, value_len, location, self.compacted, |dead| self.log.note_dead(dead))
    }

    /// Appends a change of another store, whose last compaction was `compacted`.
    pub(crate) fn import(
        &mut self,
        mut record: Record,
        compacted: Revision,
    ) -> Result<(), &'static str> {
        let revision = record.revision;
        if revision.main <= Revision::INITIAL {
            return Err("a change is not newer than the empty store");
        }
        let last = self.log.last_change();
        if revision <= last {
            return Err("a change is not newer than the one before");
        }
        if last.main < revision.main {
            self.log.end_transaction();
        }
        if record.is_tombstone {
            let before = self.index.state(&record.kv.key);
            record.kv.create_revision = before.map_or(Revision(0), |state| state.created());
        }
        let Keyspace { index, log, digest, .. } = self;
        let location = log.next_location(&record);
        index.load(&record, record.kv.value.len(), location, compacted, |dead| {
            log.note_dead(dead)
        })?;
        digest.record(&record);
        log.push(record);
        self.current = revision.main;
        Ok(())
    }

    /// Sets the last compaction of an import, and grants its leases.
    pub(crate) fn finish_import(
        &mut self,
        compacted: Revision,
        leases: &[(LeaseGrantRequest, Option<Ttl>)],
    ) -> Result<(), Error> {
        self.current = self.current.max(compacted);
        if compacted > Revision::NEVER_COMPACTED {
            self.compacted = compacted;
            self.digest.compaction(compacted);
        }
        for (grant, remaining) in leases {
            self.grant_lease(grant)?;
            let grant_number = self.leases().get(grant.id).expect("it was granted just now").grant;
            let checkpoint =
                LeaseCheckpoint { id: grant.id, grant: grant_number, remaining: *remaining };
            self.checkpoint_leases(&[checkpoint]);
        }
        self.attach_keys(KeyRange::From(&[]));
        Ok(())
    }

    /// Attaches the keys of a range to their leases, after a load or an import.
    pub(crate) fn attach_keys(&mut self, range: KeyRange<'_>) {
        let Keyspace { index, leases, current, .. } = self;
        for found in index.find(range, *current) {
            let lease = found.metadata().and_then(|metadata| metadata.lease);
            if lease.is_some() {
                leases.attach(&found.key(), None, lease);
            }
        }
    }
}
