//! The table `[checks]` of a scenario.

use quorate_sim_cluster::find_check;
use serde::Deserialize;

use super::table_macro::table;
use crate::engine::document::refusal;
use crate::engine::quantity::Choices;
use crate::schedule::{Checks, Only};

table! {
    /// `[checks]`
    ChecksSpec {
        /// The only kind of checks. `--only` sets it.
        only: Option<Only> = None,
        /// The names of invariants that are not checked. `--without` sets them.
        #[cfg_attr(test, schemars(with = "Option<Choices<String>>"))]
        without: Option<Choices<CheckName>> = None,
    }
}

/// The name of an invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CheckName(&'static str);

impl<'de> Deserialize<'de> for CheckName {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<CheckName, D::Error> {
        find_check(&String::deserialize(deserializer)?).map(CheckName).map_err(refusal)
    }
}

impl ChecksSpec {
    pub(crate) fn to_checks(&self) -> Checks {
        let names = self.without.iter().flat_map(Choices::all);
        Checks { only: self.only, without: names.map(|name| name.0.to_owned()).collect() }
    }
}
