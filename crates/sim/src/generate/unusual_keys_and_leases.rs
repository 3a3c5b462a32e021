//! Adds the unusual values of real clients: binary keys, lease ids from the whole range, and leases
//! that are shared or live for minutes.
//!
//! Schedules stay readable: `k2000003` names a binary key.

use super::Draw;
use crate::schedule::{Action, ClientPlan, Key, Lease, LeaseAction, Schedule};

/// The shares of runs with binary keys, and with lease ids from the whole range.
const ODD_KEYS_SHARE: u32 = 400_000;
const ODD_LEASES_SHARE: u32 = 500_000;
/// The share of runs in which clients use each other's leases, and of the writes that do.
const SHARED_LEASES_SHARE: u32 = 300_000;
const BORROWING_WRITES_SHARE: u32 = 100_000;

/// The share of runs with leases that outlive the run, the share of such leases, and their TTLs.
const LONG_LEASE_RUNS_SHARE: u32 = 300_000;
const LONG_LEASE_SHARE: u32 = 250_000;
const LONG_TTLS: [u32; 4] = [20, 60, 300, 600];
/// The share of TimeToLive requests that repeat the lease's grant instead.
const REGRANT_SHARE: u32 = 250_000;

/// Changes the keys and leases that clients and watchers name.
pub(super) fn draw(draw: Draw, schedule: &mut Schedule) {
    let mut stream = draw.stream("odd-values", 0, 0);
    let (has_odd_keys, which) = (stream.chance(ODD_KEYS_SHARE), stream.next_u64());
    let (has_odd_leases, shares) =
        (stream.chance(ODD_LEASES_SHARE), stream.chance(SHARED_LEASES_SHARE));
    if shares {
        share_leases(draw, &mut schedule.clients);
    }
    lengthen_leases(draw, &mut schedule.clients);
    repeat_grants(draw, &mut schedule.clients);
    if has_odd_leases {
        lease_actions(&mut schedule.clients).for_each(|action| action.lease_mut().0 += Lease::ODD);
    }
    if has_odd_keys {
        let is_odd = |key: &Key| which >> (key.0 % 64) & 1 == 1;
        let watches = schedule.watchers.iter_mut().flat_map(|watcher| &mut watcher.watches);
        let watches = watches.map(|watch| watch.keys.keys_mut());
        let named = actions(&mut schedule.clients).map(Action::keys_mut).chain(watches);
        for (mut keys, is_range) in named {
            keys.iter_mut().filter(|key| is_odd(key)).for_each(|key| key.0 += Key::ODD);
            if is_range && keys[0].bytes() > keys[1].bytes() {
                let (from, to) = (*keys[0], *keys[1]);
                (*keys[0], *keys[1]) = (to, from);
            }
        }
    }
}

fn actions(clients: &mut [ClientPlan]) -> impl Iterator<Item = &mut Action> {
    clients.iter_mut().flat_map(|client| &mut client.operations).map(|planned| &mut planned.action)
}

fn lease_actions(clients: &mut [ClientPlan]) -> impl Iterator<Item = &mut LeaseAction> {
    actions(clients).filter_map(|it| if let Action::Lease(it) = it { Some(it) } else { None })
}

fn lengthen_leases(draw: Draw, clients: &mut [ClientPlan]) {
    let mut stream = draw.stream("long-leases", 0, 0);
    if !stream.chance(LONG_LEASE_RUNS_SHARE) {
        return;
    }
    for action in actions(clients) {
        if let Action::Lease(LeaseAction::Grant(_, seconds)) = action
            && stream.chance(LONG_LEASE_SHARE)
        {
            *seconds = *stream.pick(&LONG_TTLS);
        }
    }
}

/// Grants some ids again, which fails while the lease lives, and starts a new lease afterwards.
fn repeat_grants(draw: Draw, clients: &mut [ClientPlan]) {
    let (mut stream, mut last) = (draw.stream("regrants", 0, 0), None);
    for action in lease_actions(clients) {
        match (&*action, last) {
            (&LeaseAction::Grant(lease, seconds), _) => last = Some((lease, seconds)),
            (&LeaseAction::TimeToLive(queried), Some((lease, seconds)))
                if queried == lease && stream.chance(REGRANT_SHARE) =>
            {
                *action = LeaseAction::Grant(lease, seconds);
            }
            _ => {}
        }
    }
}

/// Attaches some writes of other clients to a holder's lease, which may have ended by then.
fn share_leases(draw: Draw, clients: &mut [ClientPlan]) {
    let granted: Vec<Lease> = lease_actions(clients)
        .filter_map(|it| if let LeaseAction::Grant(lease, _) = it { Some(*lease) } else { None })
        .collect();
    if granted.is_empty() {
        return;
    }
    for (number, client) in (0..).zip(clients) {
        let mut stream = draw.stream("shared-leases", number, 0);
        let writes = client.operations.len().max(1);
        for (index, planned) in client.operations.iter_mut().enumerate() {
            let borrows = stream.chance(BORROWING_WRITES_SHARE);
            // Leases are granted in order, so one from about this time may still exist.
            let about = granted.len() * index / writes;
            let lease = granted[(about + stream.below(3) as usize) % granted.len()];
            if let (true, Action::Put(key, value)) = (borrows, &planned.action) {
                planned.action = Action::Lease(LeaseAction::Put(*key, *value, lease));
            }
        }
    }
}
