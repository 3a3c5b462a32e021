//! The history of a run, with its faults and the members' logs, and the revisions that it shows.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use quorate_history::{
    ClientId, EtcdOp, EtcdResponse, EtcdResult, Event, EventKind, Header, History, Model, OpResult,
    OperationId, Step, Time,
};
use serde_json::json;
use tokio::time::TimeHandle;

/// Each process of the workload numbers its own clients and operations, and gets this many ids.
const IDS_PER_PROCESS: u64 = 1_000_000;

#[derive(Clone, Default)]
pub(crate) struct Journal(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    events: Vec<Event>,
    /// How many operations come from outside the workload. They have the lowest ids.
    added: u64,
    /// By member id, the highest revision with which it has answered.
    revisions: BTreeMap<u64, u64>,
}

/// The simulated time since the start of the run.
pub(crate) fn now() -> Duration {
    TimeHandle::current().elapsed()
}

impl Journal {
    /// Takes an event of the workload's process of this number.
    pub(crate) fn record(&self, process: u32, mut kind: EventKind) {
        if let EventKind::Operation { client, id, step } = &mut kind {
            let offset = u64::from(process + 1) * IDS_PER_PROCESS;
            client.0 += offset;
            id.0 += offset;
            // An answer about a lease may have the leader's revision.
            if let Step::Ok(OpResult::Etcd(result)) = step
                && let (Some(member), Some(revision)) = (result.member, result.revision)
                && !matches!(result.response, EtcdResponse::Lease(_))
            {
                self.note_revision(member.0, revision.0);
            }
        }
        self.lock().insert(now(), kind);
    }

    /// Adds an operation that has just ended, under a client of its own.
    pub(crate) fn add(&self, invoked: Duration, op: EtcdOp, result: EtcdResult) {
        let mut state = self.lock();
        state.added += 1;
        let (client, id) = (ClientId(state.added), OperationId(state.added));
        state.insert(invoked, EventKind::Operation { client, id, step: Step::Invoke(op.into()) });
        state.insert(now(), EventKind::Operation { client, id, step: Step::Ok(result.into()) });
    }

    pub(crate) fn fault(&self, kind: String) {
        self.lock().insert(now(), EventKind::Fault(json!({ "kind": kind })));
    }

    pub(crate) fn note(&self, text: String) {
        self.lock().insert(now(), EventKind::Note(text));
    }

    pub(crate) fn note_revision(&self, member_id: u64, revision: u64) {
        let mut state = self.lock();
        let highest = state.revisions.entry(member_id).or_default();
        *highest = revision.max(*highest);
    }

    /// The highest revision with which this member has answered.
    pub(crate) fn revision_of(&self, member_id: u64) -> u64 {
        self.lock().revisions.get(&member_id).copied().unwrap_or(0)
    }

    /// The highest revision with which any member has answered.
    pub(crate) fn highest_revision(&self) -> u64 {
        self.lock().revisions.values().copied().max().unwrap_or(0)
    }

    pub(crate) fn events(&self) -> usize {
        self.lock().events.len()
    }

    pub(crate) fn history(&self, seed: u64) -> History {
        let source = [("seed".to_owned(), json!(seed.to_string()))].into_iter().collect();
        History::new(Header { model: Model::Etcd, source }, self.lock().events.clone())
            .expect("each client has one operation at a time")
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn insert(&mut self, time: Duration, kind: EventKind) {
        let time = Time(time.as_nanos() as u64);
        let position = self.events.partition_point(|event| event.time <= time);
        self.events.insert(position, Event { time, kind });
    }
}

/// Each line of a member's log becomes a note. madsim numbers the machines from 1.
impl io::Write for Journal {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(line);
        self.note(format!("m{}: {}", madsim::plugin::node(), text.trim()));
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
