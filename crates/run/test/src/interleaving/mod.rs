//! The search for an order of a test's threads under which it fails.
//!
//! | module | job |
//! | --- | --- |
//! | `plans` | makes the first runs, and then draws and forks plans |
//! | `computing_threads` | finds the threads that every run has to preempt |
//! | `first_run` | keeps what the other choices need of the first of those runs |
//! | `profile` | learns from the logs of a few runs which places touch shared memory |
//! | `parts` | finds the tests of a large suite that are worth most of the runs |
//! | `strategies` | draws from that where and how the threads of one run stall |
//! | `single_stalls` | says which forks try `simple_schedules`, or measure `margins` |
//! | `shrink` | reduces a failure to the fewest and shortest stalls |
//! | `switches` | finds the two lines whose order decides |
//! | `aimed_stalls` | finds the place of a stored stall in another build |
//! | `reruns` | runs a plan with a log, or under another seed |

mod aimed_stalls;
mod computing_threads;
mod first_run;
mod margins;
mod parts;
mod plans;
mod profile;
pub(crate) mod reruns;
mod shrink;
mod simple_schedules;
mod single_stalls;
mod strategies;
mod switches;

pub(crate) use self::first_run::FirstRun;
pub(crate) use self::margins::geometric_mean;
pub(crate) use self::plans::{draw, fork, measure, measure_once, measure_part};
pub(crate) use self::profile::{Profile, are_at_readings};
pub(crate) use self::shrink::{scale_down, shrink};
pub use self::simple_schedules::SimpleSchedules;
pub(crate) use self::single_stalls::{note_single_stall, single_stall, tests_of_simple_schedule};
pub(super) use self::strategies::{SHORT_BUDGET, draw_before_creations, long_budget};
pub use self::switches::{Switch, SwitchSide, Switches, deciding_switches};
