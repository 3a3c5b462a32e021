//! `quorate wal inspect`: prints every record of a log, then its final state.

use quorate_base::Error;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::{Output, Paint};
use quorate_wal::inspect::{self, ItemKind, Seal, Segment, SegmentItem};
use serde::Serialize;

use super::{describe, verify};
use crate::commands::store::data_dir::DataDir;

pub(super) fn run(data_dir: &DataDir, output: &Output) -> Result<Exit, Error> {
    let (segments, aside) =
        inspect::segments(data_dir.disk(), &data_dir.wal).map_err(|error| to_error(&error))?;
    let mut chain = None;
    for segment in &segments {
        announce(segment, output);
        let shown = inspect::segment(data_dir.disk(), segment, chain, |found| {
            if output.is_json() {
                output.json(&RecordLine::new(segment, &found));
            } else {
                output.data(to_text(&found, output.paint()));
            }
        });
        chain = shown.map_err(|error| to_error(&error))?;
        if output.reader_gone() {
            return Ok(Exit::Success);
        }
    }
    for file in aside {
        if output.is_json() {
            output.json(&SetAsideLine { set_aside: file.as_str() });
        } else {
            output.data(format_args!("{file}  set aside after damage; not read any more"));
        }
    }
    verify::run(data_dir, output)
}

fn to_error(error: &quorate_wal::WalError) -> Error {
    Error::new(error.to_string())
}

fn announce(segment: &Segment, output: &Output) {
    let Segment { file, sequence, first_index, bytes } = segment;
    if output.is_json() {
        let file = file.as_str();
        let line = SegmentLine { segment: file, sequence: *sequence, first_index: *first_index };
        output.json(&line);
    } else {
        let name = output.paint().bold(file);
        output.data(format_args!(
            "{name}  segment {sequence}, from entry {first_index} on, {bytes} bytes"
        ));
    }
}

fn to_text(found: &SegmentItem, paint: Paint) -> String {
    let (kind, text) = match &found.what {
        ItemKind::Chain(crc) => ("chain", format!("{crc:08x}")),
        ItemKind::Metadata(data) => ("metadata", describe::metadata(data)),
        ItemKind::Entry(entry) => {
            let (name, details) = (describe::name(entry), describe::details(entry));
            let bytes = entry.data.as_ref().map_or(0, |data| data.len());
            let text = format!("{} term {}  {name} {details}", entry.index, entry.term);
            ("entry", format!("{}  ({bytes} bytes)", text.trim_end()))
        }
        ItemKind::HardState(state) => ("state", describe::hard_state(state)),
        ItemKind::Snapshot(snapshot) => ("snapshot", describe::snapshot(snapshot)),
        ItemKind::Undecodable(found) => ("record", paint.bold_red(found)),
        ItemKind::Seal(seal) => ("seal", paint.dim(sealed(seal))),
        ItemKind::FlippedBit => {
            ("flipped", paint.yellow("a bit of this seal; the member sets it right"))
        }
        ItemKind::SealOfDamaged(seal) => {
            ("seal", paint.yellow(format!("damaged: {}", sealed(seal))))
        }
        ItemKind::Unreadable { end, found } => {
            ("damaged", paint.bold_red(format_args!("up to byte {end}: {found}")))
        }
        ItemKind::End => ("end", paint.dim("only zeros behind")),
        _ => ("other", format!("{:?}", found.what)),
    };
    format!("{:>10}  {kind:<8}  {text}", found.offset)
}

fn sealed(seal: &Seal) -> String {
    let statement = &seal.statement;
    let mut text = format!(
        "{} bytes; last entry {}, {}",
        seal.batch_bytes,
        statement.last_index,
        describe::hard_state(&statement.hard_state)
    );
    if statement.doubtful_up_to == quorate_wal::UNKNOWN_LAST_INDEX {
        text += ", in doubt after a lost end";
    } else if statement.doubtful_up_to > 0 {
        text += &format!(", in doubt up to {}", statement.doubtful_up_to);
    }
    if statement.begins_log {
        text += ", the log begins here";
    }
    text
}

#[derive(Serialize)]
struct SegmentLine<'a> {
    segment: &'a str,
    sequence: u64,
    first_index: u64,
}

#[derive(Serialize)]
struct SetAsideLine<'a> {
    set_aside: &'a str,
}

/// One record or other part of a segment; missing fields are left out.
#[derive(Default, Serialize)]
struct RecordLine<'a> {
    segment: &'a str,
    offset: u64,
    record: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    index: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    term: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    vote: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    commit: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    bytes: Option<u64>,
    /// The offset behind the unreadable part.
    #[serde(skip_serializing_if = "Option::is_none")]
    end: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    doubtful_up_to: Option<u64>,
    /// The request of an entry, or what is wrong.
    #[serde(skip_serializing_if = "Option::is_none")]
    what: Option<String>,
}

impl<'a> RecordLine<'a> {
    fn new(segment: &'a Segment, found: &SegmentItem) -> RecordLine<'a> {
        let line =
            RecordLine { segment: segment.file.as_str(), offset: found.offset, ..Self::default() };
        match &found.what {
            ItemKind::Chain(crc) => {
                RecordLine { record: "chain", what: Some(format!("{crc:08x}")), ..line }
            }
            ItemKind::Metadata(data) => {
                let (what, bytes) = (Some(describe::metadata(data)), Some(data.len() as u64));
                RecordLine { record: "metadata", what, bytes, ..line }
            }
            ItemKind::Entry(entry) => RecordLine {
                record: "entry",
                index: Some(entry.index),
                term: Some(entry.term),
                bytes: Some(entry.data.as_ref().map_or(0, |data| data.len() as u64)),
                what: Some(describe::name(entry)),
                ..line
            },
            ItemKind::HardState(state) => line.with_state("state", state),
            ItemKind::Snapshot(snapshot) => RecordLine {
                record: "snapshot",
                index: Some(snapshot.index),
                term: Some(snapshot.term),
                ..line
            },
            ItemKind::Undecodable(found) => {
                RecordLine { record: "undecodable", what: Some(found.to_string()), ..line }
            }
            ItemKind::Seal(seal) => line.with_seal("seal", seal),
            ItemKind::SealOfDamaged(seal) => line.with_seal("seal_of_damaged", seal),
            ItemKind::Unreadable { end, found } => RecordLine {
                record: "damaged",
                end: Some(*end),
                what: Some(found.to_string()),
                ..line
            },
            ItemKind::FlippedBit => RecordLine { record: "flipped_bit", ..line },
            ItemKind::End => RecordLine { record: "end", ..line },
            other => RecordLine { record: "other", what: Some(format!("{other:?}")), ..line },
        }
    }

    fn with_state(
        self,
        record: &'static str,
        state: &quorate_proto::raftpb::HardState,
    ) -> RecordLine<'a> {
        let (term, vote, commit) = (Some(state.term), Some(state.vote), Some(state.commit));
        RecordLine { record, term, vote, commit, ..self }
    }

    fn with_seal(self, record: &'static str, seal: &Seal) -> RecordLine<'a> {
        let line = RecordLine { bytes: Some(u64::from(seal.batch_bytes)), record, ..self };
        let statement = &seal.statement;
        let doubtful_up_to = (statement.doubtful_up_to > 0).then_some(statement.doubtful_up_to);
        let line = RecordLine { index: Some(statement.last_index), doubtful_up_to, ..line };
        line.with_state(record, &statement.hard_state)
    }
}
