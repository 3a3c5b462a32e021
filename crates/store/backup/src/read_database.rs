//! Reads a database, ours or etcd's.

use std::fs::File;
use std::os::unix::fs::FileExt as _;

use bytes::Bytes;
use prost::Message;
use quorate_auth::AuthStore;
use quorate_mvcc::{Change, KeyValue, LeaseGrantRequest, LeaseId, Revision, Ttl};
use quorate_proto::mvccpb;
use quorate_proto::quoratepb::{AuthImage, AuthRole, AuthUser};

use crate::bolt::reader::BoltReader;
use crate::bucket_records::{self, parse_revision};
use crate::{BackupError, CHECKSUM_BYTES, Checksum, MAX_BUMPED_REVISION};

/// A backup, or the database of a stopped etcd.
#[derive(Debug)]
pub struct Backup {
    bolt: BoltReader,
    compacted: Revision,
    leases: Vec<(LeaseGrantRequest, Option<Ttl>)>,
    auth: AuthStore,
    applied: u64,
    has_checksum: bool,
}

impl Backup {
    /// Opens a backup, and verifies its checksum if it has one. The database of a stopped etcd has
    /// none.
    ///
    /// # Errors
    /// If the file is damaged, or not an etcd database.
    pub fn open(file: File) -> Result<Backup, BackupError> {
        if has_checksum(&file)? {
            verify(&file)?;
        }
        Backup::open_unverified(file)
    }

    /// Opens a backup without verifying its checksum.
    ///
    /// # Errors
    /// If the file cannot be decoded as an etcd database.
    pub fn open_unverified(file: File) -> Result<Backup, BackupError> {
        let has_checksum = has_checksum(&file)?;
        let bolt = BoltReader::open(file)?;
        let (mut compacted, mut applied, mut has_keys) = (Revision::NEVER_COMPACTED, 0, false);
        bolt.each("meta", |key, value| {
            match &key[..] {
                // A compaction that was begun counts as well.
                b"scheduledCompactRev" | b"finishedCompactRev" => {
                    let revision =
                        parse_revision(value).ok_or_else(|| undecodable("a compaction"))?.0;
                    compacted = compacted.max(revision);
                }
                b"consistent_index" => applied = number(&value)?,
                _ => {}
            }
            has_keys = true;
            Ok::<_, BackupError>(())
        })?;
        if !has_keys {
            return Err(BackupError::Foreign("its meta bucket is missing or empty"));
        }
        // etcd's value for a store that was never compacted.
        if compacted <= Revision(0) {
            compacted = Revision::NEVER_COMPACTED;
        }
        let (leases, auth) = (leases(&bolt)?, auth(&bolt)?);
        Ok(Backup { bolt, compacted, leases, auth, applied, has_checksum })
    }

    /// Whether the file ends with a checksum, as every complete snapshot does.
    #[must_use]
    pub fn has_checksum(&self) -> bool {
        self.has_checksum
    }

    /// Raises the revision by `amount` and compacts the history up to there, as `etcdutl snapshot
    /// restore --bump-revision --mark-compacted` does. The file does not change.
    ///
    /// # Errors
    /// If the file cannot be read, or the revision would be too high for a store.
    pub fn bump_revision(&mut self, amount: u64) -> Result<(), BackupError> {
        let mut last = self.compacted.max(Revision::INITIAL);
        self.each_change(|change| {
            last = last.max(change.kv.mod_revision);
            Ok::<_, BackupError>(())
        })?;
        let bumped = last.0.checked_add_unsigned(amount);
        let bumped = bumped.filter(|bumped| *bumped <= MAX_BUMPED_REVISION);
        self.compacted = Revision(bumped.ok_or(BackupError::Bump { revision: last.0, amount })?);
        Ok(())
    }

    /// A hash of all that a restore takes from it: changes, compaction, leases, users and roles. It
    /// does not depend on the layout of the pages, nor on which member wrote the file.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn digest(&self) -> Result<[u8; 32], BackupError> {
        let mut hash = Checksum::default();
        let mut add = |numbers: &[i64], texts: &[&[u8]]| {
            numbers.iter().for_each(|number| hash.update(&number.to_be_bytes()));
            for text in texts {
                hash.update(&(text.len() as u64).to_be_bytes());
                hash.update(text);
            }
        };
        add(&[self.compacted.0, self.leases.len() as i64], &[&self.auth.encode().encode_to_vec()]);
        for (grant, remaining) in &self.leases {
            let remaining = remaining.map_or(0, Ttl::to_wire);
            add(&[LeaseId::to_wire(Some(grant.id)), grant.ttl.to_wire(), remaining], &[]);
        }
        self.each_change(|Change { sub, is_deletion, kv }| {
            add(&[kv.mod_revision.0, sub.into(), is_deletion.into()], &[&kv.key]);
            add(&[kv.create_revision.0, kv.version, LeaseId::to_wire(kv.lease)], &[&kv.value]);
            Ok::<_, BackupError>(())
        })?;
        Ok(hash.finish())
    }

    /// The last compaction.
    #[must_use]
    pub fn compacted(&self) -> Revision {
        self.compacted
    }

    /// The leases, with their remaining TTLs.
    #[must_use]
    pub fn leases(&self) -> &[(LeaseGrantRequest, Option<Ttl>)] {
        &self.leases
    }

    /// Users and roles.
    #[must_use]
    pub fn auth(&self) -> &AuthStore {
        &self.auth
    }

    /// The index of the last applied log entry.
    #[must_use]
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// Calls `enter` with each change, in the order in which they were made.
    ///
    /// # Errors
    /// If a change is unreadable, or `enter` fails.
    pub fn each_change<E: From<BackupError>>(
        &self,
        mut enter: impl FnMut(Change) -> Result<(), E>,
    ) -> Result<(), E> {
        self.bolt.each("key", |key, value| {
            let (revision, sub, is_deletion) =
                parse_revision(key).ok_or_else(|| undecodable("a revision"))?;
            // etcdutl marks a bumped revision with an empty record, and compacts up to there.
            // etcd's compactions keep the record for ever.
            if value.is_empty() && revision <= self.compacted {
                return Ok(());
            }
            let kv: mvccpb::KeyValue = decode(value, "a key")?;
            let kv = KeyValue {
                key: kv.key,
                value: kv.value,
                create_revision: Revision(kv.create_revision),
                mod_revision: revision,
                version: kv.version,
                lease: LeaseId::from_wire(kv.lease),
            };
            enter(Change { sub, is_deletion, kv })
        })
    }
}

fn undecodable(what: &str) -> BackupError {
    BackupError::Damaged(format!("{what} in it cannot be decoded"))
}

fn decode<T: Message + Default>(value: Bytes, what: &str) -> Result<T, BackupError> {
    T::decode(value).map_err(|_| undecodable(what))
}

fn number(value: &Bytes) -> Result<u64, BackupError> {
    Ok(u64::from_be_bytes(value[..].try_into().map_err(|_| undecodable("a number"))?))
}

fn text(bytes: Vec<u8>) -> Result<String, BackupError> {
    String::from_utf8(bytes).map_err(|_| undecodable("a name"))
}

/// A database consists of whole pages, so the file's length reveals a trailing checksum.
fn has_checksum(file: &File) -> Result<bool, BackupError> {
    Ok(file.metadata()?.len() % 512 == CHECKSUM_BYTES)
}

fn verify(file: &File) -> Result<(), BackupError> {
    let len = file.metadata()?.len();
    let (mut checksum, mut at) = (Checksum::default(), 0);
    let mut piece = vec![0; 1 << 20];
    while at < len - CHECKSUM_BYTES {
        let size = piece.len().min((len - CHECKSUM_BYTES - at) as usize);
        file.read_exact_at(&mut piece[..size], at)?;
        checksum.update(&piece[..size]);
        at += size as u64;
    }
    let mut expected = [0; CHECKSUM_BYTES as usize];
    file.read_exact_at(&mut expected, at)?;
    if checksum.finish() == expected { Ok(()) } else { Err(BackupError::Checksum) }
}

fn leases(bolt: &BoltReader) -> Result<Vec<(LeaseGrantRequest, Option<Ttl>)>, BackupError> {
    let mut leases = Vec::new();
    bolt.each("lease", |_, value| {
        let lease: bucket_records::Lease = decode(value, "a lease")?;
        let id = LeaseId::from_wire(lease.id).ok_or_else(|| undecodable("a lease"))?;
        let remaining = (lease.remaining > 0).then(|| Ttl::from_wire(lease.remaining));
        leases.push((LeaseGrantRequest { id, ttl: Ttl::from_wire(lease.ttl) }, remaining));
        Ok::<_, BackupError>(())
    })?;
    Ok(leases)
}

fn auth(bolt: &BoltReader) -> Result<AuthStore, BackupError> {
    let mut image = AuthImage::default();
    bolt.each("auth", |key, value| {
        match &key[..] {
            b"authEnabled" => image.enabled = value[..] == [1],
            b"authRevision" => image.revision = number(&value)?,
            _ => {}
        }
        Ok::<_, BackupError>(())
    })?;
    let since = image.revision;
    // Tokens of the other cluster mean nothing here.
    image.tokens_since = since;
    bolt.each("authRoles", |_, value| {
        let bucket_records::Role { name, permissions } = decode(value, "a role")?;
        image.roles.push(AuthRole { name: text(name)?, permissions });
        Ok::<_, BackupError>(())
    })?;
    bolt.each("authUsers", |_, value| {
        let bucket_records::User { name, password, roles, options } = decode(value, "a user")?;
        let has_none = options.is_some_and(|options| options.no_password);
        let password = if has_none { None } else { Some(text(password)?) };
        image.users.push(AuthUser { name: text(name)?, password, since, roles });
        Ok::<_, BackupError>(())
    })?;
    AuthStore::decode(image).ok_or_else(|| undecodable("a permission"))
}
