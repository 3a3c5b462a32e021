//! What clients saw: the history format, its recorder, reader and writer, and the import of
//! histories in others' formats.
//!
//! The format (JSON Lines, version 1) is a contract: a header, then one event a line. This crate
//! owns its shape, and the rules for a well-formed history. It knows no store, and leaves verdicts
//! to the checker.
//!
//! `history_and_events` has [`History`], `models` the operations and results of each [`Model`], and
//! `well_formed` the rules. Histories come from `recorder`, `reader` and `import`, and `writer`
//! writes them. `consistency`, `jepsen_workload_names` and `certificate` have the types that the
//! checker and the verifier share. [`units`] parses and formats durations and sizes for all crates,
//! and [`Error`] is what they all tell a user.

mod certificate;
mod consistency;
mod deprecated;
mod error;
mod history_and_events;
mod ids;
mod import;
mod initial_values;
mod jepsen_workload_names;
mod keys_and_values;
#[doc(hidden)]
pub mod log_calls;
mod models;
mod reader;
mod recorder;
mod spelling_suggestions;
pub mod units;
mod user_error;
#[doc(hidden)]
pub mod user_text;
mod well_formed;
mod writer;

pub use certificate::{Certificate, Effect};
pub use consistency::{Consistency, Isolation, Precedence};
#[expect(deprecated, reason = "released names stay available")]
pub use deprecated::Place;
pub use error::{Problem, ReadError};
pub use history_and_events::{
    Event, EventKind, EventLocation, Header, History, Model, Op, OpResult, Step,
};
pub use ids::{ClientId, LeaseId, MemberId, OperationId, Revision, Term, Time, Version};
pub use import::{FileFormat, ReportError, ReportFile};
pub use jepsen_workload_names::WorkloadKind;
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
pub use reader::Reader;
pub use reader::event_counts::{EventCount, Reason};
#[doc(hidden)]
pub use reader::in_both_ways;
pub use reader::unchecked_input::Remarks;
pub use recorder::Recorder;
#[doc(hidden)]
pub use spelling_suggestions::closest;
pub use user_error::{Error, ErrorKind, Location};
pub use writer::{write_event, write_header};
