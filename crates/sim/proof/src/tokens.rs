//! Splits a `.proof` file into statements, and those into tokens.

/// The signs of more than one character, the longest first.
const SIGNS: [&str; 5] = ["<->", "->", "<=", "!=", ":="];
/// A line with this indentation continues the one before.
const CONTINUATION: &str = "    ";

/// What is wrong with a statement.
pub(crate) type Parsed<T> = Result<T, String>;

#[derive(Debug)]
pub(crate) struct Statement<'a> {
    /// The number of its first line, from 1.
    pub(crate) line: usize,
    tokens: Vec<&'a str>,
    begins_with_tab: bool,
    position: usize,
}

pub(crate) fn statements(text: &str) -> Vec<Statement<'_>> {
    let mut statements: Vec<Statement<'_>> = Vec::new();
    for (text, line) in text.lines().zip(1..) {
        let tokens = tokens(text);
        match statements.last_mut() {
            _ if tokens.is_empty() => {}
            Some(last) if text.starts_with(CONTINUATION) => last.tokens.extend(tokens),
            _ => {
                let begins_with_tab = text.trim_start_matches(' ').starts_with('\t');
                statements.push(Statement { line, tokens, begins_with_tab, position: 0 });
            }
        }
    }
    statements
}

/// The statement that begins on this line, as one line.
pub(crate) fn text_of_statement(text: &str, line: usize) -> String {
    let mut lines = text.lines().skip(line - 1);
    let first = lines.next();
    let rest = lines.take_while(|line| line.starts_with(CONTINUATION));
    Vec::from_iter(first.into_iter().chain(rest).map(str::trim)).join(" ")
}

fn tokens(line: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    let mut rest = line.trim_start();
    while let Some(first) = rest.chars().next().filter(|first| *first != '#') {
        let is_word = |it: char| it.is_alphanumeric() || it == '_';
        let length = match first {
            '"' => rest[1..].find('"').map_or(rest.len(), |end| end + 2),
            _ if is_word(first) => rest.find(|it| !is_word(it)).unwrap_or(rest.len()),
            _ => SIGNS
                .iter()
                .find(|it| rest.starts_with(**it))
                .map_or(first.len_utf8(), |it| it.len()),
        };
        tokens.push(&rest[..length]);
        rest = rest[length..].trim_start();
    }
    tokens
}

impl<'a> Statement<'a> {
    pub(crate) fn tokens(&self) -> &[&'a str] {
        &self.tokens
    }

    /// Names the mistakes that the grammar would only notice later, as something else.
    pub(crate) fn check_spelling(&self) -> Parsed<()> {
        let is_open = |it: &&str| it.strip_prefix('"').is_some_and(|rest| !rest.ends_with('"'));
        let problem = if self.begins_with_tab {
            "it is indented with a tab, where two spaces begin a statement and four continue one"
        } else if self.tokens.iter().any(is_open) {
            "a quote is not closed on its line"
        } else if self.tokens.contains(&">") {
            "there is no '>' or '>=', only '<' and '<='"
        } else {
            return Ok(());
        };
        Err(problem.to_owned())
    }

    pub(crate) fn peek(&self) -> Option<&'a str> {
        self.tokens.get(self.position).copied()
    }

    pub(crate) fn take(&mut self) -> Parsed<&'a str> {
        let token = self.peek().ok_or("it ends too early")?;
        self.position += 1;
        Ok(token)
    }

    /// Takes the next token if it is this one.
    pub(crate) fn skip(&mut self, token: &str) -> bool {
        let is_next = self.peek() == Some(token);
        self.position += usize::from(is_next);
        is_next
    }

    pub(crate) fn expect(&mut self, token: &str) -> Parsed<()> {
        match self.peek() {
            _ if self.skip(token) => Ok(()),
            Some(next) => Err(format!("'{token}' is missing before '{next}'")),
            None => Err(format!("'{token}' is missing at its end")),
        }
    }

    /// Takes the name that a statement declares. It goes into queries and the names of files.
    pub(crate) fn name(&mut self) -> Parsed<String> {
        let name = self.take()?;
        let is_word = name.chars().all(|it| it.is_ascii_alphanumeric() || it == '_');
        match is_word && name.starts_with(char::is_alphabetic) {
            true => Ok(name.to_owned()),
            false => {
                Err(format!("'{name}' is no name, which has letters from a to z, digits and '_'"))
            }
        }
    }

    /// Takes the next token if it is a text in quotes.
    pub(crate) fn quoted(&mut self) -> Option<String> {
        let text = self.peek()?.strip_prefix('"')?.strip_suffix('"')?;
        self.position += 1;
        Some(text.to_owned())
    }

    /// The items of a list in parentheses; none if no list follows.
    pub(crate) fn list<T>(
        &mut self,
        mut item: impl FnMut(&mut Self) -> Parsed<T>,
    ) -> Parsed<Vec<T>> {
        let mut items = Vec::new();
        if self.skip("(") {
            items.push(item(self)?);
            while self.skip(",") {
                items.push(item(self)?);
            }
            self.expect(")")?;
        }
        Ok(items)
    }
}
