//! Splits a text for the shell into commands and words. It expands nothing: the real shell does that.

use std::iter::Peekable;
use std::ops::Range;
use std::str::CharIndices;

#[derive(Debug, Default)]
pub(super) struct Command {
    /// Where the text has its words.
    pub(super) span: Range<usize>,
    /// From the program on, without quotes, and without `exec` and the assignments before it.
    pub(super) words: Vec<String>,
    /// Those of its `$(…)`.
    pub(super) substitutions: Vec<Command>,
    pub(super) writes_file: bool,
    /// Whether it has `|`, `||`, `<` or a parenthesis, so that it does not stand by itself.
    pub(super) is_entangled: bool,
    pub(super) is_in_background: bool,
}

impl Command {
    pub(super) fn stands_alone(&self) -> bool {
        !self.is_entangled && !self.is_in_background
    }
}

pub(super) fn commands(text: &str) -> Vec<Command> {
    Reader { text, characters: text.char_indices().peekable() }.commands_until(None)
}

pub(super) fn is_assignment(word: &str) -> bool {
    let is_of_name = |it: char| it.is_ascii_alphanumeric() || it == '_';
    word.split_once('=').is_some_and(|(name, _)| name.chars().all(is_of_name))
}

struct Reader<'a> {
    text: &'a str,
    characters: Peekable<CharIndices<'a>>,
}

impl Reader<'_> {
    fn commands_until(&mut self, end: Option<char>) -> Vec<Command> {
        let mut commands = Vec::new();
        while self.characters.peek().is_some() && !end.is_some_and(|it| self.take(it)) {
            commands.push(self.command(end));
        }
        commands
    }

    /// Reads a command, and the operator after it.
    fn command(&mut self, end: Option<char>) -> Command {
        let mut command = Command::default();
        while let Some(&(at, next)) = self.characters.peek().filter(|it| Some(it.1) != end) {
            let rest = &self.text[at..];
            if let Some(blank) = [" ", "\t", "\\\n", "2>&1"].iter().find(|it| rest.starts_with(*it))
            {
                self.characters.nth(blank.len() - 1);
            } else if next == '#' {
                while self.characters.next_if(|it| it.1 != '\n').is_some() {}
            } else if is_operator(next) {
                self.characters.next();
                command.is_in_background = next == '&' && !self.take('&');
                command.is_entangled = !"\n;&".contains(next);
                break;
            } else {
                let word = self.word(&mut command, end);
                if !command.words.is_empty() || !is_assignment(&word) && word != "exec" {
                    let start = if command.words.is_empty() { at } else { command.span.start };
                    command.span = start..self.characters.peek().map_or(self.text.len(), |it| it.0);
                    command.words.push(word);
                }
            }
        }
        command
    }

    fn word(&mut self, command: &mut Command, end: Option<char>) -> String {
        let ends_word = |it: char| it == ' ' || it == '\t' || is_operator(it) || Some(it) == end;
        let mut word = String::new();
        let mut quote = None;
        while let Some((_, next)) =
            self.characters.next_if(|it| quote.is_some() || !ends_word(it.1))
        {
            match next {
                _ if quote == Some(next) => quote = None,
                _ if quote == Some('\'') => word.push(next),
                '\'' | '"' if quote.is_none() => quote = Some(next),
                '\\' => word.extend(self.characters.next().map(|it| it.1).filter(|it| *it != '\n')),
                '$' | '`' if next == '`' || self.take('(') => {
                    let end = if next == '`' { '`' } else { ')' };
                    command.substitutions.extend(self.commands_until(Some(end)));
                    word.push('$');
                }
                '>' if quote.is_none() => {
                    self.take('>');
                    let rest = self.characters.peek().map_or("", |it| &self.text[it.0..]);
                    let is_no_file = |it: &str| rest.trim_start().starts_with(it);
                    command.writes_file |= !["&1", "&2", "/dev/null"].into_iter().any(is_no_file);
                    self.take('&');
                    word.push(next);
                }
                _ => word.push(next),
            }
        }
        word
    }

    fn take(&mut self, wanted: char) -> bool {
        self.characters.next_if(|it| it.1 == wanted).is_some()
    }
}

fn is_operator(character: char) -> bool {
    "\n;&|<()".contains(character)
}
