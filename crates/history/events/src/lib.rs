//! The format of a history: its events, the operations and results of each [`Model`], and the rules
//! for a well-formed sequence of them.
//!
//! Use these types through `quorate-history`, which reads, imports and writes whole histories. They
//! have a crate of their own because each simulated request passes through them, so they are
//! optimised in builds in which the importers are not.

mod error;
mod event;
mod ids;
mod keys_and_values;
mod models;
#[doc(hidden)]
pub mod well_formed;

pub use error::{Problem, ReadError};
pub use event::{Event, EventKind, Model, Op, OpResult, Step};
pub use ids::{ClientId, LeaseId, MemberId, OperationId, Revision, Term, Time, Version};
pub use keys_and_values::{Data, Value};
pub use models::etcd_auth::{Allows, AuthChange};
pub use models::etcd_requests::{
    AlarmAction, AlarmKind, Compare, CompareTarget, DeleteRange, EtcdOp, Put, Range, Relation,
    Sort, SortOrder, SortTarget, Txn, Watch, WatchFilter,
};
pub use models::etcd_responses::{
    DeleteRangeResponse, EtcdResponse, EtcdResult, KeyValue, LeaseResponse, LockResponse,
    PutResponse, RangeResponse, TxnResponse, WatchEvent, WatchEventKind, WatchResponse,
};
pub use models::kv::{KvOp, KvResult};
pub use models::register::{RegisterOp, RegisterResult};
#[doc(hidden)]
pub use {
    error::EXAMPLE_HEADER,
    ids::{as_whole, whole},
    models::etcd_responses::{is_bare, observed},
};
