//! The settings that a server leaves as they are, and that simulations replace by tiny ones.

use quorate_member::{Config, Member};
use quorate_mvcc::Ttl;

use super::cluster_harness::{Group, SECOND, config, put};

const MIB: u64 = 1 << 20;

#[test]
fn the_default_sizes_are_etcds_or_have_space_for_its_largest_request() {
    let config = config(0, 1, 1);
    let max_request = config.max_request_bytes as u64;
    assert_eq!(max_request, 3 * MIB / 2);
    assert_eq!(config.quota_bytes, Some(2_048 * MIB));
    for bytes in [config.snapshot_bytes, config.max_answer_bytes, config.max_unwritten_bytes] {
        assert!(bytes > 8 * max_request, "{bytes}");
    }
    for step in [config.upkeep_bytes as u64, config.scrub_bytes as u64, config.chunk_bytes.into()] {
        assert!((MIB / 16..=max_request).contains(&step), "{step}");
    }
}

#[test]
fn the_shortest_lease_is_one_and_a_half_election_timeouts() {
    for (election_timeout_ns, seconds) in [(SECOND / 10, 1), (SECOND, 2), (4 * SECOND, 6)] {
        let config = Config { election_timeout_ns, ..config(0, 1, 1) };
        assert_eq!(config.min_lease_ttl(), Ttl(seconds));
    }
}

#[test]
fn a_member_limits_its_steps_unasked() {
    let mut group = Group::new(1);
    group.settle();
    for _ in 0..3_000 {
        group.ask(0, put("key", "value"));
    }
    group.settle();
    assert!(group.members[0].has_pending_work());
    assert!(group.members[0].work_done() < 2 * Member::DEFAULT_STEP_LIMIT);
}
