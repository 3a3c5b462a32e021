//! Judges a long history while it is read, one window of it at a time.
//!
//! Revisions are *settled* once no more answers about them are expected. The next window needs only
//! the store that they led to. So memory grows with the size of a window and of the store, not with
//! the history, and a window fits into the processor's caches.
//!
//! Sometimes only much later answers show which operation made a revision. So the last settled
//! windows are kept. If an answer does not fit, the check reopens them one by one, and makes later
//! windows longer. Older windows stay settled. If the check finds an order, the history is valid;
//! otherwise it has to be checked as a whole. So has a history with operations that may depend on
//! all of it: locks, compactions, permissions and reads of old revisions.
//!
//! A window without an order may contain two answers that contradict each other whatever came
//! before ([`contradictions`]). Then the history is invalid. The check drops the wrong answer and
//! continues, to find further contradictions.
//!
//! [`LeaseTracker`] and [`WatchTracker`] keep their state across windows, since facts about leases
//! hold in any order, and a watch may receive a settled revision much later.

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};

use quorate_history::{
    ClientId, EtcdOp, EtcdResult, Event, LeaseId, Op, OpResult, OperationId, WatchResponse,
};

use super::contradictions;
use crate::budget::{Budget, Options};
use crate::etcd::model::classify_operations::{Writes, writes};
use crate::etcd::model::ranked_requests::Call;
use crate::etcd::model::store::{Checkpoint, EMPTY, Snapshot};
use crate::etcd::pipeline::{Linearization, linearize};
use crate::etcd::prepare::indexed_history::InitialState;
use crate::etcd::prepare::lease_operations::uses_leases;
use crate::etcd::prepare::streaming_lease_tracker::LeaseTracker;
use crate::etcd::prepare::streaming_watch_tracker::{ResponseError, WatchTracker};
use crate::etcd::report::findings::{CheckError, EarlierOp, Finding, OpRef};
use crate::etcd::report::messages;
use crate::hash_table::{Set, Table};
use crate::operation_intervals::{NEVER, Operation, Operations, Outcome, moment};
use crate::verdict::{Guarantee, Verdict, Violation};
use crate::window_buffer::{
    BufferedOp, MAX_SETTLED_WINDOWS, MaybeOwned, NeedsWholeHistory, OpEvent, OpStatus,
    take_old_unknown, window_limits,
};

/// How often in a row a hard window may wait for more answers. Most pending operations complete
/// soon.
const MAX_DEFERRALS: usize = 4;

/// No order was found that explains all answers.
struct Unexplained {
    /// The search reached its limit, and later answers may make it easier.
    may_wait: bool,
}

/// An order that explains all buffered answers.
struct WindowOrder {
    /// The state at the last revision to be settled.
    checkpoint: Option<Checkpoint>,
    /// The operations of unknown outcome that made revisions up to the checkpoint.
    made: Set<OperationId>,
    /// The leases that ended by the checkpoint, each with the revision and the earliest time of its
    /// end.
    ended: Vec<(LeaseId, u64, u64)>,
}

struct SettledWindow<'h> {
    /// The store before the window.
    base: Snapshot,
    buffered: Vec<BufferedOp<'h>>,
    ended: Vec<LeaseId>,
}

/// The last write and the last read of a client: the revision, and the operation.
#[derive(Clone, Copy, Debug, Default)]
struct Session {
    written: Option<(u64, OperationId)>,
    read: Option<(u64, OperationId)>,
}

/// The event with which a history turns invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FirstInvalidEvent {
    /// The number of events before it.
    pub(crate) events: usize,
    /// The operation that the event completes, or the watch that receives it.
    pub(crate) id: OperationId,
    pub(crate) time: u64,
}

/// The state of the streaming check.
pub(crate) struct Windows<'h, 'o> {
    options: Options<'o>,
    base: Snapshot,
    /// In order of invocation.
    buffered: Vec<BufferedOp<'h>>,
    /// For each client, the index of its pending operation in `buffered`, and the highest revision
    /// that was answered before its invocation. The operation sees or makes no older revision.
    open: Table<ClientId, (usize, (u64, OperationId))>,
    /// The number of new operations in each window.
    window: usize,
    /// The length of `buffered` at which the next window is checked.
    next_check_at: usize,
    /// One in this many revisions of a window, at its end, stays unsettled.
    holdback_divisor: u64,
    /// The most recently settled windows, which can be reopened.
    settled: VecDeque<SettledWindow<'h>>,
    leases: LeaseTracker,
    watches: WatchTracker<'h>,
    /// How often in a row the search has waited for more answers.
    deferrals: usize,
    /// Old writes of unknown outcome that no order has needed so far.
    forgotten: Vec<BufferedOp<'h>>,
    /// The highest revision answered so far; `before` excludes the answers at the time `now`.
    newest: (u64, OperationId),
    before: (u64, OperationId),
    now: u64,
    /// The number of events read, including the current one.
    events: usize,
    sessions: Table<ClientId, Session>,
    summary: StreamingSummary,
}

/// The result of the streaming check.
#[derive(Debug, Default)]
pub(crate) struct StreamingSummary {
    pub(crate) operations: usize,
    /// The search steps of all windows.
    pub(crate) steps: u64,
    reads_may_be_old: bool,
    has_watches: bool,
    has_leases: bool,
    /// The first violation of each session guarantee.
    sessions: BTreeMap<Guarantee, Violation>,
    /// The violations, each with the event that completes it, if that is known.
    pub(crate) wrong: Vec<(Option<FirstInvalidEvent>, Violation)>,
}

impl StreamingSummary {
    /// The guarantees that some answer is about, and whether each is kept.
    pub(crate) fn guarantees(&self) -> Vec<(Guarantee, Verdict)> {
        let parts = [
            (true, Guarantee::Linearizability),
            (self.reads_may_be_old, Guarantee::SerializableReads),
            (self.has_watches, Guarantee::Watches),
            (self.has_leases, Guarantee::Leases),
        ];
        let parts = parts.into_iter().filter_map(|(is_there, part)| is_there.then_some(part));
        let verdict = |part| {
            let wrong = self.wrong.iter().map(|(_, violation)| violation);
            let wrong = wrong.chain(self.sessions.values()).find(|it| it.guarantee == part);
            wrong.map_or(Verdict::Valid, |violation| Verdict::Invalid(violation.clone()))
        };
        parts.chain(Guarantee::SESSIONS).map(|part| (part, verdict(part))).collect()
    }

    /// Checks an answer against its client's earlier writes and reads, like
    /// `constraints::session_guarantees`.
    fn follow(&mut self, session: &mut Session, id: OperationId, op: &EtcdOp, answer: &EtcdResult) {
        let revision = answer.revision.map_or(0, |revision| revision.0);
        let Session { written, read } = *session;
        let (newest, min, broken) = if matches!(op, EtcdOp::Range(_)) {
            let broken = [Guarantee::ReadYourWrites, Guarantee::MonotonicReads];
            (&mut session.read, revision + 1, broken)
        } else if writes(op, &answer.response) == Writes::Yes {
            let broken = [Guarantee::MonotonicWrites, Guarantee::WritesFollowReads];
            (&mut session.written, revision, broken)
        } else {
            return;
        };
        *newest = (*newest).max(Some((revision, id)));
        for (guarantee, before) in broken.into_iter().zip([written, read]) {
            let Some((newer, before)) = before.filter(|before| before.0 >= min) else { continue };
            self.sessions.entry(guarantee).or_insert_with(|| {
                let operation = OpRef::new(id, op, revision);
                let earlier = EarlierOp { id: before, revision: newer, op: None };
                messages::violation(&Finding::Session { guarantee, operation, earlier })
            });
        }
    }

    /// Records a violation.
    fn add(&mut self, first_invalid: Option<FirstInvalidEvent>, violation: Violation) {
        // Only the earliest known violation of each guarantee is reported.
        let same = |(_, other): &&mut (_, Violation)| other.guarantee == violation.guarantee;
        match self.wrong.iter_mut().find(same) {
            None => self.wrong.push((first_invalid, violation)),
            Some(known) if first_invalid < known.0 => *known = (first_invalid, violation),
            Some(_) => {}
        }
    }
}

impl<'h, 'o> Windows<'h, 'o> {
    pub(crate) fn new(options: &Options<'o>) -> Self {
        Self {
            options: window_limits(options),
            base: EMPTY.clone(),
            buffered: Vec::new(),
            open: Table::default(),
            window: options.window.max(1),
            next_check_at: options.window.max(1),
            holdback_divisor: 16,
            settled: VecDeque::new(),
            leases: LeaseTracker::default(),
            watches: WatchTracker::default(),
            deferrals: 0,
            forgotten: Vec::new(),
            newest: (EMPTY.revision, OperationId(0)),
            before: (EMPTY.revision, OperationId(0)),
            now: 0,
            events: 0,
            sessions: Table::default(),
            summary: StreamingSummary::default(),
        }
    }

    pub(crate) fn add(&mut self, event: Cow<'h, Event>) -> Result<(), NeedsWholeHistory> {
        let time = moment(event.time);
        self.events += 1;
        if time > self.now {
            (self.now, self.before) = (time, self.newest);
        }
        match OpEvent::by(event) {
            None => Ok(()),
            Some((client, id, OpEvent::Invoked(op))) => self.invoke(id, client, op),
            Some((client, _, OpEvent::WatchResponse(response))) => self.receive(client, &response),
            Some((client, _, op_event)) => self.complete(client, op_event),
        }
    }

    /// The current event, as the one with which the history turns invalid.
    const fn first_invalid(&self, id: OperationId) -> FirstInvalidEvent {
        FirstInvalidEvent { events: self.events - 1, id, time: self.now }
    }

    /// Checks a watch response, which may be about revisions that were settled long ago.
    fn receive(
        &mut self,
        client: ClientId,
        response: &WatchResponse,
    ) -> Result<(), NeedsWholeHistory> {
        match self.watches.receive(client, response, self.now) {
            Ok(()) => {}
            Err(ResponseError::Compacted) => return Err(NeedsWholeHistory),
            Err(ResponseError::Wrong(id, watch, fault)) => {
                let violation = messages::violation(&Finding::Watch { id, watch, fault });
                self.summary.add(Some(self.first_invalid(id)), violation);
                return Ok(());
            }
        }
        while !self.watches.has_right_events(client, self.base.revision).ok_or(NeedsWholeHistory)? {
            self.resolve_conflict()?;
        }
        Ok(())
    }

    fn invoke(
        &mut self,
        id: OperationId,
        client: ClientId,
        op: MaybeOwned<'h, Op>,
    ) -> Result<(), NeedsWholeHistory> {
        let Op::Etcd(request) = &*op else {
            unreachable!("a history holds operations of its model only");
        };
        if !is_streamable(request) {
            return Err(NeedsWholeHistory);
        }
        self.summary.operations += 1;
        match request {
            EtcdOp::Range(range) => self.summary.reads_may_be_old |= range.serializable,
            EtcdOp::LeaseGrant { .. }
            | EtcdOp::LeaseKeepAlive { .. }
            | EtcdOp::LeaseTimeToLive { .. } => self.summary.has_leases = true,
            EtcdOp::Watch(_) => {
                self.summary.has_watches = true;
                self.watches.open(id, client, self.now, op, self.base.revision);
                return Ok(());
            }
            _ => {}
        }
        self.open.insert(client, (self.buffered.len(), self.before));
        self.buffered.push(BufferedOp::new(id, client, self.now, op));
        Ok(())
    }

    fn complete(
        &mut self,
        client: ClientId,
        op_event: OpEvent<'h>,
    ) -> Result<(), NeedsWholeHistory> {
        let Some((open, since)) = self.open.remove(&client) else {
            assert!(self.watches.close(client), "a completion has an invocation");
            return Ok(());
        };
        let buffered = &mut self.buffered[open];
        let Op::Etcd(op) = &*buffered.op else {
            unreachable!("a history holds operations of its model only");
        };
        let mut used = None;
        if uses_leases(op) {
            let (outcome, completed) = match &op_event {
                OpEvent::Answered(answer) => (Outcome::Ok(answer), self.now),
                OpEvent::Failed(error) => (Outcome::Failed(error), self.now),
                _ => (Outcome::Unknown, NEVER),
            };
            let BufferedOp { id, invoked, .. } = *buffered;
            let (op, responses) = (&*buffered.op, Vec::new());
            let operation = Operation { id, client, invoked, completed, op, outcome, responses };
            used = self.leases.add(&operation)?;
        }
        let answer = match op_event {
            OpEvent::Answered(answer) => answer,
            OpEvent::Unknown => {
                buffered.state = OpStatus::Unknown;
                return Ok(());
            }
            OpEvent::Failed(error) => {
                buffered.state = OpStatus::Failed;
                // Such a refusal is about a compaction, or about a future revision.
                return if error.contains("required revision") {
                    Err(NeedsWholeHistory)
                } else {
                    Ok(())
                };
            }
            OpEvent::Invoked(_) | OpEvent::WatchResponse(_) => unreachable!("it is no completion"),
        };
        let OpResult::Etcd(result) = &*answer else {
            unreachable!("a history holds results of its model only");
        };
        let revision = result.revision.ok_or(NeedsWholeHistory)?.0;
        let writes = writes(op, &result.response);
        self.summary.follow(self.sessions.entry(client).or_default(), buffered.id, op, result);
        buffered.events = self.events - 1;
        if revision < since.0 && matches!(op, EtcdOp::Range(range) if !range.serializable) {
            let (read, (newest, by)) = (OpRef::new(buffered.id, op, revision), since);
            let violation = messages::violation(&Finding::StaleRead { read, newest, by });
            let first_invalid =
                FirstInvalidEvent { events: buffered.events, id: buffered.id, time: self.now };
            self.summary.add(Some(first_invalid), violation);
            buffered.state = OpStatus::Failed;
            return Ok(());
        }
        if matches!(op, EtcdOp::LeaseKeepAlive { .. } | EtcdOp::LeaseTimeToLive { .. })
            && revision <= self.base.revision
        {
            // etcd reads a lease answer's revision before it queries the leader. This revision is
            // settled, so it existed.
            buffered.state = OpStatus::Failed;
        } else {
            self.newest = self.newest.max((revision, buffered.id));
            (buffered.completed, buffered.state) = (self.now, OpStatus::Answered(answer));
            while revision < self.base.revision + u64::from(writes == Writes::Yes) {
                self.reopen_window()?;
            }
        }
        while used.is_some_and(|lease| self.leases.outlives_its_end(lease)) {
            self.reopen_window()?;
        }
        if self.buffered.len() >= self.next_check_at { self.judge_window() } else { Ok(()) }
    }

    /// Checks the buffered operations, and settles as many as possible.
    fn judge_window(&mut self) -> Result<(), NeedsWholeHistory> {
        let (until, order) = loop {
            // Later answers often show which operation made a revision. So the newest revisions
            // stay unsettled.
            let newest = self.newest.0;
            let late = newest - (newest - self.base.revision) / self.holdback_divisor;
            let since = self.open.values().map(|(_, since)| since.0);
            let until = since.min().unwrap_or(late).min(late).max(self.base.revision);
            match self.judge(Some(until)) {
                Ok(order) => break (until, order),
                Err(Unexplained { may_wait: true }) => {
                    if self.refute() {
                        continue;
                    }
                    self.deferrals += 1;
                    self.next_check_at = self.buffered.len() + self.window.div_ceil(8);
                    return Ok(());
                }
                Err(_) => self.resolve_conflict()?,
            }
        };
        self.deferrals = 0;
        let WindowOrder { checkpoint, made, ended } = order;
        let Checkpoint { base, changes } = checkpoint.expect("a checkpoint was requested");
        let is_settled = |buffered: &mut BufferedOp<'_>| match &buffered.state {
            OpStatus::Open => false,
            OpStatus::Answered(answer) => revision_of(answer) <= until,
            OpStatus::Unknown => !may_write(&buffered.op) || made.contains(&buffered.id),
            OpStatus::Failed => true,
        };
        let mut buffered = Vec::with_capacity(self.buffered.len());
        buffered.extend(self.buffered.extract_if(.., is_settled));
        let base = std::mem::replace(&mut self.base, base);
        for &(lease, revision, since) in &ended {
            self.leases.end(lease, revision, since);
        }
        let ended = ended.into_iter().map(|(lease, ..)| lease).collect();
        self.settled.push_back(SettledWindow { base, buffered, ended });
        if self.settled.len() > MAX_SETTLED_WINDOWS {
            self.settled.pop_front();
        }
        let oldest = self.settled.front().map_or(until, |settled| settled.base.revision);
        self.watches.settle(until, oldest, changes);
        if self.forgotten.iter().any(|buffered| made.contains(&buffered.id)) {
            self.forgotten.retain(|buffered| !made.contains(&buffered.id));
        }
        self.forgotten.extend(take_old_unknown(&mut self.buffered, self.window / 32));
        self.find_open();
        // At least half of the cost of the next window is for new operations, and not for the keys
        // of the store or for operations that are judged again.
        let fresh = self.window.max(self.buffered.len()).max(self.base.keys.len());
        self.next_check_at = self.buffered.len() + fresh;
        Ok(())
    }

    fn find_open(&mut self) {
        for (at, buffered) in
            self.buffered.iter().enumerate().filter(|(_, buffered)| buffered.is_open())
        {
            self.open.get_mut(&buffered.client).expect("it is open").0 = at;
        }
    }

    /// Handles an answer that does not fit: drops the answers that are certainly wrong, or else
    /// reopens the last window.
    fn resolve_conflict(&mut self) -> Result<(), NeedsWholeHistory> {
        if self.refute() { Ok(()) } else { self.reopen_window() }
    }

    /// Reports and drops the answers that others contradict. Returns whether there were any.
    fn refute(&mut self) -> bool {
        let settled = self.settled.iter().flat_map(|settled| &settled.buffered);
        let all = settled.chain(&self.buffered);
        let wrong = contradictions::find(all.clone(), &self.watches.watches);
        let wrong = wrong.into_iter().map(|(id, finding)| (id, messages::violation(&finding)));
        let first_invalid = |violation: &Violation| {
            let op_ref = all.clone().filter(|buffered| violation.operations.contains(&buffered.id));
            let first_invalid = |buffered: &BufferedOp<'_>| FirstInvalidEvent {
                events: buffered.events,
                id: buffered.id,
                time: buffered.completed,
            };
            op_ref.map(first_invalid).max()
        };
        let wrong: Vec<_> = wrong
            .map(|(id, violation)| {
                // The tracker does not keep the times of watch responses.
                let first_invalid =
                    if self.watches.is_watch(id) { None } else { first_invalid(&violation) };
                (id, first_invalid, violation)
            })
            .collect();
        let is_any = !wrong.is_empty();
        for (id, first_invalid, violation) in wrong {
            if !self.watches.stop_judging(id) {
                let settled = self.settled.iter_mut().flat_map(|settled| &mut settled.buffered);
                let mut all = self.buffered.iter_mut().chain(settled);
                let buffered =
                    all.find(|buffered| buffered.id == id).expect("the wrong answer is buffered");
                buffered.state = match &buffered.state {
                    // The operation's writes still took effect.
                    OpStatus::Answered(answer) if may_write(&buffered.op) => OpStatus::Answered(
                        MaybeOwned::Owned(Box::new(contradictions::without_reads(answer))),
                    ),
                    _ => OpStatus::Failed,
                };
            }
            self.summary.add(first_invalid, violation);
        }
        is_any
    }

    /// Reopens the last settled window, and doubles the window size.
    fn reopen_window(&mut self) -> Result<(), NeedsWholeHistory> {
        let SettledWindow { base, buffered, ended } =
            self.settled.pop_back().ok_or(NeedsWholeHistory)?;
        self.base = base;
        self.buffered.extend(buffered);
        ended.into_iter().for_each(|lease| self.leases.withdraw_end(lease));
        self.watches.roll_back(self.base.revision);
        self.buffered.sort_by_key(|buffered| (buffered.invoked, buffered.id));
        self.find_open();
        self.window = self.window.saturating_mul(2);
        self.holdback_divisor = (self.holdback_divisor / 2).max(4);
        self.next_check_at = self.next_check_at.max(self.buffered.len() + self.window / 2);
        Ok(())
    }

    /// Finds an order that explains all buffered answers, and its checkpoint at revision `until`.
    fn judge(&mut self, until: Option<u64>) -> Result<WindowOrder, Unexplained> {
        let is_known = self.watches.is_any() || self.summary.has_leases;
        let known = is_known.then_some((&self.leases, &self.watches.watches[..]));
        let before = InitialState { base: &self.base, known };
        for forgotten in [&[][..], &self.forgotten] {
            let all = forgotten.iter().chain(&self.buffered);
            let mut operations = Vec::with_capacity(forgotten.len() + self.buffered.len());
            operations.extend(all.filter_map(BufferedOp::operation));
            let operations = Operations(operations);
            let mut budget = Budget::new(&self.options, operations.0.len());
            let explained = linearize(&operations, before, until, &mut budget);
            self.summary.steps += budget.spent();
            let Linearization { history, writers, checkpoint } = match explained {
                Ok(explained) => explained,
                Err(CheckError::Unknown(_)) if self.deferrals < MAX_DEFERRALS => {
                    return Err(Unexplained { may_wait: true });
                }
                Err(_) => continue,
            };
            let mut order = WindowOrder { checkpoint, made: Set::default(), ended: Vec::new() };
            for (revision, writer) in writers.iter() {
                let Some(writer) = writer.map(|writer| &history.items[writer]) else { continue };
                if until.is_some_and(|until| revision > until) {
                    break;
                }
                if writer.completed != NEVER {
                    continue;
                }
                let is_expiry = match (&writer.call, writer.op) {
                    (Call::EndLease(lease, _), EtcdOp::LeaseRevoke { .. }) => {
                        order.ended.push((*lease, revision, NEVER));
                        false
                    }
                    (Call::EndLease(lease, _), _) => {
                        order.ended.push((*lease, revision, writer.invoked));
                        true
                    }
                    _ => false,
                };
                if !is_expiry {
                    order.made.insert(writer.id);
                }
            }
            return Ok(order);
        }
        Err(Unexplained { may_wait: false })
    }

    /// Checks the last window.
    pub(crate) fn finish(mut self) -> Result<StreamingSummary, NeedsWholeHistory> {
        self.deferrals = MAX_DEFERRALS;
        while self.judge(None).is_err() {
            self.resolve_conflict()?;
        }
        if !self.leases.are_right() {
            return Err(NeedsWholeHistory);
        }
        Ok(self.summary)
    }
}

/// The revision of an answer that has one.
fn revision_of(answer: &OpResult) -> u64 {
    match answer {
        OpResult::Etcd(result) => result.revision.map_or(0, |revision| revision.0),
        _ => unreachable!("a history holds results of its model only"),
    }
}

/// Whether an operation concerns only current keys, leases and watches.
fn is_streamable(op: &EtcdOp) -> bool {
    match op {
        EtcdOp::Range(range) => range.at.is_none_or(|at| at.0 == 0),
        EtcdOp::Txn(txn) => txn.then.iter().chain(&txn.or_else).all(is_streamable),
        EtcdOp::Put(_)
        | EtcdOp::DeleteRange(_)
        | EtcdOp::Watch(_)
        | EtcdOp::LeaseGrant { .. }
        | EtcdOp::LeaseRevoke { .. }
        | EtcdOp::LeaseKeepAlive { .. }
        | EtcdOp::LeaseTimeToLive { .. } => true,
        _ => false,
    }
}

fn may_write(op: &Op) -> bool {
    fn writes(op: &EtcdOp) -> bool {
        match op {
            EtcdOp::Put(_) | EtcdOp::DeleteRange(_) | EtcdOp::LeaseRevoke { .. } => true,
            EtcdOp::Txn(txn) => txn.then.iter().chain(&txn.or_else).any(writes),
            _ => false,
        }
    }
    matches!(op, Op::Etcd(op) if writes(op))
}
