//! Tracks what each client's connection holds: calls, and the memory of answers. The member's
//! [budgets](quorate_member::budgets) decide by that, and an evicted connection closes, which frees
//! all that it held in any library.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};

use quorate_member::budgets::{AnswerBudget, Holding, OpenConnection, connection_to_evict};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::watch_pacer::ConnectionId;
use crate::mutex::lock;
use crate::options::nanos;

/// Smaller answers are not counted, so that most calls take no shared lock. Their streams take as
/// much memory.
pub(crate) const MIN_COUNTED_BYTES: u64 = 1 << 10;

/// The accounts of all clients.
#[derive(Debug)]
pub(crate) struct Accounts {
    budget: Mutex<AnswerBudget<ConnectionId>>,
    open: Mutex<BTreeMap<ConnectionId, Arc<Account>>>,
}

/// The account of one connection.
#[derive(Debug)]
pub(crate) struct Account {
    all: Arc<Accounts>,
    id: ConnectionId,
    /// `None` for a Unix socket.
    address: Option<IpAddr>,
    /// The number of calls under way, and when the last one has ended.
    calls: Mutex<(usize, Instant)>,
    /// The bytes that the socket has taken since the last check.
    sent: AtomicU64,
    /// Why the connection has to close.
    eviction: OnceLock<&'static str>,
    /// Wakes the connection for a check or its eviction.
    signal: Notify,
    /// Wakes the streams that wait to encode their events.
    encoders: Notify,
}

/// Keeps an account open.
#[derive(Debug)]
pub(crate) struct OpenAccount(pub(crate) Arc<Account>);

/// The account of one call, which is under way until the last clone is dropped.
#[derive(Clone, Debug)]
pub(crate) struct CallAccount(Arc<CallState>);

#[derive(Debug)]
struct CallState {
    account: Arc<Account>,
    /// For the part of the answer that the connection has not been given yet.
    answer: Mutex<Option<Charge>>,
}

/// Memory that counts against a connection until this is dropped.
#[derive(Debug)]
pub(crate) struct Charge {
    account: Arc<Account>,
    holding: Holding,
    bytes: u64,
}

impl Accounts {
    pub(crate) fn new(answer_bytes: u64) -> Arc<Accounts> {
        let budget = Mutex::new(AnswerBudget::new(answer_bytes));
        Arc::new(Accounts { budget, open: Mutex::default() })
    }

    pub(crate) fn open(self: &Arc<Self>, id: ConnectionId, address: Option<IpAddr>) -> OpenAccount {
        let account = Arc::new(Account {
            all: Arc::clone(self),
            id,
            address,
            calls: Mutex::new((0, Instant::now())),
            sent: AtomicU64::new(0),
            eviction: OnceLock::new(),
            signal: Notify::new(),
            encoders: Notify::new(),
        });
        lock(&self.open).insert(id, Arc::clone(&account));
        OpenAccount(account)
    }

    /// No [`Charge`] may change while the guard lives.
    pub(crate) fn budget(&self) -> MutexGuard<'_, AnswerBudget<ConnectionId>> {
        lock(&self.budget)
    }

    /// Evicts the connections whose unread answers others need, and has the rest report their pace.
    pub(crate) fn check_readers(&self, is_awaited: bool) {
        let budget = self.budget();
        let evicted = budget.evictions(is_awaited);
        let readers = Vec::from_iter(budget.readers());
        drop(budget);
        for account in evicted.into_iter().filter_map(|id| self.find(id)) {
            account.evict("evicted, as it reads too slowly while others need its answers' memory");
        }
        for account in readers.into_iter().filter_map(|id| self.find(id)) {
            account.signal.notify_one();
        }
    }

    fn find(&self, id: ConnectionId) -> Option<Arc<Account>> {
        lock(&self.open).get(&id).cloned()
    }

    /// Evicts an idle connection for a new one from this address. Returns whether there was one.
    pub(crate) fn evict_idle(&self, newcomer: Option<IpAddr>) -> bool {
        // A copy, since the member's thread must not wait for the search.
        let mut staying = Vec::from_iter(lock(&self.open).values().cloned());
        staying.retain(|account| account.eviction.get().is_none());
        let now = Instant::now();
        let connections = Vec::from_iter(staying.iter().map(|account| account.describe(now)));
        let Some(position) = connection_to_evict(&connections, newcomer) else { return false };
        staying[position].evict("evicted while idle, as the member has too many connections");
        true
    }
}

impl Account {
    pub(crate) fn begin_call(self: &Arc<Self>) -> CallAccount {
        lock(&self.calls).0 += 1;
        CallAccount(Arc::new(CallState { account: Arc::clone(self), answer: Mutex::default() }))
    }

    pub(crate) fn add_sent(&self, bytes: usize) {
        self.sent.fetch_add(bytes as u64, Relaxed);
    }

    /// Resolves with the reason for an eviction. The connection's own task has to wait for it: the
    /// checks that a busy thread misses then count as one, and so not against the client.
    pub(crate) async fn evicted(&self) -> &'static str {
        loop {
            self.signal.notified().await;
            if let Some(reason) = self.eviction.get() {
                return reason;
            }
            self.all.budget().note_sent(self.id, self.sent.swap(0, Relaxed));
            // Other clients may have freed memory.
            self.encoders.notify_waiters();
        }
    }

    fn evict(&self, reason: &'static str) {
        self.eviction.get_or_init(|| reason);
        self.signal.notify_one();
    }

    fn describe(&self, now: Instant) -> OpenConnection<Option<IpAddr>> {
        let (calls, last_ended) = *lock(&self.calls);
        let is_idle = calls == 0 && self.all.budget().held_by(self.id) == 0;
        let idle_ns = is_idle.then(|| nanos(now.saturating_duration_since(last_ended)));
        OpenConnection { address: self.address, idle_ns }
    }
}

impl Drop for OpenAccount {
    fn drop(&mut self) {
        lock(&self.0.all.open).remove(&self.0.id);
    }
}

impl CallAccount {
    pub(crate) fn connection(&self) -> ConnectionId {
        self.0.account.id
    }

    pub(crate) fn address(&self) -> Option<IpAddr> {
        self.0.account.address
    }

    /// Sets the memory of the call's answer. Returns how much it was before.
    pub(crate) fn hold(&self, holding: Holding, bytes: u64) -> u64 {
        let charge = (bytes >= MIN_COUNTED_BYTES).then(|| self.charge(holding, bytes));
        std::mem::replace(&mut *lock(&self.0.answer), charge).map_or(0, |before| before.bytes)
    }

    /// Takes over a reservation that the budget has made for the call's answer.
    pub(crate) fn adopt_reservation(&self, bytes: u64) {
        let account = Arc::clone(&self.0.account);
        *lock(&self.0.answer) = Some(Charge { account, holding: Holding::Reserved, bytes });
    }

    pub(crate) fn is_holding(&self) -> bool {
        lock(&self.0.answer).is_some()
    }

    /// Waits until the budget lets the call encode further events.
    pub(crate) async fn until_may_encode(self) {
        let account = &self.0.account;
        while !account.all.budget().may_encode(account.id) {
            account.encoders.notified().await;
        }
    }

    /// Charges an encoded piece of the answer, in place of as much of what the call holds.
    pub(crate) fn hand_over(&self, bytes: u64) -> Charge {
        let charge = self.charge(Holding::Encoded, bytes);
        if let Some(answer) = &mut *lock(&self.0.answer) {
            answer.resize(answer.bytes.saturating_sub(bytes));
        }
        charge
    }

    /// Charges memory beside what the call holds.
    pub(crate) fn charge(&self, holding: Holding, bytes: u64) -> Charge {
        let mut charge = Charge { account: Arc::clone(&self.0.account), holding, bytes: 0 };
        charge.resize(bytes);
        charge
    }
}

impl Drop for CallState {
    fn drop(&mut self) {
        let mut calls = lock(&self.account.calls);
        *calls = (calls.0 - 1, Instant::now());
    }
}

impl Charge {
    pub(crate) fn resize(&mut self, bytes: u64) {
        let before = std::mem::replace(&mut self.bytes, bytes);
        if before != bytes {
            self.account.all.budget().resize(self.account.id, self.holding, before, bytes);
        }
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.resize(0);
        if self.holding == Holding::Encoded {
            self.account.encoders.notify_one();
        }
    }
}
