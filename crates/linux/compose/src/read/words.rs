//! Splits a command into words as Docker does, which is not quite as a shell does.
//!
//! `#` begins no comment, a backslash outside of single quotes escapes any character, `\n` and `\t`
//! are as in C, and the command ends at the first operator.

use crate::files::Context;
use crate::problem::Result;
use crate::tree::{Node, Value};

const USE_A_SHELL: &str = "for a script, write `[sh, -c, \"…\"]`";

pub(super) fn command(node: &Node, context: &mut Context) -> Result<Vec<String>> {
    if let Value::List(items) = &node.value {
        return items.iter().map(Node::text).collect();
    }
    let Some((words, operator)) = split(&node.text_or("a list of words")?) else {
        let what = "this command has an open quote, or a parenthesis outside of quotes";
        return Err(node.place.problem(what, USE_A_SHELL));
    };
    if let Some(operator) = operator {
        let what =
            format!("as in Docker, no shell runs this command, and it ends before `{operator}`");
        context.warn(&node.place, what, USE_A_SHELL);
    }
    Ok(words)
}

/// The words, and the operator at which they end.
fn split(text: &str) -> Option<(Vec<String>, Option<char>)> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    // What ends the present quotation or substitution.
    let mut closer = None;
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        match (closer, letter) {
            (None, ' ' | '\t' | '\r' | '\n') => words.extend(word.take()),
            (None, ';' | '&' | '|' | '<' | '>') => {
                let is_descriptor = |word: &String| {
                    letter == '>' && word.starts_with(|first: char| first.is_ascii_digit())
                };
                words.extend(word.filter(|word| !is_descriptor(word)));
                return Some((words, Some(letter)));
            }
            (None, '"' | '\'') => {
                closer = Some(letter);
                word.get_or_insert_default();
            }
            (Some('"'), '"') | (Some('\''), '\'') => closer = None,
            (_, '\\') if closer != Some('\'') => {
                word.get_or_insert_default().push(match letters.next()? {
                    'n' => '\n',
                    't' => '\t',
                    other => other,
                })
            }
            _ => {
                let word = word.get_or_insert_default();
                // A substitution is not run, but stays one word.
                closer = match (closer, letter) {
                    (None, '`') => Some('`'),
                    (None, '(') if word.ends_with('$') => Some(')'),
                    (None, '(' | ')') => return None,
                    _ => closer.filter(|closer| *closer != letter),
                };
                word.push(letter);
            }
        }
    }
    words.extend(word);
    closer.is_none().then_some((words, None))
}
