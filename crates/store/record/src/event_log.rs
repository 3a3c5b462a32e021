//! Numbers clients and operations, and hands each event to the caller at the moment it happens.

use std::sync::{Mutex, MutexGuard};

use quorate_history::{ClientId, EtcdOp, EventKind, OperationId, Step};

/// The events of all clients of a process.
pub(crate) struct EventLog(Mutex<LogState>);

struct LogState {
    sink: Box<dyn FnMut(EventKind) + Send>,
    clients: u64,
    operations: u64,
}

/// An operation that was invoked and is not complete.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Invocation {
    pub(crate) client: ClientId,
    id: OperationId,
}

impl EventLog {
    pub(crate) fn new(sink: impl FnMut(EventKind) + Send + 'static) -> Self {
        Self(Mutex::new(LogState { sink: Box::new(sink), clients: 0, operations: 0 }))
    }

    pub(crate) fn new_client(&self) -> ClientId {
        let mut state = self.lock();
        state.clients += 1;
        ClientId(state.clients)
    }

    pub(crate) fn invoke(&self, client: ClientId, op: EtcdOp) -> Invocation {
        let mut state = self.lock();
        state.operations += 1;
        let id = OperationId(state.operations);
        (state.sink)(EventKind::Operation { client, id, step: Step::Invoke(op.into()) });
        Invocation { client, id }
    }

    pub(crate) fn step(&self, Invocation { client, id }: Invocation, step: Step) {
        (self.lock().sink)(EventKind::Operation { client, id, step });
    }

    pub(crate) fn note(&self, text: String) {
        (self.lock().sink)(EventKind::Note(text));
    }

    fn lock(&self) -> MutexGuard<'_, LogState> {
        self.0.lock().expect("the lock is not poisoned")
    }
}
