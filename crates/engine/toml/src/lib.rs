//! Reads TOML documents, with errors that name the location and the remedy.
//!
//! Scenarios, repro files and the files of other subjects share this crate. It knows none of them.

mod collect_toml_errors;
mod deserializer;
mod lookalike;
mod names;
mod refusal;
mod syntax_errors;

use quorate_base::encoding::normalized;
use quorate_base::spelling::{closest, meant};
use serde::de::DeserializeOwned;
use thiserror::Error;
use toml::de::{DeTable, DeValue};

pub use collect_toml_errors::{Misfit, misfit, mismatch, read_all};
#[doc(hidden)]
pub use deserializer::ONE_OR_LIST;
pub use lookalike::Lookalike;
#[doc(hidden)]
pub use names::read_name;
pub use quorate_base::Location;
pub use refusal::refusal;

/// For an error that has no remedy of its own.
const GENERAL_REMEDY: &str = "correct the value at this place";

/// A mistake in a document, with its location and its remedy.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{place}: {what}; {remedy}")]
pub struct DocumentError {
    /// The location of the mistake.
    pub place: Location,
    /// The mistake.
    pub what: String,
    /// The remedy.
    pub remedy: String,
    /// Further mistakes in the same document, below this one.
    pub others: Vec<DocumentError>,
}

impl From<DocumentError> for quorate_base::Error {
    fn from(DocumentError { place, what, remedy, others }: DocumentError) -> Self {
        let mut error = Self::with_remedy(format!("{place}: {what}"), remedy);
        error.place = Some(Box::new(place));
        error.others = others.into_iter().map(Self::from).collect();
        error
    }
}

/// The location of the byte `offset` in `text`.
fn location_of(file: &str, text: &str, offset: usize) -> Location {
    let before = text.get(..offset).unwrap_or(text);
    let line_start = before.rfind('\n').map_or(0, |newline| newline + 1);
    Location {
        file: file.to_owned(),
        line: before.matches('\n').count() + 1,
        column: before[line_start..].chars().count() + 1,
    }
}

/// Reads a document.
///
/// A type gives the remedy for a wrong value by a [`refusal()`].
pub fn read<T: DeserializeOwned>(file: &str, text: &str) -> Result<T, DocumentError> {
    let text = &normalized(text);
    deserialize(text).map_err(|error| locate(file, text, error))
}

/// Like [`read`], for a text that was converted from another format. Its remedies show no TOML.
#[doc(hidden)]
pub fn read_converted<T: DeserializeOwned>(text: &str) -> Result<T, DocumentError> {
    let text = &normalized(text);
    deserialize(text).map_err(|error| locate("", text, error.without_toml()))
}

fn deserialize<T: DeserializeOwned>(normalized_text: &str) -> Result<T, deserializer::Error> {
    deserializer::Value::parse(normalized_text).and_then(T::deserialize)
}

fn locate(file: &str, text: &str, error: deserializer::Error) -> DocumentError {
    let deserializer::Mistake { what, remedy, offset, .. } = *error.0;
    error_in(location_of(file, text, offset.unwrap_or(0)), what, remedy)
}

/// A wrong name or value that `what` quotes may look right, so the remedy names its lookalike.
fn error_in(place: Location, what: String, mut remedy: String) -> DocumentError {
    if let Some(found) = what.chars().find_map(Lookalike::of) {
        remedy = format!("{remedy} (it has {})", found.name());
    }
    DocumentError { place, what, remedy, others: Vec::new() }
}

/// An error about the value at `path` (its tables' names and its own, joined by dots). An element
/// of a list has its position from 0 for a name.
///
/// The error points at the innermost part of the path that is written down, since the wrong value
/// may be a default.
pub fn error_at(file: &str, text: &str, path: &str, what: String, remedy: String) -> DocumentError {
    let text = &normalized(text);
    error_in(location_of(file, text, offset_of(text, path)), what, remedy)
}

fn offset_of(text: &str, path: &str) -> usize {
    let Ok(root) = DeTable::parse(text) else { return 0 };
    let root = DeValue::Table(root.into_inner());
    let mut value = &root;
    let mut offset = 0;
    let mut rest = path;
    while !rest.is_empty() {
        let name = first_name(value, rest);
        rest = rest.get(name.len() + 1..).unwrap_or_default();
        let (start, inner) = match value {
            DeValue::Table(table) => match meant(name, table.keys().map(|key| &**key.get_ref()))
                .and_then(|written| table.get_key_value(written))
            {
                Some((key, inner)) if inner.get_ref().is_table() => (key.span().start, inner),
                Some((_, inner)) => (inner.span().start, inner),
                None => break,
            },
            DeValue::Array(list) => match name.parse().ok().and_then(|at: usize| list.get(at)) {
                Some(inner) => (inner.span().start, inner),
                None => break,
            },
            _ => break,
        };
        offset = start;
        value = inner.get_ref();
    }
    offset
}

/// The longest key of a table with which a path begins, since a key in quotes may have dots.
/// Without one, the path up to its first dot.
fn first_name<'a>(value: &DeValue<'_>, path: &'a str) -> &'a str {
    let is_key = |name: &str| matches!(value, DeValue::Table(table) if table.contains_key(name));
    let mut name = path;
    while let Some((shorter, _)) = name.rsplit_once('.').filter(|_| !is_key(name)) {
        name = shorter;
    }
    name
}

/// The remedy for an unknown name.
#[doc(hidden)]
pub fn remedy_for_unknown(unknown: &str, known: &[&str]) -> String {
    let list = known.join(", ");
    match closest(unknown, known.iter().copied()) {
        Some(name) => format!("did you mean '{name}'? (known here: {list})"),
        None if known.is_empty() => "remove it: nothing is known here".to_owned(),
        None => format!("remove it, or use one that is known here: {list}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, serde::Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Example {
        #[serde(rename = "number")]
        _number: u32,
        #[serde(rename = "table")]
        _table: Option<Box<Example>>,
    }

    fn error(text: &str) -> String {
        read::<Example>("x.toml", text).expect_err(text).to_string()
    }

    #[test]
    fn errors_name_the_place_the_mistake_and_the_remedy() {
        for (text, expected) in [
            (
                "number = 1\nnumbr = 2",
                "x.toml:2:1: unknown field 'numbr'; did you mean 'number'? (known here: number, table)",
            ),
            (
                "number = 1\n\n[table]\nnumber = 2\nwhatever = 2",
                "x.toml:5:1: unknown field 'whatever'; remove it, or use one that is known here: \
                 number, table",
            ),
            (
                "number = 'one'",
                "x.toml:1:10: invalid type: string \"one\"; give a whole number from 0 to 4294967295",
            ),
            ("[table]\nnumber = 1", "x.toml:1:1: the field 'number' is missing; add it"),
        ] {
            assert_eq!(error(text), expected);
        }
        let broken = error("number = 1\nnumber =\n");
        assert!(broken.starts_with("x.toml:2:"), "{broken}");
    }

    #[test]
    fn slips_get_a_remedy_that_mends_them() {
        for (text, expected) in [
            ("number = “1 {a}”", "typographic quote (U+201C); replace it by a straight quote"),
            ("number = \"1”", "typographic quote (U+201D); replace it"),
            ("\u{a0} number = 1", "no-break space (U+00A0); replace it by a plain space"),
            ("'number\u{200b}' = 1", "(it has an invisible character (U+200B))"),
            ("number = \"a\\d\"", "; write each backslash twice"),
            ("number = \"C:\\Users\"", "; write each backslash twice"),
            ("number = 10s", "a range in quotes"),
            ("number = 1\nnumber = 2", "; remove one of the two"),
            ("number = 1\n[[table]]", "; write its header in single brackets"),
            ("number = 1\ntable = 2", "; give a table, whose fields are number, table"),
            ("number = 'a; b, expected c'", "\"a; b, expected c\"; give a whole number"),
            ("'a`; b' = 1", "unknown field 'a`; b'; remove it"),
        ] {
            let said = error(text);
            assert!(said.contains(expected), "{text}: {said}");
        }
    }

    #[test]
    fn a_hyphen_stands_for_an_underscore_except_in_a_name_of_the_user() {
        #[derive(Debug, PartialEq, serde::Deserialize)]
        #[serde(rename_all = "snake_case")]
        enum Kind {
            PowerLoss,
        }
        #[derive(Debug, serde::Deserialize)]
        struct Faults {
            by_name: std::collections::BTreeMap<String, Kind>,
        }
        let text = "[by-name]\nmy-node = 'power-loss'";
        assert_eq!(read::<Faults>("f", text).unwrap().by_name["my-node"], Kind::PowerLoss);
        let error = error_at("f", text, "by_name.my-node", "what".into(), "remedy".into());
        assert_eq!(error.place.to_string(), "f:2:11");
    }

    #[test]
    fn an_error_without_a_remedy_gets_one_at_its_place() {
        let misfit = Misfit::of_error("image", quorate_base::Error::new("it cannot be read"));
        assert_eq!(misfit.remedy, GENERAL_REMEDY);
    }

    #[test]
    fn a_text_of_several_lines_has_no_carriage_returns() {
        let table: toml::Table = read("f", "\u{feff}a = '''\r\nb\r\n'''\r\n").unwrap();
        assert_eq!(table["a"].as_str(), Some("b\n"));
    }

    #[test]
    fn an_error_points_to_the_value_of_a_path_or_to_the_innermost_table_that_exists() {
        let text = "a = 1\n[b]\nc = 2\n[b.d]\ne = 'é'\n[[f]]\n[[f]]\ng = [1, 2]";
        for (path, place) in [
            ("a", "f:1:5"),
            ("b.c", "f:3:5"),
            ("b.d.e", "f:5:5"),
            ("b.d.missing", "f:4:4"),
            ("f.1.g.1", "f:8:9"),
            ("missing.too", "f:1:1"),
        ] {
            let error = error_at("f", text, path, "what".into(), "remedy".into());
            assert_eq!(error.place.to_string(), place, "{path}");
        }
    }
}
