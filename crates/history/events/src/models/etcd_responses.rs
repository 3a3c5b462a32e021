//! Responses of the model `etcd`. A field that is `None` was not observed, which differs from an
//! observed `null`.

use serde::{Deserialize, Serialize};

use crate::{Data, LeaseId, MemberId, Revision, Term, Version};

/// Reads a field that may be `null`: `null` is an observed value, absence is not.
pub fn observed<'de, D, T>(deserializer: D) -> Result<Option<T>, D::Error>
where
    D: serde::Deserializer<'de>,
    T: Deserialize<'de>,
{
    T::deserialize(deserializer).map(Some)
}

/// A key with its value and metadata, as the store returned it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct KeyValue {
    /// The key.
    pub key: Data,
    /// The value; empty for `keys_only`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<Data>,
    /// The revision that created the key's current generation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub create: Option<Revision>,
    /// The revision that last wrote the key.
    #[serde(default, rename = "mod", skip_serializing_if = "Option::is_none")]
    pub modified: Option<Revision>,
    /// How often the key was written in its current generation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<Version>,
    /// The lease that the key is attached to, 0 for none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<LeaseId>,
}

/// An `ok` of the model `etcd`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EtcdResult {
    /// The revision in the response header.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<Revision>,
    /// The member that answered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub member: Option<MemberId>,
    /// That member's Raft term.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub term: Option<Term>,
    /// The body of the response.
    #[serde(flatten)]
    pub response: EtcdResponse,
}

/// The response to an operation, also within a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum EtcdResponse {
    /// The response to a put.
    Put(PutResponse),
    /// The response to a range.
    Range(RangeResponse),
    /// The response to a delete_range.
    DeleteRange(DeleteRangeResponse),
    /// The response to a transaction.
    Txn(TxnResponse),
    /// The response to a lease grant, keep-alive or time-to-live request.
    Lease(LeaseResponse),
    /// The response to a lock.
    Lock(LockResponse),
    /// A response without data: to a compaction, an alarm, a revocation, a closed watch, an unlock,
    /// a login or an auth change.
    Done {},
}

/// The answer to a put.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct PutResponse {
    /// The key's previous state; `Some(None)` if it did not exist.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prev_kv: Option<Option<KeyValue>>,
}

/// The answer to a range.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct RangeResponse {
    /// The keys, in the requested order.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kvs: Option<Vec<KeyValue>>,
    /// The number of keys in the range, regardless of limit and filters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub count: Option<u64>,
    /// Whether the limit cut keys off.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub more: Option<bool>,
}

/// The answer to a delete_range.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct DeleteRangeResponse {
    /// How many keys were deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deleted: Option<u64>,
    /// The previous states of the deleted keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prev_kvs: Option<Vec<KeyValue>>,
}

/// The answer to a transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct TxnResponse {
    /// Whether all comparisons held.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub succeeded: Option<bool>,
    /// One answer for each operation of the branch that was taken.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub responses: Option<Vec<EtcdResponse>>,
}

/// The answer to a lease operation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct LeaseResponse {
    /// The lease.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<LeaseId>,
    /// Its time to live in seconds; -1 for a lease that is gone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ttl: Option<i64>,
}

/// The answer to a lock: the client holds the lock from now on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct LockResponse {
    /// The ownership key. The client holds the lock until this key is deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<Data>,
}

/// One response of a watch's stream.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchResponse {
    /// The header's revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<Revision>,
    /// The events, in order of revision.
    #[serde(default)]
    pub events: Vec<WatchEvent>,
    /// Whether this is a progress notification.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub progress: bool,
    /// Set if the watch was canceled because its start was compacted: the lowest revision that can
    /// still be watched.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compact_revision: Option<Revision>,
    /// Whether the rest of these events follows in another response.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fragment: bool,
}

/// One change that a watch saw.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchEvent {
    /// What happened to the key.
    #[serde(rename = "type")]
    pub kind: WatchEventKind,
    /// The key after the change; a deleted key has no value.
    pub kv: KeyValue,
    /// The key before the change; `Some(None)` where it did not exist.
    #[serde(default, deserialize_with = "observed", skip_serializing_if = "Option::is_none")]
    pub prev_kv: Option<Option<KeyValue>>,
}

impl WatchEvent {
    /// Whether `prev_kv` has only the key. That means that the key existed, which a watch can know
    /// without requesting previous values.
    #[must_use]
    pub const fn only_says_key_existed(&self) -> bool {
        matches!(&self.prev_kv, Some(Some(before)) if is_bare(before))
    }
}

/// What happened to a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WatchEventKind {
    /// The key was written.
    Put,
    /// The key was deleted.
    Delete,
}

/// Whether nothing but the key was observed.
pub const fn is_bare(kv: &KeyValue) -> bool {
    matches!(
        kv,
        KeyValue { key: _, value: None, create: None, modified: None, version: None, lease: None }
    )
}
