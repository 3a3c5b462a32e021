//! Compares what the reads show with the footprints of a run's writes.

use std::collections::BTreeMap;

use super::Requests;
use super::footprint::{Counts, Footprints, Sign, Trace};
use super::ledger::{Item, Outcome, State};
use super::placeholders::ID;
use super::snapshot::{AnswerField, Snapshot};
use super::totals::{Total, numbers_in};
use super::trials::Lessons;

/// A trace that shows more or less often than it should.
#[derive(Clone, Debug)]
pub(super) struct Difference {
    pub(super) trace: Trace,
    pub(super) expected: u32,
    pub(super) seen: u32,
    /// What its field has instead.
    pub(super) instead: Option<String>,
}

#[derive(Clone, Debug)]
pub(super) enum Mismatch {
    /// The reads show a write in none of the states that it may be in.
    Item {
        /// `None` for an id that no answer has had, and so is that of an unconfirmed write.
        number: Option<usize>,
        write: usize,
        id: Option<String>,
        /// The state that it is in instead, if it is in any.
        state: Option<State>,
        differences: Vec<Difference>,
    },
    /// Two confirmed writes have had the same id, so the earlier one is gone.
    SameId {
        earlier: usize,
        later: usize,
        id: String,
    },
    /// A list has more unknown ids than there are unconfirmed writes.
    Surplus {
        place: AnswerField,
        write: usize,
        ids: Vec<String>,
        unconfirmed: usize,
    },
    Total {
        total: Box<Total>,
        min: i128,
        max: i128,
        seen: i128,
    },
}

pub(super) struct Check<'a> {
    requests: &'a Requests,
    lessons: &'a Lessons,
    items: &'a [Item],
    seen: &'a Snapshot<'a>,
    /// Those of the items, as far as their answers or the reads tell.
    ids: Vec<Option<String>>,
}

impl<'a> Check<'a> {
    pub(super) fn new(
        requests: &'a Requests,
        lessons: &'a Lessons,
        items: &'a [Item],
        seen: &'a Snapshot<'a>,
    ) -> Check<'a> {
        let id =
            |(number, it): (usize, &Item)| lessons.footprints[it.write].id_of(number, it, seen);
        Check { requests, lessons, items, seen, ids: items.iter().enumerate().map(id).collect() }
    }

    /// All of them, those of the oldest writes first.
    pub(super) fn mismatches(&self) -> Vec<Mismatch> {
        let mut all = Vec::new();
        let mut states = Vec::new();
        for number in
            (0..self.items.len()).filter(|it| self.items[*it].attempt.outcome != Outcome::NotSent)
        {
            match self.states_of(number) {
                Ok(own) => {
                    all.extend(self.same_id(number));
                    states.push((self.items[number].write, own));
                }
                Err(mismatch) => all.push(mismatch),
            }
        }
        // The sums depend on the state of each write.
        if all.is_empty() {
            all.extend(self.wrong_totals(&states));
        }
        for (place, old) in &self.lessons.closed_places {
            let mut ids = self.seen.values_at(place);
            ids.retain(|id| !old.contains(*id) && !self.ids.iter().flatten().any(|it| it == id));
            all.extend(self.of_unknown_ids(place, ids.into_iter().map(Into::into).collect()));
        }
        all
    }

    /// The allowed states that fit the reads. Without its id, an unconfirmed write fits several.
    pub(super) fn states_of(&self, number: usize) -> Result<Vec<State>, Mismatch> {
        let item = &self.items[number];
        let footprints = &self.lessons.footprints[item.write];
        // A database may give the id of a record that is deleted or lost to a later one.
        let is_reused = self.heir_of(number).is_some();
        let id = self.ids[number].as_deref().filter(|_| !is_reused);
        let counts = footprints.observe(Some(number), id, self.seen);
        let is_read = |read: usize| {
            let mut pages = self.seen.pages.iter().filter(|it| it.read == read);
            pages.any(|it| it.item.is_none_or(|own| own == number))
        };
        let is_known = |it: &Trace| (id.is_some() || !self.needs_id(it)) && is_read(it.place.read);
        let from = |state: &State| differences(footprints, *state, &counts, &is_known);
        let allowed = item.allowed_states();
        let fitting = Vec::from_iter(allowed.iter().copied().filter(|it| from(it).is_empty()));
        if !fitting.is_empty() {
            return Ok(fitting);
        }
        let nearest =
            allowed.iter().filter(|it| **it != State::Absent).map(from).min_by_key(Vec::len);
        Err(Mismatch::Item {
            number: Some(number),
            write: item.write,
            id: id.map(str::to_owned),
            state: [State::Absent, State::Written].into_iter().find(|it| from(it).is_empty()),
            differences: nearest.unwrap_or_default(),
        })
    }

    fn needs_id(&self, trace: &Trace) -> bool {
        trace.needs_id || self.requests.read[trace.place.read].placeholders().any(|it| it == ID)
    }

    fn may_be_deleted(&self, item: &Item) -> bool {
        item.change.as_ref().is_some_and(|(change, _)| self.requests.is_deletion(*change))
    }

    /// The later write that has the same id.
    fn heir_of(&self, number: usize) -> Option<usize> {
        let id = self.ids[number].as_ref()?;
        (number + 1..self.items.len()).find(|other| {
            self.items[*other].write == self.items[number].write
                && self.ids[*other].as_ref() == Some(id)
        })
    }

    /// Where the reads show words, a lost write is missed by those.
    fn same_id(&self, earlier: usize) -> Option<Mismatch> {
        let item = &self.items[earlier];
        let mut traces = self.lessons.footprints[item.write].traces().peekable();
        traces.peek()?;
        let has_word = traces.any(|it| !self.needs_id(it));
        let later = self.heir_of(earlier).filter(|_| !has_word && !self.may_be_deleted(item))?;
        Some(Mismatch::SameId { earlier, later, id: item.id.clone()? })
    }

    /// Each must be that of an unconfirmed write, and have the whole footprint of one.
    fn of_unknown_ids(&self, place: &AnswerField, ids: Vec<String>) -> Vec<Mismatch> {
        let all = &self.lessons.footprints;
        let has_place = |write: &usize| all[*write].places_of_id.contains(place);
        let writes = Vec::from_iter((0..all.len()).filter(has_place));
        let mut mismatches = Vec::new();
        for id in &ids {
            let from = |write: &usize| {
                let counts = all[*write].observe(None, Some(id), self.seen);
                (*write, differences(&all[*write], State::Written, &counts, &|it| it.needs_id))
            };
            let nearest = writes.iter().map(from).min_by_key(|(_, it)| it.len());
            if let Some((write, differences)) = nearest.filter(|(_, it)| !it.is_empty()) {
                let id = Some(id.clone());
                mismatches.push(Mismatch::Item {
                    number: None,
                    write,
                    id,
                    state: None,
                    differences,
                });
            }
        }
        let nameless = self.items.iter().zip(&self.ids).filter(|(item, id)| {
            id.is_none() && item.attempt.outcome != Outcome::NotSent && writes.contains(&item.write)
        });
        let unconfirmed = nameless.count();
        if let Some(&write) = writes.first().filter(|_| ids.len() > unconfirmed) {
            mismatches.push(Mismatch::Surplus { place: place.clone(), write, ids, unconfirmed });
        }
        mismatches
    }

    /// `states` has the write of each item, and the states that it may be in.
    fn wrong_totals(&self, states: &[(usize, Vec<State>)]) -> Vec<Mismatch> {
        let numbers = if self.lessons.totals.is_empty() {
            BTreeMap::new()
        } else {
            numbers_in(self.seen.pages)
        };
        let wrong = self.lessons.totals.iter().filter_map(|total| {
            let mut min = total.start;
            let mut max = total.start;
            for (write, own) in states {
                let shares = own.iter().map(|state| total.share(*write, *state));
                min += shares.clone().min()?;
                max += shares.max()?;
            }
            let seen = total.value_in(&numbers);
            let is_wrong = !(min..=max).contains(&seen);
            is_wrong.then(|| Mismatch::Total { total: Box::new(total.clone()), min, max, seen })
        });
        wrong.collect()
    }
}

fn differences(
    footprints: &Footprints,
    state: State,
    counts: &Counts,
    is_known: &dyn Fn(&Trace) -> bool,
) -> Vec<Difference> {
    let expected = footprints.by_state.get(&state).into_iter().flatten();
    let differing = expected.filter_map(|(trace, &expected)| {
        let seen = counts.get(trace).copied().unwrap_or(0);
        (seen != expected && is_known(trace)).then_some((trace, expected, seen))
    });
    let instead = |trace: &Trace| {
        counts.keys().find_map(|other| match &other.sign {
            Sign::Value(path, text) | Sign::Number(path, text)
                if other.place == trace.place && trace.sign.field() == Some(path) =>
            {
                Some(text.clone())
            }
            _ => None,
        })
    };
    let difference = |(trace, expected, seen): (&Trace, u32, u32)| Difference {
        trace: trace.clone(),
        expected,
        seen,
        instead: instead(trace).filter(|_| seen == 0),
    };
    differing.map(difference).collect()
}

impl Mismatch {
    /// Whether a read that showed only a part of its list would explain it.
    pub(super) fn is_only_missing_from(&self, reads: &[usize]) -> bool {
        match self {
            Mismatch::Item { differences, .. } => differences.iter().all(|it| {
                it.seen == 0 && it.instead.is_none() && reads.contains(&it.trace.place.read)
            }),
            Mismatch::Total { total, min, seen, .. } => seen < min && reads.contains(&total.key.0),
            Mismatch::SameId { .. } | Mismatch::Surplus { .. } => false,
        }
    }
}
