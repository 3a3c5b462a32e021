//! Turns a history that `jq .` has indented, or that `jq -s .` has made an array, back into lines.
//!
//! Each object ends up on the line on which it began, so errors name the lines of the user's file.
//! Objects that share a line are counted as a line each.

use std::io::{self, BufRead, Read};

/// Passes lines of JSON through, and rewrites any other layout while it is read.
#[derive(Debug)]
pub(super) struct JsonLines<R> {
    input: R,
    /// `None` until the start of the input has shown it.
    is_rewritten: Option<bool>,
    scanner: Scanner,
    rewritten: Vec<u8>,
    consumed: usize,
}

#[derive(Debug, Default)]
struct Scanner {
    /// The number of objects that are open.
    depth: usize,
    is_in_array: bool,
    is_in_string: bool,
    is_escaped: bool,
    /// The line breaks within the present object, which come after it.
    held_breaks: usize,
    /// Whether an object has ended on this line of the input, whose break is then written already.
    has_ended_line: bool,
}

/// Whether a history that starts so has another layout than a line for each object.
pub(crate) fn has_other_layout(start: &[u8]) -> bool {
    let start = start.trim_ascii_start();
    let first_line = start.split(|byte| *byte == b'\n').next().unwrap_or_default();
    start.starts_with(b"[") || first_line.trim_ascii_end() == b"{"
}

impl<R: BufRead> JsonLines<R> {
    pub(super) fn new(input: R) -> Self {
        let scanner = Scanner::default();
        Self { input, is_rewritten: None, scanner, rewritten: Vec::new(), consumed: 0 }
    }
}

impl Scanner {
    fn rewrite(&mut self, byte: u8, out: &mut Vec<u8>) {
        match byte {
            b'\n' if self.depth > 0 => {
                self.held_breaks += 1;
                return out.push(b' ');
            }
            b'\n' if std::mem::take(&mut self.has_ended_line) => return,
            b'[' | b']' if self.depth == 0 => return self.is_in_array = byte == b'[',
            b',' if self.depth == 0 => return,
            _ if self.is_escaped => self.is_escaped = false,
            b'\\' if self.is_in_string => self.is_escaped = true,
            b'"' => self.is_in_string = !self.is_in_string,
            _ if self.is_in_string => {}
            b'{' => self.depth += 1,
            b'}' if self.depth == 1 => {
                out.push(byte);
                out.extend(std::iter::repeat_n(b'\n', self.held_breaks + 1));
                (self.depth, self.held_breaks, self.has_ended_line) = (0, 0, true);
                return;
            }
            b'}' => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
        out.push(byte);
    }
}

impl<R: BufRead> BufRead for JsonLines<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.is_rewritten.is_none() {
            self.is_rewritten = Some(has_other_layout(self.input.fill_buf()?));
        }
        if self.is_rewritten == Some(false) {
            return self.input.fill_buf();
        }
        while self.consumed == self.rewritten.len() {
            self.rewritten.clear();
            self.consumed = 0;
            let read = self.input.fill_buf()?;
            let length = read.len();
            if length == 0 && self.scanner.is_in_array {
                let what = "the array of events has no end, so the file may be truncated";
                return Err(io::Error::new(io::ErrorKind::UnexpectedEof, what));
            } else if length == 0 {
                break;
            }
            read.iter().for_each(|byte| self.scanner.rewrite(*byte, &mut self.rewritten));
            self.input.consume(length);
        }
        Ok(&self.rewritten[self.consumed..])
    }

    fn consume(&mut self, bytes: usize) {
        match self.is_rewritten {
            Some(true) => self.consumed += bytes,
            _ => self.input.consume(bytes),
        }
    }
}

impl<R: BufRead> Read for JsonLines<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.fill_buf()?.read(buffer)?;
        self.consume(read);
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::{History, ReadError, Reader};

    fn objects(last_type: &str) -> Vec<Value> {
        let text = "}, \"{[ \\";
        vec![
            json!({ "format": "quorate-history", "version": 1, "model": "register", "source": {} }),
            json!({ "time": 1, "client": 0, "id": 1, "type": "invoke", "op": { "f": "write", "key": "k", "value": text } }),
            json!({ "time": 2, "client": 0, "id": 1, "type": last_type, "result": {} }),
        ]
    }

    /// As `jq .`, `jq -s .` and `jq -sc .` write them.
    fn layouts(objects: &[Value]) -> [String; 3] {
        let array = Value::from(objects);
        let indented = objects.iter().map(|it| format!("{it:#}\n")).collect();
        [indented, format!("{array:#}\n"), format!("{array}\n")]
    }

    #[test]
    fn every_layout_of_jq_gives_the_events_of_the_lines() {
        let objects = objects("ok");
        let lines = String::from_iter(objects.iter().map(|it| format!("{it}\n")));
        let expected = History::read(lines.as_bytes()).expect("it is a history");
        for text in layouts(&objects).into_iter().flat_map(|it| [it.replace('\n', "\r\n"), it]) {
            let detected = History::read_any(text.as_bytes(), None, "").expect(&text);
            assert_eq!(detected.events(), expected.events());
            let streamed = Reader::new(text.as_bytes()).expect(&text).map(Result::unwrap);
            assert_eq!(Vec::from_iter(streamed), expected.events());
        }
    }

    #[test]
    fn an_error_names_the_line_on_which_its_object_begins() {
        for (text, expected) in layouts(&objects("okay")).into_iter().zip([18, 19, 3]) {
            let error = History::read(text.as_bytes()).expect_err(&text);
            assert!(matches!(error, ReadError::Line { line, .. } if line == expected), "{error}");
        }
    }

    #[test]
    fn a_file_that_ends_within_an_object_or_the_array_is_refused() {
        for text in layouts(&objects("ok")) {
            assert!(History::read(&text.as_bytes()[..text.len() - 12]).is_err(), "{text}");
        }
        let [_, array, _] = layouts(&objects("ok"));
        assert!(History::read(array.trim_end_matches([']', '\n']).as_bytes()).is_err());
    }
}
