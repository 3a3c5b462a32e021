//! The operations that a streaming check buffers, because they may still matter.

use std::borrow::Cow;
use std::ops::Deref;

use quorate_history::{ClientId, Event, EventKind, Op, OpResult, OperationId, Step, WatchResponse};

use crate::budget::Options;
use crate::operation_intervals::{NEVER, Operation, Outcome};

/// The number of settled windows that can be reopened when an answer does not fit.
pub(crate) const MAX_SETTLED_WINDOWS: usize = 8;

const MAX_STEPS_PER_WINDOW: u64 = 20_000;

/// The limits for one window. A long search suggests a violation, which a check of the whole
/// history finds more easily.
pub(crate) fn window_limits<'o>(options: &Options<'o>) -> Options<'o> {
    Options { steps: options.steps.min(MAX_STEPS_PER_WINDOW), ..*options }
}

/// The windows cannot decide: the history has to be judged as a whole.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NeedsWholeHistory;

/// Borrowed from a history in memory, or owned if the history is streamed. The box keeps it cheap
/// to move.
#[derive(Debug)]
pub(crate) enum MaybeOwned<'h, T> {
    Borrowed(&'h T),
    Owned(Box<T>),
}

impl<T> Deref for MaybeOwned<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        match self {
            Self::Borrowed(value) => value,
            Self::Owned(value) => value,
        }
    }
}

#[derive(Debug)]
pub(crate) struct BufferedOp<'h> {
    pub(crate) id: OperationId,
    pub(crate) client: ClientId,
    pub(crate) invoked: u64,
    pub(crate) completed: u64,
    /// The number of events before the completion.
    pub(crate) events: usize,
    pub(crate) op: MaybeOwned<'h, Op>,
    pub(crate) state: OpStatus<'h>,
}

#[derive(Debug)]
pub(crate) enum OpStatus<'h> {
    Open,
    Answered(MaybeOwned<'h, OpResult>),
    Unknown,
    Failed,
}

impl<'h> BufferedOp<'h> {
    pub(crate) const fn new(
        id: OperationId,
        client: ClientId,
        invoked: u64,
        op: MaybeOwned<'h, Op>,
    ) -> Self {
        Self { id, client, invoked, completed: NEVER, events: 0, op, state: OpStatus::Open }
    }

    pub(crate) const fn is_open(&self) -> bool {
        matches!(self.state, OpStatus::Open)
    }

    pub(crate) const fn is_unknown(&self) -> bool {
        matches!(self.state, OpStatus::Unknown)
    }

    /// The operation as far as it is known, unless it had no effect.
    pub(crate) fn operation(&self) -> Option<Operation<'_>> {
        let Self { id, client, invoked, completed, .. } = *self;
        let outcome = match &self.state {
            OpStatus::Answered(result) => Outcome::Ok(result),
            OpStatus::Open | OpStatus::Unknown => Outcome::Unknown,
            OpStatus::Failed => return None,
        };
        let (op, responses) = (&*self.op, Vec::new());
        Some(Operation { id, client, invoked, completed, op, outcome, responses })
    }
}

/// Removes all but the last `keep` operations of unknown outcome: most of them never took effect.
pub(crate) fn take_old_unknown<'h>(
    buffered: &mut Vec<BufferedOp<'h>>,
    keep: usize,
) -> Vec<BufferedOp<'h>> {
    let unknown = buffered.iter().filter(|buffered| buffered.is_unknown()).count();
    let mut surplus = unknown.saturating_sub(keep);
    let old = buffered.extract_if(.., |buffered| {
        let is_old = surplus > 0 && buffered.is_unknown();
        surplus -= usize::from(is_old);
        is_old
    });
    old.collect()
}

/// An event of an operation, with borrowed or owned contents.
pub(crate) enum OpEvent<'h> {
    Invoked(MaybeOwned<'h, Op>),
    Answered(MaybeOwned<'h, OpResult>),
    Unknown,
    Failed(Cow<'h, str>),
    WatchResponse(Cow<'h, WatchResponse>),
}

impl<'h> OpEvent<'h> {
    pub(crate) fn by(event: Cow<'h, Event>) -> Option<(ClientId, OperationId, Self)> {
        Some(match event {
            Cow::Borrowed(event) => {
                let EventKind::Operation { client, id, step } = &event.kind else { return None };
                let op_event = match step {
                    Step::Invoke(op) => Self::Invoked(MaybeOwned::Borrowed(op)),
                    Step::Ok(result) => Self::Answered(MaybeOwned::Borrowed(result)),
                    Step::Info(_) => Self::Unknown,
                    Step::Fail(error) => Self::Failed(Cow::Borrowed(error)),
                    Step::Watch(response) => Self::WatchResponse(Cow::Borrowed(response)),
                };
                (*client, *id, op_event)
            }
            Cow::Owned(event) => {
                let EventKind::Operation { client, id, step } = event.kind else { return None };
                let op_event = match step {
                    Step::Invoke(op) => Self::Invoked(MaybeOwned::Owned(Box::new(op))),
                    Step::Ok(result) => Self::Answered(MaybeOwned::Owned(Box::new(result))),
                    Step::Info(_) => Self::Unknown,
                    Step::Fail(error) => Self::Failed(error),
                    Step::Watch(response) => Self::WatchResponse(Cow::Owned(response)),
                };
                (client, id, op_event)
            }
        })
    }
}
