//! Splits pasted text into commands and words, as bash does.
//!
//! `shlex` lacks two things that pasted commands have: the `$'…'` of browsers, and several commands.

use std::iter::Peekable;
use std::str::Chars;

use super::{Mistake, mistake};

type Input<'a> = Peekable<Chars<'a>>;

/// The words of each command. What follows a `|`, and the word after a `>`, only concerns its output,
/// and is dropped.
pub(crate) fn commands(text: &str) -> Result<Vec<Vec<String>>, Mistake> {
    if text.contains("^\"") && text.lines().any(|line| line.trim_end().ends_with(" ^")) {
        return mistake("this is quoted for cmd.exe", "choose \"Copy as cURL (bash)\"");
    }
    let text = text.replace("\r\n", "\n") + "\n";
    let mut input = text.chars().peekable();
    let mut commands = Vec::new();
    let mut words = Vec::new();
    let mut word = None::<String>;
    let mut is_dropped = false;
    let mut is_piped = false;
    while let Some(next) = input.next() {
        match next {
            // YAML folds the line after a backslash, unless the value is a block.
            '\\' if word.is_none() && input.next_if_eq(&' ').is_some() => {}
            '\\' => match input.next() {
                Some('\n') | None => {}
                Some(escaped) => word.get_or_insert_default().push(escaped),
            },
            '#' if word.is_none() => while input.next_if(|it| *it != '\n').is_some() {},
            '\'' => single_quoted(&mut input, word.get_or_insert_default())?,
            '"' => double_quoted(&mut input, word.get_or_insert_default())?,
            '$' if input.next_if_eq(&'\'').is_some() => {
                with_escapes(&mut input, word.get_or_insert_default())?;
            }
            '$' | '`' if !is_dropped && (next == '`' || input.peek() == Some(&'(')) => {
                return substitution();
            }
            '<' if !is_dropped => {
                return mistake("no shell runs this, so `<` reads no file", "write -d @FILE");
            }
            '|' | '>' => {
                // The number of a descriptor belongs to the redirection.
                words.extend(word.take().filter(|it| !is_dropped && !["2", "&"].contains(&&**it)));
                is_dropped = true;
                is_piped |= next == '|';
            }
            ' ' | '\t' => {
                if let Some(word) = word.take() {
                    words.extend((!is_dropped).then_some(word));
                    is_dropped = is_piped;
                }
            }
            // A single `&` is more likely part of a URL that lacks its quotes.
            '\n' | ';' | '&' if next != '&' || input.next_if_eq(&'&').is_some() => {
                words.extend(word.take().filter(|_| !is_dropped));
                commands.extend(Some(std::mem::take(&mut words)).filter(|it| !it.is_empty()));
                is_dropped = false;
                is_piped = false;
            }
            other => word.get_or_insert_default().push(other),
        }
    }
    words.extend(word.filter(|_| !is_dropped));
    commands.extend(Some(words).filter(|it| !it.is_empty()));
    Ok(commands)
}

fn substitution<T>() -> Result<T, Mistake> {
    mistake(
        "no shell runs this, so it cannot have the output of another command",
        "write {unique} or {uuid} for a new value, or {token} for that of `login`",
    )
}

fn within_quotes(input: &mut Input<'_>) -> Result<char, Mistake> {
    input.next().map_or_else(|| mistake("a quote is not closed", "close it"), Ok)
}

fn single_quoted(input: &mut Input<'_>, word: &mut String) -> Result<(), Mistake> {
    loop {
        match within_quotes(input)? {
            '\'' => return Ok(()),
            other => word.push(other),
        }
    }
}

fn double_quoted(input: &mut Input<'_>, word: &mut String) -> Result<(), Mistake> {
    loop {
        match within_quotes(input)? {
            '"' => return Ok(()),
            '$' if input.peek() == Some(&'(') => return substitution(),
            '\\' if input.next_if_eq(&'\n').is_some() => {}
            '\\' => word.push(input.next_if(|it| "\"\\$`".contains(*it)).unwrap_or('\\')),
            other => word.push(other),
        }
    }
}

fn with_escapes(input: &mut Input<'_>, word: &mut String) -> Result<(), Mistake> {
    // Browsers write a character beyond 16 bits as two escapes.
    let mut units = Vec::<u16>::new();
    loop {
        let next = match within_quotes(input)? {
            '\'' => break,
            '\\' => match input.peek().copied() {
                Some('0'..='7') => number(input, 8, 3),
                _ => match within_quotes(input)? {
                    'n' => '\n'.into(),
                    'r' => '\r'.into(),
                    't' => '\t'.into(),
                    'x' => number(input, 16, 2),
                    'u' => number(input, 16, 4),
                    'U' => number(input, 16, 8),
                    known @ ('\\' | '\'' | '"') => known.into(),
                    other => {
                        units.push(b'\\'.into());
                        other.into()
                    }
                },
            },
            other => other.into(),
        };
        match char::from_u32(next) {
            Some(whole) => units.extend_from_slice(whole.encode_utf16(&mut [0; 2])),
            None => units.push(next as u16),
        }
    }
    // To bash `\xc3\xa9` is the two bytes of one character, but browsers write that as `\xe9`.
    let bytes: Option<Vec<u8>> = units.iter().map(|unit| u8::try_from(*unit).ok()).collect();
    let as_bytes = bytes.and_then(|bytes| String::from_utf8(bytes).ok());
    *word += &as_bytes.unwrap_or_else(|| String::from_utf16_lossy(&units));
    Ok(())
}

fn number(input: &mut Input<'_>, radix: u32, max_digits: usize) -> u32 {
    let digits = std::iter::from_fn(|| input.next_if(|it| it.is_digit(radix))?.to_digit(radix));
    digits.take(max_digits).fold(0, |number, digit| number * radix + digit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_concerns_the_output_is_dropped() {
        let text = "curl a > out -d $'\\xc3\\xa9' 2>&1 -d $'\\xe9' | jq -r .id >b c";
        assert_eq!(
            commands(text).ok(),
            Some(vec![["curl", "a", "-d", "é", "-d", "é"].map(String::from).into()])
        );
    }
}
