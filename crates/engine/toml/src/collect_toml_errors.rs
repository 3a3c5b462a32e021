//! Finds all errors of a document, although the parser stops at the first one.
//!
//! After each error the document is parsed again without the wrong entry. A required entry gets a
//! stand-in, so that the rest of its table is parsed too. Errors that only these changes cause are
//! not reported.

use std::ops::Range;

use quorate_base::Location;
use serde::de::DeserializeOwned;
use toml::de::{DeTable, DeValue};

use super::{DocumentError, GENERAL_REMEDY, deserialize, error_at, locate, normalized};

/// A value that parses, but is out of range or conflicts with others.
#[derive(Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Misfit {
    /// The value's tables and its name, joined by dots.
    pub path: String,
    /// The paths of the values with which it was compared.
    pub compared: &'static [&'static str],
    /// The mistake.
    pub what: String,
    /// The remedy.
    pub remedy: String,
}

/// As a path, this stands for the whole document.
const WHOLE_DOCUMENT: &str = "";

impl Misfit {
    /// Blames an error on the value at `path`.
    #[doc(hidden)]
    pub fn of_error(path: &str, error: quorate_base::Error) -> Misfit {
        let remedy = error.remedy.unwrap_or_else(|| GENERAL_REMEDY.to_owned());
        Misfit { path: path.to_owned(), compared: &[], what: error.what, remedy }
    }

    /// The same misfit, which any other mistake of the document may have caused. It is reported
    /// only if there is none.
    #[doc(hidden)]
    #[must_use]
    pub fn depending_on_all(self) -> Misfit {
        Misfit { compared: &[WHOLE_DOCUMENT], ..self }
    }

    fn paths(&self) -> impl Iterator<Item = &str> {
        std::iter::once(&self.path[..]).chain(self.compared.iter().copied())
    }
}

/// Refuses the value at `path`.
///
/// # Errors
/// Always.
pub fn misfit<T>(
    path: &str,
    what: impl Into<String>,
    remedy: impl Into<String>,
) -> Result<T, Misfit> {
    mismatch(path, &[], what, remedy)
}

/// Refuses a value that is valid by itself, but conflicts with those at `compared`.
///
/// # Errors
/// Always.
pub fn mismatch<T>(
    path: &str,
    compared: &'static [&'static str],
    what: impl Into<String>,
    remedy: impl Into<String>,
) -> Result<T, Misfit> {
    Err(Misfit { path: path.to_owned(), compared, what: what.into(), remedy: remedy.into() })
}

/// The largest number of mistakes that are reported.
const MAX_ERRORS: usize = 10;
/// The limit on attempts to parse the document.
const MAX_PARSE_ATTEMPTS: usize = 100;
/// A large document gets fewer, so that together they read no more than this.
const MAX_PARSED_BYTES: usize = 8 << 20;
/// One value of each type that an entry can have.
const STAND_INS: [&str; 4] = ["1", "'1s'", "'1%'", "''"];

/// Reads a document and checks its values.
///
/// # Errors
/// The first mistake of the document, with the others.
pub fn read_all<T: DeserializeOwned>(
    file: &str,
    text: &str,
    check: impl Fn(&T) -> Result<(), Misfit>,
) -> Result<T, DocumentError> {
    // Errors of the whole document point at its start. An empty first line separates them from
    // errors of the first table.
    let text = format!("\n{}", normalized(text));
    let attempts = (MAX_PARSED_BYTES / text.len()).clamp(1, MAX_PARSE_ATTEMPTS);
    let mut draft = Draft { text, stand_ins: Vec::new(), changed: Vec::new() };
    let mut found = Vec::new();
    for _ in 0..attempts {
        let (mut error, next) = match deserialize(&draft.text) {
            Ok(value) => match check(&value) {
                Ok(()) if found.is_empty() => return Ok(value),
                Ok(()) => break,
                Err(misfit) => {
                    let next = draft.without_misfit(&misfit);
                    let written = draft.entry_of(&misfit);
                    let Misfit { path, what, remedy, .. } = misfit;
                    let path = written.map_or(path, |entry| entry.path);
                    (error_at(file, &draft.text, &path, what, remedy), next)
                }
            },
            Err(error) => {
                let missing_field = error.0.missing_field;
                let meant_fields = error.0.meant_fields.clone();
                let error = locate(file, &draft.text, error);
                let next = draft.without_mistake(&error.place, missing_field, &meant_fields);
                (error, next)
            }
        };
        if next.is_genuine {
            error.place.line = draft.original_line(error.place.line);
            found.push(error);
        }
        match next.draft {
            Some(next) if found.len() < MAX_ERRORS => draft = next,
            _ => break,
        }
    }
    found.sort_by_key(|error| (error.place.line, error.place.column));
    let mut first = found.remove(0);
    first.others = found;
    Err(first)
}

/// A document that was changed to get past its mistakes.
#[derive(Clone)]
struct Draft {
    text: String,
    stand_ins: Vec<StandIn>,
    /// The paths of all entries that are no longer as in the document.
    changed: Vec<String>,
}

/// A line that was added for a missing entry.
#[derive(Clone)]
struct StandIn {
    line: usize,
    name: String,
    /// Which of [`STAND_INS`] is its value.
    value: usize,
}

/// How to go on after a mistake.
struct Continuation {
    /// Whether the original document has the error, and not only the draft.
    is_genuine: bool,
    /// The draft without the error; `None` if the rest cannot be parsed.
    draft: Option<Draft>,
}

/// An entry of the document.
struct Entry {
    path: String,
    /// The offsets of its name.
    name: Range<usize>,
    /// The end of its value.
    end: usize,
    is_table: bool,
}

impl Draft {
    fn without_mistake(
        &self,
        place: &Location,
        missing_field: Option<&str>,
        meant_fields: &[&str],
    ) -> Continuation {
        let offset = self.offset_of_line(place.line)
            + self
                .lines(place.line)
                .chars()
                .take(place.column - 1)
                .map(char::len_utf8)
                .sum::<usize>();
        if let Some(name) = missing_field {
            let table = self.table_at(offset);
            let path =
                table.as_ref().map_or(name.to_owned(), |table| format!("{}.{name}", table.path));
            let draft = match &table {
                Some(table) if !self.is_header(table) => self.without(table),
                Some(table) => self.with_stand_in(name, self.line_of(table.name.start) + 1, &path),
                None => self.with_stand_in(name, 2, &path),
            };
            return Continuation { is_genuine: !self.has_changed(&path), draft };
        }
        if let Some(place) = self.stand_ins.iter().position(|added| added.line == place.line) {
            return Continuation { is_genuine: false, draft: self.with_next_value(place) };
        }
        let entries = self.entries();
        let is_there = |entry: &&Entry| match entry.is_table {
            true => entry.name.contains(&offset),
            false => (entry.name.start..entry.end).contains(&offset),
        };
        match entries.iter().filter(is_there).max_by_key(|entry| entry.path.len()) {
            Some(entry) => Continuation {
                is_genuine: !self.has_changed(&entry.path),
                draft: self.without(entry).map(|draft| draft.lacking(entry, meant_fields)),
            },
            // Leaving out some lines may have broken the syntax of others.
            None => Continuation {
                is_genuine: self.changed.is_empty() || DeTable::parse(&self.text).is_ok(),
                draft: None,
            },
        }
    }

    /// Notes that an unknown entry may stand for one of these fields, whose absence is then no
    /// further mistake.
    fn lacking(mut self, unknown: &Entry, fields: &[&str]) -> Draft {
        let table = &unknown.path[..unknown.path.rfind('.').map_or(0, |dot| dot + 1)];
        let written = self.entries();
        let paths = fields.iter().map(|field| format!("{table}{field}"));
        self.changed.extend(paths.filter(|path| written.iter().all(|it| it.path != *path)));
        self
    }

    /// The first of a misfit's values that the document sets. The others may be defaults.
    fn entry_of(&self, misfit: &Misfit) -> Option<Entry> {
        misfit.paths().find_map(|path| self.entries().into_iter().find(|entry| entry.path == path))
    }

    fn without_misfit(&self, misfit: &Misfit) -> Continuation {
        let is_genuine = !misfit.paths().any(|path| self.has_changed(path));
        let draft = self.entry_of(misfit).as_ref().and_then(|entry| {
            let line = self.line_of(entry.name.start);
            match self.stand_ins.iter().position(|added| added.line == line) {
                Some(place) => self.with_next_value(place),
                None => self.without(entry),
            }
        });
        Continuation { is_genuine, draft }
    }

    /// Leaves out all lines of an entry. They are blank then, so that the others keep their
    /// numbers.
    fn without(&self, entry: &Entry) -> Option<Draft> {
        let begin = self.start_of_line(entry.name.start);
        let end = match self.is_header(entry) {
            // A table reaches up to the next one.
            true => self.next_header(entry).map(|start| start - 1),
            false => self.text[entry.end..].find('\n').map(|next| entry.end + next),
        };
        let lines = begin..end.unwrap_or(self.text.len());
        let mut draft = self.clone();
        draft.changed.push(entry.path.clone());
        let left_out = self.entries().into_iter().filter(|entry| lines.contains(&entry.name.start));
        draft.changed.extend(left_out.filter(|entry| !entry.is_table).map(|entry| entry.path));
        let blank: String = self.text[lines.clone()].chars().filter(|c| *c == '\n').collect();
        draft.text.replace_range(lines, &blank);
        Some(draft)
    }

    /// The offset of the line with the first header after that of a table.
    fn next_header(&self, table: &Entry) -> Option<usize> {
        let headers = self.entries().into_iter().filter(|entry| self.is_header(entry));
        let starts = headers.map(|entry| self.start_of_line(entry.name.start));
        starts.filter(|start| *start > table.name.start).min()
    }

    /// Adds a stand-in for a missing entry, as this line.
    fn with_stand_in(&self, name: &str, line: usize, path: &str) -> Option<Draft> {
        let mut draft = self.clone();
        for added in draft.stand_ins.iter_mut().filter(|added| added.line >= line) {
            added.line += 1;
        }
        let before = self.offset_of_line(line);
        let is_cut_off = before > 0 && !self.text[..before].ends_with('\n');
        let text = format!("{}{name} = {}\n", if is_cut_off { "\n" } else { "" }, STAND_INS[0]);
        draft.text.insert_str(before, &text);
        draft.stand_ins.push(StandIn { line, name: name.to_owned(), value: 0 });
        draft.changed.push(path.to_owned());
        Some(draft)
    }

    /// Tries another value for a stand-in. If none is right, its whole table is left out.
    fn with_next_value(&self, place: usize) -> Option<Draft> {
        let mut draft = self.clone();
        let StandIn { line, name, value } = &mut draft.stand_ins[place];
        *value += 1;
        let begin = self.offset_of_line(*line);
        let end = begin + self.lines(*line).find('\n')?;
        if let Some(value) = STAND_INS.get(*value) {
            draft.text.replace_range(begin..end, &format!("{name} = {value}"));
            return Some(draft);
        }
        let entries = self.entries();
        let table = entries.iter().filter(|entry| entry.name.start < begin);
        let table = table.filter(|entry| entry.is_table && self.is_header(entry));
        self.without(table.max_by_key(|entry| entry.name.start)?)
    }

    fn has_changed(&self, path: &str) -> bool {
        let is_in = |changed: &String| {
            path.strip_prefix(&changed[..])
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        self.changed.iter().any(|changed| path == WHOLE_DOCUMENT || is_in(changed))
    }

    fn entries(&self) -> Vec<Entry> {
        let mut entries = Vec::new();
        if let Ok(root) = DeTable::parse(&self.text) {
            collect(&self.text, root.get_ref(), "", &mut entries);
        }
        entries
    }

    /// The innermost table whose header or value begins at this offset.
    fn table_at(&self, offset: usize) -> Option<Entry> {
        let start = self.start_of_line(offset);
        let line = start..=start + self.text[start..].split('\n').next().map_or(0, str::len);
        let tables = self.entries().into_iter().filter(|entry| entry.is_table);
        let here = tables.filter(|entry| line.contains(&entry.name.start));
        here.max_by_key(|entry| entry.name.start)
    }

    /// Whether a table has a `[header]`, unlike an inline table.
    fn is_header(&self, entry: &Entry) -> bool {
        entry.is_table
            && self.text[self.start_of_line(entry.name.start)..].trim_start().starts_with('[')
    }

    fn start_of_line(&self, offset: usize) -> usize {
        self.text[..offset].rfind('\n').map_or(0, |end| end + 1)
    }

    fn line_of(&self, offset: usize) -> usize {
        self.text[..offset].matches('\n').count() + 1
    }

    fn offset_of_line(&self, line: usize) -> usize {
        self.text.split_inclusive('\n').take(line - 1).map(str::len).sum()
    }

    /// The text from this line on.
    fn lines(&self, line: usize) -> &str {
        &self.text[self.offset_of_line(line)..]
    }

    /// The number that a line has in the document itself.
    fn original_line(&self, line: usize) -> usize {
        let added = 1 + self.stand_ins.iter().filter(|added| added.line < line).count();
        line.saturating_sub(added).max(1)
    }
}

fn collect(text: &str, table: &DeTable<'_>, tables: &str, entries: &mut Vec<Entry>) {
    for (name, value) in table {
        let path = match tables {
            "" => name.get_ref().to_string(),
            _ => format!("{tables}.{}", name.get_ref()),
        };
        let mut is_table = false;
        if let DeValue::Table(inner) = value.get_ref() {
            is_table = true;
            collect(text, inner, &path, entries);
        }
        let elements = value.get_ref().as_array().into_iter().flatten().enumerate();
        for (position, element) in elements {
            // The tables of a list that have `[[headers]]` can be left out one by one.
            let header = &text[element.span().start..];
            let length = header.starts_with("[[").then(|| header.find(']')).flatten();
            if let (Some(inner), Some(length)) = (element.get_ref().as_table(), length) {
                is_table = true;
                let path = format!("{path}.{position}");
                collect(text, inner, &path, entries);
                // The end of its header stands for the name that it lacks.
                let end = element.span().start + length;
                entries.push(Entry { path, name: end..end, end, is_table });
            }
        }
        let end = value.span().end.max(name.span().end);
        entries.push(Entry { path, name: name.span(), end, is_table });
    }
}
