//! What a run tells the [search](crate::campaign::Search), and what the search asks of a subject in return.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::Nanos;

/// A name with more values than these is a counter or a checksum, and guides nothing: each of its
/// values would look rare. The number is a guess at how many values a state or a type of record has.
pub const MAX_VALUES: usize = 16;
/// The lower bits of a feature's id, which hold its value.
const VALUE_BITS: u32 = u8::BITS;

/// The kinds of features. Each kind gets its own share of a campaign's steps, so that many
/// features of one kind do not hide the few of another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum FeatureKind {
    /// The system has started, and no fault has struck. Unguided runs branch off here.
    Start,
    /// Code was executed.
    Code,
    /// A line was printed.
    Output,
    /// A file has got a name, a size or contents.
    Files,
    /// An assertion was satisfied, or came closer to that.
    Assertions,
    /// This many operations were answered.
    Work,
    /// This much time has passed.
    Age,
    /// An operation on a file was done, at which a fault can be aimed.
    FaultPoints,
    /// The system has done something before it was up, at which a fault can be aimed. The time of
    /// such a branch point counts from the beginning of the run.
    StartPoints,
    /// A request was made, at which a fault can be aimed.
    RequestPoints,
}

impl FeatureKind {
    /// Whether a run gets such features just by going on, as a [soak run](Fork::soak_steps) does.
    pub(crate) fn grows_by_soaking(self) -> bool {
        matches!(self, FeatureKind::Work | FeatureKind::Age)
    }
}

/// Something that a run has done, and that other runs may not do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Feature {
    /// Its kind.
    pub kind: FeatureKind,
    /// Its name in the upper 56 bits, and below them one of the name's [values](MAX_VALUES).
    pub id: u64,
    /// The branch point at which the run first had it; `None` if no run can branch off there. A
    /// feature at time zero is part of the start, and common at once.
    pub moment: Option<BranchPoint>,
}

impl Feature {
    /// The feature of a name, of which only the lower 56 bits count, and of a value.
    #[must_use]
    pub fn new(kind: FeatureKind, name: u64, value: u8, point: Option<BranchPoint>) -> Feature {
        Feature { kind, id: name << VALUE_BITS | u64::from(value), moment: point }
    }
}

/// The name within a feature's [id](Feature::id).
pub(crate) fn name_of(id: u64) -> u64 {
    id >> VALUE_BITS
}

/// The ids of all features with a name.
pub(crate) fn ids_of(name: u64) -> RangeInclusive<u64> {
    let first = name << VALUE_BITS;
    first..=first | u64::from(u8::MAX)
}

/// A point in a run at which another run can branch off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BranchPoint {
    /// The time since the [start](FeatureKind::Start).
    #[serde(rename = "at_ns")]
    pub at: Nanos,
    /// The number of the run's steps until then.
    pub step: u64,
}

/// Where a run leaves an earlier one, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Fork {
    /// The kind of features that the run is to look for.
    pub kind: FeatureKind,
    /// The branch point, up to which the run repeats the earlier one.
    pub moment: BranchPoint,
    /// It grows by one with each fork at this point, so that a subject can spread them evenly.
    pub attempt: u64,
    /// The same as [`Fork::soak_steps`], under the name that campaign records have.
    pub life: Option<u64>,
    /// Whether no other run of the search has branched off at this point.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_first: bool,
    /// How many forks the search has planned before, so that a subject can go through a list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub number: Option<u64>,
}

impl Fork {
    /// What a run costs apart from its steps, such as restoring a checkpoint and checking the history.
    /// Without it, very short runs would look free.
    #[doc(hidden)]
    pub const OVERHEAD_STEPS: u64 = 500;

    pub(crate) fn new(
        kind: FeatureKind,
        point: BranchPoint,
        attempt: u64,
        soak_steps: Option<u64>,
    ) -> Fork {
        Fork { kind, moment: point, attempt, life: soak_steps, is_first: false, number: None }
    }

    /// If set, the run is a soak run: it goes on without faults for up to this many steps, with busy
    /// clients for [work](FeatureKind::Work), and with idle ones for [age](FeatureKind::Age).
    #[must_use]
    pub fn soak_steps(&self) -> Option<u64> {
        self.life
    }
}

/// How much of a program's code a campaign has executed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Coverage {
    /// The name of the program or library.
    pub program: String,
    /// The number of its functions.
    pub functions: u64,
    /// The names of those that no run has entered.
    pub unreached: Vec<String>,
}

impl Coverage {
    /// The coverage of a program.
    #[must_use]
    pub fn new(program: String, functions: u64, unreached: Vec<String>) -> Coverage {
        Coverage { program, functions, unreached }
    }

    /// The number of functions that some run has entered.
    #[must_use]
    pub fn reached(&self) -> u64 {
        self.functions.saturating_sub(self.unreached.len() as u64)
    }
}
