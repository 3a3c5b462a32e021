//! The day from which a campaign counts its dates.

use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use time::macros::{date, format_description, time};
use time::{Date, Duration, Time, UtcDateTime};

/// When a plain run begins, in UTC. By then the day's files are written and its certificates are
/// issued, and one that lasts for a day is still valid. An hour later it is still the same day.
pub const PLAIN_TIME: Time = time!(22:30);
/// The day is decided before the tests are built, and their files must not lie in the future either.
const BUILD_TIME: Duration = Duration::minutes(30);
/// A plan's clock cannot begin after 2241, and dates are drawn for some years ahead.
const YEARS: RangeInclusive<i32> = 1971..=2200;

/// The day of a campaign's plain runs, as in `2031-07-04`. No run begins earlier than those.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Today(Date);

impl Today {
    /// The real day in UTC. Late in the evening it is the next one, so that no run lies in the past.
    #[must_use]
    pub fn on_host() -> Today {
        Today(first_day_with(PLAIN_TIME, UtcDateTime::now() + BUILD_TIME))
    }

    pub fn plain_start(self) -> UtcDateTime {
        UtcDateTime::new(self.0, PLAIN_TIME)
    }
}

/// The first day on which a time of day is not before `earliest`.
pub fn first_day_with(time: Time, earliest: UtcDateTime) -> Date {
    earliest.date() + Duration::days((time < earliest.time()).into())
}

/// For runs to which the real day means nothing.
impl Default for Today {
    fn default() -> Today {
        Today(date!(2030 - 01 - 01))
    }
}

impl FromStr for Today {
    type Err = String;

    fn from_str(text: &str) -> Result<Today, String> {
        let date = Date::parse(text, format_description!("[year]-[month]-[day]")).ok();
        date.filter(|it| YEARS.contains(&it.year())).map(Today).ok_or_else(|| {
            format!("give a date from {} to {}, as in 2031-07-24", YEARS.start(), YEARS.end())
        })
    }
}

impl fmt::Display for Today {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl TryFrom<String> for Today {
    type Error = String;

    fn try_from(text: String) -> Result<Today, String> {
        text.parse()
    }
}

impl From<Today> for String {
    fn from(today: Today) -> String {
        today.to_string()
    }
}
