//! Stateright and our own search find the same states.

use stateright::{Checker, Model as _};

use super::explorer::ExplorerModel;
use crate::raft_implementation::per_message_model::Core;
use crate::run_options::{Request, RunOptions};
use crate::search::{self, Model};
use crate::size_parameter::Parameter;
use crate::{atomic_spec, message_spec};

fn compare_states<M: Model>(
    build: fn(&Request) -> M,
    model: &'static str,
    sizes: &[(Parameter, u8)],
) {
    let request = Request { model, sizes: sizes.iter().copied().collect(), mistake: None };
    let ours = search::run(&request, build(&request), &RunOptions::default());
    let theirs = ExplorerModel::new(build(&request)).checker().spawn_bfs().join();
    theirs.assert_properties();
    let counts = (theirs.state_count() as u64, theirs.unique_state_count() as u64);
    assert_eq!((ours.states, ours.unique_states), counts, "{model}");
}

#[test]
fn stateright_finds_the_same_states_of_the_specification() {
    use Parameter::{Crashes, Entries, Servers, Terms};

    compare_states(atomic_spec::model, "raft", &[(Servers, 3), (Terms, 4), (Entries, 2)]);
    compare_states(atomic_spec::model, "joint", &[(Terms, 2), (Entries, 2)]);
    compare_states(atomic_spec::model, "growth", &[(Terms, 2), (Entries, 3)]);
    compare_states(atomic_spec::model, "rivals", &[(Terms, 2), (Entries, 2)]);
    let sizes = [(Servers, 3), (Terms, 2), (Entries, 1), (Crashes, 1)];
    compare_states(message_spec::model, "messages", &sizes);
}

#[test]
fn stateright_finds_the_same_states_of_the_shipped_core() {
    // Nobody should run a group of two, but its space is small.
    let sizes = [(Parameter::Servers, 2), (Parameter::Elections, 1)];
    compare_states(Core::of, "core-messages", &sizes);
}
