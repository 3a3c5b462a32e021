//! A member that has as many connections as it can take chooses one that makes way.

use quorate_drill_kit::verdict::require_of;
use quorate_drill_kit::{Checked, Drill};
use quorate_member::budgets::{OpenConnection, connection_to_evict};

use crate::harness::{MILLISECOND, SECOND};

const STEPS: u32 = 400;
const ADDRESSES: u64 = 4;
/// A client cannot be expected to make its next call within this time, and can within the other.
const BRIEF_NS: u64 = 100 * MILLISECOND;
const LONG_NS: u64 = 10 * SECOND;

pub(super) fn run(drill: &mut Drill) -> Checked {
    while drill.next_step(STEPS) {
        let open = Vec::from_iter((0..drill.within(1..=9)).map(|_| draw_connection(drill)));
        let newcomer = drill.below(ADDRESSES);
        drill.note(|| format!("address {newcomer} connects beside {open:?}"));
        let evicted = connection_to_evict(&open, newcomer).map(|position| &open[position]);
        drill.observe(evicted.map(|it| it.address));
        check(&open, newcomer, evicted)?;
    }
    Ok(())
}

fn draw_connection(drill: &mut Drill) -> OpenConnection<u64> {
    let address = drill.below(ADDRESSES).min(drill.below(ADDRESSES));
    let idle_ns = drill.magnitude(MILLISECOND..=1_000 * SECOND);
    OpenConnection { address, idle_ns: Some(idle_ns).filter(|_| !drill.one_in(3)) }
}

fn check(
    open: &[OpenConnection<u64>],
    newcomer: u64,
    evicted: Option<&OpenConnection<u64>>,
) -> Checked {
    let count = |address| open.iter().filter(|it| it.address == address).count();
    let own = count(newcomer);
    // Its address would have no fewer than the newcomer's even afterwards.
    let is_greedy = |it: &OpenConnection<u64>| count(it.address) > own + 1;
    let mut due = open.iter().filter(|it| {
        it.idle_ns.is_some_and(|idle| is_greedy(it) || count(it.address) >= own && idle >= LONG_NS)
    });
    let Some(evicted) = evicted else {
        let spared = due.next();
        return require_of(spared.is_none(), "newcomer-kept-out", &spared);
    };
    require_of(evicted.idle_ns.is_some(), "busy-connection-evicted", evicted)?;
    require_of(count(evicted.address) >= own, "smaller-client-evicted", evicted)?;
    let is_fresh = evicted.idle_ns < Some(BRIEF_NS) && !is_greedy(evicted);
    require_of(!is_fresh, "fresh-connection-evicted", evicted)?;
    let comes_first = |other: &OpenConnection<u64>| {
        count(other.address) > count(evicted.address)
            || other.address == evicted.address && other.idle_ns > evicted.idle_ns
    };
    require_of(!due.any(comes_first), "wrong-connection-evicted", evicted)
}
