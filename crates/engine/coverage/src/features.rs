//! What a run tells the search of its campaign.

use std::ops::RangeInclusive;

use quorate_world::Nanos;
use serde::{Deserialize, Serialize};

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
    /// Whether a run gets such features just by going on, as a soak run does.
    #[doc(hidden)]
    pub fn grows_by_soaking(self) -> bool {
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
pub fn name_of(id: u64) -> u64 {
    id >> VALUE_BITS
}

/// The ids of all features with a name.
pub fn ids_of(name: u64) -> RangeInclusive<u64> {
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
