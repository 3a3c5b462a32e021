//! The shape of SQL: the verb of each statement and its table, and none of its values.

use std::sync::Arc;

use super::shapes::finished;
use crate::sql::statements::{Dialect, leading_string};

/// Drivers send these to set a connection up, so they are no requests.
const ROUTINE: &[&str] = &["SET", "SHOW", "USE", "RESET", "DISCARD", "DEALLOCATE"];
const WRITES: &[&str] = &["INSERT", "UPDATE", "DELETE", "MERGE"];
/// What may stand between a verb and the name that matters.
const FILLERS: &[&str] = &[
    "INTO",
    "FROM",
    "TABLE",
    "ONLY",
    "IGNORE",
    "LOW_PRIORITY",
    "IF",
    "NOT",
    "EXISTS",
    "OR",
    "REPLACE",
    "UNIQUE",
    "TEMP",
    "TEMPORARY",
    "UNLOGGED",
];

struct Token<'a> {
    text: &'a str,
    /// The number of parentheses around it.
    depth: usize,
}

/// Returns nothing for text that is empty or only routine.
pub(super) fn shape_of(sql: &[u8], dialect: Dialect) -> Option<Arc<str>> {
    let sql = String::from_utf8_lossy(sql);
    let tokens = tokens(&sql, dialect);
    let mut shapes = Vec::from_iter(tokens.split(|it| it.text == ";").filter_map(of_statement));
    shapes.dedup();
    (!shapes.is_empty()).then(|| finished(&shapes.join("; ")))
}

fn of_statement(tokens: &[Token<'_>]) -> Option<String> {
    let (verb, rest) = tokens[main_verb(tokens)?..].split_first()?;
    let verb = verb.text.to_ascii_uppercase();
    let object = match verb.as_str() {
        verb if ROUTINE.contains(&verb) => return None,
        "SELECT" => source(rest),
        "INSERT" | "REPLACE" | "UPDATE" | "DELETE" | "MERGE" | "COPY" | "TRUNCATE" | "LOCK"
        | "CALL" | "LISTEN" | "NOTIFY" => name(rest),
        "CREATE" | "ALTER" | "DROP" | "START" => kind_and_table(rest),
        _ => None,
    };
    Some(object.map_or(verb.clone(), |object| format!("{verb} {object}")))
}

/// A statement with `WITH` counts as its first write, if it has one.
fn main_verb(tokens: &[Token<'_>]) -> Option<usize> {
    let first = tokens.iter().position(Token::is_word)?;
    if !tokens[first].is(&["WITH"]) {
        return Some(first);
    }
    // The parenthesis tells a verb from the end of `FOR UPDATE`.
    let write = tokens.windows(2).position(|pair| pair[0].is(&["(", ")"]) && pair[1].is(WRITES));
    let select = tokens.iter().position(|it| it.is(&["SELECT"]));
    write.map(|before| before + 1).or(select).or(Some(first))
}

/// The outermost table that a query reads, or else the function that it calls.
fn source(tokens: &[Token<'_>]) -> Option<String> {
    let pairs = tokens.windows(2).enumerate();
    let tables = pairs.filter(|(_, pair)| pair[0].is(&["FROM"]) && pair[1].is_word());
    match tables.min_by_key(|(_, pair)| pair[0].depth) {
        Some((position, _)) => name(&tokens[position..]),
        None => name(tokens).filter(|_| tokens.get(1).is_some_and(|it| it.text == "(")),
    }
}

/// Only tables keep their names, or each index of a migration would be a shape.
fn kind_and_table(tokens: &[Token<'_>]) -> Option<String> {
    let is_table = tokens.iter().take_while(|it| it.is(FILLERS)).any(|it| it.is(&["TABLE"]));
    let name = name(tokens)?;
    Some(if is_table { format!("TABLE {name}") } else { name.to_ascii_uppercase() })
}

/// The first name, without its schema. Numbers at its end are those of a partition or the like.
fn name(tokens: &[Token<'_>]) -> Option<String> {
    let mut rest = &tokens[tokens.iter().position(|it| !it.is(FILLERS))?..];
    while let [_, Token { text: ".", .. }, inner @ ..] = rest {
        rest = inner;
    }
    let name = rest.first().filter(|it| it.is_word())?.text;
    let stem = name.trim_end_matches(|it: char| it.is_ascii_digit() || it == '_');
    Some(if stem == name { name.to_owned() } else { format!("{stem}*") })
}

/// Words, strings and single signs, without comments and the quotes of names.
fn tokens(mut sql: &str, dialect: Dialect) -> Vec<Token<'_>> {
    let mut tokens = Vec::new();
    let mut depth = 0_usize;
    while let Some(first) = sql.chars().next() {
        if let Some(rest) = after_comment(sql, dialect) {
            sql = rest;
            continue;
        }
        let len = match leading_string(sql, Some(dialect)) {
            Some((quote, len)) => len + 2 * quote.len(),
            None if is_in_word(first) => sql.find(|it| !is_in_word(it)).unwrap_or(sql.len()),
            None => first.len_utf8(),
        };
        let (text, rest) = sql.split_at_checked(len).unwrap_or((sql, ""));
        sql = rest;
        depth = (depth + usize::from(text == "(")).saturating_sub(usize::from(text == ")"));
        if !first.is_whitespace() && !matches!(text, "\"" | "`") {
            tokens.push(Token { text, depth });
        }
    }
    tokens
}

fn after_comment(sql: &str, dialect: Dialect) -> Option<&str> {
    let end = match (sql.as_bytes(), dialect) {
        ([b'-', b'-', ..], _) | ([b'#', ..], Dialect::MySql) => "\n",
        ([b'/', b'*', ..], _) => "*/",
        _ => return None,
    };
    Some(sql.split_once(end).map_or("", |(_, rest)| rest))
}

fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

impl Token<'_> {
    fn is(&self, any_of: &[&str]) -> bool {
        any_of.iter().any(|it| self.text.eq_ignore_ascii_case(it))
    }

    fn is_word(&self) -> bool {
        self.text.starts_with(|first: char| first.is_alphabetic() || first == '_')
    }
}
