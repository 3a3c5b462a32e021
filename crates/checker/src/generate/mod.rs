//! Generates histories of any length that are valid by construction: clients call a correct store,
//! and every operation takes effect at one moment of its interval.
//!
//! The generator yields event by event, and keeps only the store and the pending operations. Its
//! stores share no code with the checker's models.

mod etcd;
mod kv;
mod random;
mod register;
mod transactions;
mod watch;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::num::NonZeroU64;

use quorate_history::{
    ClientId, Consistency, Data, Event, EventKind, Header, Model, Op, OpResult, OperationId, Step,
    Time, WatchEvent,
};
use serde_json::{Map, json};

pub use random::Random;
pub use transactions::TransactionKind;

use watch::Watcher;

/// The longest delay from a request to its effect, and from the effect to the answer.
const MAX_DELAY_NS: u64 = 1_000_000;
/// The longest pause between an answer and the client's next request. It is short, to keep clients
/// busy.
const MAX_PAUSE_NS: u64 = 100_000;
/// A request that timed out may take effect within twice this time, or never.
const CLIENT_TIMEOUT_NS: u64 = 4 * MAX_DELAY_NS;
/// With leases, everything stalls for up to this long, once in `EVENTS_PER_STALL` events. Otherwise
/// no lease would expire.
const MAX_STALL_NS: u64 = 1_000_000_000;
const EVENTS_PER_STALL: u64 = 500;

/// The parameters of a generated history. The same workload always gives the same history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Workload {
    /// The kind of store.
    pub model: Model,
    /// How many operations are invoked.
    pub operations: u64,
    /// The number of clients, each with one request at a time.
    pub clients: NonZeroU64,
    /// How many keys there are.
    pub keys: NonZeroU64,
    /// The share of operations with an unknown outcome, in parts per million. Half of them take
    /// effect.
    pub unknown_ppm: u32,
    /// How many different values are written; `None` if every write has a value of its own.
    pub values: Option<NonZeroU64>,
    /// Whether clients also attach keys to leases, if it is an etcd store.
    pub leases: bool,
    /// The number of additional clients that watch, if it is an etcd store.
    pub watches: u64,
    /// The seed of all random choices.
    pub seed: u64,
}

/// A correct store and its workload.
trait Store {
    /// Draws a client's next request.
    fn draw_request(&mut self, random: &mut Random, values: &mut Values) -> Op;

    /// Applies a request and returns its answer.
    fn answer(&mut self, op: &Op) -> OpResult;

    /// Applies or refuses a request that was sent at the time `invoked`.
    fn execute(&mut self, op: &Op, _invoked: u64, _random: &mut Random) -> Step {
        self.refuse(op).map_or_else(|| Step::Ok(self.answer(op)), |error| Step::Fail(error.into()))
    }

    /// Advances the store's clock, which may change its state.
    fn advance_time(&mut self, _now: u64) {}

    /// The error with which the store refuses a request, if it does.
    fn refuse(&self, _op: &Op) -> Option<&'static str> {
        None
    }

    /// Records that a client got this answer, so later requests may use it.
    fn learn(&mut self, _answer: &OpResult) {}

    /// The changes since the last call.
    fn changes(&mut self) -> Vec<WatchEvent> {
        Vec::new()
    }
}

/// The values that are written.
struct Values {
    different: Option<NonZeroU64>,
    written: u64,
}

impl Values {
    fn next(&mut self, random: &mut Random) -> u64 {
        self.written += 1;
        self.different.map_or(self.written, |different| 1 + random.below(different.get()))
    }
}

/// Keys by number, in the order of their bytes.
fn keys(count: NonZeroU64) -> Vec<Data> {
    let digits = (count.get() - 1).to_string().len();
    (0..count.get()).map(|key| format!("k{key:0digits$}").into()).collect()
}

/// The next event of an operation or a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ScheduledEvent {
    /// The client sends a request.
    Request(ClientId),
    /// The operation takes effect. The flag says whether its client gets the answer.
    Effect(OperationId, bool),
    /// The client receives the answer.
    Answer(ClientId, OperationId),
    /// The client times out.
    GiveUp(ClientId, OperationId),
    /// The watch with this index opens. `Notify` sends it a response.
    Watch(usize),
    Notify(usize),
}

/// The events of a generated history, in order.
pub struct Generated {
    workload: Workload,
    random: Random,
    values: Values,
    store: Box<dyn Store>,
    /// Ordered by time, and then by the order of scheduling.
    due: BinaryHeap<Reverse<(u64, u64, ScheduledEvent)>>,
    scheduled: u64,
    /// The total duration of all stalls, which the times in `due` exclude.
    stalled_ns: u64,
    invoked: u64,
    requests: BTreeMap<OperationId, (Op, u64)>,
    answers: BTreeMap<OperationId, Step>,
    watchers: Vec<Watcher>,
}

impl std::fmt::Debug for Generated {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Generated")
            .field("workload", &self.workload)
            .field("invoked", &self.invoked)
            .finish_non_exhaustive()
    }
}

impl Workload {
    /// The history's first line, which says how to generate it again.
    #[must_use]
    pub fn header(&self) -> Header {
        let workload = json!({
            "operations": self.operations,
            "clients": self.clients,
            "keys": self.keys,
            "unknown_ppm": self.unknown_ppm,
            "values": self.values,
            "leases": self.leases,
            "watches": self.watches,
            "seed": self.seed,
        });
        Header { model: self.model, source: Map::from_iter([("generated".to_owned(), workload)]) }
    }

    /// The header and the events of a history of transactions, whose model is `kv` whatever
    /// `self.model` says. Its database keeps `level`: it is serializable, or has snapshot
    /// isolation, or reads committed versions. Unless the level orders sessions, it also reads
    /// stale snapshots. `keys` are in use at a time.
    #[must_use]
    pub fn transactions(&self, kind: TransactionKind, level: Consistency) -> (Header, Generated) {
        let workload = Self { model: Model::Kv, leases: false, ..*self };
        let mut header = workload.header();
        header.source["generated"]["consistency"] = json!(level);
        header.source.insert("workload".to_owned(), kind.name().into());
        let store = Box::new(transactions::Database::new(kind, level, self.keys.get()));
        (header, Generated { store, ..workload.events() })
    }

    /// The history's events.
    #[must_use]
    pub fn events(&self) -> Generated {
        let keys = keys(self.keys);
        let watches = if self.model == Model::Etcd { self.watches } else { 0 };
        let watchers = (0..watches).map(|number| {
            let client = ClientId(self.clients.get().saturating_add(1 + number));
            Watcher::new(number, client, OperationId(self.operations + 1 + number), &keys)
        });
        let watchers: Vec<Watcher> = watchers.collect();
        let mut generated = Generated {
            workload: *self,
            random: Random::new(self.seed),
            values: Values { different: self.values, written: 0 },
            store: match self.model {
                Model::Register => Box::new(register::Registers::new(keys)),
                Model::Kv => Box::new(kv::Texts::new(keys)),
                Model::Etcd => Box::new(etcd::EtcdStore::new(keys, self.leases)),
            },
            due: BinaryHeap::new(),
            scheduled: 0,
            stalled_ns: 0,
            invoked: 0,
            requests: BTreeMap::new(),
            answers: BTreeMap::new(),
            watchers,
        };
        for watch in 0..generated.watchers.len() {
            generated.schedule(0, ScheduledEvent::Watch(watch));
        }
        for client in 1..=self.clients.get().min(self.operations) {
            generated.pause(0, ClientId(client));
        }
        generated
    }
}

impl Generated {
    fn schedule(&mut self, time: u64, due: ScheduledEvent) {
        self.scheduled += 1;
        self.due.push(Reverse((time - self.stalled_ns, self.scheduled, due)));
    }

    /// Intervals are closed, so that a client's next one must not touch its last.
    fn pause(&mut self, now: u64, client: ClientId) {
        let pause = 1 + self.random.below(MAX_PAUSE_NS);
        self.schedule(now + pause, ScheduledEvent::Request(client));
    }

    /// Schedules a delayed notification for each watch that has new events.
    fn notify_watchers(&mut self, now: u64) {
        let changes = self.store.changes();
        for watch in 0..self.watchers.len() {
            if self.watchers[watch].note(&changes) {
                self.schedule_notification(now, watch);
            }
        }
    }

    fn schedule_notification(&mut self, now: u64, watch: usize) {
        if !std::mem::replace(&mut self.watchers[watch].is_due, true) {
            let delay = 1 + self.random.below(MAX_DELAY_NS);
            self.schedule(now + delay, ScheduledEvent::Notify(watch));
        }
    }

    fn invoke(&mut self, now: u64, client: ClientId) -> (OperationId, Step) {
        self.invoked += 1;
        let id = OperationId(self.invoked);
        let op = self.store.draw_request(&mut self.random, &mut self.values);
        if self.random.below(1_000_000) < self.workload.unknown_ppm.into() {
            self.schedule(now + CLIENT_TIMEOUT_NS, ScheduledEvent::GiveUp(client, id));
            if self.random.below(2) == 0 {
                let effect = now + self.random.below(2 * CLIENT_TIMEOUT_NS);
                self.schedule(effect, ScheduledEvent::Effect(id, false));
                self.requests.insert(id, (op.clone(), now));
            }
        } else {
            let effect = now + self.random.below(MAX_DELAY_NS);
            self.schedule(effect, ScheduledEvent::Effect(id, true));
            let answer = effect + self.random.below(MAX_DELAY_NS);
            self.schedule(answer, ScheduledEvent::Answer(client, id));
            self.requests.insert(id, (op.clone(), now));
        }
        (id, Step::Invoke(op))
    }
}

impl Iterator for Generated {
    type Item = Event;

    fn next(&mut self) -> Option<Event> {
        loop {
            let Reverse((due_at, _, due)) = self.due.pop()?;
            if self.workload.leases && self.random.below(EVENTS_PER_STALL) == 0 {
                self.stalled_ns += self.random.below(MAX_STALL_NS);
            }
            let now = due_at + self.stalled_ns;
            let (client, (id, step)) = match due {
                ScheduledEvent::Request(_) if self.invoked == self.workload.operations => continue,
                ScheduledEvent::Request(client) => (client, self.invoke(now, client)),
                ScheduledEvent::Effect(id, is_answered) => {
                    let (op, invoked) = self.requests.remove(&id).expect("it takes effect once");
                    self.store.advance_time(now);
                    let answer = self.store.execute(&op, invoked, &mut self.random);
                    if is_answered {
                        self.answers.insert(id, answer);
                    }
                    self.notify_watchers(now);
                    continue;
                }
                ScheduledEvent::Answer(client, id) => {
                    self.pause(now, client);
                    let answer = self.answers.remove(&id).expect("effects come before answers");
                    if let Step::Ok(answer) = &answer {
                        self.store.learn(answer);
                    }
                    (client, (id, answer))
                }
                ScheduledEvent::GiveUp(client, id) => {
                    self.pause(now, client);
                    (client, (id, Step::Info("timed out".into())))
                }
                ScheduledEvent::Watch(watch) => return Some(self.watchers[watch].open()),
                ScheduledEvent::Notify(watch) => {
                    let (event, has_more) = self.watchers[watch].notify(now, &mut self.random);
                    self.watchers[watch].is_due = false;
                    if has_more {
                        self.schedule_notification(now, watch);
                    }
                    return Some(event);
                }
            };
            let kind = EventKind::Operation { client, id, step };
            return Some(Event { time: Time(now), kind });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unanswered_operations_are_kept_no_longer_than_needed() {
        let workload = Workload {
            model: Model::Register,
            operations: 20_000,
            clients: NonZeroU64::new(10).unwrap(),
            keys: NonZeroU64::new(7).unwrap(),
            unknown_ppm: 500_000,
            values: None,
            leases: false,
            watches: 0,
            seed: 0,
        };
        let mut generated = workload.events();
        while generated.next().is_some() {
            assert!(generated.requests.len() + generated.answers.len() < 100);
        }
    }
}
