//! The schedules with a single stall, at the first hit of one place. Most real races need no more
//! (Lu and others, 2008), so a campaign tries each of them once, in turn.

use std::collections::BTreeSet;

use quorate_linux::places::PlaceId;
use serde::Serialize;

use super::profile::Profile;
use crate::findings::TestFindings;

/// So many come before any random schedule. The others get every second fork, since a large suite
/// has more of them than a campaign has runs.
const TRIED_AT_ONCE: u64 = 16;

/// How many of a program's simple schedules a campaign has tried.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct SimpleSchedules {
    /// Those that have had their run.
    pub tried: u64,
    /// One for each place at which threads share memory.
    pub total: u64,
}

impl SimpleSchedules {
    /// The sum over the runs of several programs.
    pub fn of(programs: &[TestFindings]) -> SimpleSchedules {
        let mut sum = SimpleSchedules::default();
        for TestFindings { simple_schedules: tried, .. } in programs {
            sum.tried += tried.len() as u64;
            sum.total += tried.first().map_or(0, |(_, total)| u64::from(*total));
        }
        sum
    }
}

/// Their places, with the most promising first: a check-then-act lies in a function that several
/// threads run, even if only one of them has got as far as to act.
pub(super) fn places(profile: &Profile) -> Vec<PlaceId> {
    let with_function = |id: PlaceId| (id, profile.places[&id].place.source().function);
    let mut places = Vec::from_iter(profile.shared_places().map(with_function));
    let of_several = places.iter().filter(|(id, _)| profile.places[id].threads > 1);
    let functions = BTreeSet::from_iter(of_several.map(|(_, function)| function.clone()));
    places.sort_by_key(|(_, function)| !functions.contains(function));
    places.into_iter().map(|(id, _)| id).collect()
}

/// Which of `total` a campaign's fork with this number has, if any.
pub(super) fn number_of_fork(fork: u64, total: usize) -> Option<usize> {
    let number = match fork.checked_sub(TRIED_AT_ONCE) {
        None => fork,
        Some(later) if later % 2 == 1 => TRIED_AT_ONCE + later / 2,
        Some(_) => return None,
    };
    (number < total as u64).then_some(number as usize)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_has_one_fork() {
        for total in [0, 5, 16, 17, 40] {
            assert!((0..100).filter_map(|fork| number_of_fork(fork, total)).eq(0..total));
        }
    }
}
