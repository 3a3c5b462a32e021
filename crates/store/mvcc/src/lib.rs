//! The replicated state machine: revisions, generations, transactions, compaction, watches.
//!
//! A [`Store`] is the state that a cluster's members agree on. Committed requests change it
//! atomically, and reads see it at any revision that is not compacted. It responds like etcd's KV
//! service, error texts included. It knows nothing of protobuf, Raft or time: the same requests in
//! the same order produce the same store.
//!
//! ```
//! use quorate_mvcc::{PutRequest, RangeRequest, Revision, Store};
//!
//! let mut store = Store::new();
//! let put = PutRequest { key: "colour".into(), value: "blue".into(), ..PutRequest::default() };
//! assert_eq!(store.put(&put)?.revision, Revision(2));
//!
//! let range = RangeRequest { key: "colour".into(), ..RangeRequest::default() };
//! assert_eq!(store.range(&range)?.kvs[0].value, "blue");
//! # Ok::<(), quorate_mvcc::Error>(())
//! ```
//!
//! # The map
//! | module | owns |
//! | --- | --- |
//! | `watch`, `scrub`, `answer_estimate` | watchers, scrubbers and estimates, which only read a store |
//! | `store` | the public interface, which delegates to the modules below; scans, hashes, exports |
//! | `txn_plan`, `incremental_delete` | writes that take several steps |
//! | `range`, `txn`, `txn_branches` | the execution of reads and transactions |
//! | `compaction` | sweeps of the index, merges of segments, and the pins that delay them |
//! | `repair`, [`inspect`] | the repair of damaged files, and their offline survey |
//! | `snapshot`, [`manifest`] | opening, receiving and retaining the files of a checkpoint |
//! | `keyspace` | the replicated data (index, log, leases, revisions) and atomic writes to it |
//! | `index` | the map in memory from keys to the locations of their changes |
//! | `revision_log` | the records on the disk: segments, their formats, the cache |
//! | `lease` | lease requests, and the table of leases |
//! | `request`, `response`, `error`, `validate` | etcd's KV messages as types, and their rules |
//! | `work_meter`, `work_budget`, `response_limit` | the bounds on a step's work and a response's memory |
//! | `revision`, `key_range`, `options`, `footprint`, `store_hash_function` | shared types and functions |

mod answer_estimate;
mod compaction;
mod error;
mod footprint;
mod incremental_delete;
mod index;
pub mod inspect;
mod key_range;
mod keyspace;
mod lease;
pub mod manifest;
mod options;
mod range;
mod repair;
mod request;
mod response;
mod response_limit;
mod revision;
mod revision_log;
mod scrub;
mod snapshot;
mod store;
mod store_hash_function;
mod txn;
mod txn_branches;
mod txn_plan;
mod validate;
mod watch;
mod work_budget;
mod work_meter;

pub use answer_estimate::AnswerEstimate;
pub use compaction::Progress;
pub use error::{Error, Failure};
#[doc(hidden)]
pub use footprint::{BufferSize, ChunkFootprint, Footprint};
pub use incremental_delete::{Deleted, Deletion};
#[doc(hidden)]
pub use index::chunk::{MAX_KEY_BYTES as MAX_CHUNK_BYTES, MAX_KEYS as MAX_CHUNK_KEYS};
pub use lease::table::{GrantNumber, Lease, Leases, Ttl};
pub use lease::{
    LeaseCheckpoint, LeaseGrantRequest, LeaseGrantResponse, LeaseRevokeRequest, LeaseRevokeResponse,
};
pub use manifest::{Manifest, ManifestError};
pub use options::StoreOptions;
pub use range::KeySize;
pub use repair::RepairError;
pub use request::{
    CompactRequest, Compare, CompareResult, CompareTarget, DeleteRangeRequest, PutRequest,
    RangeRequest, RequestOp, SortOrder, SortTarget, TxnRequest,
};
pub use response::{
    CompactResponse, DeleteRangeResponse, KeyValue, KvHash, PutResponse, RangeResponse, ResponseOp,
    TxnResponse,
};
pub use response_limit::kv_bytes;
pub use revision::{LeaseId, Revision};
pub use revision_log::damage::{ChangeId, Damage, DamagedPart, Defect};
pub use revision_log::segment::{Extent, SegmentId, SegmentInfo, SegmentUse};
pub use scrub::Scrubber;
pub use scrub::snapshot_files::SnapshotScrubber;
pub use snapshot::incoming::{ChunkError, ChunkId, Incoming};
pub use snapshot::open::{OpenError, Opened, Replacement};
pub use store::Store;
pub use store::hash::Hashing;
pub use store::history_export::{Change, HistoryPart, HistoryReader};
pub use store::incremental_scan::{Scan, ScanPart};
pub use store::prev_kv_sizing::PrevKvSizing;
pub use store::reads::Reader;
pub use store::writes::Applier;
pub use txn_plan::TxnPlan;
pub use validate::{
    DEFAULT_MAX_TXN_OPERATIONS, MAX_TXN_DEPTH, validate_delete_range, validate_operations,
    validate_put, validate_range, validate_txn,
};
pub use watch::{
    CancelReason, ChangeEvent, EventKind, StreamId, WatchId, WatchNews, WatchOptions, WatchRequest,
    WatchResponse, Watches,
};
pub use work_budget::Budget;
#[doc(hidden)]
pub use work_meter::{CHANGE_WORK, KEY_WORK, RECORD_WORK};
