//! Finds the braces in a description's texts that were probably meant as placeholders, but are none.
//!
//! Braces with an unknown word stay in a command as they are. Whether that is a mistake depends on
//! where they stand: they mean nothing to a shell, but much to the programs that get them in quotes.

use std::collections::BTreeMap;

use quorate_base::spelling::closest;
use quorate_engine::document::{Misfit, misfit};

use super::description::Description;
use super::validate::require_known;
use super::validate_commands::TextKind;
use crate::plan::Machine;
use crate::plan::placeholders::{Braces, LITERAL_PREFIX, NAMES, Values, is_name, is_variable_in};

/// A shorter word is close to `id` by chance, as in `f"{i}"`.
const MIN_MISSPELT_LETTERS: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Quoting {
    None,
    /// In double quotes, or in the value of a variable.
    Text,
    /// In single quotes or a here-document, which mostly hold another language.
    Code,
    Comment,
}

impl Description {
    /// Returns the warnings, if there is no error.
    pub(super) fn check_placeholders(&self) -> Result<Vec<Misfit>, Misfit> {
        // All values of a placeholder stand side by side, so that none can lead back to it.
        let variables: BTreeMap<_, _> =
            self.vary.iter().map(|(name, values)| (name.clone(), values.join(" "))).collect();
        let values = Values {
            machine: Machine::Node(0),
            nodes: &self.node_plans(),
            start: 0,
            seed: 0,
            quorate: "",
            variables: &variables,
        };
        let mut warnings = Vec::new();
        for (path, text, kind) in self.texts() {
            if let Err(name) = values.expand(text) {
                let what = format!("the placeholder '{name}' is part of its own value");
                misfit::<()>(&format!("vary.{name}"), what, "take it out")?;
            }
            for braces in Braces::all_in(text) {
                let doubt = match values.knows(braces.inside) {
                    true => self.doubt_about_known(braces).or_else(|| doubt_about_owner(braces)),
                    false if values.literal(braces.inside).is_some() => None,
                    false => self.check_unknown(&path, kind, braces, values)?,
                };
                let warning =
                    doubt.and_then(|[what, remedy]| misfit::<()>(&path, what, remedy).err());
                warnings.extend(warning.filter(|it| !warnings.contains(it)));
            }
        }
        Ok(warnings)
    }

    /// The warning and its remedy, if a placeholder is written as in another language.
    fn doubt_about_known(&self, braces: Braces<'_>) -> Option<[String; 2]> {
        let name = braces.inside;
        let is_set = is_variable_in(braces.text, name)
            || braces.text.contains(&format!("{name}="))
            || self.environments().iter().any(|(_, variables)| variables.contains_key(name));
        // A list in braces is a brace expansion, or a set of URLs for curl.
        let is_list = name.ends_with("addresses") || name.contains(':');
        let what = match braces.before().chars().last()? {
            '$' if !is_set => format!("${{{name}}} is a variable of the shell, which nothing sets"),
            '{' if braces.is_doubled() && !is_list => {
                format!("{{{{{name}}}}} gives the placeholder's value in a pair of braces")
            }
            _ => return None,
        };
        Some([what, format!("write {{{name}}} for the value")])
    }

    /// Refuses braces that are surely a mistake. Returns the warning and its remedy if they may be.
    fn check_unknown(
        &self,
        path: &str,
        kind: TextKind,
        braces: Braces<'_>,
        values: Values<'_>,
    ) -> Result<Option<[String; 2]>, Misfit> {
        let name = braces.inside;
        // Git, Ruby and Perl have these before braces of their own.
        let is_foreign =
            braces.is_the_commands() || braces.before().ends_with(['@', '^', '#', '\\']);
        let quoting = match kind {
            TextKind::Command => quoting_after(braces.before()),
            TextKind::Variable => Quoting::Text,
        };
        if is_foreign || braces.is_doubled() || quoting == Quoting::Comment {
            return Ok(None);
        }
        let stays = format!("{{{name}}} is not a placeholder, and stays as it is");
        let lower = name.to_ascii_lowercase();
        if values.knows(&lower) && is_name(&lower) && !is_variable_in(braces.text, name) {
            return Ok(Some([stays, format!("did you mean {{{lower}}}?")]));
        }
        if !values.resembles_placeholder(name) {
            return Ok(None);
        }
        let names = self.placeholder_names();
        let names = Vec::from_iter(names.iter().map(String::as_str));
        let similar = closest(name, names.iter().copied());
        let first_word = name.split('.').next().unwrap_or(name);
        let literal = format!("{{{LITERAL_PREFIX}{name}}}");
        let remedy = match (quoting, similar.filter(|_| name.len() >= MIN_MISSPELT_LETTERS)) {
            (Quoting::None, Some(_)) => {
                return require_known(path, "placeholder", name, &names).map(|()| None);
            }
            (Quoting::None, None) => format!(
                "choose from {}; add your own to [vary]; or write {literal} for a program's braces",
                names.join(", ")
            ),
            _ if is_variable_in(braces.text, first_word) => return Ok(None),
            (_, Some(similar)) => {
                format!("did you mean '{similar}'? If the braces are a program's, write {literal}")
            }
            (Quoting::Text, None) => {
                return Ok(Some([stays, "if it is meant as one, add it to [vary]".to_owned()]));
            }
            _ => return Ok(None),
        };
        misfit(path, format!("there is no placeholder '{name}'"), remedy)
    }

    fn placeholder_names(&self) -> Vec<String> {
        let of_groups = self.groups.iter().flat_map(|group| &group.name).flat_map(|group| {
            ["address", "addresses", "count", "name"].map(|name| format!("{group}.{name}"))
        });
        NAMES
            .map(str::to_owned)
            .into_iter()
            .chain(self.vary.keys().cloned())
            .chain(of_groups)
            .collect()
    }
}

/// The warning and its remedy, if a placeholder stands where Perl or Python have braces of their own.
fn doubt_about_owner(braces: Braces<'_>) -> Option<[String; 2]> {
    let name = braces.inside;
    let before = braces.before().strip_suffix("->").unwrap_or(braces.before());
    let before_word = before.trim_end_matches(|it: char| it.is_alphanumeric() || it == '_');
    let word = &before[before_word.len()..];
    let arguments = braces.after().split_once(".format(").and_then(|it| it.1.split(')').next());
    let is_argument = |it: &str| it.split('=').next().is_some_and(|key| key.trim() == name);
    let keep = format!("write {{{LITERAL_PREFIX}{name}}} if the braces are the program's");
    if braces.is_the_commands() || !is_name(name) {
        None
    } else if before_word.ends_with('$') && !word.is_empty() {
        let what = format!("{{{name}}} after ${word} is replaced by its value");
        Some([what, format!("{keep}, or ${{{word}}} for a variable of the shell")])
    } else if arguments.is_some_and(|all| all.split(',').any(is_argument)) {
        Some([format!("{{{name}}} is replaced by its value before `format` gets it"), keep])
    } else {
        None
    }
}

/// The quotes that are open in a command, or in one that stands within it in `$(…)` or backticks.
#[derive(Clone, Copy)]
struct OpenQuotes {
    quoting: Quoting,
    /// A command in double quotes may have single ones of its own.
    has_inner_quote: bool,
    /// The character that ends this command.
    end: Option<char>,
}

impl OpenQuotes {
    fn none_until(end: Option<char>) -> OpenQuotes {
        OpenQuotes { quoting: Quoting::None, has_inner_quote: false, end }
    }
}

/// How a shell quotes what follows this beginning of a command.
fn quoting_after(beginning: &str) -> Quoting {
    let mut open = OpenQuotes::none_until(None);
    let mut outer = Vec::new();
    let mut previous = ' ';
    let mut characters = beginning.chars();
    while let Some(character) = characters.next() {
        let mut nest = |open, end| {
            outer.push(open);
            OpenQuotes::none_until(Some(end))
        };
        match (open.quoting, character) {
            (Quoting::None | Quoting::Text, '\\') => _ = characters.next(),
            (Quoting::None, _) if open.end == Some(character) => open = outer.pop().unwrap_or(open),
            (Quoting::None | Quoting::Text, '`') => open = nest(open, '`'),
            (Quoting::None, '(') => open = nest(open, ')'),
            (Quoting::Text, '(') if previous == '$' => open = nest(open, ')'),
            (Quoting::None, '<') if previous == '<' => return Quoting::Code,
            (Quoting::None, '#') if previous.is_whitespace() => open.quoting = Quoting::Comment,
            (Quoting::None, '\'') => open.quoting = Quoting::Code,
            (Quoting::None, '"') => open.quoting = Quoting::Text,
            (Quoting::Text, '\'') => open.has_inner_quote = !open.has_inner_quote,
            (Quoting::Text, '"') | (Quoting::Code, '\'') | (Quoting::Comment, '\n') => {
                open = OpenQuotes::none_until(open.end);
            }
            _ => {}
        }
        previous = character;
    }
    if open.has_inner_quote { Quoting::Code } else { open.quoting }
}
