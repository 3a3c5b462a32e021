//! The search for an order of a test's threads under which it fails.
//!
//! | module | job |
//! | --- | --- |
//! | `plans` | makes the first runs, and then draws and forks plans |
//! | `computing_threads` | finds the threads that every run has to preempt |
//! | `long_steps` | finds the tests for which the clock of files has to stay exact |
//! | `first_run` | keeps what the other choices need of the first of those runs |
//! | `profile` | learns from the logs of a few runs which places touch shared memory |
//! | `parts` | finds the tests of a large suite that are worth most of the runs |
//! | `strategies` | draws from that where and how the threads of one run stall |
//! | `single_stalls` | says which forks try `simple_schedules`, or measure `margins` |
//! | `shrink` | reduces a failure to the fewest and shortest stalls |
//! | `switches` | finds the two lines whose order decides |
//! | `aimed_stalls` | finds the place of a stored stall in another build |
//! | `reruns` | runs a plan with a log, or under another seed |
//!
//! A test may be over in a millisecond, and its race may lie between two instructions among a
//! million. So a campaign first learns where the test's threads share memory, and then holds
//! threads back only there. The corpus and the budgets are those of `quorate run`.
//!
//! A *place* is where a thread can be held back: an instruction, a system call, a reading of a
//! clock, or a line or field access that a hook of Java or Python reports. A *hit* is a thread's
//! arrival at a place, and a *stall* holds it back there.
//!
//! A hit without a stall changes nothing. That is why a run stays the same if its hits are logged,
//! or if its drawn stalls are replaced with an explicit list. Each plan names its own places, and
//! needs no profile to replay. After a rebuild its offsets mean nothing, so a replay profiles the
//! new build, and aims at the functions in which the stored stalls were.
//!
//! As in RFF, the order of two conflicting accesses is a feature of the search, and later runs
//! branch off where a rare order appeared. Basic blocks are no features here, since each run would
//! have to set their breakpoints again.
//!
//! # The deciding switch
//!
//! `switches` pairs a stalled line with another thread's access that conflicts with one of the
//! stalled thread's next accesses. It prefers the project's lines to a library's, and data to
//! locks. Without such an access it takes the other threads' last write or synchronisation. Within
//! a library, the stack leads to the project's line. A thread that neither runs the project's code
//! nor touches the same memory is not named.
//!
//! For a failure without stalls, it shows two conflicting accesses whose order occurs in none of
//! the passing runs, and is reversed in most. If the run failed before the second access, that one
//! is taken from a passing run. Such a pair is evidence, not proof.
//!
//! Java's hooks know a field by its name and ignore the object, so "the same memory" may be that of
//! another object. Python's hooks do not know what a line accesses.

mod aimed_stalls;
mod computing_threads;
mod first_run;
mod long_steps;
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

pub(crate) use self::first_run::{FirstRun, Horizon};
pub(crate) use self::margins::geometric_mean;
pub(crate) use self::plans::{draw, fork, measure, measure_once, measure_part};
pub(crate) use self::profile::{Profile, are_at_readings};
pub(crate) use self::shrink::{scale_down, shrink};
pub use self::simple_schedules::SimpleSchedules;
pub(crate) use self::single_stalls::{note_single_stall, single_stall, tests_of_simple_schedule};
pub(super) use self::strategies::{SHORT_BUDGET, draw_before_creations, long_budget};
pub use self::switches::{Switch, SwitchSide, Switches, deciding_switches};
