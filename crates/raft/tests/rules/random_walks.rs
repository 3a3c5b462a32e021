//! Random walks: drivers, networks, clocks and power supplies do anything that they may do, in any
//! order, and the invariants are checked after every step. Then all faults end, and the group has
//! to make progress again. The log has no payloads: each entry has a unique size, which names it.
//!
//! `QUORATE_RAFT_WALKS` says how many walks `cargo test` takes.

use std::cell::Cell;

use proptest::prelude::*;
use proptest::test_runner::{TestRng, TestRunner};

use super::invariants::Marks;
use super::random_walk_steps::{Setting, Step, Walk};
use quorate_raft::{Change, NodeId, Options, Transition};
use quorate_testing::size;

fn any_change() -> impl Strategy<Value = Change> {
    let id = (1u64..7).prop_map(NodeId);
    prop_oneof![
        3 => id.clone().prop_map(Change::AddVoter),
        2 => id.clone().prop_map(Change::AddLearner),
        3 => id.prop_map(Change::Remove),
    ]
}

fn any_transition() -> impl Strategy<Value = Transition> {
    prop_oneof![
        4 => Just(Transition::Auto),
        2 => Just(Transition::Joint),
        2 => Just(Transition::JointExplicit),
    ]
}

/// Steps of the network, the disks and the power supply.
fn surroundings() -> BoxedStrategy<Step> {
    let number = 0usize..1000;
    let member = 0usize..60;
    prop_oneof![
        // Mostly in some order, with an old message now and then.
        20 => (0usize..4).prop_map(|which| Step::Deliver { which }),
        5 => number.clone().prop_map(|which| Step::Deliver { which }),
        4 => number.clone().prop_map(|which| Step::Duplicate { which }),
        4 => (number.clone(), any::<bool>())
            .prop_map(|(which, noticed)| Step::Lose { which, noticed }),
        3 => number.prop_map(|which| Step::Report { which }),
        4 => (member.clone(), 2usize..6)
            .prop_map(|(member, events)| Step::Gather { member, events }),
        10 => member.clone().prop_map(|member| Step::Write { member }),
        8 => member.clone().prop_map(|member| Step::Complete { member }),
        3 => (member.clone(), 0usize..4, 0usize..3, any::<bool>())
            .prop_map(|(member, survivors, torn, restart)| {
                Step::Crash { member, survivors, torn, restart }
            }),
        3 => member.clone().prop_map(|member| Step::Restart { member }),
        2 => (member.clone(), 1usize..12)
            .prop_map(|(member, entries)| Step::Damage { member, entries }),
        1 => member.prop_map(|member| Step::Destroy { member }),
        14 => (1u8..64, 1u8..6).prop_map(|(members, rounds)| Step::Flow { members, rounds }),
        6 => (1u64..400).prop_map(|ticks| Step::Wait { ticks }),
    ]
    .boxed()
}

/// Steps of timers, clients and operators.
fn requests() -> BoxedStrategy<Step> {
    let member = 0usize..60;
    let changes = (prop::collection::vec(any_change(), 1..4), any_transition());
    prop_oneof![
        4 => member.clone().prop_map(|member| Step::ElectionTimeout { member }),
        4 => member.clone().prop_map(|member| Step::Jitter { member }),
        2 => member.clone().prop_map(|member| Step::Campaign { member }),
        4 => (member.clone(), 1u8..64)
            .prop_map(|(member, members)| Step::Elect { member, members }),
        4 => (member.clone(), 1u8..64).prop_map(|(member, members)| Step::LoneCampaign { member, members }),
        4 => (member.clone(), 1u8..64, 3u8..7, prop_oneof![Just(0u8), 1u8..64]).prop_map(
            |(leader, members, rounds, crashing)| Step::PartialLead { leader, members, rounds, crashing }
        ),
        6 => member.clone().prop_map(|leader| Step::HeartbeatTimeout { leader }),
        8 => (member.clone(), 1u32..4).prop_map(|(leader, count)| Step::Propose { leader, count }),
        6 => member.clone().prop_map(|member| Step::Read { member }),
        8 => member.clone().prop_map(|leader| Step::LeaseRead { leader }),
        4 => (member.clone(), changes).prop_map(|(leader, (changes, transition))| {
            Step::Change { leader, changes, transition }
        }),
        2 => member.clone().prop_map(|leader| Step::Leave { leader }),
        2 => (member.clone(), member.clone())
            .prop_map(|(leader, to)| Step::Transfer { leader, to }),
        5 => (member, 0u64..6, 0u64..4)
            .prop_map(|(member, behind, kept)| Step::Compact { member, behind, kept }),
    ]
    .boxed()
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    prop::collection::vec(prop_oneof![8 => surroundings(), 5 => requests()], 1..600)
}

fn options() -> impl Strategy<Value = Options> {
    let limits = (1usize..5, 0u64..60, 1usize..4, 0u64..200, 0u64..400, any::<bool>());
    limits.prop_map(|(entries, bytes, inflight, inflight_bytes, uncommitted, lease_reads)| {
        Options {
            max_entries_per_message: entries,
            max_bytes_per_message: bytes,
            max_inflight_messages: inflight,
            max_inflight_bytes: inflight_bytes,
            max_uncommitted_bytes: uncommitted,
            priority: 0,
            lease_reads,
        }
    })
}

fn setting() -> impl Strategy<Value = Setting> {
    let sizes = prop_oneof![
        1 => Just((1, 2)),
        1 => Just((2, 1)),
        3 => Just((3, 0)),
        4 => Just((3, 2)),
        2 => Just((5, 0)),
        1 => Just((4, 2)),
    ];
    let priorities = prop_oneof![
        2 => Just(vec![0; 6]),
        1 => prop::collection::vec(0u32..3, 6),
    ];
    let clocks = prop::collection::vec(0u64..=100, 6);
    (sizes, options(), priorities, clocks).prop_map(
        |((founders, joiners), options, priorities, clocks)| Setting {
            founders,
            joiners,
            options,
            priorities,
            clocks,
        },
    )
}

fn walk(setting: &Setting, steps: Vec<Step>) -> Marks {
    let mut walk = Walk::new(setting);
    for step in steps {
        walk.step(step);
    }
    walk.must_make_progress();
    walk.marks()
}

/// The number of walks, which is set when the tests are built.
fn walks() -> u32 {
    let wanted = option_env!("QUORATE_RAFT_WALKS");
    wanted.map_or(size(1_500, 5_000), |number| {
        number.parse().expect("QUORATE_RAFT_WALKS is a number")
    })
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: walks(),
        max_shrink_iters: 20_000,
        ..quorate_testing::proptest_config()
    })]

    #[test]
    fn every_order_of_events_keeps_the_invariants_and_ends_in_progress(
        setting in setting(), steps in steps(),
    ) {
        walk(&setting, steps);
    }
}

/// A member in an early term takes the late entries of that time's leader, in the place of others
/// that are committed by now without it. It gets those back from the present leader.
#[test]
fn a_member_left_behind_takes_an_earlier_leaders_entries() {
    let options = Options {
        max_entries_per_message: 1,
        max_bytes_per_message: 0,
        max_inflight_messages: 1,
        max_inflight_bytes: 0,
        max_uncommitted_bytes: 0,
        ..Options::default()
    };
    let (priorities, clocks) = (vec![0; 6], vec![0; 6]);
    let setting = Setting { founders: 5, joiners: 0, options, priorities, clocks };
    let steps = vec![
        Step::LoneCampaign { member: 5, members: 30 },
        Step::Deliver { which: 3 },
        Step::LoneCampaign { member: 48, members: 22 },
        Step::Deliver { which: 0 },
        Step::Deliver { which: 0 },
        Step::Crash { member: 4, survivors: 0, torn: 0, restart: false },
        Step::Crash { member: 8, survivors: 0, torn: 0, restart: false },
        Step::Deliver { which: 0 },
        Step::Duplicate { which: 69 },
        Step::HeartbeatTimeout { leader: 0 },
        Step::PartialLead { leader: 0, members: 42, rounds: 3, crashing: 0 },
        Step::Duplicate { which: 6 },
        Step::Elect { member: 5, members: 22 },
        Step::Duplicate { which: 0 },
        Step::Deliver { which: 0 },
        Step::Deliver { which: 0 },
        Step::Elect { member: 0, members: 30 },
        Step::Flow { members: 15, rounds: 2 },
        Step::Deliver { which: 0 },
    ];
    assert_eq!(walk(&setting, steps).elections, 3);
}

/// Walks that elect no leader and commit no entry would find no bug either.
#[test]
fn walks_reach_the_states_that_the_invariants_check() {
    let config = ProptestConfig { cases: 150, failure_persistence: None, ..Default::default() };
    let rng = TestRng::deterministic_rng(config.rng_algorithm);
    let mut runner = TestRunner::new_with_rng(config, rng);
    let total = Cell::new(Marks::default());
    runner
        .run(&(setting(), steps()), |(setting, steps)| {
            total.set(total.get().plus(walk(&setting, steps)));
            Ok(())
        })
        .expect("no walk fails");
    let total = total.get();
    // About half of what the walks usually reach.
    let minimum = Marks {
        elections: 130,
        commits: 800,
        reads: 500,
        lease_reads: 50,
        truncations: 10,
        rollbacks: 2,
        rivals: 120,
        joint: 130,
        changes: 650,
        resigned: 8,
        restores: 17,
        transfers: 25,
        abstained: 20,
        started_over: 10,
    };
    assert!(total.reaches(minimum), "{total:?}");
}
