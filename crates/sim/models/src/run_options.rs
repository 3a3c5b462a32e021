//! The options of a run: the model's sizes, a planted mistake, and the limits of the search.

use std::num::NonZeroUsize;
use std::sync::Arc;

use crate::size_parameter::{Parameter, Sizes};

/// A mistake that can be planted in a model.
#[derive(Clone, Copy, Debug)]
pub struct Planted {
    /// Its name.
    pub name: &'static str,
    /// Empty if the first [default search](crate::ModelInfo::default_searches) finds it, and
    /// otherwise the sizes that select the one that does. Planting a mistake changes no size.
    pub sizes: &'static [(Parameter, u8)],
}

/// A model with a size for each of its parameters, all within their bounds.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub(crate) model: &'static str,
    pub(crate) sizes: Sizes,
    pub(crate) mistake: Option<&'static str>,
}

/// How to run a model. The default is the model's default searches, in one thread.
#[derive(Clone, Default)]
pub struct RunOptions {
    /// The sizes. If it names some, there is one search, and the other parameters have their
    /// [defaults](crate::Bounds::default). If it names none, there are the model's
    /// [default searches](crate::ModelInfo::default_searches).
    pub sizes: Sizes,
    /// A mistake to plant, by name.
    pub mistake: Option<String>,
    /// Check none of the [rules of this design](is_rule).
    pub only_harm: bool,
    /// The names of properties that are not checked.
    pub without: Vec<String>,
    /// Take random walks from this seed instead of searching the whole space, until a property
    /// fails or one of the limits below ends them. The model `election` has no walks.
    pub walk: Option<u64>,
    /// Worker threads, one if `None`. The counts of states do not depend on it; only one thread
    /// makes every path a shortest one. Only `election` can use more.
    pub threads: Option<NonZeroUsize>,
    /// Each search ends once it has expanded this many states; no limit if `None`. This limits
    /// memory as well: a state takes 50 to 300 bytes, one of the shipped core up to 900.
    pub state_limit: Option<u64>,
    /// The search calls this about once in a thousand states, and ends soon after the first `true`.
    /// A caller that owns a clock sets a time limit with it.
    pub stop: Option<Arc<dyn Fn() -> bool + Send + Sync>>,
}

/// The properties by which this design prevents harm. Another design may break them, and be safe.
const RULES: &[&str] = &[
    "CommitCurrentTerm",
    "CommittedIsDurable",
    "ConfigurationFromLog",
    "LeaderAppendOnly",
    "LeaderHasQuorum",
    "LeaderIsUpToDate",
    "LogMatching",
    "MessageTerm",
    "MonotonicLog",
    "MonotonicMatch",
    "MonotonicTermAndVote",
    "MoreUpToDate",
    "OnePendingConfiguration",
    "OneVoteATerm",
    "QuorumLog",
    "VoteBeforeAnswer",
];

/// Whether a property is a rule of this design. The violation of any other is harm.
pub fn is_rule(property: &str) -> bool {
    RULES.contains(&property)
}

impl RunOptions {
    pub(crate) fn checks(&self, property: &str) -> bool {
        !(self.only_harm && is_rule(property) || self.without.iter().any(|it| it == property))
    }

    /// A bit for each of these properties that is checked.
    pub(crate) fn checked_among(&self, properties: &[&str]) -> u32 {
        let checked = properties.iter().enumerate().filter(|(_, name)| self.checks(name));
        checked.fold(0, |all, (property, _)| all | 1 << property)
    }
}
