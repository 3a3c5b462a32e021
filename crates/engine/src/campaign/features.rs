//! What a run tells the [search](super::Search), and what the search asks of a subject in return.

use serde::{Deserialize, Serialize};

use crate::Nanos;

/// A name with more values than these is a counter or a checksum, and guides nothing.
pub const MAX_VALUES: usize = 16;

/// The kinds of features. Each kind gets its own share of a campaign's steps, so that many
/// features of one kind do not hide the few of another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum FeatureKind {
    /// The system has started, and no fault has struck. Blind runs share this moment.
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
}

impl FeatureKind {
    /// Whether a run gets such features just by going on.
    pub(super) fn is_of_life(self) -> bool {
        matches!(self, FeatureKind::Work | FeatureKind::Age)
    }
}

/// Something that a run has done, and that other runs may not do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Feature {
    /// Its kind.
    pub kind: FeatureKind,
    /// Its name in the upper 56 bits, and below them one of the name's [values](MAX_VALUES).
    pub id: u64,
    /// When the run first had it; `None` if no other future can begin there. A feature at time zero
    /// is part of the start, and common at once.
    pub moment: Option<Moment>,
}

impl Feature {
    /// The feature of a name, of which only the lower 56 bits count, and of a value.
    #[must_use]
    pub fn new(kind: FeatureKind, name: u64, value: u8, moment: Option<Moment>) -> Feature {
        Feature { kind, id: name << 8 | u64::from(value), moment }
    }
}

/// A moment of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Moment {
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
    /// The run repeats the earlier one until then.
    pub moment: Moment,
    /// It grows by one with each fork at this moment, so that a subject can spread them evenly.
    pub attempt: u64,
    /// If set, the run is to lengthen its life by up to this many steps: busy for
    /// [work](FeatureKind::Work), and idle for [age](FeatureKind::Age).
    pub life: Option<u64>,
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
