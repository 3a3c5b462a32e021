//! Tests that each step of each model is a few steps of the proof, with the same state afterwards.
//!
//! The proof's state has the whole history, which a model forgets. So these tests search by themselves,
//! and keep with each state a [`Tie`](quorate_proof::tie::Tie) that has followed the way there.

mod atomic_spec;
mod message_spec;
pub(crate) mod search;
mod shipped_code;
pub(crate) mod spec_cluster;

use crate::run_options::Request;
use crate::size_parameter::Bounds;

/// A model at its default size, and at its largest.
pub(crate) fn requests(model: &'static str, mistake: Option<&'static str>) -> [Request; 2] {
    let sizes: [fn(&Bounds) -> u8; 2] = [|bounds| bounds.default, |bounds| bounds.max];
    sizes.map(|size| {
        let sizes = find(model).sizes.iter().map(|(parameter, bounds)| (*parameter, size(bounds)));
        Request { model, sizes: sizes.collect(), mistake }
    })
}

pub(crate) fn mistakes(model: &str) -> impl Iterator<Item = &'static str> {
    find(model).mistakes.iter().map(|mistake| mistake.name)
}

fn find(model: &str) -> &'static crate::ModelInfo {
    crate::registry().iter().find(|it| it.name == model).expect("a listed model")
}
