//! The errors of reading a history, each with its remedy.

use crate::{ClientId, Model, OperationId, Time};

/// Why a history could not be read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ReadError {
    /// The input could not be read at all.
    #[error("line {line}: cannot read the input: {source}")]
    Io {
        /// The line that was being read, counted from 1.
        line: u64,
        /// The I/O error.
        source: std::io::Error,
    },
    /// A line is invalid.
    #[error("line {line}{}: {problem}", column.map(|column| format!(", column {column}")).unwrap_or_default())]
    Line {
        /// The line, counted from 1.
        line: u64,
        /// For a syntax error, the byte in the line, counted from 1.
        column: Option<usize>,
        /// What is wrong.
        problem: Problem,
    },
}

/// What is wrong with a line, or with an event at its position in the history.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Problem {
    /// There is no header.
    #[error("the input is empty: a history starts with a header line, {EXAMPLE_HEADER}")]
    Empty,
    /// The first line is not a history header.
    #[error("this is not a history: the first line must be a header like {EXAMPLE_HEADER}")]
    NoHeader,
    /// The input is in no known format.
    #[error(
        "the history's format is unknown: it has neither a header like {EXAMPLE_HEADER}, nor \
         lines like 'jepsen.util - 0 :invoke :read nil' (Jepsen's log), nor maps like \
         {{:process 0, :type :invoke, :f :read, :value nil}} (Jepsen's history.edn, Porcupine's kv)"
    )]
    UnknownFormat,
    /// A history in another tool's format is invalid, or none of our models can express it.
    #[error("{message}")]
    Foreign {
        /// What is wrong.
        message: String,
    },
    /// The header has an unknown version.
    #[error("history version {found} is not known, only version 1: read it with a newer quorate")]
    UnknownVersion {
        /// The version in the header.
        found: u64,
    },
    /// The header names an unknown model.
    #[error("model {found:?} is not known: use \"register\", \"kv\" or \"etcd\"")]
    UnknownModel {
        /// The model in the header.
        found: String,
    },
    /// The line is not JSON, lacks a field, or has a field of the wrong type.
    #[error("{message}")]
    Json {
        /// The parser's message.
        message: String,
    },
    /// The bytes are not UTF-8, as JSON must be.
    #[error(
        "the line is not UTF-8 text: save the file as UTF-8, and write bytes that are no text as {{\"b64\":\"…\"}}"
    )]
    NotUtf8,
    /// The file ends within a line.
    #[error("the file ends in the middle of this line: copy it again, or remove the line")]
    Truncated,
    /// The event has an unknown type.
    #[error(
        "event type {found:?} is not known: use \"invoke\", \"ok\", \"fail\", \"info\", \
         \"watch\", \"fault\" or \"note\""
    )]
    UnknownType {
        /// The type in the line.
        found: String,
    },
    /// The event lacks a field that its type needs.
    #[error("an event of type {kind:?} needs the field {field:?}")]
    MissingField {
        /// The event's type.
        kind: &'static str,
        /// The missing field.
        field: &'static str,
    },
    /// The operation does not belong to the header's model.
    #[error("the operation is invalid in model {model}: {message}")]
    Operation {
        /// The header's model.
        model: Model,
        /// The parser's message.
        message: String,
    },
    /// The operation has an unknown field, which may change its meaning.
    #[error(
        "the operation has a field {found:?}, which is not known here: did you mean {nearest:?}?"
    )]
    UnknownField {
        /// The field in the line.
        found: String,
        /// The field of this operation whose name is nearest.
        nearest: String,
    },
    /// The result does not fit the operation.
    #[error("the result does not answer operation {id}: {message}")]
    Result {
        /// The operation.
        id: OperationId,
        /// What does not fit.
        message: String,
    },
    /// Time goes back.
    #[error(
        "time {time} is before the previous event's, {previous}: events of so large a file have to stand in \
         real-time order, so sort it by time"
    )]
    TimeBackwards {
        /// The event's time.
        time: Time,
        /// The time of the event before.
        previous: Time,
    },
    /// Two operations with one id.
    #[error("operation id {id} was used before: every operation needs an id of its own")]
    DuplicateId {
        /// The id.
        id: OperationId,
    },
    /// A client invokes while it waits for an answer.
    #[error(
        "client {client} invokes operation {id} while its operation {open} is open: complete that \
         one (with \"info\" if its outcome is unknown), or use another client number"
    )]
    ClientBusy {
        /// The client.
        client: ClientId,
        /// The new operation.
        id: OperationId,
        /// The client's open operation.
        open: OperationId,
    },
    /// A completion has no open invocation.
    #[error(
        "client {client} has no open operation {id}: each completion needs an \"invoke\" of the \
         same client and id before it, and may come once"
    )]
    NotOpen {
        /// The client.
        client: ClientId,
        /// The operation.
        id: OperationId,
    },
    /// A watch response belongs to an operation that is not a watch.
    #[error("operation {id} is not a watch, so it cannot have events of type \"watch\"")]
    NotAWatch {
        /// The operation.
        id: OperationId,
    },
    /// An operation of another model.
    #[error("operation {id} is of model {found}, the history of model {expected}")]
    WrongModel {
        /// The operation.
        id: OperationId,
        /// Its model.
        found: Model,
        /// The header's model.
        expected: Model,
    },
}

/// The header that errors show.
pub const EXAMPLE_HEADER: &str =
    r#"{"format":"quorate-history","version":1,"model":"etcd","source":{}}"#;
