//! Pairs the events of a history into operations, each with its interval and outcome.
//!
//! An interval is closed, so two operations that merely touch are concurrent, also those of one
//! client. An operation of unknown outcome may take effect at any later time, or never.

use quorate_history::{
    ClientId, Data, EtcdOp, Event, EventKind, History, KvOp, Op, OpResult, OperationId, Step, Time,
    WatchResponse,
};

use crate::hash_table::Table;

/// A completion time later than all others: that of an operation whose outcome is unknown.
pub(crate) const NEVER: u64 = u64::MAX;

/// The time in nanoseconds, capped below [`NEVER`].
pub(crate) fn moment(time: Time) -> u64 {
    time.0.min(NEVER - 1)
}

/// Which register or text an operation is about.
pub(crate) fn key_of(op: &Op) -> &Data {
    match op {
        Op::Register(op) => op.key(),
        Op::Kv(op) => op.key(),
        Op::Etcd(_) => unreachable!("etcd operations have no single key"),
    }
}

/// Jepsen's `:ok`, `:fail` and `:info`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Outcome<'a> {
    Ok(&'a OpResult),
    /// The operation certainly had no effect.
    Failed(&'a str),
    /// The operation may take effect at any time after its invocation, or never.
    Unknown,
}

/// One operation. Its interval is closed: it precedes another only if it completed strictly
/// before the other was invoked.
#[derive(Clone, Debug)]
pub(crate) struct Operation<'a> {
    pub(crate) id: OperationId,
    pub(crate) client: ClientId,
    /// The invocation time in nanoseconds.
    pub(crate) invoked: u64,
    /// The completion time in nanoseconds; [`NEVER`] if the outcome is unknown.
    pub(crate) completed: u64,
    pub(crate) op: &'a Op,
    pub(crate) outcome: Outcome<'a>,
    /// The responses of a watch, each with its time.
    pub(crate) responses: Vec<(u64, &'a WatchResponse)>,
}

impl Operation<'_> {
    /// Makes the outcome unknown. The operation may still take effect whenever it really did.
    pub(crate) fn excuse(&mut self) {
        (self.outcome, self.completed) = (Outcome::Unknown, NEVER);
        self.responses.clear();
    }

    /// The header revision of an etcd answer.
    pub(crate) fn revision(&self) -> Option<u64> {
        match self.outcome {
            Outcome::Ok(OpResult::Etcd(result)) => Some(result.revision?.0),
            _ => None,
        }
    }
}

/// The index of each client's latest operation. Most client ids are small, and index `dense`
/// directly.
#[derive(Default)]
struct LastInvocations {
    dense: Vec<usize>,
    others: Table<ClientId, usize>,
}

impl LastInvocations {
    const MAX_DENSE_CLIENTS: u64 = 1024;

    fn set(&mut self, client: ClientId, operation: usize) {
        if client.0 >= Self::MAX_DENSE_CLIENTS {
            self.others.insert(client, operation);
            return;
        }
        let at = client.0 as usize;
        if self.dense.len() <= at {
            self.dense.resize(at + 1, usize::MAX);
        }
        self.dense[at] = operation;
    }

    fn of(&self, client: ClientId) -> usize {
        if client.0 < Self::MAX_DENSE_CLIENTS {
            self.dense[client.0 as usize]
        } else {
            self.others[&client]
        }
    }
}

/// All operations of a history, in order of invocation.
#[derive(Debug)]
pub(crate) struct Operations<'a>(pub(crate) Vec<Operation<'a>>);

impl<'a> Operations<'a> {
    pub(crate) fn of(history: &'a History) -> Self {
        Self::of_events(history.events())
    }

    /// The operations of a prefix of a history. Those still pending at its end have an unknown
    /// outcome.
    pub(crate) fn of_events(events: &'a [Event]) -> Self {
        let mut operations: Vec<Operation<'a>> = Vec::with_capacity(events.len().div_ceil(2));
        let mut latest = LastInvocations::default();
        for event in events {
            let EventKind::Operation { client, step, .. } = &event.kind else {
                continue;
            };
            let outcome = match step {
                Step::Invoke(op) => {
                    latest.set(*client, operations.len());
                    let EventKind::Operation { id, .. } = event.kind else {
                        unreachable!("matched above");
                    };
                    operations.push(Operation {
                        id,
                        client: *client,
                        invoked: moment(event.time),
                        completed: NEVER,
                        op,
                        outcome: Outcome::Unknown,
                        responses: Vec::new(),
                    });
                    continue;
                }
                Step::Watch(response) => {
                    operations[latest.of(*client)].responses.push((moment(event.time), response));
                    continue;
                }
                Step::Ok(result) => Outcome::Ok(result),
                Step::Fail(error) => Outcome::Failed(error),
                Step::Info(_) => Outcome::Unknown,
            };
            let operation = &mut operations[latest.of(*client)];
            operation.outcome = outcome;
            if !matches!(outcome, Outcome::Unknown) {
                operation.completed = moment(event.time);
            }
        }
        Self(operations)
    }

    /// Groups the operations by key, in key order. With transactions all keys form one group.
    pub(crate) fn by_key(&self) -> Vec<(&'a Data, Vec<&Operation<'a>>)> {
        let mut all = self.0.iter().map(|operation| operation.op);
        if let Some(txn) = all.find(|op| matches!(op, Op::Kv(KvOp::Txn { .. }))) {
            return vec![(key_of(txn), self.0.iter().collect())];
        }
        let mut positions = Table::default();
        let mut keys: Vec<(&Data, usize)> = Vec::new();
        let mut of_each = Vec::with_capacity(self.0.len());
        for operation in &self.0 {
            let key = key_of(operation.op);
            let position: usize = *positions.entry(key).or_insert_with(|| {
                keys.push((key, 0));
                keys.len() - 1
            });
            keys[position].1 += 1;
            of_each.push(position);
        }
        let preallocated = |(key, count)| (key, Vec::with_capacity(count));
        let mut by_key: Vec<_> = keys.into_iter().map(preallocated).collect();
        for (operation, position) in self.0.iter().zip(of_each) {
            by_key[position].1.push(operation);
        }
        by_key.sort_unstable_by_key(|(key, _)| *key);
        by_key
    }
}

/// Whether excusing the operation removes a constraint. An unknown outcome has none; for a watch,
/// the responses count and not the outcome.
pub(crate) fn may_be_excused(operation: &Operation<'_>) -> bool {
    match operation.op {
        Op::Etcd(EtcdOp::Watch(_)) => !operation.responses.is_empty(),
        _ => !matches!(operation.outcome, Outcome::Unknown),
    }
}
