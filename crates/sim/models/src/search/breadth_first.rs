//! The breadth-first search: it covers all states, and finds shortest paths.

use std::hash::Hash;

use super::{Discoveries, Model, bits, is_stopped};
use crate::interner::Interner;
use crate::report::{Report, Trail};
use crate::run_options::{Request, RunOptions};

pub(super) fn run<M: Model>(request: &Request, model: &M, options: &RunOptions) -> Report {
    let initial = model.initial();
    let mut space = Space::new(model.pack(&initial));
    // The first state that breaks each property, and the first step of each kind.
    let mut broken: Vec<Option<usize>> = vec![None; model.always().len()];
    let mut reached: Vec<Option<(usize, usize)>> = vec![None; model.marks().len()];
    let mut reached_marks = 0;
    let checked = options.checked_among(&model.always());
    bits(model.violations(&initial) & checked).for_each(|property| broken[property] = Some(0));
    let mut next = Vec::new();
    let (mut states, mut expanded) = (1, 0);
    // The end of the current depth's states.
    let (mut depth, mut level_end) = (1, 1);
    while expanded < space.len()
        && broken.iter().all(Option::is_none)
        && !is_stopped(options, expanded as u64)
    {
        if expanded == level_end {
            (depth, level_end) = (depth + 1, space.len());
        }
        let before = M::unpack(space.state(expanded));
        model.steps(&before, &mut next);
        next.retain(|(step, _)| !model.is_redundant(&before, *step));
        for (step, after) in next.drain(..) {
            states += 1;
            let (at, is_new) = space.add(model.pack(&after), expanded);
            let marks = model.mark(&before, step, &after) & !reached_marks;
            reached_marks |= marks;
            bits(marks).for_each(|mark| reached[mark] = Some((expanded, at)));
            if is_new {
                for property in bits(model.violations(&after) & checked) {
                    broken[property].get_or_insert(at);
                }
            }
        }
        expanded += 1;
    }
    let complete = expanded == space.len();
    // The violation may be a step deeper than the last expanded state.
    depth += u64::from(broken.iter().flatten().any(|at| *at >= level_end));
    let trail_to_state = |at: usize| trail(model, &space.path(at), None);
    let trail_to_step = |(mark, (before, after))| {
        let mut path = space.path(before);
        path.push(space.state(after));
        trail(model, &path, Some(mark))
    };
    let found = Discoveries {
        violated: broken.into_iter().map(|at| at.map(trail_to_state)).collect(),
        reached: reached
            .into_iter()
            .enumerate()
            .map(|(mark, step)| step.map(|step| trail_to_step((mark, step))))
            .collect(),
    };
    Report {
        model: request.model,
        sizes: request.sizes.clone(),
        mistake: request.mistake,
        states,
        unique_states: space.len() as u64,
        walks: None,
        depth,
        complete,
        properties: found.into_properties(model, complete),
    }
}

/// Describes a path. Its last step is of the kind `last`, if one is given.
fn trail<M: Model>(model: &M, path: &[M::Packed], last: Option<usize>) -> Trail {
    let mut steps = Vec::with_capacity(path.len());
    // Packed states do not distinguish interchangeable servers, so this takes the steps again from
    // the start.
    let mut state = model.initial();
    for (at, packed) in path.iter().enumerate().skip(1) {
        let wanted = last.filter(|_| at + 1 == path.len());
        let mut next = Vec::new();
        model.steps(&state, &mut next);
        let found = next.into_iter().find(|(step, after)| {
            let fits = |mark| model.mark(&state, *step, after) >> mark & 1 == 1;
            model.pack(after) == *packed && wanted.is_none_or(fits)
        });
        let (step, after) = found.expect("the search took this step");
        steps.push(model.describe_step(step));
        state = after;
    }
    Trail { start: model.preface(), steps, end: model.describe_state(&state) }
}

/// All states that the search has reached, in this order.
struct Space<P> {
    states: Interner<P>,
    /// The state from which the search first reached each one. The first state is its own parent.
    parents: Vec<u32>,
}

impl<P: Copy + Eq + Hash> Space<P> {
    fn new(first: P) -> Space<P> {
        let mut space = Space { states: Interner::new(), parents: Vec::new() };
        space.add(first, 0);
        space
    }

    fn len(&self) -> usize {
        self.states.len()
    }

    fn state(&self, at: usize) -> P {
        *self.states.get(at as u32)
    }

    /// The index of a state, and whether it is new.
    fn add(&mut self, state: P, parent: usize) -> (usize, bool) {
        let (at, is_new) = self.states.add(state);
        if is_new {
            self.parents.push(parent as u32);
        }
        (at as usize, is_new)
    }

    /// The states on the path from the initial state to state `at`.
    fn path(&self, mut at: usize) -> Vec<P> {
        let mut path = vec![self.state(at)];
        while at != 0 {
            at = self.parents[at] as usize;
            path.push(self.state(at));
        }
        path.reverse();
        path
    }
}
