//! A breadth-first search of a model with stateright, and its report.
//!
//! This module adds three things that stateright 0.31 lacks. It can stop a search in one thread,
//! which ignores stateright's own timeout. It distinguishes a completed search from a stopped one.
//! It keeps the first path to a discovery: stateright replaces it by each later one, so that
//! examples would become the longest instead of the shortest. It knows no protocol.

use std::hash::Hash;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use stateright::{Checker, HasDiscoveries, Model, Property};

use crate::frames::Path;
use crate::report::{Expectation, PropertyReport, Replay, Report, Trail, Verdict};
use crate::run_options::{Request, RunOptions};

/// A model that can describe its steps in sentences.
pub(crate) trait Narrate: Model {
    /// The state, in one line.
    fn describe(&self, state: &Self::State) -> String;

    /// The effect of `action` from the state `before` to the state `after`, in one line.
    fn narrate(&self, before: &Self::State, action: &Self::Action, after: &Self::State) -> String;
}

/// Searches all of `model`'s space, unless `options.stop` ends the search early.
pub(crate) fn search<M>(request: &Request, model: M, options: &RunOptions) -> Report
where
    M: Narrate + Send + Sync + 'static,
    M::State: Hash + Clone + PartialEq + Send + Sync + 'static,
    M::Action: Clone + PartialEq,
{
    let ends =
        if request.mistake.is_some() { HasDiscoveries::AnyFailures } else { HasDiscoveries::All };
    search_until(request, model, options, ends)
}

/// Like [`search`], but ends soon after the discoveries of `finish_when`.
pub(crate) fn search_until<M>(
    request: &Request,
    model: M,
    options: &RunOptions,
    finish_when: HasDiscoveries,
) -> Report
where
    M: Narrate + Send + Sync + 'static,
    M::State: Hash + Clone + PartialEq + Send + Sync + 'static,
    M::Action: Clone + PartialEq,
{
    let checker = MonitoredModel::new(model, options)
        .checker()
        .threads(options.threads.map_or(1, NonZeroUsize::get))
        .finish_when(finish_when)
        .spawn_bfs()
        .join();
    let monitored = checker.model();
    let complete = monitored.finish(checker.unique_state_count() as u64);
    let mut discoveries = checker.discoveries();
    let properties = monitored
        .properties
        .iter()
        .map(|property| {
            let path = discoveries.remove(property.name);
            let steps = path.map(|path| trail(&monitored.model, path.into_vec()));
            report_of(property, steps, complete)
        })
        .collect();
    Report {
        model: request.model,
        sizes: request.sizes.clone(),
        mistake: request.mistake,
        states: checker.state_count() as u64,
        unique_states: checker.unique_state_count() as u64,
        walks: None,
        depth: checker.max_depth() as u64,
        complete,
        properties,
    }
}

/// Takes the steps with these descriptions, as long as they are possible.
pub(crate) fn replay<M: Narrate>(model: &M, steps: &[String]) -> Replay {
    replay_of(model, &follow(model, steps), steps)
}

/// The path of the steps with these descriptions, from the initial state that allows most of them.
pub(crate) fn follow<M: Narrate>(model: &M, steps: &[String]) -> Path<M::Action, M::State> {
    let paths = model.init_states().into_iter().map(|state| follow_from(model, state, steps));
    paths
        .max_by_key(|path| (path.steps.len(), replay_of(model, path, steps).violated.len()))
        .expect("a model begins somewhere")
}

fn follow_from<M: Narrate>(
    model: &M,
    state: M::State,
    steps: &[String],
) -> Path<M::Action, M::State> {
    let mut path = Path::new(model.describe(&state), state);
    for text in steps {
        let mut next = model.next_steps(path.end()).into_iter();
        let found = next.find(|(action, after)| model.narrate(path.end(), action, after) == *text);
        let Some((action, after)) = found else { break };
        path.push(text.clone(), action, after);
    }
    path
}

fn replay_of<M: Narrate>(model: &M, path: &Path<M::Action, M::State>, steps: &[String]) -> Replay {
    let (state, taken) = (path.end(), path.steps.len());
    let possible = (taken < steps.len()).then(|| {
        let next = model.next_steps(state);
        next.iter().map(|(action, after)| model.narrate(state, action, after)).collect()
    });
    let always = |property: &Property<M>| property.expectation == stateright::Expectation::Always;
    let properties: Vec<Property<M>> = model.properties().into_iter().filter(always).collect();
    let breaks =
        |property: &&Property<M>| possible.is_none() && !(property.condition)(model, state);
    let violated = properties.iter().filter(breaks).map(|property| property.name).collect();
    let properties = properties.iter().map(|property| property.name).collect();
    Replay { taken, possible, properties, violated, end: model.describe(state) }
}

fn report_of<M: Model>(
    property: &Property<M>,
    steps: Option<Trail>,
    complete: bool,
) -> PropertyReport {
    let (expectation, verdict) = match property.expectation {
        stateright::Expectation::Always => (
            Expectation::Always,
            match steps {
                Some(counterexample) => Verdict::Violated { counterexample },
                None if complete => Verdict::Holds,
                None => Verdict::Undecided,
            },
        ),
        stateright::Expectation::Sometimes => (
            Expectation::Sometimes,
            match steps {
                Some(example) => Verdict::Reached { example },
                None if complete => Verdict::Unreached,
                None => Verdict::Undecided,
            },
        ),
        // Stateright documents false negatives for these (a cycle counts as no end).
        stateright::Expectation::Eventually => {
            panic!("property {}: no model here may claim 'eventually'", property.name)
        }
    };
    PropertyReport { name: property.name, expectation, verdict }
}

fn trail<M: Narrate>(model: &M, path: Vec<(M::State, Option<M::Action>)>) -> Trail {
    let describe =
        |end: Option<&(M::State, _)>| model.describe(&end.expect("a path begins in a state").0);
    let step = |step: &[(M::State, Option<M::Action>)]| match step {
        [(before, Some(action)), (after, _)] => model.narrate(before, action, after),
        _ => unreachable!("only the last state has no action"),
    };
    Trail {
        start: describe(path.first()),
        steps: path.windows(2).map(step).collect(),
        end: describe(path.last()),
    }
}

/// A property's condition as a plain function, which is what stateright takes.
type Condition<M> = fn(&MonitoredModel<M>, &<M as Model>::State) -> bool;

/// The number of expanded states between two calls of the caller's `stop`.
const STOP_INTERVAL: u64 = 1024;

/// A model under search: its own behaviour, plus the search's bookkeeping.
struct MonitoredModel<M: Model> {
    model: M,
    properties: Vec<Property<M>>,
    /// Per property: has it been discovered?
    discovered: Vec<AtomicBool>,
    /// The number of states whose successors stateright has requested: in a completed search, all
    /// unique states.
    expanded: AtomicU64,
    stopped: AtomicBool,
    /// The search is over. Stateright now only rebuilds paths, for which it needs every action.
    finished: AtomicBool,
    state_limit: u64,
    stop: Option<Arc<dyn Fn() -> bool + Send + Sync>>,
}

impl<M: Model> MonitoredModel<M> {
    fn new(model: M, options: &RunOptions) -> MonitoredModel<M> {
        let mut properties = model.properties();
        properties.retain(|property| options.checks(property.name));
        assert!(
            properties.len() <= Self::CONDITIONS.len(),
            "a model of {} properties needs more rows in CONDITIONS",
            properties.len()
        );
        MonitoredModel {
            discovered: properties.iter().map(|_| AtomicBool::new(false)).collect(),
            model,
            properties,
            expanded: AtomicU64::new(0),
            stopped: AtomicBool::new(false),
            finished: AtomicBool::new(false),
            state_limit: options.state_limit.unwrap_or(u64::MAX),
            stop: options.stop.clone(),
        }
    }

    /// Stateright's conditions are plain functions, which cannot carry the index of the property
    /// that they stand for; so there is one function for each index.
    const CONDITIONS: [Condition<M>; 24] = [
        Self::condition::<0>,
        Self::condition::<1>,
        Self::condition::<2>,
        Self::condition::<3>,
        Self::condition::<4>,
        Self::condition::<5>,
        Self::condition::<6>,
        Self::condition::<7>,
        Self::condition::<8>,
        Self::condition::<9>,
        Self::condition::<10>,
        Self::condition::<11>,
        Self::condition::<12>,
        Self::condition::<13>,
        Self::condition::<14>,
        Self::condition::<15>,
        Self::condition::<16>,
        Self::condition::<17>,
        Self::condition::<18>,
        Self::condition::<19>,
        Self::condition::<20>,
        Self::condition::<21>,
        Self::condition::<22>,
        Self::condition::<23>,
    ];

    /// The `I`-th property's condition, which makes at most one discovery: the first.
    fn condition<const I: usize>(&self, state: &M::State) -> bool {
        let property = &self.properties[I];
        let discovery = property.expectation == stateright::Expectation::Sometimes;
        if self.discovered[I].load(Relaxed) {
            return !discovery;
        }
        let fits = (property.condition)(&self.model, state);
        if fits == discovery {
            self.discovered[I].store(true, Relaxed);
        }
        fits
    }

    /// Whether a state may be expanded: yes, and counted, until the caller stops the search.
    fn may_expand(&self) -> bool {
        if self.finished.load(Relaxed) {
            return true;
        }
        if self.stopped.load(Relaxed) {
            return false;
        }
        let expanded = self.expanded.fetch_add(1, Relaxed);
        let asks = expanded.is_multiple_of(STOP_INTERVAL);
        let stops =
            expanded >= self.state_limit || (asks && self.stop.as_ref().is_some_and(|stop| stop()));
        if stops {
            self.stopped.store(true, Relaxed);
        }
        !stops
    }

    /// Ends the search's bookkeeping; true if every one of the `unique` states was expanded.
    fn finish(&self, unique: u64) -> bool {
        self.finished.store(true, Relaxed);
        !self.stopped.load(Relaxed) && self.expanded.load(Relaxed) == unique
    }
}

impl<M: Model> Model for MonitoredModel<M> {
    type State = M::State;
    type Action = M::Action;

    fn init_states(&self) -> Vec<M::State> {
        self.model.init_states()
    }

    fn actions(&self, state: &M::State, actions: &mut Vec<M::Action>) {
        if self.may_expand() {
            self.model.actions(state, actions);
        }
    }

    fn next_state(&self, state: &M::State, action: M::Action) -> Option<M::State> {
        self.model.next_state(state, action)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        self.properties
            .iter()
            .zip(Self::CONDITIONS)
            .map(|(property, condition)| Property {
                expectation: property.expectation.clone(),
                name: property.name,
                condition,
            })
            .collect()
    }
}
