//! What clients saw: the history format, its recorder, reader and writer, and the import of
//! histories in others' formats.
//!
//! The format (JSON Lines, version 1) is a contract: a header, then one event a line. The crate
//! `quorate-history-events` defines the events, and this one re-exports them. Neither knows a store, and both
//! leave verdicts to the checker.
//!
//! A [`History`] comes from `recorder`, `reader` or `import`, and `writer` writes it.
//! `consistency`, `jepsen_workload_names` and `certificate` have the types that the checker and the
//! verifier share. [`Error`] is that of `quorate-base`.

mod certificate;
mod consistency;
mod history;
mod import;
mod initial_values;
mod jepsen_workload_names;
#[doc(hidden)]
pub mod log_calls;
mod reader;
mod recorder;
mod writer;

pub use certificate::{Certificate, Effect};
pub use consistency::{Consistency, Isolation, Precedence};
pub use history::{EventLocation, Header, History};
pub use import::{FileFormat, ReportError, ReportFile};
pub use jepsen_workload_names::WorkloadKind;
#[doc(hidden)]
pub use quorate_base::user_text;
pub use quorate_base::{Error, ErrorKind, Location};
pub use quorate_history_events::{
    AlarmAction, AlarmKind, Allows, AuthChange, ClientId, Compare, CompareTarget, Data,
    DeleteRange, DeleteRangeResponse, EtcdOp, EtcdResponse, EtcdResult, Event, EventKind, KeyValue,
    KvOp, KvResult, LeaseId, LeaseResponse, LockResponse, MemberId, Model, Op, OpResult,
    OperationId, Problem, Put, PutResponse, Range, RangeResponse, ReadError, RegisterOp,
    RegisterResult, Relation, Revision, Sort, SortOrder, SortTarget, Step, Term, Time, Txn,
    TxnResponse, Value, Version, Watch, WatchEvent, WatchEventKind, WatchFilter, WatchResponse,
};
pub use reader::Reader;
pub use reader::event_counts::{EventCount, Reason};
pub use reader::outcomes::Outcomes;
pub use reader::unchecked_input::Remarks;
#[doc(hidden)]
pub use reader::{from_json, in_both_ways};
pub use recorder::Recorder;
pub use writer::{write_event, write_header};
