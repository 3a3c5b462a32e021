//! How each [`Choice`] of a test's plan is drawn, reset, and explained. Each has a file here.

use quorate_engine::{Seed, Stream};

use super::experiments::Experiments;
use super::interleaving::Profile;
use crate::plan::{Choice, Plan};

/// In the order of [`Choice::ALL`].
#[rustfmt::skip]
pub(super) const VARIATIONS: &[&dyn Variation] = &[
];

pub(super) trait Variation {
    fn choice(&self) -> Choice;

    /// Decides it for a new start, or for the branch that a fork has just added at time zero.
    fn draw(&self, plan: &mut Plan, draw: &mut Draw<'_>);

    /// Gives it its plain value in the whole plan. A plan that has this value stays as it is.
    fn reset(&self, plan: &mut Plan);

    /// What a failure that needs this choice needs of it, such as "fails on the 31st of a month".
    fn explain(&self, experiments: &mut Experiments) -> String;
}

/// The choices that do not have their plain values in a plan.
pub(super) fn varied_in(plan: &Plan) -> impl Iterator<Item = Choice> {
    VARIATIONS.iter().filter_map(move |variation| {
        let mut plain = plan.clone();
        variation.reset(&mut plain);
        (plain != *plan).then(|| variation.choice())
    })
}

/// What a variation draws from.
pub(super) struct Draw<'a> {
    pub(super) seed: Seed,
    /// It is the variation's own, so that leaving one out changes no other.
    pub(super) chance: Stream,
    pub(super) profile: &'a Profile,
    /// A fork shares its parent's start, and cannot change what programs have seen by then.
    pub(super) is_fork: bool,
}
