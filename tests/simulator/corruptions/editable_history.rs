//! A history that is to be corrupted: its events, and which of them make up an operation.

use std::collections::BTreeMap;

use quorate_checker::Random;
use quorate_history::{
    EtcdOp, EtcdResponse, EtcdResult, Event, EventKind, Header, History, KeyValue, Op, OpResult,
    OperationId, RangeResponse, Step, WatchResponse,
};

use super::Corruption;

/// An operation, by its events.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) id: OperationId,
    pub(crate) op: EtcdOp,
    pub(crate) invoked: u64,
    /// `u64::MAX` if the operation never completed.
    pub(crate) completed: u64,
    /// The event that completed it.
    pub(crate) end: Option<usize>,
    /// The events with a watch's responses.
    pub(crate) received: Vec<usize>,
}

#[derive(Clone, Debug)]
pub(crate) struct EditableHistory {
    header: Header,
    pub(crate) events: Vec<Event>,
    pub(crate) calls: Vec<Call>,
}

impl EditableHistory {
    pub(crate) fn of(history: &History) -> EditableHistory {
        let (header, events) = history.clone().into_parts();
        let mut calls: Vec<Call> = Vec::new();
        let mut indexes = BTreeMap::new();
        for (index, event) in events.iter().enumerate() {
            let EventKind::Operation { id, step, .. } = &event.kind else { continue };
            match step {
                Step::Invoke(Op::Etcd(op)) => {
                    indexes.insert(*id, calls.len());
                    let (op, invoked) = (op.clone(), event.time.0);
                    let (completed, end, received) = (u64::MAX, None, Vec::new());
                    calls.push(Call { id: *id, op, invoked, completed, end, received });
                }
                Step::Invoke(_) => panic!("the simulated clients speak to an etcd store"),
                Step::Watch(_) => calls[indexes[id]].received.push(index),
                Step::Ok(_) | Step::Fail(_) => {
                    let call = &mut calls[indexes[id]];
                    (call.completed, call.end) = (event.time.0, Some(index));
                }
                Step::Info(_) => {}
            }
        }
        EditableHistory { header, events, calls }
    }

    /// The history with one corruption, at the first suitable operation from a random one on.
    pub(crate) fn corrupted(
        &self,
        corruption: Corruption,
        random: &mut Random,
    ) -> Option<(OperationId, History)> {
        let start = (random.next() % self.calls.len() as u64) as usize;
        let mut changed = self.clone();
        for index in (start..self.calls.len()).chain(0..start) {
            if corruption(&mut changed, index).is_some() {
                let EditableHistory { header, events, .. } = changed;
                let history = History::new(header, events).expect("only answers were changed");
                return Some((self.calls[index].id, history));
            }
        }
        None
    }

    pub(crate) fn step(&mut self, event: usize) -> &mut Step {
        match &mut self.events[event].kind {
            EventKind::Operation { step, .. } => step,
            _ => panic!("an event of an operation"),
        }
    }

    /// The answer to an operation.
    pub(crate) fn answer(&self, index: usize) -> Option<&EtcdResult> {
        match &self.events[self.calls[index].end?].kind {
            EventKind::Operation { step: Step::Ok(OpResult::Etcd(result)), .. } => Some(result),
            _ => None,
        }
    }

    pub(crate) fn answer_mut(&mut self, index: usize) -> Option<&mut EtcdResult> {
        let end = self.calls[index].end?;
        match self.step(end) {
            Step::Ok(OpResult::Etcd(result)) => Some(result),
            _ => None,
        }
    }

    pub(crate) fn revision(&self, index: usize) -> Option<u64> {
        Some(self.answer(index)?.revision?.0)
    }

    /// Reindexes an operation's outcome with a failure.
    pub(crate) fn refuse(&mut self, index: usize, error: &'static str) -> Option<()> {
        let end = self.calls[index].end?;
        *self.step(end) = Step::Fail(error.into());
        Some(())
    }

    /// The answer to a range.
    pub(crate) fn range(&mut self, index: usize) -> Option<&mut RangeResponse> {
        match &mut self.answer_mut(index)?.response {
            EtcdResponse::Range(answer) => Some(answer),
            _ => None,
        }
    }

    /// A key that a range showed.
    pub(crate) fn kv(&mut self, index: usize) -> Option<&mut KeyValue> {
        self.range(index)?.kvs.as_mut()?.first_mut()
    }

    /// The watch response in an event.
    pub(crate) fn received(&mut self, event: usize) -> &mut WatchResponse {
        match self.step(event) {
            Step::Watch(response) => response,
            _ => panic!("an event of a watch"),
        }
    }

    /// The highest revision that was answered before an operation was invoked.
    pub(crate) fn known_before(&self, index: usize) -> Option<u64> {
        let before = self.calls[index].invoked;
        let earlier = (0..self.calls.len()).filter(|&other| self.calls[other].completed < before);
        earlier.filter_map(|other| self.revision(other)).max()
    }

    /// The highest revision that was answered.
    pub(crate) fn max_revision(&self) -> u64 {
        let all = (0..self.calls.len()).filter_map(|index| self.revision(index));
        all.max().unwrap_or(1)
    }
}
