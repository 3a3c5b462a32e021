//! Judges a long history while it is read, one window of it at a time.
//!
//! Once no answer about the revisions up to one is expected any more, these are settled: the next window
//! only needs the store that they led to. So the memory grows with the size of a window and of the store,
//! and not with the history, and a window fits into the processor's caches.
//!
//! Sometimes only much later answers show which operation made a revision. So the last settled windows are
//! kept: if an answer does not fit, one window after another is judged again together with those after it,
//! and from then on windows are longer. Older windows stay settled. So this either finds an order that
//! explains all answers, and then the history is valid, or it does not know: then the history has to be
//! judged as a whole. The same holds for operations that may depend on all of a history: locks,
//! compactions, permissions and reads of old revisions.
//!
//! Where a window cannot be explained, two answers may contradict each other whatever came before
//! ([`contradictions`]). Then the history is invalid. The wrong answer is left out and the rest is judged,
//! so that further contradictions are found as well.
//!
//! Facts about leases do not depend on settled windows ([`tenures`](super::tenures)), and a watch may be
//! told of a settled revision much later ([`following`](super::following)).

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};

use quorate_history::{
    ClientId, EtcdOp, EtcdResult, Event, LeaseId, Op, OpResult, OperationId, WatchResponse,
};

use super::contradictions;
use crate::budget::{Budget, Options};
use crate::etcd::model::calls::Call;
use crate::etcd::model::store::{Base, EMPTY, Left};
use crate::etcd::model::writes::{Writes, writes};
use crate::etcd::pipeline::{Explained, explain_all};
use crate::etcd::prepare::indexed_history::Before;
use crate::etcd::prepare::lease_operations::is_concerned;
use crate::etcd::prepare::lease_tracker::Tenures;
use crate::etcd::prepare::watch_tracker::{Followed, Told};
use crate::etcd::report::findings::{Earlier, Finding, Named, Stop};
use crate::etcd::report::messages;
use crate::hash_table::{Set, Table};
use crate::operations::{NEVER, Operation, Operations, Outcome, moment};
use crate::verdict::{Guarantee, Verdict, Violation};
use crate::window_buffer::{
    Held, KEPT, Kept, NeedsWholeHistory, Said, State, in_windows, take_old,
};

/// So many times in a row. Most operations that are under way now are over soon.
const WAITS: usize = 4;

/// No order was found that explains all answers.
struct Unexplained {
    /// It would have taken a longer search, and later answers may tell.
    may_wait: bool,
}

/// An order that explains all answers that are held.
struct Order {
    /// The state at the revision that was asked for.
    left: Option<Left>,
    /// The operations of unknown outcome that made the revisions up to it.
    made: Set<OperationId>,
    /// The leases that ended by then, each with its revision and since when it may have.
    ended: Vec<(LeaseId, u64, u64)>,
}

/// A window that was settled.
struct Settled<'h> {
    /// The store before it.
    base: Base,
    held: Vec<Held<'h>>,
    ended: Vec<LeaseId>,
}

/// The last write and the last read of a client: the revision, and the operation.
#[derive(Clone, Copy, Debug, Default)]
struct Session {
    written: Option<(u64, OperationId)>,
    read: Option<(u64, OperationId)>,
}

/// Where a history turns invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Turn {
    /// So many events are valid.
    pub(crate) events: usize,
    /// The next one completes this operation, or tells this watch something.
    pub(crate) id: OperationId,
    pub(crate) time: u64,
}

/// A history as far as it has been read.
pub(crate) struct Windows<'h, 'o> {
    options: Options<'o>,
    base: Base,
    /// In order of invocation.
    held: Vec<Held<'h>>,
    /// Where the open operation of each client is among them, and the highest revision that had been
    /// answered before it was invoked: it sees or makes no older one.
    open: Table<ClientId, (usize, (u64, OperationId))>,
    /// So many more are judged at a time,
    window: usize,
    /// once there are so many.
    full: usize,
    /// Of so many revisions the last is left to the next window.
    settles: u64,
    /// The last windows that were settled, each with the store before it.
    settled: VecDeque<Settled<'h>>,
    leases: Tenures,
    watches: Followed<'h>,
    /// So many times in a row the search was put off until later answers come.
    waits: usize,
    /// Writes of unknown outcome that have not been needed for long.
    forgotten: Vec<Held<'h>>,
    /// The highest revision that was answered until now, and before now.
    newest: (u64, OperationId),
    before: (u64, OperationId),
    now: u64,
    /// So many events were read, with the present one.
    events: usize,
    sessions: Table<ClientId, Session>,
    found: Found,
}

/// The findings about a history.
#[derive(Debug, Default)]
pub(crate) struct Found {
    /// How many operations it has.
    pub(crate) operations: usize,
    /// How many steps it took.
    pub(crate) steps: u64,
    reads_may_be_old: bool,
    has_watches: bool,
    has_leases: bool,
    /// Broken guarantees of sessions, each by its first violation.
    sessions: BTreeMap<Guarantee, Violation>,
    /// The contradictions, each with where it turns the history invalid, if that is known.
    pub(crate) wrong: Vec<(Option<Turn>, Violation)>,
}

impl Found {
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

    /// Compares an answer with what its client wrote and read before, as [`sessions`](super::sessions) do.
    fn follow(&mut self, session: &mut Session, id: OperationId, op: &EtcdOp, answer: &EtcdResult) {
        let revision = answer.revision.map_or(0, |revision| revision.0);
        let Session { written, read } = *session;
        let (newest, least, broken) = if matches!(op, EtcdOp::Range(_)) {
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
            let Some((newer, before)) = before.filter(|before| before.0 >= least) else { continue };
            self.sessions.entry(guarantee).or_insert_with(|| {
                let operation = Named::new(id, op, revision);
                let earlier = Earlier { id: before, revision: newer, op: None };
                messages::violation(&Finding::Session { guarantee, operation, earlier })
            });
        }
    }

    /// Takes note of something wrong.
    fn add(&mut self, turn: Option<Turn>, violation: Violation) {
        // One of each kind is told: the first, as far as that is known.
        let same = |(_, other): &&mut (_, Violation)| other.guarantee == violation.guarantee;
        match self.wrong.iter_mut().find(same) {
            None => self.wrong.push((turn, violation)),
            Some(known) if turn < known.0 => *known = (turn, violation),
            Some(_) => {}
        }
    }
}

impl<'h, 'o> Windows<'h, 'o> {
    pub(crate) fn new(options: &Options<'o>) -> Self {
        Self {
            options: in_windows(options),
            base: EMPTY.clone(),
            held: Vec::new(),
            open: Table::default(),
            window: options.window.max(1),
            full: options.window.max(1),
            settles: 16,
            settled: VecDeque::new(),
            leases: Tenures::default(),
            watches: Followed::default(),
            waits: 0,
            forgotten: Vec::new(),
            newest: (EMPTY.revision, OperationId(0)),
            before: (EMPTY.revision, OperationId(0)),
            now: 0,
            events: 0,
            sessions: Table::default(),
            found: Found::default(),
        }
    }

    pub(crate) fn add(&mut self, event: Cow<'h, Event>) -> Result<(), NeedsWholeHistory> {
        let time = moment(event.time);
        self.events += 1;
        if time > self.now {
            (self.now, self.before) = (time, self.newest);
        }
        match Said::by(event) {
            None => Ok(()),
            Some((client, id, Said::Invoked(op))) => self.invoke(id, client, op),
            Some((client, _, Said::Told(response))) => self.receive(client, &response),
            Some((client, _, said)) => self.complete(client, said),
        }
    }

    /// With the present event the history turns invalid.
    const fn turn(&self, id: OperationId) -> Turn {
        Turn { events: self.events - 1, id, time: self.now }
    }

    /// A watch gets a response, which may be about revisions that were settled long ago.
    fn receive(
        &mut self,
        client: ClientId,
        response: &WatchResponse,
    ) -> Result<(), NeedsWholeHistory> {
        match self.watches.receive(client, response, self.now) {
            Ok(()) => {}
            Err(Told::Compacted) => return Err(NeedsWholeHistory),
            Err(Told::Wrong(id, watch, fault)) => {
                let violation = messages::violation(&Finding::Watch { id, watch, fault });
                self.found.add(Some(self.turn(id)), violation);
                return Ok(());
            }
        }
        while !self.watches.has_right_events(client, self.base.revision).ok_or(NeedsWholeHistory)? {
            self.go_back()?;
        }
        Ok(())
    }

    fn invoke(
        &mut self,
        id: OperationId,
        client: ClientId,
        op: Kept<'h, Op>,
    ) -> Result<(), NeedsWholeHistory> {
        let Op::Etcd(asked) = &*op else {
            unreachable!("a history holds operations of its model only");
        };
        if !is_plain(asked) {
            return Err(NeedsWholeHistory);
        }
        self.found.operations += 1;
        match asked {
            EtcdOp::Range(range) => self.found.reads_may_be_old |= range.serializable,
            EtcdOp::LeaseGrant { .. }
            | EtcdOp::LeaseKeepAlive { .. }
            | EtcdOp::LeaseTimeToLive { .. } => self.found.has_leases = true,
            EtcdOp::Watch(_) => {
                self.found.has_watches = true;
                self.watches.open(id, client, self.now, op, self.base.revision);
                return Ok(());
            }
            _ => {}
        }
        self.open.insert(client, (self.held.len(), self.before));
        self.held.push(Held::new(id, client, self.now, op));
        Ok(())
    }

    fn complete(&mut self, client: ClientId, said: Said<'h>) -> Result<(), NeedsWholeHistory> {
        let Some((open, since)) = self.open.remove(&client) else {
            assert!(self.watches.close(client), "a completion has an invocation");
            return Ok(());
        };
        let held = &mut self.held[open];
        let Op::Etcd(op) = &*held.op else {
            unreachable!("a history holds operations of its model only");
        };
        let mut used = None;
        if is_concerned(op) {
            let (outcome, completed) = match &said {
                Said::Answered(answer) => (Outcome::Ok(answer), self.now),
                Said::Failed(error) => (Outcome::Failed(error), self.now),
                _ => (Outcome::Unknown, NEVER),
            };
            let Held { id, invoked, .. } = *held;
            let (op, told) = (&*held.op, Vec::new());
            let operation = Operation { id, client, invoked, completed, op, outcome, told };
            used = self.leases.add(&operation)?;
        }
        let answer = match said {
            Said::Answered(answer) => answer,
            Said::Unknown => {
                held.state = State::Unknown;
                return Ok(());
            }
            Said::Failed(error) => {
                held.state = State::Failed;
                // Such a refusal is about a compaction, or about a future revision.
                return if error.contains("required revision") {
                    Err(NeedsWholeHistory)
                } else {
                    Ok(())
                };
            }
            Said::Invoked(_) | Said::Told(_) => unreachable!("it is no completion"),
        };
        let OpResult::Etcd(result) = &*answer else {
            unreachable!("a history holds results of its model only");
        };
        let revision = result.revision.ok_or(NeedsWholeHistory)?.0;
        let writes = writes(op, &result.response);
        self.found.follow(self.sessions.entry(client).or_default(), held.id, op, result);
        held.events = self.events - 1;
        if revision < since.0 && matches!(op, EtcdOp::Range(range) if !range.serializable) {
            let (read, (newest, by)) = (Named::new(held.id, op, revision), since);
            let violation = messages::violation(&Finding::StaleRead { read, newest, by });
            let turn = Turn { events: held.events, id: held.id, time: self.now };
            self.found.add(Some(turn), violation);
            held.state = State::Failed;
            return Ok(());
        }
        if matches!(op, EtcdOp::LeaseKeepAlive { .. } | EtcdOp::LeaseTimeToLive { .. })
            && revision <= self.base.revision
        {
            // Of a lease etcd notes the revision before it asks the leader. There was this one.
            held.state = State::Failed;
        } else {
            self.newest = self.newest.max((revision, held.id));
            (held.completed, held.state) = (self.now, State::Answered(answer));
            while revision < self.base.revision + u64::from(writes == Writes::Yes) {
                self.step_back()?;
            }
        }
        while used.is_some_and(|lease| self.leases.outlives_its_end(lease)) {
            self.step_back()?;
        }
        if self.held.len() >= self.full { self.judge_held() } else { Ok(()) }
    }

    /// Judges the held operations, and sets the settled ones aside.
    fn judge_held(&mut self) -> Result<(), NeedsWholeHistory> {
        let (until, order) = loop {
            // Answers that follow a revision often show which operation made it. So the newest revisions
            // wait.
            let newest = self.newest.0;
            let late = newest - (newest - self.base.revision) / self.settles;
            let since = self.open.values().map(|(_, since)| since.0);
            let until = since.min().unwrap_or(late).min(late).max(self.base.revision);
            match self.judge(Some(until)) {
                Ok(order) => break (until, order),
                Err(Unexplained { may_wait: true }) => {
                    if self.refute() {
                        continue;
                    }
                    self.waits += 1;
                    self.full = self.held.len() + self.window.div_ceil(8);
                    return Ok(());
                }
                Err(_) => self.go_back()?,
            }
        };
        self.waits = 0;
        let Order { left, made, ended } = order;
        let Left { base, changes } = left.expect("it was asked for");
        let is_settled = |held: &mut Held<'_>| match &held.state {
            State::Open => false,
            State::Answered(answer) => revision_of(answer) <= until,
            State::Unknown => !may_write(&held.op) || made.contains(&held.id),
            State::Failed => true,
        };
        let mut held = Vec::with_capacity(self.held.len());
        held.extend(self.held.extract_if(.., is_settled));
        let base = std::mem::replace(&mut self.base, base);
        for &(lease, revision, since) in &ended {
            self.leases.end(lease, revision, since);
        }
        let ended = ended.into_iter().map(|(lease, ..)| lease).collect();
        self.settled.push_back(Settled { base, held, ended });
        if self.settled.len() > KEPT {
            self.settled.pop_front();
        }
        let oldest = self.settled.front().map_or(until, |settled| settled.base.revision);
        self.watches.set_aside(until, oldest, changes);
        if self.forgotten.iter().any(|held| made.contains(&held.id)) {
            self.forgotten.retain(|held| !made.contains(&held.id));
        }
        self.forgotten.extend(take_old(&mut self.held, self.window / 32));
        self.find_open();
        // At least half of the cost of the next window is for new operations, and not for the keys of the
        // store or for operations that are judged again.
        let fresh = self.window.max(self.held.len()).max(self.base.keys.len());
        self.full = self.held.len() + fresh;
        Ok(())
    }

    fn find_open(&mut self) {
        for (at, held) in self.held.iter().enumerate().filter(|(_, held)| held.is_open()) {
            self.open.get_mut(&held.client).expect("it is open").0 = at;
        }
    }

    /// An answer does not fit. Leaves out the answers that are certainly wrong, or takes the last window up
    /// again.
    fn go_back(&mut self) -> Result<(), NeedsWholeHistory> {
        if self.refute() { Ok(()) } else { self.step_back() }
    }

    /// Leaves out the answers that others contradict. Says whether there are any.
    fn refute(&mut self) -> bool {
        let settled = self.settled.iter().flat_map(|settled| &settled.held);
        let all = settled.chain(&self.held);
        let wrong = contradictions::find(all.clone(), &self.watches.watches);
        let wrong = wrong.into_iter().map(|(id, finding)| (id, messages::violation(&finding)));
        let turn = |violation: &Violation| {
            let named = all.clone().filter(|held| violation.operations.contains(&held.id));
            let turn =
                |held: &Held<'_>| Turn { events: held.events, id: held.id, time: held.completed };
            named.map(turn).max()
        };
        let wrong: Vec<_> = wrong
            .map(|(id, violation)| {
                // When a watch was told something is not kept.
                let turn = if self.watches.is_watch(id) { None } else { turn(&violation) };
                (id, turn, violation)
            })
            .collect();
        let is_any = !wrong.is_empty();
        for (id, turn, violation) in wrong {
            if !self.watches.stop_judging(id) {
                let settled = self.settled.iter_mut().flat_map(|settled| &mut settled.held);
                let mut all = self.held.iter_mut().chain(settled);
                let held = all.find(|held| held.id == id).expect("it was found there");
                held.state = match &held.state {
                    // Its writes are there all the same.
                    State::Answered(answer) if may_write(&held.op) => State::Answered(Kept::Owned(
                        Box::new(contradictions::of_write_alone(answer)),
                    )),
                    _ => State::Failed,
                };
            }
            self.found.add(turn, violation);
        }
        is_any
    }

    /// Takes the last window up again. From now on windows are longer.
    fn step_back(&mut self) -> Result<(), NeedsWholeHistory> {
        let Settled { base, held, ended } = self.settled.pop_back().ok_or(NeedsWholeHistory)?;
        self.base = base;
        self.held.extend(held);
        ended.into_iter().for_each(|lease| self.leases.withdraw_end(lease));
        self.watches.roll_back(self.base.revision);
        self.held.sort_by_key(|held| (held.invoked, held.id));
        self.find_open();
        self.window = self.window.saturating_mul(2);
        self.settles = (self.settles / 2).max(4);
        self.full = self.full.max(self.held.len() + self.window / 2);
        Ok(())
    }

    /// Finds an order that explains all held answers, and the state that it leaves at a revision.
    fn judge(&mut self, until: Option<u64>) -> Result<Order, Unexplained> {
        let is_known = self.watches.is_any() || self.found.has_leases;
        let known = is_known.then_some((&self.leases, &self.watches.watches[..]));
        let before = Before { base: &self.base, known };
        for forgotten in [&[][..], &self.forgotten] {
            let all = forgotten.iter().chain(&self.held);
            let mut operations = Vec::with_capacity(forgotten.len() + self.held.len());
            operations.extend(all.filter_map(Held::operation));
            let operations = Operations(operations);
            let mut budget = Budget::new(&self.options, operations.0.len());
            let explained = explain_all(&operations, before, until, &mut budget);
            self.found.steps += budget.spent();
            let Explained { plan, makers, left } = match explained {
                Ok(explained) => explained,
                Err(Stop::Unknown(_)) if self.waits < WAITS => {
                    return Err(Unexplained { may_wait: true });
                }
                Err(_) => continue,
            };
            let mut order = Order { left, made: Set::default(), ended: Vec::new() };
            for (revision, maker) in makers.iter() {
                let Some(maker) = maker.map(|maker| &plan.items[maker]) else { continue };
                if until.is_some_and(|until| revision > until) {
                    break;
                }
                if maker.completed != NEVER {
                    continue;
                }
                let is_expiry = match (&maker.call, maker.op) {
                    (Call::EndLease(lease, _), EtcdOp::LeaseRevoke { .. }) => {
                        order.ended.push((*lease, revision, NEVER));
                        false
                    }
                    (Call::EndLease(lease, _), _) => {
                        order.ended.push((*lease, revision, maker.invoked));
                        true
                    }
                    _ => false,
                };
                if !is_expiry {
                    order.made.insert(maker.id);
                }
            }
            return Ok(order);
        }
        Err(Unexplained { may_wait: false })
    }

    /// Judges the rest.
    pub(crate) fn finish(mut self) -> Result<Found, NeedsWholeHistory> {
        self.waits = WAITS;
        while self.judge(None).is_err() {
            self.go_back()?;
        }
        if !self.leases.are_right() {
            return Err(NeedsWholeHistory);
        }
        Ok(self.found)
    }
}

/// The revision of an answer that has one.
fn revision_of(answer: &OpResult) -> u64 {
    match answer {
        OpResult::Etcd(result) => result.revision.map_or(0, |revision| revision.0),
        _ => unreachable!("a history holds results of its model only"),
    }
}

/// Whether an operation has to do with nothing but keys as they are, leases and watches.
fn is_plain(op: &EtcdOp) -> bool {
    match op {
        EtcdOp::Range(range) => range.at.is_none_or(|at| at.0 == 0),
        EtcdOp::Txn(txn) => txn.then.iter().chain(&txn.or_else).all(is_plain),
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
