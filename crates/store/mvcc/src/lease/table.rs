//! The replicated table of leases, and the keys that are attached to each.
//!
//! **The attached keys are not persisted.** Each record names its key's lease, so the store
//! rebuilds the attachments from the index when it opens.
//!
//! **Grants are numbered.** A lease may be revoked and granted again under the same id while an
//! expiry of the first grant is still on its way through the log. The expiry names its grant, and
//! has no effect on another one.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use bytes::Bytes;
use prost::encoding::{decode_varint, encode_varint};

use crate::error::Error;
use crate::revision::LeaseId;

/// A time to live, in seconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ttl(pub u64);

impl Ttl {
    /// The maximum TTL: etcd's limit, about 285 years.
    pub const MAX: Ttl = Ttl(9_000_000_000);

    /// Converts a field of etcd's protocol. A negative time counts as zero.
    #[must_use]
    pub fn from_wire(seconds: i64) -> Ttl {
        Ttl(u64::try_from(seconds).unwrap_or(0))
    }

    /// Converts to a field of etcd's protocol.
    #[must_use]
    pub fn to_wire(self) -> i64 {
        i64::try_from(self.0).unwrap_or(i64::MAX)
    }
}

/// The sequence number of a grant. It distinguishes leases that were granted under the same id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GrantNumber(pub u64);

/// The replicated state of a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lease {
    /// The grant that created the lease.
    pub grant: GrantNumber,
    /// The lease's lifetime after the grant and after each renewal.
    pub ttl: Ttl,
    /// The remaining TTL at the last lease checkpoint, unless the lease was renewed since.
    pub remaining: Option<Ttl>,
}

/// All leases that were granted and have not ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Leases {
    granted: BTreeMap<LeaseId, Lease>,
    /// All existing keys that have a lease. They share one set: most leases have one key or none,
    /// and a set for each lease would take more memory than its keys.
    attached: BTreeSet<(LeaseId, Box<[u8]>)>,
    /// How many leases were ever granted.
    grants: u64,
}

impl Leases {
    /// Looks up a lease.
    #[must_use]
    pub fn get(&self, id: LeaseId) -> Option<&Lease> {
        self.granted.get(&id)
    }

    /// The number of leases.
    #[must_use]
    pub fn len(&self) -> usize {
        self.granted.len()
    }

    /// Whether the table is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.granted.is_empty()
    }

    /// The leases with ids above `id`, or all for `None`, in order of their ids.
    pub fn after(&self, id: Option<LeaseId>) -> impl Iterator<Item = (LeaseId, &Lease)> {
        let first = id.map_or(Bound::Unbounded, Bound::Excluded);
        self.granted.range((first, Bound::Unbounded)).map(|(id, lease)| (*id, lease))
    }

    /// The keys that are attached to a lease, in their order.
    pub fn keys(&self, id: LeaseId) -> impl Iterator<Item = &[u8]> {
        let attached = self.attached.range((id, Box::default())..);
        attached.take_while(move |(lease, _)| *lease == id).map(|(_, key)| &**key)
    }

    /// Adds a lease.
    ///
    /// # Errors
    /// [`Error::LeaseExists`], [`Error::TtlTooLarge`].
    pub(crate) fn grant(&mut self, id: LeaseId, ttl: Ttl) -> Result<&Lease, Error> {
        if ttl > Ttl::MAX {
            return Err(Error::TtlTooLarge);
        }
        let Entry::Vacant(entry) = self.granted.entry(id) else { return Err(Error::LeaseExists) };
        let grant = GrantNumber(self.grants);
        self.grants += 1;
        Ok(entry.insert(Lease { grant, ttl, remaining: None }))
    }

    /// Removes a lease, whose keys were deleted before.
    pub(crate) fn remove(&mut self, id: LeaseId) {
        self.granted.remove(&id);
    }

    /// Sets the remaining TTL, `None` for the full one. Returns the lease if it changed.
    pub(crate) fn set_remaining(
        &mut self,
        id: LeaseId,
        grant: GrantNumber,
        remaining: Option<Ttl>,
    ) -> Option<&Lease> {
        let lease = self.granted.get_mut(&id).filter(|lease| lease.grant == grant)?;
        let remaining = remaining.filter(|left| *left < lease.ttl);
        let changes = lease.remaining != remaining;
        lease.remaining = remaining;
        changes.then_some(lease)
    }

    /// Moves a key from the lease `before` to the lease `now`.
    pub(crate) fn attach(&mut self, key: &[u8], before: Option<LeaseId>, now: Option<LeaseId>) {
        if before == now {
            return;
        }
        if let Some(lease) = before {
            let was_there = self.attached.remove(&(lease, key.into()));
            assert!(was_there, "a key that lives is attached to the lease that its write says");
        }
        if let Some(lease) = now {
            self.attached.insert((lease, key.into()));
        }
    }

    /// Encodes the table, without the keys. Equal leases have equal bytes.
    ///
    /// ```text
    /// number of grants ever · and for each lease, in the order of their ids:
    /// id, less that of the one before · grant · time to live · what remains of it, plus 1, or 0
    /// ```
    pub(crate) fn encode(&self) -> Bytes {
        let mut bytes = Vec::with_capacity(10 + 16 * self.granted.len());
        encode_varint(self.grants, &mut bytes);
        let mut previous = i64::MIN;
        for (id, lease) in &self.granted {
            let id = LeaseId::to_wire(Some(*id));
            encode_varint(id.wrapping_sub(previous) as u64, &mut bytes);
            previous = id;
            encode_varint(lease.grant.0, &mut bytes);
            encode_varint(lease.ttl.0, &mut bytes);
            encode_varint(lease.remaining.map_or(0, |left| left.0 + 1), &mut bytes);
        }
        Bytes::from(bytes)
    }

    /// Decodes the output of [`encode`](Self::encode). The error says why the bytes are invalid.
    pub(crate) fn decode(mut bytes: Bytes) -> Result<Leases, &'static str> {
        let number = |bytes: &mut Bytes| decode_varint(bytes).map_err(|_| "its leases are cut off");
        let mut leases = Leases { grants: number(&mut bytes)?, ..Leases::default() };
        let mut previous = i64::MIN;
        while !bytes.is_empty() {
            let id = previous.checked_add_unsigned(number(&mut bytes)?);
            previous = id.ok_or("a lease id overflows")?;
            let id = LeaseId::from_wire(previous).ok_or("a lease has no id")?;
            let grant = GrantNumber(number(&mut bytes)?);
            let (ttl, remaining) = (Ttl(number(&mut bytes)?), number(&mut bytes)?);
            let remaining = remaining.checked_sub(1).map(Ttl);
            let is_intact = ttl <= Ttl::MAX && remaining.is_none_or(|left| left < ttl);
            if !is_intact || grant.0 >= leases.grants {
                return Err("a lease has an invalid TTL or grant number");
            }
            if leases.granted.insert(id, Lease { grant, ttl, remaining }).is_some() {
                return Err("two leases have the same id");
            }
        }
        Ok(leases)
    }
}
