//! Verifies that the answers of the operations named in a certificate contradict each other,
//! whatever the outcomes of all others. The others are allowed more effects than they can have had.
//! So the verifier misses some contradictions, but confirms no false one.

use std::collections::{BTreeMap, BTreeSet};

use quorate_history::Data;
use serde_json::{Value as Json, json};

use crate::models::{Store, data, fits, list, number, only_says_key_existed, step, written};
use crate::{Budget, Call, may_be_stale};

/// The search gives up when its configurations, times the named operations, exceed this.
const MAX_CONFIGURATIONS: usize = 1_000_000;
/// The memory of a configuration without its contents.
const CONFIGURATION_BYTES: usize = 200;
/// A step of the budget copies this much of a value's JSON.
const BYTES_PER_STEP: usize = 16;

/// With one of these options, a range may omit existing keys.
const RANGE_FILTERS: [&str; 5] = ["count_only", "min_mod", "max_mod", "min_create", "max_create"];

/// Whether no order explains the `named` answers about a register or a text. Each of the `others`
/// may take effect any number of times after its invocation, but an addition only once. `None` if a
/// limit is reached.
pub(crate) fn no_order(
    named: &[&Call],
    others: &[&Call],
    start: Json,
    budget: &mut Budget<'_>,
) -> Option<bool> {
    let named: Vec<_> = named.iter().filter(|call| !call.failed).collect();
    let Some(key) = named.first().map(|call| &call.op["key"]) else { return Some(false) };
    if named.iter().any(|call| call.op["key"] != *key) {
        return Some(false);
    }
    let mut others: Vec<_> = others.iter().filter(|call| call.op["key"] == *key).collect();
    if named.iter().any(|call| call.op["f"] == "txn") {
        let reads = Reads::of(&named);
        others.retain(|other| list(&other.op["ops"]).iter().any(|op| reads.may_show(op)));
        return search(&named, &others, json!({}), |held| reads.known(held), budget);
    }
    let is_number = named.iter().chain(&others).any(|call| call.op["f"] == "add");
    if is_number && no_sum(&named, &others, &start) {
        return Some(true);
    }
    // All values that make no difference to any operation count as one, which no operation writes.
    let asked = named.iter().chain(&others).filter_map(|call| call.op.get("old"));
    let shown = asked.chain(named.iter().filter_map(|call| call.answer.get("value")));
    let (values, texts): (BTreeSet<_>, BTreeSet<_>) =
        shown.map(|value| (value.to_string(), data(value))).unzip();
    let known = |held: Json| {
        let is_shown = || match held.is_string() || held.is_object() {
            true => has_prefix(&texts, &data(&held)),
            false => values.contains(&held.to_string()),
        };
        if is_number || is_shown() { held } else { json!([]) }
    };
    search(&named, &others, known(start), known, budget)
}

/// Whether any of the texts begins with `prefix`.
fn has_prefix(texts: &BTreeSet<Data>, prefix: &Data) -> bool {
    texts.range::<Data, _>(prefix..).next().is_some_and(|text| text.starts_with(prefix))
}

/// The texts that the named transactions read, by key.
struct Reads(BTreeMap<String, BTreeSet<Data>>);

impl Reads {
    fn of(named: &[&&Call]) -> Self {
        let mut reads: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for call in named {
            for (op, answer) in list(&call.op["ops"]).iter().zip(list(&call.answer["responses"])) {
                if let Some(text) = answer.get("value") {
                    reads.entry(op["key"].to_string()).or_default().insert(data(text));
                }
            }
        }
        Self(reads)
    }

    /// Whether a read may show what an operation writes. Any other write can only make reads wrong,
    /// so a transaction with only such writes helps no order.
    fn may_show(&self, op: &Json) -> bool {
        let value = data(&op["value"]);
        self.0.get(&op["key"].to_string()).into_iter().flatten().any(|text| {
            match op["f"].as_str() {
                Some("put") => text.starts_with(&value),
                Some("append") => (0..text.len()).any(|at| text[at..].starts_with(&value)),
                _ => false,
            }
        })
    }

    /// Drops the keys that no named transaction reads. All texts that are a prefix of no read count
    /// as one.
    fn known(&self, mut held: Json) -> Json {
        held.as_object_mut().expect("transactions leave a map").retain(|key, text| {
            let Some(reads) = self.0.get(key) else { return false };
            if !text.is_array() && !has_prefix(reads, &data(text)) {
                *text = json!([]);
            }
            true
        });
        held
    }
}

/// Tries all orders, and returns whether none linearizes all `named` operations. A configuration
/// has the remaining named operations, the other additions so far, and the value as `known`
/// normalizes it.
fn search(
    named: &[&&Call],
    others: &[&&Call],
    start: Json,
    known: impl Fn(Json) -> Json,
    budget: &mut Budget<'_>,
) -> Option<bool> {
    let start = ((0..named.len()).collect::<Vec<_>>(), Vec::new(), start.to_string());
    let (mut seen, mut open) = (BTreeSet::from([start.clone()]), vec![start]);
    while let Some((left, added, text)) = open.pop() {
        // An operation that was invoked later than this cannot be next.
        let Some(deadline) = left.iter().map(|at| named[*at].completed).min() else {
            return Some(false);
        };
        let held: Json = serde_json::from_str(&text).expect("it was written as JSON");
        // The named operations are pushed last, so the search explores them first.
        let of_others = others.iter().enumerate().map(|(at, call)| (at, call, false));
        let next = of_others.chain(left.iter().rev().map(|at| (*at, &named[*at], true)));
        for (at, call, is_named) in next.filter(|(_, call, _)| call.invoked <= deadline) {
            budget.spend(1 + list(&call.op["ops"]).len() + text.len() / BYTES_PER_STEP, 0)?;
            let answer = if is_named { &call.answer } else { &Json::Null };
            let Some(after) = step(&held, &call.op, answer) else { continue };
            let (mut left, mut added, after) =
                (left.clone(), added.clone(), known(after).to_string());
            if is_named {
                left.retain(|other| *other != at);
            } else if call.op["f"] == "add" {
                let Err(position) = added.binary_search(&at) else { continue };
                added.insert(position, at);
            }
            let bytes = CONFIGURATION_BYTES
                + size_of_val(&left[..])
                + size_of_val(&added[..])
                + after.len();
            if seen.insert((left.clone(), added.clone(), after.clone())) {
                budget.spend(0, 2 * bytes)?;
                open.push((left, added, after));
            }
        }
        if seen.len() * named.len() > MAX_CONFIGURATIONS {
            return budget.give_up();
        }
    }
    Some(true)
}

/// Whether a named read returned a number that no subset of the additions reaches from the initial
/// value, or from a value that another named operation read or wrote before.
fn no_sum(named: &[&&Call], others: &[&&Call], start: &Json) -> bool {
    // The answers of the others do not count, so that these may have taken effect at any later
    // time.
    let named = named.iter().map(|call| (**call, call.completed));
    let all = named.clone().chain(others.iter().map(|call| (**call, u64::MAX)));
    let changes: Vec<_> = all.filter(|(call, _)| call.op["f"] != "read").collect();
    let shown = named.filter(|(call, _)| !call.answer.is_null()).filter_map(|(call, _)| {
        let is_read = call.op["f"] == "read";
        let value = if is_read { &call.answer["value"] } else { &call.op["value"] };
        let value = value.as_i64().filter(|_| is_read || call.op["f"] == "write");
        Some((call, i128::from(value?)))
    });
    let shown: Vec<_> = shown.collect();
    if shown.len().pow(2).saturating_mul(changes.len()) > MAX_CONFIGURATIONS {
        return false;
    }
    let is_wrong = |from: Option<&Call>, held: i128, to: &Call, value: i128| {
        let is_after = |time: u64| from.is_none_or(|from| from.completed < time);
        let (mut min, mut max) = (held, held);
        for (call, done) in &changes {
            let is_from = from.is_some_and(|from| std::ptr::eq(from, *call));
            if is_from || call.invoked > to.completed || from.is_some_and(|it| *done < it.invoked) {
                continue;
            }
            if call.op["f"] != "add" {
                return false;
            }
            let more = i128::from(call.op["value"].as_i64().unwrap_or(0));
            let is_sure = is_after(call.invoked) && *done < to.invoked;
            min += if is_sure { more } else { more.min(0) };
            max += if is_sure { more } else { more.max(0) };
        }
        let is_small = i64::try_from(min).is_ok() && i64::try_from(max).is_ok();
        is_after(to.invoked) && is_small && !(min..=max).contains(&value)
    };
    let mut reads = shown.iter().filter(|(to, _)| to.op["f"] == "read");
    reads.any(|(to, value)| {
        is_wrong(None, start.as_i64().unwrap_or(0).into(), to, *value)
            || shown.iter().any(|(from, held)| is_wrong(Some(from), *held, to, *value))
    })
}

/// Whether an operation may have put a key as it is shown.
fn may_put(op: &Json, kv: &Json) -> bool {
    let mut parts = list(&op["then"]).iter().chain(list(&op["else"]));
    op["f"] == "put" && op["key"] == kv["key"] && fits(kv, &written(op, number(&kv["mod"])))
        || parts.any(|op| may_put(op, kv))
}

/// The simple operations that a request executed, with their answers. `None` if the number of
/// responses is wrong.
fn parts<'a>(op: &'a Json, answer: &'a Json) -> Option<Vec<(&'a Json, &'a Json)>> {
    let Some(answers) = answer.get("responses").map(list) else { return Some(vec![(op, answer)]) };
    let branch = list(&op[if answer["succeeded"] == true { "then" } else { "else" }]);
    let parts = branch.iter().zip(answers).map(|(op, answer)| parts(op, answer));
    let parts: Option<Vec<_>> = parts.collect();
    parts.filter(|_| branch.len() == answers.len()).map(|parts| parts.concat())
}

/// An answered operation with its position: by revision, and the writer of a revision comes first.
type OrderedCall<'a> = ((u64, bool), &'a Call);

/// Whether `later` has an earlier position than `call` against real time, or both made the same
/// revision.
fn is_late(&(position, call): &OrderedCall<'_>, &(other, later): &OrderedCall<'_>) -> bool {
    let is_after = call.completed < later.invoked && !may_be_stale(&later.op);
    other < position && is_after || other == position && !position.1 && !std::ptr::eq(call, later)
}

/// Whether no etcd store gives the `named` answers. The changes that they show go into one store,
/// which then has to reproduce the answers.
pub(crate) fn no_store(named: &[&Call], others: &[&Call]) -> bool {
    // The changes of keys, each with the revision until which the key stayed so.
    let mut known: Vec<(&str, &Json, u64)> = Vec::new();
    let (mut puts, mut ranges) = (Vec::new(), Vec::new());
    let mut placed: Vec<OrderedCall<'_>> = Vec::new();
    for call in named {
        for event in call.responses.iter().flat_map(|responses| list(&responses["events"])) {
            let (kv, at) = (&event["kv"], number(&event["kv"]["mod"]));
            known.push((if event["type"] == "put" { "put" } else { "delete" }, kv, at));
            if !only_says_key_existed(event) {
                known.push(("put", &event["prev_kv"], at.saturating_sub(1)));
            }
        }
        let Some(at) = call.answer["revision"].as_u64() else { continue };
        let Some(all) = parts(&call.op, &call.answer) else { return true };
        // A write has seen the revision before, and may read its own changes.
        let is_read = all.iter().all(|(op, _)| op["f"] == "range");
        let made = all.iter().any(|(op, it)| op["f"] == "put" || number(&it["deleted"]) > 0);
        placed.push(((at, !made), *call));
        for (op, answer) in all {
            let mut until = at.saturating_sub(u64::from(!is_read));
            if op["f"] == "put" {
                puts.push((written(op, at), at));
            } else if op["f"] == "range" {
                if !is_read || op["keys_only"] == true {
                    continue;
                }
                until = if number(&op["at"]) > 0 { number(&op["at"]) } else { at };
                let is_cut = number(&op["limit"]) > 0 && answer["more"] != false
                    || RANGE_FILTERS.iter().any(|cut| op.get(cut).is_some());
                if answer["kvs"].is_array() && !is_cut {
                    ranges.push((op, until, answer));
                }
            }
            let kvs = list(&answer["kvs"]).iter().chain(list(&answer["prev_kvs"]));
            known.extend(kvs.chain(answer.get("prev_kv")).map(|kv| ("put", kv, until)));
        }
    }
    known.retain(|(_, kv, _)| !kv.is_null());
    if known.iter().any(|(_, kv, _)| kv["mod"].is_null()) {
        return false;
    }
    known.extend(puts.iter().map(|(kv, at)| ("put", kv, *at)));
    let mut store = Store::default();
    if !known.iter().all(|(kind, kv, until)| store.learn(kind, kv, *until)) {
        return true;
    }
    let may_happen = || named.iter().filter(|call| !call.failed).chain(others);
    let is_over = |(kind, kv, until): &(&str, &Json, u64)| {
        *kind == "put" && store.at(kv, *until).iter().all(|there| there["mod"] != kv["mod"])
    };
    let is_wrong = |(op, at, answer): &(&Json, u64, &Json)| {
        let mut range = (*op).clone();
        range["at"] = json!(at);
        !fits(answer, &store.range(&range))
    };
    let max = 1 + may_happen().filter(|call| call.op["f"] != "range").count() as u64;
    known.iter().any(is_over)
        || ranges.iter().any(is_wrong)
        || named.iter().any(|call| {
            call.op["f"] == "watch" && !store.explains_watch(&call.op, &call.responses, u64::MAX)
        })
        || placed.iter().any(|one| one.0.0 > max || placed.iter().any(|other| is_late(one, other)))
        || store.puts().any(|kv| !may_happen().any(|call| may_put(&call.op, kv)))
}
