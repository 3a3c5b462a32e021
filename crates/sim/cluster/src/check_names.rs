//! The names of the checks that a run can do without.

use std::collections::BTreeSet;

use quorate_base::{Error, spelling};

use crate::{component_drills, invariants};

/// The name of the invariant or the drill that `name` spells.
///
/// # Errors
/// If there is none.
pub fn find_check(name: &str) -> Result<&'static str, Error> {
    let known = invariants::names().chain(component_drills::invariant_names());
    known.clone().find(|it| *it == name).ok_or_else(|| {
        let hint = match spelling::closest(name, known.clone()) {
            Some(close) => format!("did you mean '{close}'?"),
            None => {
                format!("name one of {}", Vec::from_iter(BTreeSet::from_iter(known)).join(", "))
            }
        };
        Error::with_remedy(format!("there is no invariant '{name}'"), hint)
    })
}
