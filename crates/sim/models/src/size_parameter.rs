//! The parameters of a model's size, and their bounds.

use std::collections::BTreeMap;
use std::fmt;

/// A parameter of a model's size.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Parameter {
    /// Servers of the modelled cluster.
    Servers,
    /// Terms that may see an election.
    Terms,
    /// Elections for which members may stand.
    Elections,
    /// Entries that a log may hold; for the shipped core, entries that clients may propose.
    Entries,
    /// Crashes that a behaviour may contain.
    Crashes,
    /// Snapshots that members may take.
    Snapshots,
}

impl Parameter {
    /// All parameters.
    pub const ALL: [Parameter; 6] = [
        Parameter::Servers,
        Parameter::Terms,
        Parameter::Elections,
        Parameter::Entries,
        Parameter::Crashes,
        Parameter::Snapshots,
    ];
}

impl fmt::Display for Parameter {
    /// The name in the plural, as on the command line.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Parameter::Servers => "servers",
            Parameter::Terms => "terms",
            Parameter::Elections => "elections",
            Parameter::Entries => "entries",
            Parameter::Crashes => "crashes",
            Parameter::Snapshots => "snapshots",
        })
    }
}

/// The sizes that a parameter of a model may take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The size in a search that names only other parameters.
    pub default: u8,
    /// Smallest size at which a search can reach all `sometimes` properties.
    pub min: u8,
    /// Largest size that a state can hold.
    pub max: u8,
}

/// A value for each parameter of a model.
pub type Sizes = BTreeMap<Parameter, u8>;
