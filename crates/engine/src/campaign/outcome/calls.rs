//! Which calls between which services have met which faults.
//!
//! The search's table of points cannot say that: it has only the faults that it may aim, and only
//! the points of runs that have passed.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// Each record stores them all. An application with 20 services and 50 calls of each still fits.
const MAX_CALLS: usize = 1_000;

/// The requests of one shape from one service to another.
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Call {
    pub caller: String,
    pub callee: String,
    pub request: String,
    /// The faults that some run has injected there.
    pub met: BTreeSet<String>,
    /// The other faults that are allowed there.
    pub left: BTreeSet<String>,
}

/// Sorted by caller, callee and request.
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct CallTable(Vec<Call>);

impl Call {
    #[must_use]
    pub fn new(caller: &str, callee: &str, request: &str) -> Call {
        Call {
            caller: caller.to_owned(),
            callee: callee.to_owned(),
            request: request.to_owned(),
            ..Call::default()
        }
    }

    fn key(&self) -> (&str, &str, &str) {
        (&self.caller, &self.callee, &self.request)
    }
}

impl CallTable {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    #[must_use]
    pub fn calls(&self) -> &[Call] {
        &self.0
    }

    /// Neither the order of additions nor their repetition matters, so shards can pool their tables.
    pub fn add(&mut self, call: &Call) {
        let found = self.0.binary_search_by(|it| it.key().cmp(&call.key()));
        let position = found.unwrap_or_else(|position| {
            self.0.insert(position, call.clone());
            position
        });
        let own = &mut self.0[position];
        own.met.extend(call.met.iter().cloned());
        own.left = &(&own.left | &call.left) - &own.met;
        self.0.truncate(MAX_CALLS);
    }

    pub fn pool(&mut self, other: &CallTable) {
        other.0.iter().for_each(|call| self.add(call));
    }
}
