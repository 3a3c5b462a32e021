//! The verifier's models, which answer in JSON: a register or a text, and an etcd store that keeps
//! all known changes.

use std::collections::BTreeMap;

use quorate_history::Data;
use serde::Deserialize;
use serde_json::{Value as Json, json};

/// Whether all observed fields are right. Fields that are not known are not judged.
pub(crate) fn fits(observed: &Json, known: &Json) -> bool {
    match (observed, known) {
        (Json::Object(observed), Json::Object(known)) => {
            observed.iter().all(|(name, it)| known.get(name).is_none_or(|known| fits(it, known)))
        }
        (Json::Array(observed), Json::Array(known)) => {
            observed.len() == known.len() && observed.iter().zip(known).all(|(a, b)| fits(a, b))
        }
        _ => observed == known,
    }
}

/// The bytes of a key or a value; empty if it is missing.
pub(crate) fn data(json: &Json) -> Data {
    Data::deserialize(json).unwrap_or_default()
}

/// A number; 0 where there is none.
pub(crate) fn number(json: &Json) -> u64 {
    json.as_u64().unwrap_or(0)
}

/// The fields of a key that a put at revision `at` determines by itself.
pub(crate) fn written(put: &Json, at: u64) -> Json {
    let mut kv = json!({ "key": put["key"], "mod": at });
    if put["ignore_value"] != true {
        kv["value"] = put["value"].clone();
    }
    if put["ignore_lease"] != true {
        kv["lease"] = json!(put["lease"].as_i64().unwrap_or(0));
    }
    kv
}

/// The value of a register or a text after an operation; `None` if that cannot have been answered
/// so.
pub(crate) fn step(held: &Json, op: &Json, answer: &Json) -> Option<Json> {
    let is_old = *held == op["old"];
    let (after, expected) = match op["f"].as_str()? {
        "write" | "put" => (op["value"].clone(), json!({})),
        "append" if held.is_array() => (held.clone(), json!({})),
        "append" => (json!(Data::from([&data(held)[..], &data(&op["value"])].concat())), json!({})),
        "add" => {
            let sum = held.as_i64().unwrap_or(0).wrapping_add(op["value"].as_i64()?);
            (json!(sum), json!({ "value": sum }))
        }
        "txn" => {
            let mut all = if held.is_object() { held.clone() } else { json!({}) };
            let mut responses = Vec::new();
            for op in list(&op["ops"]) {
                let key = op["key"].to_string();
                let before = all.get(&key).cloned().unwrap_or_else(|| json!(""));
                all[&key] = step(&before, op, &Json::Null)?;
                responses.push(if op["f"] == "get" {
                    json!({ "value": before })
                } else {
                    json!({})
                });
            }
            (all, json!({ "responses": responses }))
        }
        "cas" => (if is_old { &op["new"] } else { held }.clone(), json!({ "succeeded": is_old })),
        _ => (held.clone(), json!({ "value": held })),
    };
    (answer.is_null() || fits(answer, &expected)).then_some(after)
}

#[derive(Default)]
pub(crate) struct Store {
    /// The newest revision that changed anything.
    newest: u64,
    /// The change of each key by each revision, as a watch event.
    keys: BTreeMap<Data, BTreeMap<u64, Json>>,
}

impl Store {
    /// An empty store is at revision 1.
    fn revision(&self) -> u64 {
        self.newest.max(1)
    }

    /// Carries an operation out, and says whether it may have been answered so.
    pub(crate) fn carry_out(&mut self, op: &Json, answer: &Json) -> bool {
        let Some(mut expected) = self.apply(op, self.revision() + 1) else { return false };
        expected["revision"] = json!(self.revision());
        answer.is_null() || fits(answer, &expected)
    }

    /// The answer of an operation that makes the `next` revision, if it changes anything. `None`
    /// where it would have been refused.
    fn apply(&mut self, op: &Json, next: u64) -> Option<Json> {
        Some(match op["f"].as_str()? {
            "put" => {
                let before = self.at(op, next).pop().unwrap_or_default();
                let mut kv = written(op, next);
                for (name, value) in before.as_object().into_iter().flatten() {
                    kv.as_object_mut()?.entry(name).or_insert_with(|| value.clone());
                }
                kv.get("value").and(kv.get("lease"))?;
                kv["create"] = json!(before["create"].as_u64().unwrap_or(next));
                kv["version"] = json!(number(&before["version"]) + 1);
                self.write("put", next, kv, &before);
                json!({ "prev_kv": if op["prev_kv"] == true { before } else { Json::Null } })
            }
            "range" if op["at"].as_u64() >= Some(next) => return None,
            "range" => self.range(op),
            "delete_range" => {
                let gone = self.at(op, next);
                self.delete(&gone, next);
                let shown = if op["prev_kv"] == true { &gone[..] } else { &[] };
                json!({ "deleted": gone.len(), "prev_kvs": shown })
            }
            "txn" => {
                // etcd evaluates comparisons before any write, in nested transactions too.
                let holds = |compare| self.holds(compare, next - 1);
                let succeeded = list(&op["compare"]).iter().all(holds);
                let branch = list(&op[if succeeded { "then" } else { "else" }]);
                let responses: Option<Vec<_>> =
                    branch.iter().map(|op| self.apply(op, next)).collect();
                json!({ "succeeded": succeeded, "responses": responses? })
            }
            "lease_revoke" => {
                let mut gone = self.at(&json!({ "key": "", "range_end": "\0" }), next);
                gone.retain(|kv| kv["lease"] == op["id"]);
                self.delete(&gone, next);
                json!({})
            }
            "lock" => {
                // The client that put the oldest key under the name holds it.
                let under = |next: u8| Data::from([&data(&op["name"])[..], &[next]].concat());
                let row = json!({ "key": under(b'/'), "range_end": under(b'/' + 1) });
                json!({ "key": self.at(&row, next).iter().min_by_key(|kv| kv["create"].as_u64())?["key"] })
            }
            _ => json!({}),
        })
    }

    /// The known changes of the keys that an operation or a comparison asks for.
    fn within(&self, asked: &Json) -> impl Iterator<Item = (&Data, &BTreeMap<u64, Json>)> {
        let (from, end) = (data(&asked["key"]), data(&asked["range_end"]));
        self.keys.range(from.clone()..).take_while(move |(key, _)| match &end[..] {
            [] => **key == from,
            [0] => true,
            end => &key[..] < end,
        })
    }

    /// The requested keys that are known to have existed at `revision`.
    pub(crate) fn at(&self, asked: &Json, revision: u64) -> Vec<Json> {
        let there = |(_, events): (_, &BTreeMap<u64, Json>)| {
            let event = events.range(..=revision).next_back()?.1;
            let until = event["until"].as_u64().unwrap_or(u64::MAX);
            (event["type"] == "put" && revision <= until).then(|| event["kv"].clone())
        };
        self.within(asked).filter_map(there).collect()
    }

    fn write(&mut self, kind: &str, next: u64, kv: Json, before: &Json) {
        let event = json!({ "type": kind, "kv": kv, "prev_kv": before });
        self.keys.entry(data(&event["kv"]["key"])).or_default().insert(next, event);
        self.newest = next;
    }

    fn delete(&mut self, gone: &[Json], next: u64) {
        for kv in gone {
            self.write("delete", next, json!({ "key": kv["key"], "mod": next }), kv);
        }
    }

    /// Records a key's state from its mod revision up to `until`. Returns false if that state is
    /// impossible, or contradicts the known ones.
    pub(crate) fn learn(&mut self, kind: &str, kv: &Json, until: u64) -> bool {
        let Some(written) = kv["mod"].as_u64() else { return true };
        let events = self.keys.entry(data(&kv["key"])).or_default();
        let event = events.entry(written).or_insert_with(|| json!({ "type": kind, "kv": {} }));
        let is_new = event["type"] == kind && fits(kv, &event["kv"]) && written <= until;
        for (name, value) in kv.as_object().into_iter().flatten() {
            event["kv"][name] = value.clone();
        }
        event["until"] = json!(event["until"].as_u64().max(Some(until)));
        let writes = (written + 1).saturating_sub(kv["create"].as_u64().unwrap_or(1));
        is_new && kv["version"].as_u64().is_none_or(|version| (1..=writes).contains(&version))
    }

    /// The keys and values of all known puts.
    pub(crate) fn puts(&self) -> impl Iterator<Item = &Json> {
        let events = self.keys.values().flat_map(BTreeMap::values);
        events.filter(|event| event["type"] == "put").map(|event| &event["kv"])
    }

    fn holds(&self, compare: &Json, revision: u64) -> bool {
        let mut found = self.at(compare, revision);
        if found.is_empty() {
            found.push(json!({ "version": 0, "create": 0, "mod": 0, "lease": 0 }));
        }
        let field = compare["target"].as_str().unwrap_or_default();
        found.iter().all(|kv| {
            let Some(held) = kv.get(field) else { return false };
            let (held, asked) = (rank(held), rank(&compare["value"]));
            match compare["op"].as_str() {
                Some("=") => held == asked,
                Some("!=") => held != asked,
                Some("<") => held < asked,
                _ => held > asked,
            }
        })
    }

    pub(crate) fn range(&self, op: &Json) -> Json {
        let number = |name: &str| op[name].as_u64().filter(|number| *number > 0);
        let mut found = self.at(op, number("at").unwrap_or(u64::MAX));
        let count = found.len();
        found.retain(|kv| {
            op["count_only"] != true
                && kv["mod"].as_u64() >= number("min_mod")
                && kv["create"].as_u64() >= number("min_create")
                && number("max_mod").is_none_or(|max| kv["mod"].as_u64() <= Some(max))
                && number("max_create").is_none_or(|max| kv["create"].as_u64() <= Some(max))
        });
        let limit = number("limit").map_or(usize::MAX, |limit| limit as usize);
        let more = found.len() > limit;
        if let Some(field) = op["sort"]["target"].as_str() {
            // With the sort order `none`, etcd sorts no more than one key past the limit.
            let bounds = ["min_mod", "max_mod", "min_create", "max_create"];
            let is_filtered = bounds.iter().any(|bound| number(bound).is_some());
            if op["sort"]["order"] == "none" && !is_filtered {
                found.truncate(limit.saturating_add(1));
            }
            found.sort_by(|one, other| {
                let ordering = rank(&one[field]).cmp(&rank(&other[field]));
                if op["sort"]["order"] == "descend" { ordering.reverse() } else { ordering }
            });
        }
        found.truncate(limit);
        for kv in found.iter_mut().filter(|_| op["keys_only"] == true) {
            kv["value"] = json!("");
        }
        json!({ "kvs": found, "count": count, "more": more })
    }

    /// Whether a watch received all changes, in order, up to its last event or notification. The
    /// previous value of a key may be missing if its revision was `compacted`.
    pub(crate) fn explains_watch(&self, watch: &Json, responses: &[Json], compacted: u64) -> bool {
        let responses: Vec<_> =
            responses.iter().take_while(|it| it.get("compact_revision").is_none()).collect();
        // The fragments of an unfinished response prove nothing.
        let whole =
            responses.iter().rposition(|it| it["fragment"] != true).map_or(0, |last| last + 1);
        let at = |event: &Json| number(&event["kv"]["mod"]);
        let (mut from, mut to, mut seen) = (number(&watch["start"]), 0, Vec::new());
        for response in &responses[..whole] {
            let (events, header) = (list(&response["events"]), response["revision"].as_u64());
            let newest = events.last().map(at);
            let progress = header.filter(|_| response["progress"] == true);
            if newest.zip(header).is_some_and(|(newest, header)| newest > header)
                || progress.is_some_and(|it| it + 1 < number(&watch["start"]))
            {
                return false;
            }
            if from == 0 {
                from = events.first().map(at).or(header.map(|header| header + 1)).unwrap_or(0);
            }
            to = newest.or(progress).unwrap_or(0).max(to);
            seen.extend(events);
        }
        let mut happened = BTreeMap::new();
        for (key, events) in self.within(watch) {
            for (revision, event) in events.range(from..).take_while(|it| *it.0 <= to) {
                let filter = json!(format!("no_{}", event["type"].as_str().unwrap_or_default()));
                if list(&watch["filters"]).contains(&filter) {
                    continue;
                }
                let mut known = json!({ "type": event["type"], "kv": event["kv"] });
                if *revision > compacted {
                    let before = event.get("prev_kv").filter(|_| watch["prev_kv"] == true);
                    known["prev_kv"] = json!(before);
                }
                happened.insert((*revision, key), (known, event));
            }
        }
        let in_order = seen.is_sorted_by_key(|event| at(event));
        seen.sort_by_key(|event| (at(event), data(&event["kv"]["key"])));
        in_order
            && seen.len() == happened.len()
            && seen.iter().zip(happened.values()).all(|(seen, (known, whole))| {
                fits(seen, if only_says_key_existed(seen) { whole } else { known })
            })
    }
}

/// Whether an event's `prev_kv` has only the key, which is allowed even if the watch did not
/// request it.
pub(crate) fn only_says_key_existed(event: &Json) -> bool {
    event["prev_kv"].as_object().is_some_and(|before| before.len() == 1)
}

/// A sort key that orders numbers numerically and bytes lexicographically.
fn rank(value: &Json) -> (Option<i64>, Data) {
    (value.as_i64(), data(value))
}

pub(crate) fn list(json: &Json) -> &[Json] {
    json.as_array().map_or(&[], Vec::as_slice)
}
