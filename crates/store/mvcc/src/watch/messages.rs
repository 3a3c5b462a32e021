//! The requests and responses of watches.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

use crate::response::KeyValue;
use crate::revision::Revision;

/// Identifies a client's watch stream. The driver chooses it and never reuses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StreamId(pub u64);

/// A watch's id within its stream, chosen by the client or by the store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WatchId(pub i64);

impl WatchId {
    /// Stands for all watches in a progress response, and for no watch in a refusal.
    pub const ALL: WatchId = WatchId(-1);
}

/// A request for a watch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WatchRequest {
    /// The watch's id. With `None` the store chooses one.
    pub id: Option<WatchId>,
    /// The first key. An empty key means the lowest possible one.
    pub key: Bytes,
    /// As in a [`RangeRequest`](crate::RangeRequest).
    pub range_end: Bytes,
    /// The first revision whose events are wanted, past, present or future. `None`: from now on.
    pub start: Option<Revision>,
    /// Events include the previous key-value, unless it is compacted.
    pub prev_kv: bool,
    /// Progress notifications are sent from time to time while there are no events.
    pub progress: bool,
    /// Large responses may be split into fragments.
    pub fragment: bool,
    /// Filters out puts.
    pub no_put: bool,
    /// Filters out deletes.
    pub no_delete: bool,
}

/// The kind of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EventKind {
    /// The key was written.
    Put,
    /// The key was deleted.
    Delete,
}

/// A change of a key, as it is sent to watchers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeEvent {
    /// The kind of the change.
    pub kind: EventKind,
    /// The key after the change. A delete has only `key` and `mod_revision`.
    pub kv: KeyValue,
    /// The key as it was before, if the watcher asked for it, if it existed, and if that revision
    /// can still be read.
    pub prev_kv: Option<KeyValue>,
}

/// A response to a watcher.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WatchResponse {
    /// The watch's id.
    pub watch: WatchId,
    /// The header's revision: the store's current one.
    pub revision: Revision,
    /// The content.
    pub news: WatchNews,
}

/// The content of a response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WatchNews {
    /// The watch was created. This is its first response.
    Created,
    /// Changes in the order of their revisions; all those of one revision together. An event is
    /// built once for all watchers.
    Events {
        /// The changes.
        events: Vec<Arc<ChangeEvent>>,
        /// The rest follows at once, in further responses.
        is_fragment: bool,
    },
    /// All events up to the header's revision were sent.
    Progress,
    /// The watch has ended.
    Canceled(CancelReason),
}

/// Why a watch ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum CancelReason {
    /// The client canceled the watch.
    Asked,
    /// The watch needed compacted revisions. This is the oldest revision that can be watched.
    Compacted(Revision),
    /// The start revision is negative. The watch was never created.
    BeforeAll,
    /// The range can hold no key. The watch was never created.
    EmptyRange,
    /// The stream already has a watch with this id, which continues.
    DuplicateId,
    /// The user may not read these keys, or not any more.
    NotPermitted,
    /// The stream's token is invalid. The watch was never created.
    InvalidToken,
    /// The stream needs a token and has none. The watch was never created.
    NoToken,
}

/// etcd's texts; empty where etcd sends none.
impl fmt::Display for CancelReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            CancelReason::Asked | CancelReason::Compacted(_) => "",
            CancelReason::BeforeAll => "etcdserver: mvcc: required revision has been compacted",
            CancelReason::EmptyRange => "mvcc: watcher range is empty",
            CancelReason::DuplicateId => "mvcc: duplicate watch ID provided on the WatchStream",
            CancelReason::NotPermitted => "etcdserver: permission denied",
            CancelReason::InvalidToken => "etcdserver: invalid auth token",
            CancelReason::NoToken => "etcdserver: user name is empty",
        })
    }
}

impl ChangeEvent {
    /// The approximate size in memory and on the wire, in bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        let of = |kv: &KeyValue| 64 + kv.key.len() + kv.value.len();
        of(&self.kv) + self.prev_kv.as_ref().map_or(0, of)
    }
}

impl WatchResponse {
    /// The size of a response without its events.
    pub(super) const EMPTY_SIZE: usize = 64;

    /// The approximate size in memory and on the wire, in bytes. The response uses this much
    /// credit.
    #[must_use]
    pub fn size(&self) -> usize {
        let events = match &self.news {
            WatchNews::Events { events, .. } => events.as_slice(),
            _ => &[],
        };
        Self::EMPTY_SIZE + events.iter().map(|event| event.size()).sum::<usize>()
    }
}
