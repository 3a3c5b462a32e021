//! Conditions on the order of a few events, and a plain backtracking search for an order that meets
//! them.

/// Limits the subformulas and the words of relations that the search visits.
const MAX_WORK: usize = 100_000_000;
/// Limits nested choices, which bounds the search's stack and memory.
const MAX_DEPTH: usize = 200;

#[derive(Clone)]
pub(super) enum Formula {
    Before(usize, usize),
    All(Vec<Formula>),
    Any(Vec<Formula>),
}

use Formula::{All, Any, Before};

pub(super) const TRUE: Formula = All(Vec::new());
pub(super) const FALSE: Formula = Any(Vec::new());

/// A transitive relation, as a row of bits for each event.
#[derive(Clone)]
pub(super) struct Relation(Vec<Vec<u64>>);

impl Relation {
    pub(super) fn new(events: usize) -> Self {
        Self(vec![vec![0; events.div_ceil(64)]; events])
    }

    pub(super) fn has(&self, first: usize, second: usize) -> bool {
        self.0[first][second / 64] >> (second % 64) & 1 == 1
    }

    pub(super) fn add(&mut self, first: usize, second: usize) {
        if self.has(first, second) {
            return;
        }
        let mut later = self.0[second].clone();
        later[second / 64] |= 1 << (second % 64);
        for event in 0..self.0.len() {
            if event == first || self.has(event, first) {
                self.0[event].iter_mut().zip(&later).for_each(|(word, more)| *word |= more);
            }
        }
    }
}

impl Formula {
    /// Whether no order of the events meets the formula; `None` if a limit is reached.
    pub(super) fn is_unsatisfiable(&self, events: usize) -> Option<bool> {
        let mut work = 0;
        let is_refuted = refutes(vec![self], Relation::new(events), 0, &mut work);
        (is_refuted || work <= MAX_WORK).then_some(is_refuted)
    }

    /// The formula's value in every order that extends `known`, if that follows without a search.
    fn value(&self, known: &Relation, work: &mut usize) -> Option<bool> {
        *work += 1;
        let (parts, decisive) = match self {
            &Before(first, second) if first == second || known.has(second, first) => {
                return Some(false);
            }
            &Before(first, second) => return known.has(first, second).then_some(true),
            All(parts) => (parts, false),
            Any(parts) => (parts, true),
        };
        let mut value = Some(!decisive);
        for part in parts {
            match part.value(known, work) {
                Some(found) if found == decisive => return Some(decisive),
                Some(_) => {}
                None => value = None,
            }
        }
        value
    }
}

/// Draws all conclusions that need no choice, and then tries each alternative of the narrowest
/// choice.
fn refutes(mut open: Vec<&Formula>, mut known: Relation, depth: usize, work: &mut usize) -> bool {
    let mut choices: Vec<(&Formula, Vec<&Formula>)> = Vec::new();
    let mut has_learned = false;
    while let Some(formula) = open.pop() {
        match (formula.value(&known, work), formula) {
            _ if *work > MAX_WORK || depth > MAX_DEPTH => {
                *work = MAX_WORK + 1;
                return false;
            }
            (Some(false), _) => return true,
            (Some(true), _) => {}
            (None, &Before(first, second)) => {
                known.add(first, second);
                *work += known.0.len();
                has_learned = true;
            }
            (None, All(parts)) => open.extend(parts),
            (None, Any(parts)) => {
                let possible: Vec<_> =
                    parts.iter().filter(|it| it.value(&known, work).is_none()).collect();
                if possible.len() == 1 {
                    open.extend(possible)
                } else {
                    choices.push((formula, possible))
                }
            }
        }
        if open.is_empty() && std::mem::take(&mut has_learned) {
            open.extend(choices.drain(..).map(|choice| choice.0));
        }
    }
    choices.sort_by_key(|choice| std::cmp::Reverse(choice.1.len()));
    let Some((_, alternatives)) = choices.pop() else { return false };
    alternatives.into_iter().all(|chosen| {
        let open = choices.iter().map(|choice| choice.0).chain([chosen]).collect();
        refutes(open, known.clone(), depth + 1, work)
    })
}
