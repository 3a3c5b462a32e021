//! Each file system lists a directory in an order of its own.
//!
//! To explain a failure, experiments go from the sorted order to the drawn one by bisection: first over
//! whole directories, then over the entries of one, and last over the positions of one entry. That leaves
//! two runs with different results, whose listings differ by a swap of two neighbours.

use std::path::Path;

use quorate_linux::listing_order::ListingOrder as Order;
use quorate_linux::observations::Observation;
use quorate_run_core::plan::{Choice, Plan};

use super::{Draw, Variation};
use crate::experiments::Experiments;
use crate::interleaving::reruns::run_quickly;

/// The path of a directory, and the names that come first in it.
type Listing = (String, Vec<String>);

pub(super) struct ListingOrder;

impl Variation for ListingOrder {
    fn choice(&self) -> Choice {
        Choice::ListingOrder
    }

    /// The sorted and the reversed order together have each pair of names both ways.
    fn draw(&self, plan: &mut Plan, draw: &mut Draw<'_>) {
        if draw.profile.observations.has(Observation::Listing) {
            plan.latest_conditions_mut().listing_order = match draw.chance.below(5) {
                0 => Order::Sorted,
                1 | 2 => Order::Reversed,
                _ => Order::Hashed(draw.chance.next_u64() as u32),
            };
        }
    }

    fn reset(&self, plan: &mut Plan) {
        plan.change_conditions(|it| it.listing_order = Order::Sorted);
    }

    fn explain(&self, experiments: &mut Experiments) -> String {
        let drawn = experiments.plan().clone();
        Bisection { experiments, drawn, drawn_fails: true }.explain()
    }

    fn explain_plain(&self, experiments: &mut Experiments, passing: &Plan) -> String {
        Bisection { experiments, drawn: passing.clone(), drawn_fails: false }.explain()
    }
}

struct Bisection<'a> {
    experiments: &'a mut Experiments,
    /// With sorted listings it has the opposite result.
    drawn: Plan,
    drawn_fails: bool,
}

impl Bisection<'_> {
    fn explain(mut self) -> String {
        self.try_sorted_start();
        let listings = self.unsorted_listings();
        let Some(index) =
            first_change(listings.len(), |count| self.is_like_drawn(&listings[..count]))
        else {
            return "depends on the order in which directories are listed".to_owned();
        };
        let folder = self.shown(&listings[index].0);
        self.experiments.renew_budget();
        match self.needed_pair(&listings[..index], &listings[index]) {
            Some([first, second]) => {
                format!("needs `{first}` listed before `{second}` in {folder}")
            }
            None => format!("depends on the order in which {folder} is listed"),
        }
    }

    /// If only the branches matter, all experiments can share a checkpoint.
    fn try_sorted_start(&mut self) {
        let mut plan = self.drawn.clone();
        plan.conditions.listing_order = Order::Sorted;
        if self.experiments.plan_fails(&plan) == Some(self.drawn_fails) {
            self.drawn = plan;
        }
    }

    /// The latest comes first. Most earlier ones are those of an interpreter's imports.
    fn unsorted_listings(&self) -> Vec<Listing> {
        let run = run_quickly(self.drawn.clone());
        let mut listings = run.map(|it| it.observations.listings()).unwrap_or_default();
        listings.retain(|(_, names)| !names.is_sorted());
        listings
    }

    /// Two names, in the order with which the test passes.
    fn needed_pair(&mut self, others: &[Listing], (path, names): &Listing) -> Option<[String; 2]> {
        let with = |first: Vec<String>| [others, &[(path.clone(), first)]].concat();
        let index = first_change(names.len() - 1, |count| {
            self.is_like_drawn(&with(names[..count].to_vec()))
        })?;
        // In that step this entry has overtaken all smaller ones that were left.
        let moved = &names[index];
        let mut smaller = Vec::from_iter(names[index..].iter().filter(|it| *it < moved).cloned());
        smaller.sort();
        let overtaken = first_change(smaller.len(), |count| {
            let ahead = &smaller[..smaller.len() - count];
            self.is_like_drawn(&with([&names[..index], ahead, &names[index..=index]].concat()))
        })?;
        let other = smaller.into_iter().nth_back(overtaken)?;
        Some(if self.drawn_fails { [other, moved.clone()] } else { [moved.clone(), other] })
    }

    fn is_like_drawn(&mut self, listings: &[Listing]) -> Option<bool> {
        let mut plan = self.drawn.clone();
        plan.change_conditions(|conditions| {
            if !conditions.listing_order.is_sorted() {
                conditions.listing_order = Order::Given(listings.iter().cloned().collect());
            }
        });
        Some(self.experiments.plan_fails(&plan)? == self.drawn_fails)
    }

    fn shown(&self, path: &str) -> String {
        match Path::new(path).strip_prefix(self.drawn.shown_directory()) {
            Ok(below) if below.as_os_str().is_empty() => "the working directory".to_owned(),
            Ok(below) => below.display().to_string(),
            Err(_) => path.to_owned(),
        }
    }
}

/// A number below `end` for which a condition does not hold, though it does for the next. It is known
/// not to hold for 0. Small numbers are the likeliest, so the search doubles before it halves.
fn first_change(end: usize, mut holds: impl FnMut(usize) -> Option<bool>) -> Option<usize> {
    let mut low = 0;
    let mut high = end;
    while high - low > 1 {
        let middle = low.midpoint(high).min(2 * low + 1);
        if holds(middle)? { high = middle } else { low = middle }
    }
    (high > 0 && holds(high)?).then_some(low)
}
