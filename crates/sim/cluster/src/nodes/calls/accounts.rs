//! Reports what the clients of a member hold to its [budgets](quorate_member::budgets), and carries
//! their decisions out, as the server does. Each client has one connection.

use std::collections::BTreeMap;

use quorate_engine::{Nanos, NodeId};
use quorate_member::budgets::{
    AnswerBudget, AnswerQueue, CHECK_INTERVAL_NS, Holding, LoginQueue, Turn, answer_bytes,
    dropped_answer,
};
use quorate_member::{Config, Error, Response, Time};

use super::CallId;
use crate::schedule::BudgetPlan;

/// How long the one thread for passwords takes for each.
const HASH_TIME: Nanos = Nanos::from_millis(8);

#[derive(Debug)]
pub(crate) struct Accounts {
    pub(crate) plan: BudgetPlan,
    budget: AnswerBudget<NodeId>,
    queue: AnswerQueue<NodeId, (CallId, NodeId)>,
    reservations: BTreeMap<CallId, (NodeId, u64)>,
    /// The answers that are really in memory, whatever the budget says.
    pub(crate) unread: Vec<UnreadAnswer>,
    /// The clients that have any.
    readers: BTreeMap<NodeId, Reader>,
    /// The largest answer so far, expected or built.
    pub(crate) largest_bytes: u64,
    next_check: Time,
    logins: LoginQueue<NodeId, NodeId, CallId>,
    waiting_logins: Vec<CallId>,
    /// The login whose password is being hashed, and until when.
    hashing: Option<(CallId, Time)>,
}

#[derive(Debug)]
pub(crate) struct UnreadAnswer {
    client: NodeId,
    pub(crate) bytes: u64,
    /// The size with which it was admitted.
    pub(crate) expected_bytes: u64,
    read_at: Time,
}

#[derive(Debug)]
struct Reader {
    since: Time,
    /// What it has read since the last check.
    bytes: u64,
}

/// A decision of the budgets.
#[derive(Debug)]
pub(super) enum Decision {
    /// The call's request may go to the member.
    Begin(CallId),
    Refuse(CallId),
    Hashed(CallId),
    RefuseLogin(CallId),
    /// A client loses its connection, on which answers have been unread for so long.
    Evict(NodeId, Nanos),
}

impl Accounts {
    pub(super) fn new(plan: BudgetPlan, config: &Config) -> Accounts {
        Accounts {
            plan,
            budget: AnswerBudget::with_allowance(plan.answer_bytes, plan.allowance_bytes),
            queue: AnswerQueue::new(config),
            reservations: BTreeMap::new(),
            unread: Vec::new(),
            readers: BTreeMap::new(),
            largest_bytes: 0,
            next_check: Time(0),
            logins: LoginQueue::new(plan.waiting_logins as usize),
            waiting_logins: Vec::new(),
            hashing: None,
        }
    }

    /// Asks for the memory for a call's answer. `None`: the call waits.
    pub(super) fn reserve(
        &mut self,
        call: CallId,
        client: NodeId,
        bytes: u64,
        now: Time,
    ) -> Option<Decision> {
        self.largest_bytes = self.largest_bytes.max(bytes);
        let turn = self.queue.admit(&mut self.budget, client, bytes, (call, client), now)?;
        Some(self.decide(turn))
    }

    fn decide(&mut self, turn: Turn<(CallId, NodeId)>) -> Decision {
        match turn {
            Turn::Begin { request: (call, client), reserved } => {
                self.reservations.insert(call, (client, reserved));
                Decision::Begin(call)
            }
            Turn::Refuse((call, _)) => Decision::Refuse(call),
        }
    }

    fn end_reservation(&mut self, call: CallId) -> Option<(NodeId, u64)> {
        let (client, reserved) = self.reservations.remove(&call)?;
        self.budget.resize(client, Holding::Reserved, reserved, 0);
        Some((client, reserved))
    }

    /// Replaces a call's reservation by its answer, which the client reads after `delay`.
    pub(super) fn charge(
        &mut self,
        call: CallId,
        answer: Result<Response, Error>,
        delay: Nanos,
        now: Time,
    ) -> Result<Response, Error> {
        let (client, reserved) = self.end_reservation(call).expect("its request has begun");
        let bytes = answer.as_ref().map_or(0, |answer| answer_bytes(&answer.body));
        if bytes == 0 {
            return answer;
        }
        if !self.budget.keeps(client, reserved, bytes) {
            return Err(dropped_answer(false));
        }
        self.largest_bytes = self.largest_bytes.max(bytes);
        self.budget.resize(client, Holding::Unread, 0, bytes);
        self.readers.entry(client).or_insert(Reader { since: now, bytes: 0 });
        self.unread.push(UnreadAnswer {
            client,
            bytes,
            expected_bytes: reserved,
            read_at: Time(now.0 + delay.as_nanos()),
        });
        answer
    }

    /// Queues a login. A full queue refuses one, which may be another.
    pub(super) fn queue_login(&mut self, call: CallId, client: NodeId) -> Option<Decision> {
        self.waiting_logins.push(call);
        let refused = self.logins.push(client, client, call)?;
        self.waiting_logins.retain(|login| *login != refused);
        Some(Decision::RefuseLogin(refused))
    }

    /// Drops what a call that has ended still waits for.
    pub(super) fn forget(&mut self, call: CallId) {
        self.end_reservation(call);
        self.queue.drop_abandoned(|(waiting, _)| *waiting == call);
        self.logins.drop_abandoned(|login| *login == call);
        self.waiting_logins.retain(|login| *login != call);
    }

    /// When [`Accounts::advance`] has something to do.
    pub(super) fn next_due(&self) -> Option<Time> {
        let is_busy = !self.unread.is_empty() || self.queue.waiting() > 0;
        let idle_thread = (!self.waiting_logins.is_empty()).then_some(Time(0));
        let login = self.hashing.map(|(_, until)| until).or(idle_thread);
        let reads = self.unread.iter().map(|answer| answer.read_at);
        reads.chain(is_busy.then_some(self.next_check)).chain(login).min()
    }

    pub(super) fn advance(&mut self, now: Time) -> Vec<Decision> {
        self.free(|answer| answer.read_at <= now);
        let mut decisions = Vec::new();
        if now >= self.next_check {
            self.next_check = Time(now.0 + CHECK_INTERVAL_NS);
            decisions = self.check_readers(now);
        }
        for turn in self.queue.release(&mut self.budget, now) {
            decisions.push(self.decide(turn));
        }
        let hashed = self.hashing.take_if(|(_, until)| *until <= now);
        decisions.extend(hashed.map(|(call, _)| Decision::Hashed(call)));
        if self.hashing.is_none()
            && let Some(call) = self.logins.pop()
        {
            self.waiting_logins.retain(|login| *login != call);
            self.hashing = Some((call, Time(now.0 + HASH_TIME.as_nanos())));
        }
        decisions
    }

    fn check_readers(&mut self, now: Time) -> Vec<Decision> {
        for (client, reader) in &mut self.readers {
            self.budget.note_sent(*client, std::mem::take(&mut reader.bytes));
        }
        let evicted = self.budget.evictions(self.queue.waiting() > 0);
        let evict = |client| {
            let since = self.readers.get(&client).map_or(now, |reader| reader.since);
            self.free(|answer| answer.client == client);
            Decision::Evict(client, Nanos::from_nanos(now.0 - since.0))
        };
        evicted.into_iter().map(evict).collect()
    }

    fn free(&mut self, is_gone: impl Fn(&UnreadAnswer) -> bool) {
        for answer in self.unread.extract_if(.., |answer| is_gone(answer)) {
            self.budget.resize(answer.client, Holding::Unread, answer.bytes, 0);
            self.readers.entry(answer.client).and_modify(|reader| reader.bytes += answer.bytes);
        }
        self.readers.retain(|client, _| self.unread.iter().any(|answer| answer.client == *client));
    }

    /// What is not empty at rest.
    pub(super) fn leftovers(&self) -> [(&'static str, usize); 3] {
        [
            ("bytes of the budget of answers", self.budget.held_bytes() as usize),
            ("requests that wait for memory", self.queue.waiting()),
            ("logins", self.waiting_logins.len()),
        ]
    }
}
