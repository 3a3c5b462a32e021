//! The drill's counterpart of the server: it meets the needs of each call at a real member.
//!
//! A call runs as soon as it can, unless the drill has stalled it. So each delay is the call's own, or
//! has a cause that the checks know.

use std::collections::VecDeque;

use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::{at_most, require_of, same};
use quorate_member::calls::{CallError, CallResult, Readiness, Sender, SpaceWaiters};
use quorate_member::{Error, Input, Output, Request, Response, StreamRequest, Time};
use quorate_mvcc::StreamId;

use super::call::{Call, Invocation, Wait};
use super::checks::Judge;
use crate::call_task::{Method, Need, Task};
use crate::calls::faults::Faults;
use crate::harness::Cluster;

/// No call has this much to do at one moment, whatever the others do.
const MAX_TURNS_AT_ONCE: u32 = 200;

pub(super) struct Server {
    pub(super) cluster: Cluster,
    pub(super) judge: Judge,
    pub(super) faults: Faults,
    pub(super) calls: Vec<Call>,
    /// Until when each member's queue is too full for the requests of calls.
    pub(super) full_until: Vec<u64>,
    space: Vec<SpaceWaiters<u64>>,
    /// Numbers both calls and streams.
    next: u64,
}

impl Server {
    pub(super) fn new(cluster: Cluster) -> Server {
        Server {
            judge: Judge::new(&cluster),
            faults: Faults::default(),
            calls: Vec::new(),
            full_until: vec![0; cluster.nodes.len()],
            space: cluster.nodes.iter().map(|_| SpaceWaiters::default()).collect(),
            next: 0,
            cluster,
        }
    }

    /// Returns the call's id. Its first turn comes when the server settles.
    pub(super) fn begin(&mut self, invocation: Invocation, stalls_after: Option<u32>) -> u64 {
        self.next += 1;
        let Invocation { node, method, needs_leader, signs, .. } = invocation.clone();
        let nonce = (!signs).then(|| format!("c{}", self.next));
        let timeout = self.cluster.nodes[node].config.request_timeout_ns;
        self.calls.push(Call {
            id: self.next,
            conduct: self.judge.begin(self.next, &invocation, &self.cluster),
            invocation,
            stalls_after,
            task: Task::new(method, needs_leader, nonce, timeout),
            wait: Wait::Turn,
            stream: None,
            responses: VecDeque::new(),
            turns: (0, 0),
        });
        self.next
    }

    /// The member notices that a call's client has left.
    pub(super) fn give_up(&mut self, position: usize) {
        let call = &mut self.calls[position];
        call.task.mailbox().has_left = true;
        call.conduct.has_left = true;
        if !matches!(call.invocation.method, Method::Acquire { .. }) {
            self.end(position);
        }
    }

    pub(super) fn resume(&mut self, position: usize) {
        let call = &mut self.calls[position];
        if call.stalls_after.take() == Some(0) {
            call.conduct.running_since = self.cluster.now;
            call.conduct.was_stalled = true;
        }
    }

    pub(super) fn restart(&mut self, node: usize) {
        for call in self.calls.extract_if(.., |call| call.invocation.node == node) {
            self.judge.forget(call.id);
        }
        self.space[node] = SpaceWaiters::default();
        self.cluster.restart(node);
    }

    fn end(&mut self, position: usize) {
        self.close_stream(position);
        self.judge.forget(self.calls.remove(position).id);
    }

    /// Lets time pass, and wakes each call when its pause ends.
    pub(super) fn advance(&mut self, duration: u64) -> Checked {
        let deadline = self.cluster.now + duration;
        self.settle()?;
        while self.cluster.now < deadline {
            let pauses = self.calls.iter().filter_map(|call| match call.wait {
                Wait::Pause { until, .. } if !call.is_stalled() => Some(until),
                _ => None,
            });
            self.cluster.fire_next_timer(pauses.fold(deadline, u64::min));
            self.settle()?;
        }
        Ok(())
    }

    /// Runs the calls and the members until all that is left waits for time, or for the drill.
    pub(super) fn settle(&mut self) -> Checked {
        loop {
            self.follow_members();
            if let Some(position) = self.calls.iter().position(|call| self.is_due(call)) {
                self.take_turn(position)?;
            } else if !self.cluster.step() {
                return self.judge.check_settled(&self.calls, &self.cluster);
            }
        }
    }

    /// Whether each member serves clients, and each call that is left waits for another client.
    pub(super) fn check_at_rest(&self) -> Checked {
        let model = self.judge.model();
        for (node, state) in self.cluster.nodes.iter().enumerate() {
            let member = self.cluster.member(node);
            let is_learner = state.config.founders.is_none();
            same("readiness", member.readiness(), Readiness { has_leader: true, is_learner })?;
            same(
                "progress",
                (member.applied(), member.is_caught_up()),
                (model.last_index(), true),
            )?;
        }
        self.calls.iter().try_for_each(|call| self.judge.locks.check_waiting(call, model))
    }

    fn follow_members(&mut self) {
        for node in 0..self.cluster.nodes.len() {
            if self.space[node].waiting() > 0 {
                let Server { cluster, space, calls, .. } = self;
                let has_left = |id: &u64| calls.iter().all(|call| call.id != *id);
                let done = cluster.with_member(node, |it, _| space[node].take_done(it, has_left));
                for call in calls.iter_mut().filter(|call| done.contains(&call.id)) {
                    call.conduct.has_freed_space = !cluster.member(node).store().is_defragmenting();
                    call.task.give(());
                    call.wait = Wait::Turn;
                }
            }
        }
        for record in std::mem::take(&mut self.cluster.records) {
            self.judge.follow(record.node, &self.cluster);
            for output in record.outputs {
                if let Output::Watch { stream, result } = output
                    && let Some(call) = self.calls.iter_mut().find(|it| it.stream == Some(stream))
                {
                    call.responses.push_back(result);
                }
            }
        }
    }

    fn is_due(&self, call: &Call) -> bool {
        !call.is_stalled()
            && match call.wait {
                Wait::Turn => true,
                Wait::Answer(token) => self.cluster.replies.contains_key(&token),
                Wait::Response => !call.responses.is_empty() || call.conduct.has_left,
                Wait::Pause { until, until_leader } => {
                    let member = self.cluster.member(call.invocation.node);
                    until <= self.cluster.now || until_leader && member.readiness().has_leader
                }
                Wait::Space => false,
            }
    }

    fn take_turn(&mut self, position: usize) -> Checked {
        self.end_wait(position);
        let Server { cluster, calls, judge, .. } = self;
        let call = &mut calls[position];
        let readiness = cluster.member(call.invocation.node).readiness();
        call.stalls_after = call.stalls_after.map(|turns| turns - 1);
        call.turns = (cluster.now, if call.turns.0 == cluster.now { call.turns.1 + 1 } else { 1 });
        at_most("turns-at-one-moment", call.turns.1, MAX_TURNS_AT_ONCE)?;
        call.conduct.begin_turn(readiness);
        call.task.mailbox().now = Time(cluster.now);
        call.task.mailbox().readiness = readiness;
        let need = call.task.poll();
        let answers = std::mem::take(&mut call.task.mailbox().answers);
        answers.iter().try_for_each(|answer| judge.check_answer(call, answer, cluster))?;
        // A backup that nobody reads would keep compactions waiting.
        call.task.mailbox().backup = None;
        judge.check_need(call, need.as_ref(), cluster)?;
        if std::mem::take(&mut call.task.mailbox().closes_watch) {
            self.close_stream(position);
        }
        match need {
            Some(need) => self.meet(position, need),
            None => {
                self.end(position);
                Ok(())
            }
        }
    }

    fn end_wait(&mut self, position: usize) {
        let call = &mut self.calls[position];
        match std::mem::replace(&mut call.wait, Wait::Turn) {
            Wait::Answer(token) => {
                let answer = self.cluster.replies.remove(&token).expect("it is due");
                self.answer(position, answer);
            }
            Wait::Response => {
                let response = call.responses.pop_front().filter(|_| !call.conduct.has_left);
                let response = response.map(|it| it.map_err(CallError::Refused));
                call.task.give(response.unwrap_or(Err(CallError::Interrupted)));
            }
            Wait::Pause { .. } => call.task.give(()),
            Wait::Turn | Wait::Space => {}
        }
    }

    fn answer(&mut self, position: usize, answer: Result<Response, Error>) {
        let call = &mut self.calls[position];
        self.judge.note_reply(call, &answer);
        call.task.give(answer.map_err(CallError::Refused));
    }

    fn meet(&mut self, position: usize, need: Need) -> Checked {
        let call = &mut self.calls[position];
        let Invocation { node, credential, .. } = call.invocation.clone();
        match need {
            Need::Answer(sender, request) => {
                self.send(position, credential.filter(|_| sender != Sender::Member), request);
            }
            Need::Visit(visit) => {
                let result = self.cluster.with_member(node, |member, _| {
                    call.conduct.visited = Some(member.applied());
                    visit(member, credential.as_deref())
                });
                call.task.give(result);
            }
            Need::Watch(watch) => {
                require_of(call.stream.is_none(), "stream-left-open", &call.invocation)?;
                self.next += 1;
                let stream = *call.stream.insert(StreamId(self.next));
                let begin = [StreamRequest::Room(1 << 30), StreamRequest::Create(watch)];
                for request in credential.map(StreamRequest::Identify).into_iter().chain(begin) {
                    self.cluster.input(node, Input::Watch { stream, request });
                }
                call.task.give(());
            }
            Need::Response => call.wait = Wait::Response,
            Need::Pause { duration_ns, until_leader } => {
                call.wait = Wait::Pause { until: self.cluster.now + duration_ns, until_leader };
            }
            Need::Space(cleanup) => {
                call.wait = Wait::Space;
                let space = &mut self.space[node];
                self.cluster.with_member(node, |member, _| space.begin(cleanup, call.id, member));
            }
            Need::Hash => call.task.give(CallResult::Ok(())),
        }
        Ok(())
    }

    fn send(&mut self, position: usize, credential: Option<String>, request: Request) {
        let node = self.calls[position].invocation.node;
        if self.cluster.now < self.full_until[node] {
            return self.answer(position, Err(Error::TooManyRequests));
        }
        let token = self.cluster.request_as(node, credential, request);
        self.calls[position].wait = Wait::Answer(token);
    }

    fn close_stream(&mut self, position: usize) {
        let call = &mut self.calls[position];
        call.responses.clear();
        if let Some(stream) = call.stream.take() {
            let request = StreamRequest::Close;
            self.cluster.input(call.invocation.node, Input::Watch { stream, request });
        }
    }
}
