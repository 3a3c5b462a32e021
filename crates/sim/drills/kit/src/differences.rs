//! Names the fields in which two values differ, by the structure of their `{:#?}`.

use std::fmt::Debug;

/// Later differences usually follow from the first ones.
const MAX_DIFFERENCES: usize = 4;
/// A value may hold whole payloads. This is about three lines of a terminal.
const MAX_LINE: usize = 300;
/// Two values and their path fit into a line.
const MAX_VALUE: usize = 120;
/// How much of two long texts is shown before their first difference.
const CONTEXT: usize = 20;

/// A line for each of the first differences, such as `kvs[1].version is 3, and should be 4`.
pub(crate) fn differences(found: &dyn Debug, expected: &dyn Debug) -> Vec<String> {
    let texts = [found, expected].map(|value| format!("{value:#?}"));
    let [found, expected] = texts.each_ref().map(|text| Value::parse(text));
    let mut lines = Vec::new();
    compare("", found.as_ref(), expected.as_ref(), &mut lines);
    if lines.len() > MAX_DIFFERENCES {
        let more = lines.split_off(MAX_DIFFERENCES).len();
        lines.push(format!("and {more} more"));
    }
    lines
}

/// The beginning of a long line.
pub(crate) fn abridged(line: &str) -> String {
    excerpt(line, 0, MAX_LINE)
}

/// A line of `{:#?}`, with those that are indented below it.
#[derive(PartialEq)]
struct Value<'a> {
    /// The name of a field, or the key in a map.
    name: Option<String>,
    /// All of a simple value, or the part up to the opening bracket.
    head: &'a str,
    parts: Vec<Value<'a>>,
}

impl<'a> Value<'a> {
    fn parse(text: &'a str) -> Option<Value<'a>> {
        let mut lines = text.lines();
        Some(Value::parse_from(lines.next()?, &mut lines))
    }

    /// The value that begins with `line`.
    fn parse_from(line: &'a str, lines: &mut std::str::Lines<'a>) -> Value<'a> {
        let is_name = |name: &str| name.matches('"').count().is_multiple_of(2);
        let field = line.split_once(": ").filter(|(name, _)| is_name(name));
        let head = field.map_or(line, |(_, head)| head);
        let mut value = Value { name: field.map(|(name, _)| name.into()), head, parts: Vec::new() };
        if !head.ends_with(['(', '[', '{']) {
            return value;
        }
        while let Some(line) = lines.next().map(|line| line.trim().trim_end_matches(',')) {
            match line.strip_prefix([')', ']', '}']).map(|rest| rest.strip_prefix(": ")) {
                None => value.parts.push(Value::parse_from(line, lines)),
                Some(None) => break,
                // It was the key of a map, and its value follows.
                Some(Some(rest)) => {
                    return Value {
                        name: Some(value.in_one_line()),
                        ..Value::parse_from(rest, lines)
                    };
                }
            }
        }
        value
    }

    fn in_one_line(&self) -> String {
        let parts = self.parts.iter().map(|part| match &part.name {
            Some(name) => format!("{name}: {}", part.in_one_line()),
            None => part.in_one_line(),
        });
        let parts = Vec::from_iter(parts).join(", ");
        match self.head.chars().last() {
            Some('(') => format!("{}{parts})", self.head),
            Some('[') => format!("{}{parts}]", self.head),
            Some('{') => format!("{} {parts} }}", self.head),
            _ => self.head.to_owned(),
        }
    }

    fn field(&self, name: &str) -> Option<&Value<'a>> {
        self.parts.iter().find(|part| part.name.as_deref() == Some(name))
    }

    fn field_names(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| part.name.as_deref())
    }
}

fn compare(
    path: &str,
    found: Option<&Value<'_>>,
    expected: Option<&Value<'_>>,
    lines: &mut Vec<String>,
) {
    match (found, expected) {
        _ if found == expected => {}
        (Some(found), Some(expected)) if found.head == expected.head => {
            compare_parts(path, found, expected, lines);
        }
        _ => {
            let texts = [found, expected].map(|it| it.map_or("absent".into(), Value::in_one_line));
            let shared = texts[0].chars().zip(texts[1].chars()).take_while(|(a, b)| a == b).count();
            let from = if shared + CONTEXT > MAX_VALUE { shared - CONTEXT } else { 0 };
            let [found, expected] = texts.map(|text| excerpt(&text, from, MAX_VALUE));
            let subject = if path.is_empty() { "it" } else { path.trim_start_matches('.') };
            lines.push(format!("{subject} is {found}, and should be {expected}"));
        }
    }
}

fn compare_parts(path: &str, found: &Value<'_>, expected: &Value<'_>, lines: &mut Vec<String>) {
    if found.parts.iter().chain(&expected.parts).all(|part| part.name.is_some()) {
        let missing = expected.field_names().filter(|name| found.field(name).is_none());
        for name in found.field_names().chain(missing) {
            compare(&format!("{path}.{name}"), found.field(name), expected.field(name), lines);
        }
        return;
    }
    // `Some(…)` and newtypes add nothing to a path.
    let is_wrapper = found.head.ends_with('(') && found.parts.len() == 1;
    // Without their common end, an item that one list lacks does not shift all later ones.
    let from_end = found.parts.iter().rev().zip(expected.parts.iter().rev());
    let shared = from_end.take_while(|(found, expected)| found == expected).count();
    let [found, expected] = [found, expected].map(|it| &it.parts[..it.parts.len() - shared]);
    for at in 0..found.len().max(expected.len()) {
        let path = if is_wrapper { path.to_owned() } else { format!("{path}[{at}]") };
        compare(&path, found.get(at), expected.get(at), lines);
    }
}

/// At most `length` characters from `from` on, with a mark where some are left out.
fn excerpt(text: &str, from: usize, length: usize) -> String {
    let mark = |is_cut| if is_cut { "…" } else { "" };
    let shown = String::from_iter(text.chars().skip(from).take(length));
    format!("{}{shown}{}", mark(from > 0), mark(text.chars().count() > from + length))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::drill::Note;

    fn note(time_ns: u64, text: &str) -> Note {
        Note { time_ns, text: text.to_owned() }
    }

    #[test]
    fn only_the_fields_that_differ_are_named() {
        let found = Some([note(1, "a: {"), note(2, "b")]);
        let expected = Some([note(1, "a: {"), note(3, "b")]);
        assert_eq!(differences(&found, &expected), ["[1].time_ns is 2, and should be 3"]);
        assert_eq!(differences(&None::<u8>, &Some(1)), ["it is None, and should be Some(1)"]);
    }

    #[test]
    fn a_missing_item_is_one_difference() {
        assert_eq!(differences(&[1, 3, 4], &[1, 2, 3, 4]), ["[1] is absent, and should be 2"]);
        let found = BTreeMap::from([(Some(8), [2])]);
        let expected = BTreeMap::from([(Some(7), [1]), (Some(8), [2])]);
        assert_eq!(differences(&found, &expected), ["Some(7) is absent, and should be [1]"]);
    }

    #[test]
    fn long_values_are_shown_where_they_differ() {
        let [found, expected] = ["x", "y"].map(|end| "-".repeat(500) + end);
        let before = "-".repeat(CONTEXT);
        let line = format!(r#"it is …{before}x", and should be …{before}y""#);
        assert_eq!(differences(&found, &expected), [line]);
        assert_eq!(differences(&[0; 9], &[1; 9])[MAX_DIFFERENCES], "and 5 more");
    }
}
