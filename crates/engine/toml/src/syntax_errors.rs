//! Words the errors of the TOML parser. Its own list of what it expected seldom is the remedy.

use super::Lookalike;

/// Parts of the parser's messages, each with its remedy.
const REMEDIES: [(&[&str], &str); 7] = [
    (
        &["escape", "unicode", "hexadecimal"],
        "write each backslash twice, or put the string in 'single quotes'",
    ),
    (
        &["must be quoted", "invalid fraction"],
        "give a value, and put a string, a time or a range in quotes",
    ),
    (&["duplicate key"], "remove one of the two"),
    (&["key with no value"], "write `name = value`, or begin a comment with #"),
    (&["leading zero"], "leave the zero out, or put the value in quotes"),
    (
        &["unexpected key or value"],
        "give one value a line, put a string that has quotes between ''' and ''', and begin a \
         comment with #",
    ),
    (
        &["invalid basic string", "invalid literal string"],
        "close the quotes on this line, or put a string of several lines between ''' and '''",
    ),
];

/// The mistake and the remedy for the parser's `message` about the byte `offset` of `text`.
pub(super) fn explain(message: &str, text: &str, offset: usize) -> (String, String) {
    let start = text.get(..offset).and_then(|before| before.rfind('\n')).map_or(0, |at| at + 1);
    if let Some(found) = text[start..].lines().next().and_then(Lookalike::as_syntax) {
        return (format!("this line has {}", found.name()), found.remedy().to_owned());
    }
    let message = message.replace('\n', ", ");
    let (what, expected) = message.split_once(", expected ").unwrap_or((&message, "nothing"));
    let known = REMEDIES.iter().find(|(parts, _)| parts.iter().any(|part| what.contains(part)));
    let remedy = match (known, expected) {
        (Some((_, remedy)), _) => (*remedy).to_owned(),
        (None, "nothing") => "correct the TOML at this place".to_owned(),
        (None, _) => format!("give {expected}"),
    };
    (what.to_owned(), remedy)
}
