//! Decides which tests a fork of a campaign has, by its number among the forks.

/// Of the forks of `--failed`, one in this many has other tests too.
const OTHER_TESTS_ONE_IN: u64 = 3;
/// With consecutive seeds these have the written order, a shuffled one, or the reversed one.
const FIRST_WHOLE_RUNS: u64 = 3;
/// The run of a part costs about as much as this many tests. So whole runs get about half of the time.
const TESTS_PER_RUN_OF_PART: usize = 8;

/// What a campaign's program has to offer.
#[derive(Clone, Copy)]
pub(crate) struct Turns {
    pub(crate) has_failed_profile: bool,
    pub(crate) tries_others: bool,
    /// The number of its tests, if it has parts.
    pub(crate) divided_tests: Option<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Turn {
    /// It repeats a run of the profile that has failed, so that this run counts.
    FailedProfile,
    /// It has other tests beside the chosen ones, and this number among such forks.
    OtherTests(u64),
    WholeSuite,
    /// It has this number among the remaining forks, which run a part if there are any.
    Usual(u64),
}

impl Turns {
    pub(crate) fn of_fork(self, number: u64) -> Turn {
        let Some(number) = number.checked_sub(self.has_failed_profile.into()) else {
            return Turn::FailedProfile;
        };
        match self.whole_one_in() {
            _ if self.tries_others && number.is_multiple_of(OTHER_TESTS_ONE_IN) => {
                Turn::OtherTests(number / OTHER_TESTS_ONE_IN)
            }
            _ if self.tries_others => Turn::Usual(number - number.div_ceil(OTHER_TESTS_ONE_IN)),
            Some(one_in) if number < FIRST_WHOLE_RUNS || number % one_in == one_in - 1 => {
                Turn::WholeSuite
            }
            Some(one_in) => Turn::Usual(number - FIRST_WHOLE_RUNS - number / one_in),
            None => Turn::Usual(number),
        }
    }

    /// It is odd, so that whole runs do not always meet the same remainders of their seeds.
    pub(crate) fn whole_one_in(self) -> Option<u64> {
        self.divided_tests.map(|tests| (tests / TESTS_PER_RUN_OF_PART).clamp(4, 32) as u64 | 1)
    }
}

#[test]
fn the_usual_forks_are_numbered_without_a_gap() {
    let plain = Turns { has_failed_profile: true, tries_others: false, divided_tests: None };
    let with_others = Turns { tries_others: true, ..plain };
    for turns in [plain, with_others, Turns { divided_tests: Some(40), ..plain }] {
        let all = (0..100).map(|number| turns.of_fork(number));
        let usual = all.filter(|turn| matches!(turn, Turn::Usual(_)));
        assert!(usual.take(50).eq((0..50).map(Turn::Usual)));
    }
}
