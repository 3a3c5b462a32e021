//! The values in the body of an answer or a request.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::http::{Answer, decoded};
use super::placeholders::{UNIQUE, word, words_in};

/// The field that has the last part of the header `Location`.
const LOCATION: &str = "(location)";
/// From this length on, a key with a digit is taken for an id rather than for the name of a field.
const MIN_LENGTH_OF_ID: usize = 8;

/// A body that is no JSON is one string.
pub(super) fn parse(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|_| text.trim().into())
}

/// A body that is no JSON is a list of its lines, each of which may be.
pub(super) fn parse_list(text: &str) -> Value {
    let lines = || text.lines().filter(|line| !line.trim().is_empty()).map(parse).collect();
    serde_json::from_str(text).unwrap_or_else(|_| lines())
}

/// The body of a request may be a form too.
pub(super) fn parse_sent(text: &str) -> Value {
    let pair = |pair: &str| {
        let (name, value) = pair.split_once('=')?;
        Some((decoded(name), Value::from(decoded(&value.replace('+', " ")))))
    };
    let form = || Some(Value::Object(text.split('&').map(pair).collect::<Option<_>>()?));
    serde_json::from_str(text).ok().or_else(form).unwrap_or_else(|| text.trim().into())
}

/// `None` unless it is a scalar that says something.
pub(super) fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()).filter(|it| !it.is_empty()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}

/// Whether an object with this key is a collection, like a list.
pub(super) fn is_key_of_entry(key: &str) -> bool {
    let digits = key.bytes().filter(u8::is_ascii_digit).count();
    digits > 0 && digits == key.len()
        || digits > 2 && key.len() >= MIN_LENGTH_OF_ID
        || !words_in(key).is_empty()
}

pub(super) fn child(path: &str, key: &str) -> String {
    if path.is_empty() { key.to_owned() } else { format!("{path}.{key}") }
}

/// The name of the innermost field of a path.
pub(super) fn last_name(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or_default().trim_end_matches("[]")
}

/// Whether a path leads to or through one of these fields. Each is a name, or a path as a report has it.
pub(super) fn is_within(path: &str, fields: &BTreeSet<String>) -> bool {
    let names = |path: &str| {
        let names = path.split('.').filter_map(|it| it.split('[').next());
        format!(".{}.", Vec::from_iter(names.filter(|it| !it.is_empty())).join("."))
    };
    fields.iter().any(|field| names(path).contains(&names(field)))
}

/// Each scalar of a record with its path, in which the positions of a list are left out.
pub(super) fn scalars(record: &Value) -> Vec<(String, &Value)> {
    fn add<'a>(path: String, value: &'a Value, all: &mut Vec<(String, &'a Value)>) {
        match value {
            Value::Array(items) => items.iter().for_each(|it| add(format!("{path}[]"), it, all)),
            Value::Object(fields) => {
                for (key, inner) in fields.iter().filter(|(key, _)| !is_key_of_entry(key)) {
                    add(child(&path, key), inner, all);
                }
            }
            _ => all.push((path, value)),
        }
    }
    let mut all = Vec::new();
    add(String::new(), record, &mut all);
    all
}

/// The entries of the list that a page is about. A longer one may stand beside it, such as the columns
/// of a table, so it prefers one that shows writes, and one that differs on a neighbouring page.
pub(super) fn entries(page: &Value, neighbour: Option<&Value>) -> Vec<String> {
    main_list(&lists("", page), neighbour.map(|it| lists("", it)).as_ref()).to_vec()
}

/// Whether a page has entries, and not those of the page before it. Some servers give their last
/// page for any later one.
pub(super) fn has_new_entries(page: &Value, before: Option<&Value>) -> bool {
    let page = lists("", page);
    let before = before.map(|it| lists("", it));
    let own = main_list(&page, before.as_ref());
    !own.is_empty() && before.is_none_or(|before| own != main_list(&before, Some(&page)))
}

fn main_list<'a>(page: &'a Lists, neighbour: Option<&Lists>) -> &'a [String] {
    let best = page.iter().max_by_key(|(path, own)| {
        let other = neighbour.and_then(|it| it.get(*path)).map(Vec::as_slice).unwrap_or_default();
        let shows_writes = own.iter().chain(other).any(|it| !words_in(it).is_empty());
        let differs = neighbour.is_some() && own.as_slice() != other;
        (shows_writes && differs, shows_writes || differs, own.len())
    });
    best.map_or(&[], |(_, own)| own)
}

/// The entries of each outermost list, by its path. Those of markup are the writes that it shows.
type Lists = BTreeMap<String, Vec<String>>;

fn lists(path: &str, value: &Value) -> Lists {
    let mut all = BTreeMap::new();
    let own: Vec<String> = match value {
        Value::Array(items) if is_markup(items) => {
            let words = items.iter().filter_map(Value::as_str).flat_map(words_in);
            let numbers = BTreeSet::from_iter(words.map(|it| it.item));
            numbers.into_iter().filter_map(|number| word(UNIQUE, number)).collect()
        }
        Value::Array(items) => items.iter().map(Value::to_string).collect(),
        Value::Object(fields) => {
            all.extend(fields.iter().flat_map(|(key, it)| lists(&child(path, key), it)));
            let keyed = fields.iter().filter(|(key, _)| is_key_of_entry(key));
            keyed.map(|(key, it)| format!("{key}:{it}")).collect()
        }
        _ => return all,
    };
    all.insert(path.to_owned(), own);
    all
}

fn is_markup(lines: &[Value]) -> bool {
    lines.iter().all(Value::is_string)
        && lines.iter().filter_map(Value::as_str).any(|it| it.starts_with('<'))
}

/// The values that later requests can name, by paths such as `user.id` or `items.0.id`.
#[derive(Clone, Debug, Default)]
pub(super) struct Fields(pub(super) BTreeMap<String, String>);

impl Fields {
    /// The path below which an item keeps the fields of its request.
    pub(super) const SENT: &str = "request.body";

    pub(super) fn of(document: &Value) -> Fields {
        let mut fields = Fields::default();
        fields.add("", document);
        fields
    }

    pub(super) fn of_answer(answer: &Answer) -> Fields {
        let mut fields = Fields::of(&parse(&answer.body));
        // A page of text is no value.
        fields.0.retain(|path, value| !path.is_empty() || !value.contains(char::is_whitespace));
        let path = answer.header("location").and_then(|it| it.split(['?', '#']).next());
        let last = path.and_then(|it| it.rsplit('/').find(|part| !part.is_empty()));
        fields.0.extend(last.map(|it| (LOCATION.to_owned(), it.to_owned())));
        fields
    }

    fn add(&mut self, path: &str, value: &Value) {
        match value {
            Value::Array(items) => {
                for (position, item) in items.iter().enumerate() {
                    self.add(&child(path, &position.to_string()), item);
                }
            }
            Value::Object(all) => all.iter().for_each(|(key, it)| self.add(&child(path, key), it)),
            _ => self.0.extend(text_of(value).map(|text| (path.to_owned(), text))),
        }
    }

    /// The field with this path, or else the outermost one whose path ends so.
    pub(super) fn find(&self, name: &str) -> Option<&str> {
        let ending = format!(".{}", name.to_ascii_lowercase());
        let is_meant = |path: &str| format!(".{}", path.to_ascii_lowercase()).ends_with(&ending);
        let found = self.0.iter().filter(|(path, _)| is_meant(path));
        found.min_by_key(|(path, _)| path.matches('.').count()).map(|(_, value)| value.as_str())
    }

    /// The paths that may have an id, the likeliest first. A time may differ between all trials too,
    /// but two writes can share one.
    pub(super) fn paths_of_ids(&self) -> Vec<&str> {
        let answered = || self.0.keys().filter(|path| !path.starts_with(Fields::SENT));
        let rank = |path: &str| {
            let name = last_name(path).to_ascii_lowercase();
            let endings = ["key", "name", "number", "slug", "code", "ref", "url", "hash"];
            match name.as_str() {
                "id" | "_id" | "uid" | "uuid" | "pk" => Some(0),
                _ if name.ends_with("id") => Some(1),
                LOCATION | "" => Some(2),
                _ if endings.iter().any(|it| name.ends_with(it)) => Some(3),
                _ => (answered().count() == 1).then_some(4),
            }
        };
        let ranked = answered().filter_map(|path| Some((rank(path)?, path.as_str())));
        let mut ranked = Vec::from_iter(ranked);
        ranked.sort_by_key(|(rank, path)| (*rank, path.matches('.').count()));
        ranked.into_iter().map(|(_, path)| path).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(items: &[&str]) -> Value {
        serde_json::json!({"items": items, "columns": ["a", "b", "c"]})
    }

    #[test]
    fn the_entries_of_a_page_are_its_writes_and_not_a_longer_list_beside_them() {
        let first = page(&["uniq0001", "uniq0002"]);
        assert_eq!(entries(&first, None).len(), 2);
        assert_eq!(entries(&first, Some(&first)).len(), 2);
        assert_eq!(entries(&page(&["uniq0003"]), Some(&first)).len(), 1);
        assert!(entries(&page(&[]), Some(&first)).is_empty());
    }

    #[test]
    fn without_words_the_entries_are_those_that_differ_between_pages() {
        let first = page(&["milk", "tea"]);
        assert_eq!(entries(&page(&["rice"]), Some(&first)).len(), 1);
        assert!(entries(&page(&[]), Some(&first)).is_empty());
    }
}
