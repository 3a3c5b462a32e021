//! Writes a store as a database.

use std::io::{self, Seek, Write};

use prost::Message as _;
use quorate_auth::AuthStore;
use quorate_mvcc::{Change, Lease, LeaseId, Revision};
use quorate_proto::{authpb, mvccpb};

use crate::bolt::writer::BoltWriter;
use crate::bucket_records::{self, revision_key};

/// The version of etcd whose buckets and fields a backup has. An etcd refuses a newer one than its
/// own.
const STORAGE_VERSION: &str = "3.6.0";

/// The content of a backup other than the changes of keys.
#[derive(Clone, Debug)]
pub struct Metadata {
    /// The last compaction.
    pub compacted: Revision,
    /// The leases.
    pub leases: Vec<(LeaseId, Lease)>,
    /// Users and roles.
    pub auth: AuthStore,
    /// The last log entry that was applied, and its term.
    pub applied: (u64, u64),
    /// The members that vote.
    pub voters: Vec<u64>,
}

/// A backup that is being written.
#[derive(Debug)]
pub struct Writer<W> {
    bolt: BoltWriter<W>,
    metadata: Metadata,
    /// The revision of the last change.
    last: Revision,
}

impl<W: Write + Seek> Writer<W> {
    /// Begins a backup in an empty file.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn begin(file: W, metadata: Metadata) -> io::Result<Writer<W>> {
        Ok(Writer { bolt: BoltWriter::begin(file)?, metadata, last: Revision::INITIAL })
    }

    /// Adds a change that is newer than those before.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn add(&mut self, change: &Change) -> io::Result<()> {
        let Change { sub, is_deletion, kv } = change;
        self.last = kv.mod_revision;
        let key = revision_key(kv.mod_revision, *sub, *is_deletion);
        let message = match is_deletion {
            true => mvccpb::KeyValue { key: kv.key.clone(), ..mvccpb::KeyValue::default() },
            false => mvccpb::KeyValue {
                key: kv.key.clone(),
                create_revision: kv.create_revision.0,
                mod_revision: kv.mod_revision.0,
                version: kv.version,
                value: kv.value.clone(),
                lease: LeaseId::to_wire(kv.lease),
            },
        };
        self.bolt.put(key, message.encode_to_vec())
    }

    /// The file that is being written, such as a [`Stream`](crate::Stream) whose bytes are to be
    /// taken.
    pub fn file_mut(&mut self) -> &mut W {
        self.bolt.file_mut()
    }

    /// Writes the rest. Returns the file.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn finish(self) -> io::Result<W> {
        let Writer { mut bolt, metadata, last } = self;
        if metadata.compacted > last {
            // etcdutl takes the last record's revision for the store's, so a bumped revision needs
            // the empty record that etcdutl itself writes.
            bolt.put(revision_key(metadata.compacted, 0, false), Vec::new())?;
        }
        bolt.end_bucket("key")?;
        write_leases(&mut bolt, &metadata.leases)?;
        write_auth(&mut bolt, &metadata.auth)?;
        write_meta(&mut bolt, &metadata)?;
        // The buckets of cluster state are there, as etcd expects, and empty: restoring a backup
        // founds a new cluster.
        for name in ["alarm", "cluster", "members", "members_removed"] {
            bolt.end_bucket(name)?;
        }
        bolt.finish()
    }
}

fn write_leases(
    bolt: &mut BoltWriter<impl Write + Seek>,
    leases: &[(LeaseId, Lease)],
) -> io::Result<()> {
    let leases = leases.iter().map(|(id, lease)| bucket_records::Lease {
        id: LeaseId::to_wire(Some(*id)),
        ttl: lease.ttl.to_wire(),
        remaining: lease.remaining.map_or(0, |left| left.to_wire()),
    });
    // Negative ids come last, as their bytes do.
    let mut leases: Vec<_> =
        leases.map(|lease| (lease.id.to_be_bytes().to_vec(), lease.encode_to_vec())).collect();
    leases.sort();
    for (id, lease) in leases {
        bolt.put(id, lease)?;
    }
    bolt.end_bucket("lease")
}

fn write_auth(bolt: &mut BoltWriter<impl Write + Seek>, auth: &AuthStore) -> io::Result<()> {
    let image = auth.encode();
    bolt.put(b"authEnabled".to_vec(), vec![u8::from(image.enabled)])?;
    // etcd counts from 1.
    bolt.put(b"authRevision".to_vec(), image.revision.max(1).to_be_bytes().to_vec())?;
    bolt.end_bucket("auth")?;
    for role in image.roles {
        let name = role.name.into_bytes();
        let role = bucket_records::Role { name: name.clone(), permissions: role.permissions };
        bolt.put(name, role.encode_to_vec())?;
    }
    bolt.end_bucket("authRoles")?;
    for user in image.users {
        let name = user.name.into_bytes();
        let options = authpb::UserAddOptions { no_password: user.password.is_none() };
        let user = bucket_records::User {
            name: name.clone(),
            password: user.password.unwrap_or_default().into_bytes(),
            roles: user.roles,
            options: Some(options),
        };
        bolt.put(name, user.encode_to_vec())?;
    }
    bolt.end_bucket("authUsers")
}

fn write_meta(bolt: &mut BoltWriter<impl Write + Seek>, metadata: &Metadata) -> io::Result<()> {
    let voters: Vec<String> = metadata.voters.iter().map(u64::to_string).collect();
    let state = format!("{{\"voters\":[{}],\"auto_leave\":false}}", voters.join(","));
    bolt.put(b"confState".to_vec(), state.into_bytes())?;
    let (index, term) = metadata.applied;
    bolt.put(b"consistent_index".to_vec(), index.to_be_bytes().to_vec())?;
    let compaction = (metadata.compacted > Revision::NEVER_COMPACTED)
        .then(|| revision_key(metadata.compacted, 0, false));
    if let Some(compaction) = &compaction {
        bolt.put(b"finishedCompactRev".to_vec(), compaction.clone())?;
        bolt.put(b"scheduledCompactRev".to_vec(), compaction.clone())?;
    }
    bolt.put(b"storageVersion".to_vec(), STORAGE_VERSION.into())?;
    bolt.put(b"term".to_vec(), term.to_be_bytes().to_vec())?;
    bolt.end_bucket("meta")
}
