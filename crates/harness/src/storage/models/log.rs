//! A list of records that only grows.

use proptest::prelude::*;

use super::blob::{Blob, Digest};
use crate::error::Result;
use crate::model::Model;
use crate::storage::Engine;

/// A log on disk, for [`Storage::log`](crate::Storage::log). Dropping it has to close it.
#[expect(clippy::missing_errors_doc, reason = "all fail as the methods of `Engine` do")]
pub trait LogEngine {
    /// Adds a record at the end, and returns when it is durable.
    fn append(&mut self, record: Vec<u8>) -> Result;

    /// All records, the oldest first.
    fn read(&mut self) -> Result<Vec<Vec<u8>>>;

    /// Begins a new file, rewrites the old ones, or begins an append and takes it back. No record may
    /// change.
    fn maintain(&mut self) -> Result {
        Ok(())
    }
}

/// The model of a [`LogEngine`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Log(Vec<Digest>);

/// What a [`LogEngine`] is asked for.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum LogOperation {
    /// [`LogEngine::append`].
    Append(Blob),
    /// [`LogEngine::read`].
    Read,
    /// [`LogEngine::maintain`].
    Maintain,
}

impl Model for Log {
    type Operation = LogOperation;
    /// That of a read.
    type Answer = Option<Log>;

    fn operations() -> impl Strategy<Value = LogOperation> {
        operations_with(any::<Blob>())
    }

    fn next_operations(&self) -> impl Strategy<Value = LogOperation> {
        operations_with(Blob::beside(self.0.last().copied()))
    }

    fn apply(&mut self, operation: &LogOperation) -> Option<Log> {
        if let LogOperation::Append(record) = operation {
            self.0.push(Digest::of(&record.bytes()));
        }
        matches!(operation, LogOperation::Read).then(|| self.clone())
    }
}

fn operations_with(records: BoxedStrategy<Blob>) -> impl Strategy<Value = LogOperation> {
    prop_oneof![
        8 => records.prop_map(LogOperation::Append),
        1 => Just(LogOperation::Read),
        1 => Just(LogOperation::Maintain),
    ]
}

/// A [`LogEngine`] as an [`Engine`].
#[derive(Debug)]
pub struct AsLog<E>(pub(crate) E);

impl<E: LogEngine> Engine<Log> for AsLog<E> {
    fn apply(&mut self, operation: &LogOperation) -> Result<Option<Log>> {
        match operation {
            LogOperation::Append(record) => self.0.append(record.bytes()).map(|()| None),
            LogOperation::Read => self.contents().map(Some),
            LogOperation::Maintain => self.0.maintain().map(|()| None),
        }
    }

    fn contents(&mut self) -> Result<Log> {
        Ok(Log(self.0.read()?.iter().map(|record| Digest::of(record)).collect()))
    }

    fn is_durable(operation: &LogOperation) -> bool {
        matches!(operation, LogOperation::Append(_))
    }
}
