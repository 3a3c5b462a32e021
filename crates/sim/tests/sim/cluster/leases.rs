//! Clients' leases and the clocks by which they end.

use super::*;
use quorate_sim::engine::SignedNanos;
use quorate_sim::scenario::Scenario;

/// Clocks whose speeds differ by up to a factor of three, and clients who hold leases.
fn holders(bound: &str) -> Scenario {
    let text = format!(
        "about = 'leases and clocks'\n\
         [cluster]\nmembers = 3\nclients = 2\n\
         [phases]\nfault_time = '5s'\n\
         [clocks]\ndrift = '30%..50%'\n\
         [leases]\nshare = '100%'\n{bound}\n\
         [holders]\nclients = 3\nttl = 1"
    );
    Scenario::read("holders.toml", &text).expect("it is right")
}

#[test]
fn guarantee_25_clocks_beyond_the_stated_bound_end_leases_early_and_that_is_seen() {
    let failures = |bound: &str| -> Vec<String> {
        let scenario = holders(bound);
        let runs = (1..=12).map(|seed| lived(quorate_sim::generate(&scenario, Seed(seed))));
        let failures = runs.filter_map(|outcome| outcome.failure);
        failures.map(|failure| failure.violation).collect()
    };
    let understated = failures("bound = '0%'");
    assert!(understated.iter().any(|violation| violation == "NoEarlyExpiry"), "{understated:?}");
    assert_eq!(failures(""), Vec::<String>::new(), "the bound that the clocks keep to is enough");
}

#[test]
fn a_run_ends_with_an_exception_if_a_clock_jump_lets_a_read_lease_outlive_its_leader() {
    let deposed = |leader: u32| {
        let mut schedule = quiet();
        schedule.cluster.lease = Some(LeasePlan { clock_drift_ppm: 0 });
        let mut strike = |millis, fault| {
            let at = WorldTime::ZERO + Nanos::from_millis(millis);
            schedule.faults.push(ScheduledFault { at, on: None, fault });
        };
        let others = [1, 2].map(|next| NodeId((leader + next) % 3));
        let groups = vec![vec![NodeId(leader)], others.to_vec()];
        strike(1_000, Fault::Partition { groups, lasts: Nanos::from_millis(500) });
        for (node, millis) in others.into_iter().zip([1_010, 1_030]) {
            strike(millis, Fault::ClockJump { node, by: SignedNanos::from_nanos(400_000_000) });
        }
        lived(schedule)
    };
    let outcomes = [0, 1, 2].map(deposed);
    outcomes.iter().for_each(|outcome| assert_eq!(outcome.failure, None));
    let uses = outcomes.iter().filter_map(|it| it.marks.get("exception:ReadLeaseVoidedByClock"));
    assert_eq!(Vec::from_iter(uses), [&1], "one of the three leads");
}
