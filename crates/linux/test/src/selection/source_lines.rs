//! Splits a source file into its lines of code. It knows only comments and strings, and a quote that
//! it misreads spoils only its own line, unless the language lets that string go on.

use std::path::Path;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Language {
    Go,
    Rust,
    Python,
    /// With Kotlin.
    Java,
    /// With TypeScript.
    JavaScript,
}

pub(super) struct Line {
    pub(super) indentation: usize,
    /// Without comments and indentation. It is not empty.
    pub(super) code: String,
    /// Whether it begins within a string, where its indentation means nothing.
    pub(super) is_in_string: bool,
}

/// A comment or a string that has begun.
struct Open {
    end: String,
    is_comment: bool,
    has_escapes: bool,
    spans_lines: bool,
}

impl Language {
    /// `None` for a file in which no test can be told from another.
    pub(super) fn of(file: &Path) -> Option<Language> {
        match file.extension()?.to_str()? {
            "go" => file.to_string_lossy().ends_with("_test.go").then_some(Language::Go),
            "rs" => Some(Language::Rust),
            "py" => Some(Language::Python),
            "java" | "kt" => Some(Language::Java),
            "js" | "cjs" | "mjs" | "jsx" | "ts" | "cts" | "mts" | "tsx" => {
                Some(Language::JavaScript)
            }
            _ => None,
        }
    }
}

pub(super) fn lines_of(text: &str, language: Language) -> Vec<Line> {
    let mut lines = Vec::new();
    let mut open: Option<Open> = None;
    for line in text.lines() {
        open.take_if(|it| !it.spans_lines);
        let is_in_string = open.as_ref().is_some_and(|it| !it.is_comment);
        let code = without_comments(line, &mut open, language).trim().to_owned();
        if !code.is_empty() {
            // gofmt moves a label to the left, where it would end its function.
            let is_label = language == Language::Go && code.ends_with(':');
            let indentation = line.len() - line.trim_start().len() + usize::from(is_label);
            lines.push(Line { indentation, code, is_in_string });
        }
    }
    lines
}

/// Whether a text seems to end within a comment or a string, which may then hide any of its tests.
pub(super) fn is_misread(text: &str, language: Language) -> bool {
    let mut open: Option<Open> = None;
    for line in text.lines() {
        without_comments(line, &mut open, language);
        open.take_if(|it| !it.spans_lines);
    }
    open.is_some()
}

fn without_comments(mut rest: &str, open: &mut Option<Open>, language: Language) -> String {
    let mut code = String::new();
    while !rest.is_empty() {
        let was_comment = open.as_ref().is_some_and(|it| it.is_comment);
        // Outside a string, an escape is part of a regular expression.
        let has_escapes = open.as_ref().is_none_or(|it| it.has_escapes);
        let characters = if has_escapes && rest.starts_with('\\') { 2 } else { 1 };
        let mut length = rest.chars().take(characters).map(char::len_utf8).sum();
        if let Some(ended) = open.take_if(|it| rest.starts_with(&it.end)) {
            length = ended.end.len();
        } else if open.is_none() {
            if let Some(literal) = rust_character(rest).filter(|_| language == Language::Rust) {
                length = literal.len();
            } else if language == Language::JavaScript
                && let Some(literal) = length_of_regex(rest, &code)
            {
                length = literal;
            } else if let Some((opening, begun)) = opening(rest, language) {
                length = opening;
                *open = Some(begun);
            }
        }
        let (taken, after) = rest.split_at(length);
        if !was_comment && !open.as_ref().is_some_and(|it| it.is_comment) {
            code += taken;
        }
        rest = after;
    }
    code
}

/// Rust's apostrophe also begins a lifetime. Only these two characters could be misread.
fn rust_character(text: &str) -> Option<&'static str> {
    [r#"'"'"#, r#"'\"'"#].into_iter().find(|literal| text.starts_with(literal))
}

/// That of the regular expression with which a text of JavaScript begins. After a value, a slash divides.
fn length_of_regex(text: &str, before: &str) -> Option<usize> {
    let body = text.strip_prefix('/').filter(|it| !it.starts_with(['/', '*']))?;
    let before = before.trim_end();
    let expects_value = before.is_empty()
        || before.ends_with(['(', '[', '{', ',', ';', ':', '=', '!', '&', '|', '?'])
        || before.ends_with("=>")
        || before.ends_with("return");
    if !expects_value {
        return None;
    }
    let mut is_in_class = false;
    let mut is_escaped = false;
    for (at, character) in body.char_indices() {
        match character {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            '[' => is_in_class = true,
            ']' => is_in_class = false,
            '/' if !is_in_class => return Some(at + 2),
            _ => {}
        }
    }
    None
}

/// The comment or string with which a text begins, and the length of its opening.
fn opening(text: &str, language: Language) -> Option<(usize, Open)> {
    use Language::{Go, Java, JavaScript, Python, Rust};
    let comment = |end: &str, spans_lines| Open {
        end: end.to_owned(),
        is_comment: true,
        has_escapes: false,
        spans_lines,
    };
    let string = |end: &str, has_escapes, spans_lines| Open {
        end: end.to_owned(),
        is_comment: false,
        has_escapes,
        spans_lines,
    };
    Some(match (language, text.as_bytes()) {
        (Python, [b'#', ..]) => (1, comment("\n", false)),
        (Python, [b'/', ..]) => return None,
        (_, [b'/', b'/', ..]) => (2, comment("\n", false)),
        (_, [b'/', b'*', ..]) => (2, comment("*/", true)),
        (Python | Java, [b'"', b'"', b'"', ..] | [b'\'', b'\'', b'\'', ..]) => {
            (3, string(&text[..3], true, true))
        }
        (Rust, [b'r', b'#' | b'"', ..]) => {
            let hashes = text[1..].bytes().take_while(|byte| *byte == b'#').count();
            text[1 + hashes..].strip_prefix('"')?;
            (hashes + 2, string(&format!("\"{}", "#".repeat(hashes)), false, true))
        }
        (Rust, [b'\'', ..]) => return None,
        (Go | JavaScript, [b'`', ..]) => (1, string("`", language == JavaScript, true)),
        (_, [b'"' | b'\'', ..]) => (1, string(&text[..1], true, language == Rust)),
        _ => return None,
    })
}
