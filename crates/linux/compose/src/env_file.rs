//! Reads `.env` and the files of `env_file`.

use std::path::{Path, PathBuf};

use crate::files::Context;
use crate::interpolate::{self, Variables};
use crate::problem::{Place, Result};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    /// With quotes, comments after values, and variables.
    Usual,
    /// A value is all that follows the `=`.
    Raw,
}

/// The variables of a project: `outer`, and below it those of `files`, or else of the folder's `.env`.
pub(crate) fn project_variables(
    outer: &Variables,
    files: &[(PathBuf, Place)],
    folder: &Path,
    context: &mut Context,
) -> Result<Variables> {
    let mut variables = Variables::new();
    let default = folder.join(".env");
    if files.is_empty() && default.is_file() {
        read(&default, &Place::whole(&default), Format::Usual, &[outer], &mut variables, context)?;
    }
    for (path, place) in files {
        read(path, place, Format::Usual, &[outer], &mut variables, context)?;
    }
    variables.extend(outer.clone());
    Ok(variables)
}

/// The variables of one such file, whose values can refer to those of `outer`.
pub fn variables_of(path: &Path, outer: &Variables) -> Result<Variables> {
    let mut variables = Variables::new();
    let mut context = Context::default();
    read(path, &Place::whole(path), Format::Usual, &[outer], &mut variables, &mut context)?;
    Ok(variables)
}

/// Adds the file's to `variables`. A value can refer to those of `outer`, and then to earlier ones.
pub(crate) fn read(
    path: &Path,
    named_at: &Place,
    format: Format,
    outer: &[&Variables],
    variables: &mut Variables,
    context: &mut Context,
) -> Result<()> {
    let text = context.read(path, named_at)?;
    let file = Place::whole(path);
    let mut rest = text.as_str();
    let mut line = 1;
    while !rest.is_empty() {
        let place = file.at(line, 1);
        let before = rest;
        if let Some((name, template)) = assignment(&mut rest, format, &place)? {
            let scopes = [outer, &[&*variables]].concat();
            let value = match template {
                Some(template) => Some(interpolate::text(&template, &scopes, &place, context)?),
                None => outer.iter().find_map(|scope| scope.get(name)).cloned(),
            };
            variables.extend(value.map(|value| (name.to_owned(), value)));
        }
        line += before[..before.len() - rest.len()].matches('\n').count();
    }
    Ok(())
}

/// Takes a line from `rest`, or all up to a closing quote. The value is still to be interpolated.
fn assignment<'a>(
    rest: &mut &'a str,
    format: Format,
    place: &Place,
) -> Result<Option<(&'a str, Option<String>)>> {
    let text = *rest;
    let (line, next_lines) = text.split_once('\n').unwrap_or((text, ""));
    *rest = next_lines;
    if line.trim().is_empty() || line.trim_start().starts_with('#') {
        return Ok(None);
    }
    let separators: &[char] = if format == Format::Raw { &['='] } else { &['=', ':'] };
    let Some((name, value)) = line.split_once(separators) else {
        return Ok(Some((variable_name(line, place)?, None)));
    };
    let name = variable_name(name, place)?;
    let trimmed = value.trim_start();
    let template = match trimmed.chars().next() {
        _ if format == Format::Raw => value.replace('$', "$$"),
        Some(quote @ ('"' | '\'')) => {
            *rest = &text[line.len() - trimmed.len() + 1..];
            unquote(rest, quote).ok_or_else(|| {
                place.problem(
                    format!("the value of `{name}` does not end"),
                    format!("close it with {quote}"),
                )
            })?
        }
        _ => trimmed.split(" #").next().unwrap_or_default().trim_end().to_owned(),
    };
    Ok(Some((name, Some(template))))
}

fn variable_name<'a>(text: &'a str, place: &Place) -> Result<&'a str> {
    let name = match text.trim().split_once([' ', '\t']) {
        Some(("export", name)) => name.trim_start(),
        _ => text.trim(),
    };
    // The line is not shown, since it may be a part of a password.
    let what =
        match name.chars().find(|letter| !letter.is_alphanumeric() && !"_.-[]".contains(*letter)) {
            Some(wrong) => format!("the name of a variable cannot have {wrong:?}"),
            None if name.is_empty() => "this variable has no name".to_owned(),
            None => return Ok(name),
        };
    Err(place.problem(what, "write `NAME=value`, or begin a comment with `#`"))
}

/// Takes all up to the closing quote from `rest`. A dollar sign that is meant as such is doubled.
fn unquote(rest: &mut &str, quote: char) -> Option<String> {
    let mut letters = rest.chars();
    let mut text = String::new();
    loop {
        match letters.next()? {
            letter if letter == quote => break,
            '\\' => match letters.next()? {
                letter if letter == quote => text.push(quote),
                letter if quote == '\'' => text.extend(['\\', letter]),
                '$' => text += "$$",
                letter => match unescape(letter, &mut letters) {
                    Some(meant) => text.push(meant),
                    None => text.extend(['\\', letter]),
                },
            },
            letter => text.push(letter),
        }
    }
    *rest = letters.as_str();
    Some(if quote == '\'' { text.replace('$', "$$") } else { text })
}

/// The escapes of the shell's `echo`.
fn unescape(letter: char, rest: &mut std::str::Chars<'_>) -> Option<char> {
    Some(match letter {
        'a' => '\x07',
        'b' => '\x08',
        'f' => '\x0c',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'v' => '\x0b',
        '\\' => '\\',
        '0' => {
            let (digits, after) = rest.as_str().split_at_checked(3)?;
            let byte = u8::from_str_radix(digits, 8).ok()?;
            *rest = after.chars();
            char::from(byte)
        }
        _ => return None,
    })
}
