//! Events as the compressed lines of their file.

use std::io::{BufRead as _, BufReader, Write as _};

use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;

use super::StepTimes;
use crate::trace::TraceEvent;

/// The events at the beginning of a trace.
#[derive(Debug, Default)]
pub struct PackedEvents {
    blocks: Vec<Vec<u8>>,
    times: StepTimes,
}

impl PackedEvents {
    /// Appends events.
    pub fn extend(&mut self, events: impl Iterator<Item = TraceEvent>) {
        let mut block = DeflateEncoder::new(Vec::new(), Compression::fast());
        for event in events {
            self.times.add(&event);
            writeln!(block, "{}", line_of(&event)).expect("it is in memory");
        }
        self.blocks.push(block.finish().expect("it is in memory"));
    }

    /// Whether nothing was packed.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.blocks.is_empty()
    }

    /// The lines of the whole trace, which goes on with the `latest` events.
    pub fn lines_with(&self, latest: &[TraceEvent]) -> impl Iterator<Item = String> {
        self.lines().chain(latest.iter().map(line_of))
    }

    /// The events of that trace.
    pub fn events_with(&self, latest: &[TraceEvent]) -> impl Iterator<Item = TraceEvent> {
        let parse = |line: String| serde_json::from_str(&line).expect("it was an event");
        self.lines().map(parse).chain(latest.iter().cloned())
    }

    /// The times of that trace's steps.
    #[must_use]
    pub fn times_with(&self, latest: &[TraceEvent]) -> StepTimes {
        let mut times = self.times.clone();
        latest.iter().for_each(|event| times.add(event));
        times
    }

    fn lines(&self) -> impl Iterator<Item = String> {
        let blocks =
            self.blocks.iter().map(|block| BufReader::new(DeflateDecoder::new(&block[..])));
        blocks.flat_map(BufReader::lines).map(|line| line.expect("it was packed here"))
    }
}

/// A value sorts the fields by their names, as a trace's file has them.
fn line_of(event: &TraceEvent) -> String {
    serde_json::json!(event).to_string()
}
