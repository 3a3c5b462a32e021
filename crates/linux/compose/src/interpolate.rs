//! Replaces `$NAME`, `${NAME}` and the forms with a default, an alternative or an error.

use std::collections::BTreeMap;

use crate::files::Context;
use crate::keys::EXTENSION;
use crate::limits::{MAX_BYTES, check_depth};
use crate::problem::{Place, Problem, Result};
use crate::tree::{Node, Value};
use crate::yaml;

pub(crate) type Variables = BTreeMap<String, String>;

/// Interpolates all values of a document. Keys stay as they are.
pub(crate) fn document(
    node: &mut Node,
    variables: &Variables,
    context: &mut Context,
) -> Result<()> {
    visit(node, false, variables, context)
}

fn visit(
    node: &mut Node,
    is_ours: bool,
    variables: &Variables,
    context: &mut Context,
) -> Result<()> {
    match &mut node.value {
        Value::String(template) if template.contains('$') => {
            let text = text(template, &[variables], &node.place, context)?;
            // Only the reader of the extension knows its types, so `${N}` has to give it a number.
            node.value =
                if is_ours && node.is_plain { yaml::typed(&text) } else { Value::String(text) };
        }
        Value::List(items) => {
            for item in items {
                visit(item, is_ours, variables, context)?;
            }
        }
        Value::Map(entries) => {
            for entry in entries {
                visit(&mut entry.node, is_ours || entry.key == EXTENSION, variables, context)?;
            }
        }
        _ => {}
    }
    Ok(())
}

/// The first of the `scopes` that has a variable gives its value.
pub(crate) fn text(
    template: &str,
    scopes: &[&Variables],
    place: &Place,
    context: &mut Context,
) -> Result<String> {
    let text = Interpolator { scopes, place, context }.expand(template, 0)?;
    context.budget.spend(text.len(), place)?;
    Ok(text)
}

struct Interpolator<'a> {
    scopes: &'a [&'a Variables],
    place: &'a Place,
    context: &'a mut Context,
}

impl Interpolator<'_> {
    fn expand(&mut self, mut rest: &str, depth: usize) -> Result<String> {
        check_depth(depth, "this variable", self.place)?;
        let mut text = String::new();
        while let Some((before, after)) = rest.split_once('$') {
            text += before;
            let (name, after_name) = split_name(after);
            if let Some(inner) = after.strip_prefix('{') {
                let end = closing_brace(inner).ok_or_else(|| self.malformed(inner))?;
                text += &self.substitute(&inner[..end], depth)?;
                rest = &inner[end + 1..];
            } else if name.is_empty() {
                text.push('$');
                rest = after.strip_prefix('$').unwrap_or(after);
            } else {
                text += &self.substitute(name, depth)?;
                rest = after_name;
            }
            if text.len() > MAX_BYTES {
                let what = format!("this value expands to more than {} MiB", MAX_BYTES >> 20);
                return Err(self.place.problem(what, "mount it as a file"));
            }
        }
        Ok(text + rest)
    }

    /// The value of what stands between the braces.
    fn substitute(&mut self, expression: &str, depth: usize) -> Result<String> {
        let (name, modifier) = split_name(expression);
        let value = self.scopes.iter().find_map(|scope| scope.get(name)).cloned();
        let value = value.filter(|value| !(value.is_empty() && modifier.starts_with(':')));
        let operation = modifier.strip_prefix(':').unwrap_or(modifier).split_at_checked(1);
        match (operation, value) {
            _ if name.is_empty() => Err(self.malformed(&format!("{expression}}}"))),
            (_, value) if modifier.is_empty() => Ok(value.unwrap_or_else(|| self.unset(name))),
            (Some(("-" | "?", _)), Some(value)) => Ok(value),
            (Some(("-", word)), None) | (Some(("+", word)), Some(_)) => {
                self.expand(word, depth + 1)
            }
            (Some(("+", _)), None) => Ok(String::new()),
            (Some(("?", message)), None) => {
                let message = self.expand(message, depth + 1)?;
                let colon = if message.is_empty() { "" } else { ": " };
                let what = format!("the variable `{name}` needs a value{colon}{message}");
                Err(self.place.problem(what, "set it in the environment or in `.env`"))
            }
            _ => Err(self.malformed(&format!("{expression}}}"))),
        }
    }

    fn unset(&mut self, name: &str) -> String {
        if self.context.unset_variables.insert(name.to_owned()) {
            let what = format!("the variable `{name}` is not set, and stands for an empty string");
            let remedy = "set it in `.env`, or write `$$` to leave it to the container's shell";
            self.context.warn(self.place, what, remedy);
        }
        String::new()
    }

    fn malformed(&self, after_brace: &str) -> Problem {
        let what =
            format!("`${{{:.40}` is not a variable", after_brace.lines().next().unwrap_or(""));
        self.place.problem(what, "write `${NAME}` or `${NAME:-default}`, or `$$` for a dollar sign")
    }
}

fn split_name(text: &str) -> (&str, &str) {
    let is_part = |(index, byte): &(usize, u8)| {
        byte.is_ascii_alphabetic() || *byte == b'_' || *index > 0 && byte.is_ascii_digit()
    };
    text.split_at(text.bytes().enumerate().take_while(is_part).count())
}

/// The brace that matches one before `text`, or else the last of the line.
fn closing_brace(text: &str) -> Option<usize> {
    let mut open = 1;
    let mut last = None;
    for (index, byte) in text.bytes().enumerate().take_while(|(_, byte)| *byte != b'\n') {
        match byte {
            b'{' => open += 1,
            b'}' if open == 1 => return Some(index),
            b'}' => {
                open -= 1;
                last = Some(index);
            }
            _ => {}
        }
    }
    last
}
