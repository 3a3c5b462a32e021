//! The lines for a statement and for its rows, in any dialect.

use crate::secrets::{HIDDEN, hide_in, is_secret_name, quoted_len};
use crate::text::{self, MAX_LINE_CHARS};

const MAX_SHOWN_ROWS: usize = 3;
pub(super) const NULL: &str = "NULL";

/// The text of a statement, which may be executed many times.
#[derive(Clone)]
pub(super) struct Sql {
    text: String,
    /// Only a parser of SQL could tell which string is the password, so all are hidden.
    mentions_password: bool,
}

/// Both have strings in single quotes, and each has one more form.
#[derive(Clone, Copy)]
pub(crate) enum Dialect {
    /// `"text"`, which is a name in PostgreSQL.
    MySql,
    /// `$$text$$` or `$tag$text$tag$`.
    Postgres,
}

#[derive(Default)]
pub(super) struct Rows {
    pub(super) count: usize,
    first: Vec<String>,
}

impl Default for Sql {
    fn default() -> Sql {
        Sql { text: "an unknown prepared statement".to_owned(), mentions_password: false }
    }
}

impl Sql {
    pub(super) fn new(bytes: &[u8], dialect: Dialect) -> Sql {
        let text = text::collapsed(&String::from_utf8_lossy(bytes));
        let lower = text.to_ascii_lowercase();
        // The other forms of quotes may also enclose a name, or the code of a function.
        let bare = without_strings(&text, None);
        let mut names = bare.as_bytes().split(|it| !it.is_ascii_alphanumeric() && *it != b'_');
        let mentions_password =
            lower.contains("passw") || lower.contains(" identified ") || names.any(is_secret_name);
        // The name of a secret may be in the middle, so hiding comes before shortening.
        let text =
            hide_in(&if mentions_password { without_strings(&text, Some(dialect)) } else { text });
        Sql { text: without_middle(&text, MAX_LINE_CHARS), mentions_password }
    }

    pub(super) fn with(&self, parameters: &[String]) -> String {
        if parameters.is_empty() {
            return self.text.clone();
        }
        let shown = parameters.iter().map(|value| {
            let is_secret = self.mentions_password && value.starts_with('\'');
            if is_secret { HIDDEN.to_owned() } else { value.clone() }
        });
        let list = text::shortened(&text::joined(shown, ", "), MAX_LINE_CHARS / 2);
        let list = format!(" with ({list})");
        without_middle(&self.text, MAX_LINE_CHARS - list.chars().count()) + &list
    }
}

/// A long statement has its columns in the middle, and its condition at the end.
fn without_middle(text: &str, max_chars: usize) -> String {
    let len = text.chars().count();
    if len <= max_chars {
        return text.to_owned();
    }
    let head = max_chars / 3;
    let tail = text.chars().skip(len - (max_chars - head - 1));
    text.chars().take(head).chain(['…']).chain(tail).collect()
}

/// Without a dialect, only single quotes count.
fn without_strings(mut sql: &str, dialect: Option<Dialect>) -> String {
    let mut shown = String::new();
    while let Some(start) = sql.find(['\'', '"', '$']) {
        let (before, rest) = sql.split_at(start);
        shown += before;
        if let Some((quote, len)) = leading_string(rest, dialect) {
            shown += &format!("{quote}{HIDDEN}{quote}");
            sql = rest.get(len + 2 * quote.len()..).unwrap_or_default();
        } else {
            shown += &rest[..1];
            sql = &rest[1..];
        }
    }
    shown + sql
}

/// The quote of the string with which `sql` begins, and the length of its contents.
pub(crate) fn leading_string(sql: &str, dialect: Option<Dialect>) -> Option<(&str, usize)> {
    match (sql.chars().next()?, dialect) {
        (quote @ '\'', _) | (quote @ '"', Some(Dialect::MySql)) => {
            Some((&sql[..1], quoted_len(&sql[1..], quote)))
        }
        ('$', Some(Dialect::Postgres)) => {
            let after_tag =
                sql[1..].trim_start_matches(|it: char| it.is_alphanumeric() || it == '_');
            let contents = after_tag.strip_prefix('$')?;
            let quote = &sql[..sql.len() - contents.len()];
            Some((quote, contents.find(quote).unwrap_or(contents.len())))
        }
        _ => None,
    }
}

/// A value that was sent as text. A number needs no quotes.
pub(super) fn literal(bytes: &[u8]) -> String {
    let is_number = str::from_utf8(bytes).is_ok_and(|text| text.parse::<f64>().is_ok());
    text::value(bytes, if is_number { "" } else { "'" })
}

impl Rows {
    /// Asks for the values only if they will be shown.
    pub(super) fn push(&mut self, values: impl FnOnce() -> Option<Vec<String>>) {
        self.count += 1;
        if self.count <= MAX_SHOWN_ROWS {
            self.first.extend(values().map(|values| format!("({})", text::joined(values, ", "))));
        }
    }

    pub(super) fn after(&self, summary: &str) -> String {
        if self.first.is_empty() {
            return summary.to_owned();
        }
        let more = if self.count > self.first.len() { ", …" } else { "" };
        format!("{summary}: {}{more}", self.first.join(", "))
    }
}
