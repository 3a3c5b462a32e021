//! Sorts the lines of a history by time and makes their times integers, so that the reader accepts
//! them. Several writers leave lines out of order, and some programs write times as floats.
//!
//! Sorting needs the whole file in memory, so it applies only to small files. Large ones are judged
//! while they are read, and have to be sorted already.

use std::cmp::Ordering;
use std::io::{self, BufRead, Read};

use serde::Deserialize;
use serde_json::value::RawValue;

/// Files of this size or more are not sorted.
const MAX_SORTED_BYTES: usize = 16 << 20;

/// Passes an input through, and keeps a copy in case it has to be sorted.
pub(crate) struct TeeReader<R> {
    input: R,
    /// `None` once the text is too long.
    text: Option<Vec<u8>>,
}

impl<R: BufRead> TeeReader<R> {
    pub(crate) const fn new(input: R) -> Self {
        Self { input, text: Some(Vec::new()) }
    }

    /// The whole text, unless it is too long or cannot be read.
    pub(crate) fn into_text(mut self) -> Option<Vec<u8>> {
        io::copy(&mut self, &mut io::sink()).ok()?;
        self.text
    }
}

impl<R: BufRead> Read for TeeReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.fill_buf()?.read(buffer)?;
        self.consume(read);
        Ok(read)
    }
}

impl<R: BufRead> BufRead for TeeReader<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        self.input.fill_buf()
    }

    fn consume(&mut self, bytes: usize) {
        if let (Some(text), Ok(read)) = (&mut self.text, self.input.fill_buf()) {
            if text.len() + bytes < MAX_SORTED_BYTES {
                text.extend_from_slice(&read[..bytes]);
            } else {
                self.text = None;
            }
        }
        self.input.consume(bytes);
    }
}

/// A history whose lines are sorted, with integer times.
pub(crate) struct SortedHistory {
    pub(crate) text: Vec<u8>,
    /// The original number of each line.
    pub(crate) lines: Vec<u64>,
    /// The first line in the file whose time is before that of an earlier line.
    pub(crate) first_late: Option<u64>,
    /// The number of such lines.
    pub(crate) late_events: u64,
    /// The first line in the file whose time has a fraction.
    pub(crate) first_fraction: Option<u64>,
}

/// A time as the file has it: whole nanoseconds, and the fraction of one.
#[derive(Clone, Copy, Debug, PartialEq)]
struct FractionalTime(u64, f64);

impl FractionalTime {
    fn of(number: &str) -> Option<Self> {
        if let Ok(whole) = number.parse() {
            return Some(Self(whole, 0.0));
        }
        let number: f64 = number.parse().ok()?;
        (number >= 0.0 && number < u64::MAX as f64).then(|| Self(number as u64, number.fract()))
    }

    fn order(&self, other: &Self) -> Ordering {
        self.0.cmp(&other.0).then(self.1.total_cmp(&other.1))
    }
}

#[derive(Deserialize)]
struct Timed<'a> {
    #[serde(borrow)]
    time: Option<&'a RawValue>,
}

struct Line<'a> {
    number: u64,
    text: &'a str,
    /// The byte range of the time in `text`.
    time: Option<(usize, usize)>,
    moment: FractionalTime,
}

/// Sorts the events and rounds their times down, but keeps distinct times distinct. `None` if there
/// is nothing to change, or a line cannot be parsed.
pub(crate) fn sort_lines(text: &[u8]) -> Option<SortedHistory> {
    let mut lines: Vec<Line<'_>> = Vec::new();
    let (mut header, mut latest) = (None, FractionalTime(0, 0.0));
    let (mut first_late, mut first_fraction) = (None, None);
    let mut late_events = 0;
    for (number, text) in (1..).zip(str::from_utf8(text).ok()?.lines()) {
        if text.trim().is_empty() {
            continue;
        }
        if header.is_none() {
            header = Some((number, text));
            continue;
        }
        let raw = serde_json::from_str::<Timed<'_>>(text).ok()?.time.map(RawValue::get);
        // A note or a fault without a time stays after the previous line.
        let before = lines.last().map_or(latest, |line| line.moment);
        let moment = raw.map_or(Some(before), FractionalTime::of)?;
        if moment.order(&latest).is_lt() && raw.is_some() {
            first_late = first_late.or(Some(number));
            late_events += 1;
        }
        if moment.1 > 0.0 {
            first_fraction = first_fraction.or(Some(number));
        }
        if moment.order(&latest).is_gt() {
            latest = moment;
        }
        let span = |raw: &str| {
            let from = raw.as_ptr() as usize - text.as_ptr() as usize;
            (from, from + raw.len())
        };
        lines.push(Line { number, text, time: raw.map(span), moment });
    }
    first_late.or(first_fraction)?;
    lines.sort_by(|one, other| one.moment.order(&other.moment));
    let (first, header) = header?;
    let mut ordered = format!("{header}\n");
    let mut last: Option<(FractionalTime, u64)> = None;
    for line in &lines {
        let time = match last {
            Some((before, time)) if before == line.moment => time,
            Some((_, time)) => line.moment.0.max(time + 1),
            None => line.moment.0,
        };
        last = Some((line.moment, time));
        match line.time {
            Some((from, to)) => {
                ordered += &format!("{}{time}{}\n", &line.text[..from], &line.text[to..]);
            }
            None => ordered += &format!("{}\n", line.text),
        }
    }
    let lines = std::iter::once(first).chain(lines.iter().map(|line| line.number)).collect();
    Some(SortedHistory {
        text: ordered.into_bytes(),
        lines,
        first_late,
        late_events,
        first_fraction,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{History, Problem, ReadError, Remarks};

    const HEADER: &str =
        r#"{"format":"quorate-history","version":1,"model":"register","source":{}}"#;

    fn line(time: &str, client: u64, is_ok: bool) -> String {
        let what = if is_ok {
            r#""type":"ok","result":{}"#
        } else {
            r#""type":"invoke","op":{"f":"write","key":"x","value":1}"#
        };
        format!(r#"{{"time":{time},"client":{client},"id":{client},{what}}}"#)
    }

    /// The times of the events, and their lines.
    fn read(lines: &[String]) -> (Vec<(u64, u32)>, Remarks) {
        let text = format!("{HEADER}\n\n{}\n", lines.join("\n"));
        let mut remarks = Remarks::default();
        let history = History::read_noting(text.as_bytes(), &mut remarks).expect("a history");
        let events = history.events().iter().enumerate();
        let line = |at| history.location(at).expect("it was read").line;
        (events.map(|(at, event)| (event.time.0, line(at))).collect(), remarks)
    }

    #[test]
    fn events_out_of_order_are_sorted_and_keep_their_lines() {
        let lines =
            [line("10", 1, false), line("30", 1, true), line("20", 2, false), line("30", 2, true)];
        let (events, remarks) = read(&lines);
        assert_eq!(events, [(10, 3), (20, 5), (30, 4), (30, 6)]);
        assert_eq!((remarks.first_late, remarks.first_fraction), (Some(5), None));
    }

    #[test]
    fn times_with_a_fraction_keep_their_order() {
        let lines = [
            line("0.2", 1, false),
            line("0.7", 1, true),
            line("0.9", 2, false),
            line("30.5", 2, true),
            line("30.5", 3, false),
            line("31", 3, true),
        ];
        let (events, remarks) = read(&lines);
        let times: Vec<u64> = events.iter().map(|(time, _)| *time).collect();
        assert_eq!(times, [0, 1, 2, 30, 30, 31]);
        assert_eq!((remarks.first_late, remarks.first_fraction), (None, Some(3)));
    }

    #[test]
    fn a_file_that_is_too_long_to_be_kept_has_to_be_sorted() {
        let note =
            format!(r#"{{"time":1,"type":"note","note":"{}"}}"#, "x".repeat(MAX_SORTED_BYTES));
        let text = [HEADER, &note, &line("20", 1, false), &line("10", 2, false)].join("\n");
        let error = History::read(text.as_bytes()).expect_err("it is too long");
        let ReadError::Line { line: 4, problem, .. } = error else { panic!("{error}") };
        assert!(matches!(problem, Problem::TimeBackwards { .. }), "{problem}");
    }
}
