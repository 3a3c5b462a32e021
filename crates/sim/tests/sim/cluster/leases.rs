//! Clients' leases and the clocks by which they end.

use super::*;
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
