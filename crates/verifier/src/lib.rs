//! A second opinion on verdicts, which takes nothing from the checker but its evidence.
//!
//! A [`Certificate`] justifies a verdict: with a linearization for a valid history, and with a few
//! operations whose answers contradict each other for an invalid one. The [`Verifier`] executes the
//! order on its own models (`models`), or confirms the contradiction (`refutation`); `isolation`
//! does both for consistency levels. The verifier works on the JSON of operations and answers, and
//! is short enough to audit in one reading.
//!
//! # Limits
//!
//! An etcd certificate covers writes, reads, watch events and the ends of leases, but no refusals,
//! compactions or permissions. Verifying 30,000 such operations takes about 100 MB.

mod isolation;
mod memory_estimates;
mod models;
mod refutation;
mod search_limits;

use std::collections::{BTreeMap, BTreeSet};

use quorate_history::{
    Certificate, Effect, EventKind, History, Model, OperationId, Step, WorkloadKind,
};
use serde_json::{Value as Json, json};

pub use isolation::{verify_at, verify_at_within};
pub use search_limits::Budget;

/// The memory that [`Verifier::verify`] allows its search.
const MAX_MEMORY_BYTES: u64 = 1 << 30;

/// An operation with its interval. Without an answer its outcome is unknown.
#[derive(Default)]
struct Call {
    op: Json,
    invoked: u64,
    completed: u64,
    answer: Json,
    failed: bool,
    responses: Vec<Json>,
}

/// A history, to check certificates against.
pub struct Verifier {
    model: Model,
    /// The workload, if its rules are not those of the model.
    own_rules: Option<WorkloadKind>,
    calls: BTreeMap<OperationId, Call>,
}

impl Verifier {
    /// Reads the operations of a history.
    #[must_use]
    pub fn of(history: &History) -> Self {
        let mut calls: BTreeMap<_, Call> = BTreeMap::new();
        for event in history.events() {
            let EventKind::Operation { id, step, .. } = &event.kind else { continue };
            let (call, time) = (calls.entry(*id).or_default(), event.time.0);
            match step {
                Step::Invoke(op) => {
                    (call.op, call.invoked, call.completed) = (json!(op), time, u64::MAX);
                }
                Step::Ok(result) => (call.answer, call.completed) = (json!(result), time),
                Step::Fail(_) => (call.failed, call.completed) = (true, time),
                Step::Watch(response) => call.responses.push(json!(response)),
                Step::Info(_) => {}
            }
        }
        // With transactions all texts are one object, and everything is a transaction.
        if history.model() == Model::Kv && calls.values().any(|call| call.op["f"] == "txn") {
            for call in calls.values_mut().filter(|call| call.op["f"] != "txn") {
                call.op = json!({ "f": "txn", "ops": [call.op] });
                if !call.answer.is_null() {
                    call.answer = json!({ "responses": [call.answer] });
                }
            }
        }
        Self { model: history.model(), own_rules: history.header().own_rules(), calls }
    }

    /// Like [`Verifier::of`], within the budget's [free memory](Budget::with_free_memory).
    ///
    /// # Errors
    /// How much memory it would take, in one sentence.
    pub fn within(history: &History, budget: &mut Budget<'_>) -> Result<Self, String> {
        budget.hold_history(memory_estimates::as_json(history))?;
        Ok(Self::of(history))
    }

    /// Checks a certificate.
    ///
    /// # Errors
    /// Why it proves nothing, in one sentence.
    pub fn verify(&self, certificate: &Certificate) -> Result<(), String> {
        self.verify_within(certificate, &mut Budget::new(u64::MAX, MAX_MEMORY_BYTES, &|| false))
    }

    /// Checks a certificate, and gives up when the search for a contradiction reaches a limit.
    ///
    /// # Errors
    /// Why it proves nothing, in one sentence.
    pub fn verify_within(
        &self,
        certificate: &Certificate,
        budget: &mut Budget<'_>,
    ) -> Result<(), String> {
        if let Some(workload) = self.own_rules {
            return Err(format!("there are no certificates for the workload {workload}"));
        }
        let operations: BTreeSet<_> = match certificate {
            Certificate::Valid { order } => return self.follow(order),
            Certificate::Invalid { operations } => operations.iter().collect(),
        };
        let (mut named, mut others) = (Vec::new(), Vec::new());
        for (id, call) in &self.calls {
            if operations.contains(id) { named.push(call) } else { others.push(call) }
        }
        // A pass over all operations, and a comparison of each pair of named ones.
        let steps = others.len() / 16 + named.len() * (4 + named.len() / 64);
        let is_refuted = budget.spend(steps, 0).and_then(|()| match self.model {
            Model::Etcd => Some(refutation::no_store(&named, &others)),
            _ => refutation::no_order(&named, &others, self.start(), budget),
        });
        match is_refuted {
            Some(true) => Ok(()),
            Some(false) => Err("no contradiction is seen in these answers".to_owned()),
            None => Err("these answers have too many orders to try them all".to_owned()),
        }
    }

    /// The initial value of a register or a text.
    fn start(&self) -> Json {
        if self.model == Model::Kv { json!("") } else { Json::Null }
    }

    /// Whether everything may have taken effect in this order.
    fn follow(&self, order: &[Effect]) -> Result<(), String> {
        let (mut store, mut placed) = (models::Store::default(), BTreeSet::new());
        // By key, the latest invocation so far and the current value. No later operation in the
        // order may have completed before that invocation. All keys of an etcd store share one
        // entry.
        let mut objects = BTreeMap::new();
        for effect in order {
            let expiry;
            let (name, call) = match effect {
                Effect::Operation(id) => {
                    let call = self.calls.get(id).filter(|call| !call.failed && placed.insert(id));
                    (format!("operation {id}"), call)
                }
                Effect::Expiry { expired } => {
                    let op = json!({ "f": "lease_revoke", "id": expired });
                    let (invoked, completed) = (self.lives_until(&op["id"]), u64::MAX);
                    expiry = Call { op, invoked, completed, ..Call::default() };
                    (format!("the end of lease {expired}"), Some(&expiry))
                }
            };
            let Some(Call { op, invoked, completed, answer, .. }) = call else {
                return Err(format!("{name} is repeated, failed, or is not in the history"));
            };
            let is_etcd = self.model == Model::Etcd;
            let key = if is_etcd { String::new() } else { op["key"].to_string() };
            let (latest, held) = objects.entry(key).or_insert_with(|| (0, self.start()));
            if *latest > *completed {
                return Err(format!("{name} follows an operation invoked after its completion"));
            }
            if !(is_etcd && may_be_stale(op)) {
                *latest = *invoked.max(latest);
            }
            let fits = if is_etcd {
                store.carry_out(op, answer)
            } else {
                models::step(held, op, answer).map(|after| *held = after).is_some()
            };
            if !fits {
                return Err(format!("{name} would have had a different answer"));
            }
        }
        let compactions = self.calls.values().filter(|call| call.op["f"] == "compact");
        let compacted = compactions.filter_map(|call| call.op["at"].as_u64()).max().unwrap_or(0);
        for (id, Call { op, answer, responses, .. }) in &self.calls {
            let is_right = match op["f"].as_str().unwrap_or_default() {
                "watch" => store.explains_watch(op, responses, compacted),
                // Compactions and auth operations are not in the order.
                "compact" | "auth" | "authenticate" => true,
                // Nor is a read whose value was not observed.
                "read" | "get" if *answer == json!({}) => true,
                _ => answer.is_null() || placed.contains(id),
            };
            if !is_right {
                return Err(format!("what operation {id} was told does not follow from the order"));
            }
        }
        Ok(())
    }

    /// The earliest expiry of a lease: its TTL counts from the invocation of the last renewal. With
    /// several grants of one id, the earliest expiry counts.
    fn lives_until(&self, lease: &Json) -> u64 {
        let ends = |asked: &str| {
            let calls = self.calls.values().filter(|call| call.op["f"] == asked && !call.failed);
            let ends = calls.filter(|call| call.op["id"] == *lease).filter_map(|call| {
                let seconds = call.answer["ttl"].as_u64().or(call.op["ttl"].as_u64())?;
                Some(call.invoked.saturating_add(seconds.saturating_mul(1_000_000_000)))
            });
            ends.collect::<Vec<_>>()
        };
        match ends("lease_grant")[..] {
            [only] => ends("lease_keep_alive").into_iter().fold(only, u64::max),
            ref several => several.iter().copied().min().unwrap_or(0),
        }
    }
}

/// Whether an operation of an etcd store may be answered from an earlier state.
fn may_be_stale(op: &Json) -> bool {
    let old = ["lease_keep_alive", "lease_time_to_live", "compact", "watch"];
    let mut parts = models::list(&op["then"]).iter().chain(models::list(&op["else"]));
    op["serializable"] == true
        || old.iter().any(|old| op["f"] == *old)
        || op["f"] == "txn" && parts.all(|op| op["serializable"] == true)
}
