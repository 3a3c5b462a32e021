//! The handling of lines that the formats share.

use quorate_run_core::failures::printed_errors::quote;

/// Enough for a short diff. The whole output is in the failure's folder.
pub(super) const MAX_MESSAGE_LINES: usize = 12;

/// Each line, with the lines that follow it.
pub(super) fn with_rest<'a>(
    lines: &'a [&'a str],
) -> impl DoubleEndedIterator<Item = (&'a str, &'a [&'a str])> {
    lines.iter().enumerate().map(|(index, line)| (*line, &lines[index + 1..]))
}

pub(super) fn until<'a>(lines: &'a [&'a str], is_end: impl Fn(&str) -> bool) -> &'a [&'a str] {
    &lines[..lines.iter().position(|line| is_end(line)).unwrap_or(lines.len())]
}

/// The first lines, as far as they are indented more than their heading.
pub(super) fn indented_below<'a>(heading: &str, lines: &'a [&'a str]) -> &'a [&'a str] {
    until(lines, |line| !line.is_empty() && indentation(line) <= indentation(heading))
}

pub(super) fn indentation(line: &str) -> usize {
    line.len() - line.trim_ascii_start().len()
}

/// Removes from each line as much indentation as the first one has.
pub(super) fn dedent<'a>(lines: &[&'a str]) -> Vec<&'a str> {
    let first = lines.iter().find(|line| !line.is_empty()).map_or(0, |line| indentation(line));
    lines.iter().map(|line| &line[first.min(indentation(line))..]).collect()
}

pub(super) fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The title in a line such as `3) title`.
pub(super) fn numbered_title(line: &str) -> Option<&str> {
    let (number, title) = line.trim_start().split_once(") ")?;
    is_number(number).then_some(title)
}

/// Removes an ending such as ` (0.25s)` or ` (3 ms)`.
pub(super) fn without_duration(text: &str) -> &str {
    match text.rsplit_once(" (") {
        Some((name, time)) if time.starts_with(char::is_numeric) && time.ends_with("s)") => name,
        _ => text,
    }
}

/// A message whose first line begins with the place. A line that only announces the next is joined
/// with it, so that it can serve as a headline.
pub(super) fn message_at(place: Option<&str>, text: &[&str]) -> Vec<String> {
    let mut lines = dedent(text).into_iter().filter(|line| !line.is_empty()).map(str::to_owned);
    let Some(mut first) = lines.next() else { return Vec::from_iter(place.map(str::to_owned)) };
    let mut rest = Vec::from_iter(lines);
    if first.ends_with(':') && rest.len() == 1 {
        first = format!("{first} {}", rest.remove(0).trim_start());
    }
    if let Some(place) = place {
        first = format!("{place}: {first}");
    }
    [vec![first], rest].concat()
}

pub(super) fn shorten(message: Vec<String>) -> Vec<String> {
    let lines = message.iter().filter(|line| !line.trim().is_empty());
    lines.take(MAX_MESSAGE_LINES).map(|line| quote(line)).collect()
}

/// The suites around a test, in the reports that show them by indentation.
#[derive(Default)]
pub(super) struct Outline<'a> {
    titles: Vec<(usize, &'a str)>,
}

impl<'a> Outline<'a> {
    /// Notes the title of a suite or a test that is on this line, and returns its full name.
    pub(super) fn enter(&mut self, line: &str, title: &'a str) -> String {
        self.titles.retain(|(depth, _)| *depth < indentation(line));
        self.titles.push((indentation(line), title));
        Vec::from_iter(self.titles.iter().map(|(_, title)| *title)).join(" > ")
    }
}
