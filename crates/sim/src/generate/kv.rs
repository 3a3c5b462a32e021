//! Generates the clients' KV operations.

use quorate_oracle::etcd_model::validation::MAX_OPERATIONS;
use quorate_sim_cluster::MAX_REQUEST_BYTES;

use crate::engine::{Nanos, NodeId, Stream};
use crate::generate::membership::Churn;
use crate::generate::{Draw, whole_micros};
use crate::scenario::{ActionKind, Spec, Within};
use crate::schedule::{
    Action, ClientPlan, Keeps, Key, Lease, LeaseAction, PlannedOperation, Value,
};

/// Each client has its own block of values, so a value is unique and identifies its writer.
const VALUES_PER_CLIENT: u32 = 10_000;
/// One value in this many ends in enough zeros to fill whole disk sectors.
const PADDED_ONE_IN: u64 = 24;
const ZEROS: (u64, u64) = (600, 3_000);
/// A client that mostly reads does so this many times as often as others.
const READERS_WEIGHT: u64 = 6;
/// A read of the past goes back at most this many revisions.
const MAX_REVISIONS_BACK: u64 = 24;
/// The minimum number of revisions that a compaction keeps, and the width of the range above it.
const KEPT_REVISIONS: (u64, u64) = (5, 60);
/// The shares of plain reads that become requests of any kind: one is drawn for each run. Those
/// requests fill the log, which must stay idle in other runs.
const ANY_REQUEST_SHARES: [u32; 3] = [0, 150_000, 400_000];
/// The share of the kinds of requests that a narrow run has.
const NARROW_KINDS_SHARE: u32 = 300_000;
/// The length of an aimed client's plan, and its pauses.
const AIMED_OPERATIONS: usize = 90;
const AIMED_THINK: Within<Nanos> = Within::new(Nanos::from_micros(500), Nanos::from_millis(60));
/// Aimed clients share a few ids of leases, so that their requests meet.
const FIRST_SHARED_LEASE: u32 = 999_000;
const SHARED_LEASES: u64 = 2;
/// With more keys than other clients have, long work takes more steps, and records grow old.
const AIMED_KEYS: Within<u32> = Within::new(4, 64);
/// `anything` stands for many kinds.
const ANYTHING_WEIGHT: u64 = 8;

pub(super) fn draw(spec: &Spec, draw: Draw, churn: &Churn, clients: u32) -> Vec<ClientPlan> {
    let keys = spec.workload.keys.draw(&mut draw.stream("keys", 0, 0));
    (0..clients).map(|client| plan(spec, draw, churn, client, keys)).collect()
}

/// Draws a client that works while states are held open. It sends all of the scenario's kinds of
/// requests about equally often, and compacts up to the present.
pub(super) fn aimed(
    spec: &Spec,
    draw: Draw,
    (nodes, has_leases): (u32, bool),
    client: u32,
) -> ClientPlan {
    let keys = spec.workload.keys.draw(&mut draw.stream("keys", 0, 0));
    let keys = keys.max(AIMED_KEYS.draw_magnitude(&mut draw.stream("aimed-keys", 0, 0)));
    let weight = |(kind, weight, _)| match kind {
        ActionKind::PutTooLarge | ActionKind::TxnTooLong => (kind, 0),
        ActionKind::Put | ActionKind::DeleteRange => (kind, u64::from(weight > 0) * 3),
        ActionKind::Anything => (kind, u64::from(weight > 0) * ANYTHING_WEIGHT),
        _ => (kind, u64::from(weight > 0 || kind == ActionKind::Get)),
    };
    let weights = Vec::from_iter(weights_of_run(spec, draw).into_iter().map(weight));
    let stream = &mut draw.stream("aimed", u64::from(client), 0);
    let operation = |position| {
        let value = Value { number: value(client, position), zeros: zeros(stream) };
        let action = match action(&weights, keys, value, stream) {
            _ if has_leases && stream.below(3) == 0 => {
                let lease = Lease(FIRST_SHARED_LEASE + stream.below(SHARED_LEASES) as u32);
                Action::Lease(match stream.below(8) {
                    0 | 1 => LeaseAction::Grant(lease, 1 + stream.below(3) as u32),
                    2 | 3 => LeaseAction::Put(Key(stream.below(keys.into()) as u32), value, lease),
                    4 | 5 => LeaseAction::KeepAlive(lease),
                    6 => LeaseAction::Keys(lease),
                    _ => LeaseAction::Revoke(lease),
                })
            }
            Action::Compact(kept) => Action::Compact(kept % 4),
            Action::Anything(key, _, value, number) if stream.below(4) > 0 => {
                Action::Anything(key, Key::ANY, value, number)
            }
            action => action,
        };
        let other = NodeId(stream.below(u64::from(nodes)) as u32);
        let member = if stream.below(4) > 0 { PlannedOperation::HELD } else { other };
        PlannedOperation { think: whole_micros(AIMED_THINK.draw_magnitude(stream)), member, action }
    };
    ClientPlan { user: None, operations: (0..AIMED_OPERATIONS).map(operation).collect() }
}

/// Turns some reads into any request from any user, in scenarios that use `anything`.
pub(super) fn add_any_requests(spec: &Spec, draw: Draw, clients: &mut [ClientPlan]) {
    let is_used = |(kind, weight, _): &(ActionKind, u32, bool)| {
        matches!(kind, ActionKind::Anything) && *weight > 0
    };
    if !weights_of_run(spec, draw).iter().any(is_used) {
        return;
    }
    let has_users = clients.iter().any(|client| client.user.is_some());
    let shares = &ANY_REQUEST_SHARES[usize::from(has_users)..];
    let share = *draw.stream("any-request-share", 0, 0).pick(shares);
    for (client, plan) in (0..).zip(clients) {
        let mut stream = draw.stream("any-requests", u64::from(client), 0);
        for (position, planned) in plan.operations.iter_mut().enumerate() {
            if let Action::Get(key) | Action::GetSerializable(key) = planned.action
                && stream.chance(share)
            {
                let value = Value::short(value(client, position));
                planned.action = Action::Anything(key, Key::ANY, value, stream.next_u64() as u32);
            }
        }
    }
}

/// The scenario's weights. A narrow run has only plain puts and a few other kinds, since one kind of
/// request may hide what another does.
fn weights_of_run(spec: &Spec, draw: Draw) -> Vec<(ActionKind, u32, bool)> {
    let mut weights = Vec::from_iter(spec.workload.weights.all());
    let mut stream = draw.stream("narrow", 0, 0);
    if stream.chance(spec.workload.narrow.0) {
        for (kind, weight, _) in &mut weights {
            let is_kept = stream.chance(NARROW_KINDS_SHARE);
            *weight = if matches!(kind, ActionKind::Put) {
                (*weight).max(1)
            } else {
                *weight * u32::from(is_kept)
            };
        }
    }
    weights
}

fn plan(spec: &Spec, draw: Draw, churn: &Churn, client: u32, keys: u32) -> ClientPlan {
    let workload = &spec.workload;
    let mut habits = draw.stream("habits", u64::from(client), 0);
    // A sticky client keeps to the member of its first operation.
    let (is_sticky, is_reader) =
        (habits.chance(workload.sticky.0), habits.chance(workload.readers.0));
    let weight = |(kind, weight, reads)| {
        (kind, u64::from(weight) * if is_reader && reads { READERS_WEIGHT } else { 1 })
    };
    let weights = Vec::from_iter(weights_of_run(spec, draw).into_iter().map(weight));
    let mut stream = draw.stream("operations", u64::from(client), 0);
    let mut padding = draw.stream("padding", u64::from(client), 0);
    let busy_until = spec.phases.fault_time + workload.tail;
    let mut thought = Nanos::ZERO;
    let mut operations = Vec::new();
    while operations.len() < workload.operations as usize && thought <= busy_until {
        let think = whole_micros(workload.think.draw(&mut stream));
        let think = if stream.chance(workload.bursts.0) { Nanos::ZERO } else { think };
        let member = churn.any_member(thought, &mut stream);
        let number = value(client, operations.len());
        let value = Value { number, zeros: zeros(&mut padding) };
        let action = action(&weights, keys, value, &mut stream);
        let home = operations.first().map(|first: &PlannedOperation| first.member);
        let member = home.filter(|_| is_sticky).unwrap_or(member);
        operations.push(PlannedOperation { think, member, action });
        thought += think;
    }
    ClientPlan { user: None, operations }
}

/// The number of the value that a client writes with one of its operations.
pub(super) fn value(client: u32, operation: usize) -> u32 {
    client * VALUES_PER_CLIENT + operation as u32
}

/// The number of zeros that a value ends in; mostly none.
fn zeros(stream: &mut Stream) -> u32 {
    let (is_padded, more) = (stream.below(PADDED_ONE_IN) == 0, stream.below(ZEROS.1 - ZEROS.0 + 1));
    if is_padded { (ZEROS.0 + more) as u32 } else { 0 }
}

/// Draws an action. Every kind takes the same number of draws.
fn action(weights: &[(ActionKind, u64)], keys: u32, value: Value, stream: &mut Stream) -> Action {
    let total: u64 = weights.iter().map(|(_, weight)| weight).sum();
    let mut ticket = stream.below(total);
    let drawn = weights.iter().find(|(_, weight)| {
        let hit = ticket < *weight;
        ticket = ticket.saturating_sub(*weight);
        hit
    });
    let (kind, _) = drawn.expect("a ticket lies below the sum of the weights");
    let first = stream.below(u64::from(keys)) as u32;
    let apart = 1 + stream.below(u64::from(keys) - 1) as u32;
    let number = stream.next_u64();
    let (key, other) = (Key(first), Key((first + apart) % keys));
    match kind {
        ActionKind::Put => Action::Put(key, value),
        ActionKind::Get => Action::Get(key),
        ActionKind::GetSerializable => Action::GetSerializable(key),
        ActionKind::GetBack => Action::GetBack(key, revisions_back(number)),
        ActionKind::List => Action::List(limit(number)),
        ActionKind::ListSerializable => Action::ListSerializable(limit(number)),
        ActionKind::ListFrom => Action::ListFrom(key),
        ActionKind::Delete => Action::Delete(key),
        ActionKind::DeleteRange => {
            // The store compares bytes: k10 comes before k2.
            let in_order = key.to_string() < other.to_string();
            let (from, to) = if in_order { (key, other) } else { (other, key) };
            Action::DeleteRange(from, to)
        }
        ActionKind::CompareAndSwap => Action::CompareAndSwap(key, value),
        ActionKind::WriteBoth => Action::WriteBoth(key, other, value),
        ActionKind::WriteNested => Action::WriteNested(key, value),
        ActionKind::WriteReadingBack => {
            Action::WriteReadingBack(key, value, revisions_back(number))
        }
        ActionKind::ReadAhead => Action::ReadAhead(key, value, number as u32),
        ActionKind::ListWith => Action::ListWith(number as u32),
        ActionKind::PutKeeping => Action::PutKeeping(Keeps::ALL[(number % 3) as usize], key, value),
        ActionKind::WriteIf => Action::WriteIf(key, other, value, number as u32),
        ActionKind::Anything => Action::Anything(key, other, value, number as u32),
        // With its key and the rest of the request, the value exceeds the limit.
        ActionKind::PutTooLarge => {
            Action::Put(key, Value { zeros: MAX_REQUEST_BYTES as u32, ..value })
        }
        // The write itself is one operation more.
        ActionKind::TxnTooLong => Action::WriteReadingOften(key, value, MAX_OPERATIONS as u32),
        // No transaction may write one key twice.
        ActionKind::WriteTwice => Action::WriteBoth(key, key, value),
        ActionKind::ReadBoth => Action::ReadBoth(key, other),
        ActionKind::Compact => {
            Action::Compact((KEPT_REVISIONS.0 + number % KEPT_REVISIONS.1) as u32)
        }
    }
}

/// The number of revisions that a read of the past goes back.
fn revisions_back(number: u64) -> u32 {
    1 + (number % MAX_REVISIONS_BACK) as u32
}

/// The limit of a range; 0 (none) in half of the cases.
fn limit(number: u64) -> u32 {
    (number % 8).saturating_sub(3) as u32
}
