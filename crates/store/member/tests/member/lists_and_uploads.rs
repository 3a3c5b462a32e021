//! The memory that lists claim, and the shares of uploads.

use proptest::prelude::*;
use quorate_member::budgets::{ListClaim, ListPool, UNRESERVED_LIST_BYTES, UploadKind, Wait};

const MIB: u64 = 1 << 20;

/// Numbers of every magnitude below 2^40.
fn size() -> impl Strategy<Value = u64> {
    (0..1_u64 << 40, 0..40).prop_map(|(number, shift)| number >> shift)
}

#[test]
fn a_tiny_sort_reserves_nothing_and_only_a_large_one_waits_for_long() {
    let wait = |keys| ListClaim::for_sort(keys, 64 * MIB).map(|claim| claim.wait);
    assert_eq!(wait(4), None);
    assert!(matches!([5, 1_024].map(wait), [Some(Wait::Briefly(_)), Some(Wait::Briefly(_))]));
    assert_eq!([1_025, u64::MAX].map(wait), [Some(Wait::Forever); 2]);
}

#[test]
fn a_message_is_small_up_to_64_kibibytes() {
    let kinds = [64 << 10, (64 << 10) + 1].map(UploadKind::of_message);
    assert_eq!(kinds, [UploadKind::Small, UploadKind::Large]);
}

proptest! {
    #![proptest_config(quorate_testing::proptest_config())]

    #[test]
    fn a_step_always_has_room_for_its_first_key_and_waits_only_for_a_large_one(key in size()) {
        let claims = Vec::from_iter(ListClaim::for_step(key));
        prop_assert_eq!((claims[0].pool, claims[0].wait), (ListPool::Steps, Wait::Never));
        for claim in &claims {
            prop_assert!(key <= claim.bytes && 2 * claim.bytes <= claim.reserved_bytes());
        }
        // Otherwise the step may be left without a reservation.
        let waits = claims.iter().any(|claim| claim.wait == Wait::Forever);
        prop_assert_eq!(waits, key > UNRESERVED_LIST_BYTES);
        prop_assert!(claims[1..].iter().all(|claim| claim.pool == ListPool::LargeKeys));
    }

    #[test]
    fn any_two_sorts_fit_into_their_own_pool(keys in size(), pool_bytes in size()) {
        let claim = ListClaim::for_sort(keys + 5, pool_bytes).expect("the sort is not tiny");
        prop_assert_eq!(claim.pool, ListPool::Sorts);
        prop_assert!(2 * claim.reserved_bytes() <= pool_bytes);
    }

    #[test]
    fn the_pools_share_their_budget_but_four_of_the_largest_messages_always_fit(
        budget in size(),
        message in size(),
    ) {
        let lists = [ListPool::Steps, ListPool::LargeKeys, ListPool::Sorts];
        let shared: u64 = lists.iter().map(|pool| pool.share(budget)).sum();
        prop_assert!(shared <= budget && budget < shared + 4);

        let (budget, message) = (budget as usize, message as usize);
        let uploads = [UploadKind::Small, UploadKind::Backlog, UploadKind::Large];
        let [small, backlog, large] = uploads.map(|kind| kind.share(budget, message));
        prop_assert_eq!([small, backlog], [budget / 8; 2]);
        prop_assert_eq!(large, (budget - small - backlog).max(4 * message));
    }
}
