//! Rewrites what Docker's parser accepts, and YAML 1.2 does not, as YAML of the same meaning.
//!
//! Many files have lines within brackets or quotes that are indented no more than their key. Some
//! have a lone `-` within brackets, or a comment right after a quote. The parser's errors lead to
//! these places, so a valid file is never changed.

use std::collections::BTreeMap;

use saphyr_parser::{Marker, Parser, ScanError};

/// The spaces that a line gets if it is indented too little. No key is further to the right.
const PADDING: usize = 128;
/// Each change has the file parsed again. This bounds the bytes of all those attempts.
const MAX_PARSED_BYTES: usize = 16 << 20;

/// A text, and what has been inserted into it.
pub(crate) struct Rewritten {
    lines: Vec<String>,
    /// The column and the width of each, by the number of the line.
    insertions: BTreeMap<usize, Vec<(usize, usize)>>,
}

impl Rewritten {
    pub(crate) fn new(text: &str) -> Rewritten {
        let lines = text.split_inclusive('\n').map(str::to_owned).collect();
        let mut rewritten = Rewritten { lines, insertions: BTreeMap::new() };
        let mut parsed_bytes = 0;
        while parsed_bytes < MAX_PARSED_BYTES {
            let text = rewritten.text();
            parsed_bytes += text.len();
            if first_error(&text).and_then(|error| rewritten.mend(&error)).is_none() {
                break;
            }
        }
        rewritten
    }

    pub(crate) fn text(&self) -> String {
        self.lines.concat()
    }

    /// The column in the file, from 0.
    pub(crate) fn original_column(&self, marker: &Marker) -> usize {
        let insertions = self.insertions.get(&marker.line()).into_iter().flatten();
        insertions.rfold(marker.col(), |column, (start, width)| {
            column - column.saturating_sub(*start).min(*width)
        })
    }

    /// It is `None` if the error stays.
    fn mend(&mut self, error: &ScanError) -> Option<()> {
        let line = error.marker().line();
        let column = error.marker().col();
        let (above, from_line) = self.lines.split_at_checked(line.checked_sub(1)?)?;
        match error.info() {
            "invalid indentation"
            | "invalid indentation in flow construct"
            | "tab cannot be used as indentation" => self.pad(line),
            // The lines above fail by themselves only if they leave a bracket open.
            "tabs disallowed within this context (block indentation)" => {
                first_error(&above.concat()).and_then(|_| self.pad(line))
            }
            "invalid indentation in quoted scalar" => {
                let rest = from_line.iter().flat_map(|line| line.chars()).skip(column);
                let last = line + breaks_within_quotes(rest)?;
                let padded = (line + 1..=last).filter_map(|line| self.pad(line)).count();
                (padded > 0).then_some(())
            }
            "comments must be separated from other tokens by whitespace" => {
                self.insert(line, column, " ")
            }
            "plain scalar cannot start with '-' followed by ,[]{}" => {
                self.insert(line, column + 1, "'")?;
                self.insert(line, column, "'")
            }
            _ => None,
        }
    }

    fn pad(&mut self, line: usize) -> Option<()> {
        let is_padded = self.insertions.get(&line).is_some_and(|all| all.contains(&(0, PADDING)));
        if is_padded { None } else { self.insert(line, 0, &" ".repeat(PADDING)) }
    }

    fn insert(&mut self, line: usize, column: usize, insertion: &str) -> Option<()> {
        let text = self.lines.get_mut(line - 1)?;
        text.insert_str(text.char_indices().nth(column)?.0, insertion);
        self.insertions.entry(line).or_default().push((column, insertion.len()));
        Some(())
    }
}

fn first_error(text: &str) -> Option<ScanError> {
    Parser::new_from_str(text).find_map(Result::err)
}

fn breaks_within_quotes(text: impl Iterator<Item = char>) -> Option<usize> {
    let mut text = text.peekable();
    let quote = text.next()?;
    let mut breaks = 0;
    loop {
        match text.next()? {
            '\n' => breaks += 1,
            '\\' if quote == '"' => breaks += usize::from(text.next()? == '\n'),
            '\'' if quote == '\'' && text.next_if_eq(&'\'').is_some() => {}
            other if other == quote => return Some(breaks),
            _ => {}
        }
    }
}
