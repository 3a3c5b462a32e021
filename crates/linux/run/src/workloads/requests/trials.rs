//! Learns the footprints from a few writes without any fault.
//!
//! Each write and each change is tried by itself, between two rounds of reads. That shows which places
//! and numbers are its own. The footprints themselves come from a last round, in which the trials have
//! different ages and positions. So what depends on those is no part of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_engine::WorldTime;
use serde_json::Value;

use super::document::{Fields, child, is_within, last_name, parse, parse_sent, scalars, text_of};
use super::footprint::{Counts, Footprints, Sign, Trace, is_status};
use super::http::Answer;
use super::ledger::{Attempt, Item, Outcome, State};
use super::snapshot::{AnswerField, Page, Snapshot};
use super::totals::{Numbers, Total, numbers_in};
use super::{Request, Requests};

/// The trials of a write that stay as they are. With fewer, a field could be equal by chance.
const UNCHANGED_TRIALS: usize = 3;
pub(super) const TRIALS_OF_CHANGE: usize = 2;

/// All that the trials have shown.
#[derive(Clone, Debug, Default)]
pub(super) struct Lessons {
    /// By the number of the write.
    pub(super) footprints: Vec<Footprints>,
    pub(super) totals: Vec<Total>,
    /// The places that show nothing but the ids of writes, each with those that it had before.
    pub(super) closed_places: BTreeMap<AnswerField, BTreeSet<String>>,
    /// What all answers to the trials of a request have in common.
    confirmations: BTreeMap<(usize, State), BTreeSet<String>>,
    /// The fields of those answers that may differ all the same.
    ignored: BTreeSet<String>,
    first_pages: Vec<Page>,
    last_pages: Vec<Page>,
}

pub(super) fn count(requests: &Requests, write: usize) -> usize {
    UNCHANGED_TRIALS + TRIALS_OF_CHANGE * requests.changes_of(write).len()
}

impl Lessons {
    pub(super) fn new(requests: &Requests) -> Lessons {
        let footprints = requests.write.iter().enumerate().map(|(write, request)| {
            let changes = requests.changes_of(write).into_iter().map(|it| requests.change(it));
            let sent = changes.chain([request]).flat_map(sent_values).collect();
            Footprints { sent, ..Footprints::default() }
        });
        Lessons {
            footprints: footprints.collect(),
            ignored: requests.ignore.clone(),
            ..Lessons::default()
        }
    }

    /// Takes the answer to a trial, which has brought an item of a write to a state.
    pub(super) fn note_answer(&mut self, request: (usize, State), answer: &Answer) {
        let own = traits_of(answer, &self.ignored);
        let common = self.confirmations.entry(request).or_insert_with(|| own.clone());
        common.retain(|it| own.contains(it));
    }

    /// The status alone is not enough: a form redirects to its login, and GraphQL fails with 200.
    pub(super) fn confirms(&self, request: (usize, State), answer: &Answer) -> bool {
        let is_like =
            |common: &BTreeSet<String>| common.is_subset(&traits_of(answer, &self.ignored));
        answer.status < 400 && self.confirmations.get(&request).is_some_and(is_like)
    }

    pub(super) fn note_start(&mut self, pages: Vec<Page>) {
        self.first_pages.clone_from(&pages);
        self.last_pages = pages;
    }

    /// The trials of a write have been made. Gives them their ids.
    pub(super) fn note_write(&mut self, write: usize, items: &mut [Item], pages: Vec<Page>) {
        let before = Snapshot::of(&self.last_pages);
        let after = Snapshot::of(&pages);
        // A list that has the ids of two kinds of writes cannot tell them apart.
        for item in items.iter().filter(|it| it.write != write) {
            let Some(id) = &item.id else { continue };
            let [old, new] = [&before, &after].map(|it| it.counts_of(id));
            self.footprints[item.write].places_of_id.retain(|it| old.get(it) == new.get(it));
        }
        let is_trial =
            |number: &usize| items[*number].write == write && items[*number].is_confirmed();
        let trials = Vec::from_iter((0..items.len()).filter(is_trial));
        let footprints = &mut self.footprints[write];
        let ids = find_ids(footprints, &trials, items, &before, &after);
        for (number, id) in trials.iter().zip(ids) {
            items[*number].id = Some(id);
        }
        self.note_numbers(write, State::Written, trials.len(), pages);
    }

    /// So many items of a write have come to a state since the last pages.
    pub(super) fn note_numbers(
        &mut self,
        write: usize,
        state: State,
        count: usize,
        pages: Vec<Page>,
    ) {
        let [first, before, after] =
            [&self.first_pages, &self.last_pages, &pages].map(|it| numbers_in(it));
        let value =
            |numbers: &Numbers, key: &(usize, String)| numbers.get(key).copied().unwrap_or(0);
        for key in after.keys().filter(|key| value(&after, key) != value(&before, key)) {
            if self.totals.iter().all(|it| it.key != *key) {
                let start = value(&first, key);
                self.totals.push(Total { key: key.clone(), start, shares: BTreeMap::new() });
            }
        }
        for total in &mut self.totals {
            let added = (total.value_in(&after) - total.value_in(&before)) / count.max(1) as i128;
            total.shares.insert((write, state), total.share(write, State::Written) + added);
        }
        self.last_pages = pages;
    }

    /// All trials are over, and the pages include those of single items.
    pub(super) fn conclude(&mut self, requests: &Requests, items: &[Item], pages: &[Page]) {
        let seen = Snapshot::of(pages);
        let mut ids = BTreeSet::new();
        for (write, footprints) in self.footprints.iter_mut().enumerate() {
            let mut observed = BTreeMap::<State, Vec<Counts>>::new();
            for (number, item) in items.iter().enumerate().filter(|(_, it)| it.write == write) {
                let id = footprints.id_of(number, item, &seen);
                if let [state] = item.allowed_states()[..] {
                    let counts = footprints.observe(Some(number), id.as_deref(), &seen);
                    observed.entry(state).or_default().push(counts);
                }
                ids.extend(id);
            }
            footprints.by_state = agreed(&observed, requests);
        }
        let first = Snapshot::of(&self.first_pages);
        let traces = Vec::from_iter(self.footprints.iter().flat_map(Footprints::traces));
        for Trace { place, .. } in
            traces.iter().filter(|it| it.needs_id && it.sign.field().is_none())
        {
            let old = first.values_at(place);
            let is_known = |id: &&str| old.contains(id) || ids.contains(*id);
            if !place.is_within_text() && seen.values_at(place).iter().all(is_known) {
                self.closed_places.insert(place.clone(), old.into_iter().map(Into::into).collect());
            }
        }
        // The numbers beside a list of the writes say nothing more, and may depend on its pages.
        let numbers = numbers_in(pages);
        self.totals.retain(|total| {
            let shares = items.iter().map(|it| total.share(it.write, it.allowed_states()[0]));
            total.start + shares.sum::<i128>() == total.value_in(&numbers)
                && total.shares.values().any(|share| *share != 0)
                && total.may_be_compared(&requests.ignore)
                && traces.iter().all(|it| it.place.read != total.key.0)
        });
        self.first_pages.clear();
        self.last_pages.clear();
    }

    /// The reads that tell two states of a write apart.
    pub(super) fn reads_between(&self, write: usize, states: [State; 2]) -> BTreeSet<usize> {
        let footprints = &self.footprints[write];
        let count = |state, trace: &Trace| footprints.by_state.get(&state)?.get(trace).copied();
        let traces = footprints.traces().filter(|it| count(states[0], it) != count(states[1], it));
        let totals = self
            .totals
            .iter()
            .filter(|it| it.share(write, states[0]) != it.share(write, states[1]));
        traces.map(|it| it.place.read).chain(totals.map(|it| it.key.0)).collect()
    }
}

/// An item that is never written. It shows what the reads say of a word and an id that nobody has.
pub(super) fn absent_item(model: &Item, now: WorldTime) -> Item {
    let fields = model.fields.0.iter().map(|(path, value)| (path.clone(), unused_like(value)));
    Item {
        write: model.write,
        attempt: Attempt::new(Outcome::NotSent, now, ""),
        fields: Arc::new(Fields(fields.collect())),
        id: model.id.as_deref().map(unused_like),
        change: None,
    }
}

/// It keeps the form of an id, which a server may check.
fn unused_like(id: &str) -> String {
    match id.parse::<u32>() {
        Ok(number) => (u64::from(number) + 987_000).to_string(),
        Err(_) => {
            let kept = id.char_indices().rev().take(3).last().map_or(0, |(at, _)| at);
            format!("{}{}", &id[..kept], if id.ends_with("987") { "986" } else { "987" })
        }
    }
}

fn sent_values(request: &Request) -> Vec<(String, String)> {
    let Some(body) = &request.body else { return Vec::new() };
    let document = parse_sent(body);
    let fields = scalars(&document).into_iter();
    let fields = fields.filter_map(|(path, it)| Some((last_name(&path).to_owned(), text_of(it)?)));
    fields.chain([(String::new(), body.trim().to_owned())]).collect()
}

/// The status of an answer, where it leads, and its fields with their flags.
fn traits_of(answer: &Answer, ignored: &BTreeSet<String>) -> BTreeSet<String> {
    let mut traits = traits_of_location(answer.header("location").unwrap_or_default(), ignored);
    traits.insert(answer.status.to_string());
    for (path, value) in scalars(&parse(&answer.body)) {
        let Some(text) = text_of(value).filter(|_| !is_within(&path, ignored)) else { continue };
        let is_flag = is_status(&text) && !path.contains('.') || may_say_success(&path, value);
        traits.extend(is_flag.then(|| format!("{path}={text}")));
        traits.insert(format!("{path}="));
    }
    traits
}

/// Each part is a trait of its own, so that the others remain if one differs between the trials.
fn traits_of_location(location: &str, ignored: &BTreeSet<String>) -> BTreeSet<String> {
    let url = location.split('#').next().unwrap_or_default();
    let (path, query) = url.split_once('?').unwrap_or((url, ""));
    let pairs = query.split('&').map(|it| it.split_once('=').unwrap_or((it, "")));
    let pairs = pairs.filter(|(name, _)| !name.is_empty() && !is_within(name, ignored));
    let names = BTreeSet::from_iter(pairs.clone().map(|(name, _)| without_id(name)));
    let shape = Vec::from_iter(path.split('/').map(without_id));
    let mut traits = BTreeSet::from([
        format!("to {path}"),
        format!("to a path like {}", shape.join("/")),
        format!("to a query with {}", Vec::from_iter(names).join("&")),
        format!("to a login: {}", location.contains("login") || location.contains("sign")),
    ]);
    let flags = pairs.filter(|(_, value)| is_status(value));
    traits.extend(flags.map(|(name, value)| format!("to a query where {name}={value}")));
    traits
}

fn without_id(part: &str) -> &str {
    if part.contains(|it: char| it.is_ascii_digit()) { "*" } else { part }
}

/// Whether a field at any depth is like `ok: true` or `error: false`. Another false one, such as
/// `cart.is_full`, often turns true for good as the data grows, and no later write would be confirmed.
fn may_say_success(path: &str, value: &Value) -> bool {
    let name = last_name(path).to_ascii_lowercase();
    let is_of_failure = name.contains("error") || name.contains("fail");
    !path.contains("[]") && value.as_bool() == Some(!is_of_failure)
}

/// Finds where the trials have their ids, and returns those. It prefers one that a list shows.
fn find_ids(
    footprints: &mut Footprints,
    trials: &[usize],
    items: &[Item],
    before: &Snapshot<'_>,
    after: &Snapshot<'_>,
) -> Vec<String> {
    let of_answers = Vec::from_iter(trials.iter().map(|it| Fields::clone(&items[*it].fields)));
    let of_answers = distinct_fields(&of_answers);
    let of_records = trials.first().map(|it| after.words_of(*it)).unwrap_or_default();
    let of_records = Vec::from_iter(of_records.into_iter().flat_map(|(_, first)| {
        let fields = Vec::from_iter(trials.iter().map(|number| {
            let own = after.words_of(*number).into_iter().find(|(_, it)| it.place == first.place);
            let all = own.map(|(_, it)| scalars(it.record.value)).unwrap_or_default().into_iter();
            Fields(all.filter_map(|(path, it)| Some((path, text_of(it)?))).collect())
        }));
        let named = distinct_fields(&fields).into_iter();
        let named = named.filter(|(path, _)| path.to_ascii_lowercase().ends_with("id"));
        named.map(|(path, ids)| ((first.place.clone(), path), ids))
    }));
    let places = |ids: &[String]| {
        let mut places = BTreeSet::from_iter(after.counts_of(&ids[0]).into_keys());
        for id in ids {
            let [old, new] = [before, after].map(|it| it.counts_of(id));
            places.retain(|place| !old.contains_key(place) && new.contains_key(place));
        }
        places
    };
    let all = || of_answers.iter().map(|it| &it.1).chain(of_records.iter().map(|it| &it.1));
    let Some(ids) = all().find(|ids| !places(ids).is_empty()).or(all().next()) else {
        return Vec::new();
    };
    footprints.id_in_answer = of_answers.iter().find(|it| it.1 == *ids).map(|it| it.0.clone());
    footprints.id_in_record = of_records.iter().find(|it| it.1 == *ids).map(|it| it.0.clone());
    footprints.places_of_id = places(ids);
    ids.clone()
}

/// The fields that may be ids and have another value in each trial, with those values.
fn distinct_fields(trials: &[Fields]) -> Vec<(String, Vec<String>)> {
    let paths = trials.first().map(Fields::paths_of_ids).unwrap_or_default();
    let distinct = paths.into_iter().filter_map(|path| {
        let values = trials.iter().map(|it| it.0.get(path).cloned()).collect::<Option<Vec<_>>>()?;
        let is_distinct = BTreeSet::from_iter(&values).len() == values.len();
        is_distinct.then(|| (path.to_owned(), values))
    });
    distinct.collect()
}

/// Keeps the traces on which all trials in each state agree, and that differ between the states.
fn agreed(observed: &BTreeMap<State, Vec<Counts>>, requests: &Requests) -> BTreeMap<State, Counts> {
    let count = |state: &State, trace: &Trace| {
        let mut counts = observed.get(state)?.iter().map(|it| it.get(trace).copied().unwrap_or(0));
        counts.next().filter(|first| counts.all(|other| other == *first))
    };
    let mut traces = BTreeSet::from_iter(observed.values().flatten().flat_map(Counts::keys));
    traces.retain(|trace| {
        let counts = BTreeSet::from_iter(observed.keys().map(|state| count(state, trace)));
        let path = child(trace.place.path(), trace.sign.field().unwrap_or_default());
        counts.len() > 1 && !counts.contains(&None) && !is_within(&path, &requests.ignore)
    });
    let is_number = |trace: &Trace| matches!(trace.sign, Sign::Number(..));
    let is_changed =
        |trace: &Trace, state: &State| count(state, trace) != count(&State::Written, trace);
    let hidden = Vec::from_iter(observed.keys().filter(|state| {
        matches!(state, State::Changed(_))
            && !traces.iter().any(|it| !is_number(it) && is_changed(it, state))
    }));
    traces.retain(|it| !is_number(it) || hidden.iter().any(|state| is_changed(it, state)));
    let footprint = |state: &State| {
        Counts::from_iter(traces.iter().map(|it| ((*it).clone(), count(state, it).unwrap_or(0))))
    };
    observed.keys().map(|state| (*state, footprint(state))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const WRITE: (usize, State) = (0, State::Written);

    fn lessons_of(answers: [Answer; 2]) -> Lessons {
        let mut lessons = Lessons::default();
        answers.iter().for_each(|it| lessons.note_answer(WRITE, it));
        lessons
    }

    fn redirect(location: &str) -> Answer {
        let headers = vec![("location".to_owned(), location.to_owned())];
        Answer { status: 303, headers, body: String::new() }
    }

    #[test]
    fn a_redirect_confirms_only_with_the_shape_of_its_trials() {
        for (trials, sound, refusal) in [
            (["/notes/1", "/notes/2"], "/notes/70", "/notes/new"),
            (["/notes", "/notes"], "/notes#70", "/notes?error=x"),
            (["/notes/milk", "/notes/tea"], "/notes/rice", "/notes/new?error=database"),
            (["/?id=1&is=ok", "/?id=2&is=ok"], "/?is=ok&id=70", "/?id=70&is=lost"),
        ] {
            let lessons = lessons_of(trials.map(redirect));
            assert!(lessons.confirms(WRITE, &redirect(sound)), "{sound}");
            assert!(!lessons.confirms(WRITE, &redirect(refusal)), "{refusal}");
        }
    }

    #[test]
    fn a_nested_flag_of_success_has_to_be_as_in_the_trials() {
        let answer = |ok: bool, error: bool, other: bool| {
            let data =
                serde_json::json!({"ok": ok, "error": error, "full": other, "all": [!other]});
            let body = serde_json::json!({"data": data}).to_string();
            Answer { status: 200, headers: Vec::new(), body }
        };
        let lessons = lessons_of([answer(true, false, false), answer(true, false, false)]);
        assert!(lessons.confirms(WRITE, &answer(true, false, true)));
        assert!(!lessons.confirms(WRITE, &answer(false, false, false)));
        assert!(!lessons.confirms(WRITE, &answer(true, true, false)));
    }
}
