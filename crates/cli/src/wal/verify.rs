//! `quorate wal verify`: prints the damage in a log, and what the member's recovery would do about
//! it.

use quorate_proto::raftpb;
use quorate_wal::snap::{self, Loaded};
use quorate_wal::{Contents, Outlook, SnapshotId, TornTail, Wal, WalError, inspect};
use serde::Serialize;

use super::describe;
use crate::error::Error;
use crate::exit::Exit;
use crate::group::{Group, Remedy};
use crate::output::Output;
use crate::place::{InWords, Place};

const REPLACE: Remedy = Remedy {
    shared: "remove this member, empty its data directory and add it anew",
    alone: "restore a backup",
};
const PUT_BACK: Remedy = Remedy {
    shared: "put the file back if it was moved away; otherwise remove this member, empty its data \
             directory and add it anew",
    alone: "put the file back if it was moved away; otherwise restore a backup",
};
const IN_DOUBT: Remedy = Remedy {
    shared: "start the member: it keeps what is before the damage, and neither votes nor leads until \
             it has the rest from its peers",
    alone: "restore a backup",
};
const START_OVER: Remedy = Remedy {
    shared: "start the member: it keeps its vote, gets everything else from its peers, and neither \
             votes nor leads until then",
    alone: "restore a backup",
};
const HARMLESS: Remedy = Remedy::same(
    "start the member: nothing that counts is lost, and the damaged segments are set aside",
);
const FLIPPED: Remedy =
    Remedy::same("start the member: it sets the bit right, and nothing is lost");
const OLDER: Remedy = Remedy::same(
    "start the member: it begins from an older snapshot; remove the damaged file when you do not \
     want to look at it any more",
);

/// Judges the log, and prints the verdict.
pub(super) fn run(place: &Place, output: &Output) -> Result<Exit, Error> {
    let verdict = Verdict::of(place)?;
    if output.is_json() {
        output.json(&verdict);
    } else {
        verdict.show(output);
    }
    Ok(match verdict.is_whole() {
        true => Exit::Well,
        false => Exit::Violation,
    })
}

#[derive(Default, Serialize)]
struct Verdict {
    dir: String,
    verdict: &'static str,
    segments: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    contents: Option<Summary>,
    /// The unfinished write that a power loss has interrupted.
    #[serde(skip_serializing_if = "Option::is_none")]
    torn_tail: Option<Span>,
    damage: Vec<Span>,
    #[serde(skip_serializing_if = "Option::is_none")]
    remedy: Option<String>,
}

/// The state with which a member would start.
#[derive(Serialize)]
struct Summary {
    snapshot_index: u64,
    snapshot_term: u64,
    last_index: u64,
    term: u64,
    vote: u64,
    commit: u64,
    doubtful_up_to: u64,
}

/// A range of bytes in a file, and its damage.
#[derive(Serialize)]
struct Span {
    file: String,
    start: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    end: Option<u64>,
    what: String,
    /// The first and the last index of the entries that may be lost.
    #[serde(skip_serializing_if = "Option::is_none")]
    lost: Option<(u64, u64)>,
}

impl Verdict {
    fn of(place: &Place) -> Result<Verdict, Error> {
        let bad = |error: &WalError| Error::new(error.to_string());
        let (segments, _) =
            inspect::segments(place.disk(), &place.wal).map_err(|error| bad(&error))?;
        let mut verdict =
            Verdict { dir: place.name(), segments: segments.len() as u64, ..Verdict::default() };
        let group = place.group();
        let read = match group {
            Group::Alone => Wal::read_alone(place.disk(), &place.wal),
            _ => Wal::read(place.disk(), &place.wal),
        };
        match read {
            Err(error @ (WalError::Disk(_) | WalError::NoLog { .. })) => return Err(bad(&error)),
            Err(error) => {
                let remedy = match error {
                    WalError::MissingSegment { .. } => PUT_BACK,
                    _ => REPLACE,
                };
                verdict.refuse(place, &error, &remedy.of(group));
            }
            Ok(contents) => verdict.judge(place, &contents, group)?,
        }
        verdict.verdict = if verdict.is_whole() { "whole" } else { "damaged" };
        Ok(verdict)
    }

    fn is_whole(&self) -> bool {
        self.damage.is_empty() && self.remedy.is_none()
    }

    /// Adds damage after which no member can start from the log.
    fn refuse(&mut self, place: &Place, error: &WalError, remedy: &str) {
        self.remedy = Some(remedy.to_owned());
        self.damage.push(match error {
            WalError::Corrupt { segment, offset, found, because } => Span {
                file: segment.to_string(),
                start: *offset,
                end: None,
                what: format!("{found}; {because}"),
                lost: None,
            },
            error => {
                let file = place.wal.to_string();
                let what = without_place_and_remedy(&error.to_string(), &file);
                Span { file, start: 0, end: None, what, lost: None }
            }
        });
    }

    fn judge(&mut self, place: &Place, contents: &Contents, group: Group) -> Result<(), Error> {
        self.torn_tail = contents.torn_tail().map(|TornTail { segment, offset, bytes }| Span {
            file: segment.to_string(),
            start: *offset,
            end: Some(offset + bytes),
            what: "was being written when the power went; it will be cut off".to_owned(),
            lost: None,
        });
        for bit in contents.flipped() {
            self.damage.push(Span {
                file: bit.segment.to_string(),
                start: bit.offset,
                end: None,
                what: "a single bit has flipped".to_owned(),
                lost: None,
            });
            self.remedy = Some(FLIPPED.of(group));
        }
        for damage in contents.damage() {
            self.damage.push(Span {
                file: damage.segment.to_string(),
                start: damage.start,
                end: Some(damage.end),
                what: format!("at byte {}: {}", damage.found_at, damage.found),
                lost: damage.lost,
            });
        }
        let start = self.start(place, contents, group)?;
        match contents.preview_open(start) {
            Err(error) => self.refuse(place, &error, &START_OVER.of(group)),
            Ok(Outlook { hard_state, last_index, doubtful_up_to, loses }) => {
                if loses {
                    self.remedy = Some(IN_DOUBT.of(group));
                } else if !contents.damage().is_empty() {
                    self.remedy = Some(HARMLESS.of(group));
                }
                let raftpb::HardState { term, vote, commit } = hard_state;
                self.contents = Some(Summary {
                    snapshot_index: start.index,
                    snapshot_term: start.term,
                    last_index,
                    term,
                    vote,
                    commit,
                    doubtful_up_to,
                });
            }
        }
        Ok(())
    }

    /// The snapshot that a member would start from: the newest one with an intact file. Without the
    /// snapshots' directory, the newest one that the log mentions.
    fn start(
        &mut self,
        place: &Place,
        contents: &Contents,
        group: Group,
    ) -> Result<SnapshotId, Error> {
        let Some(beside) = &place.beside else {
            let newest = contents.snapshots().last();
            return Ok(newest.map_or(SnapshotId::BEGINNING, |noted| SnapshotId {
                term: noted.term,
                index: noted.index,
            }));
        };
        let loaded =
            snap::load_newest(place.disk(), &beside.snapshots, |id| contents.continues(id));
        let Loaded { snapshot, damaged } = loaded.map_err(|error| Error::new(error.to_string()))?;
        for damaged in damaged {
            let what = damaged.damage.to_string();
            let file = damaged.file.to_string();
            self.damage.push(Span { file, start: 0, end: None, what, lost: None });
            self.remedy = Some(OLDER.of(group));
        }
        Ok(snapshot.map_or(SnapshotId::BEGINNING, |snapshot| SnapshotId {
            term: snapshot.metadata.term,
            index: snapshot.metadata.index,
        }))
    }

    fn show(&self, output: &Output) {
        let mut lines = Vec::new();
        if let Some(Summary { snapshot_index, last_index, term, vote, commit, .. }) = self.contents
        {
            let state = describe::hard_state(&raftpb::HardState { term, vote, commit });
            let from = match snapshot_index {
                0 => "the beginning".to_owned(),
                index => format!("the snapshot at entry {index}"),
            };
            lines.push(format!("starts from {from}, last entry {last_index}, {state}"));
        }
        let doubtful = self.contents.as_ref().map_or(0, |summary| summary.doubtful_up_to);
        if doubtful > 0 {
            lines.push(format!("in doubt: entries up to {doubtful} may have been acknowledged"));
        }
        lines.extend(self.torn_tail.iter().chain(&self.damage).map(Span::in_words));
        let Verdict { dir, verdict, segments, remedy, .. } = self;
        let (is_whole, remedy) = (self.is_whole(), remedy.as_deref());
        InWords { verdict, is_whole, dir, segments: *segments, lines, remedy }.show(output);
    }
}

impl Span {
    fn in_words(&self) -> String {
        let Span { file, start, end, what, lost } = self;
        let place = match end {
            Some(end) => format!("{file}: bytes {start} to {end}"),
            None if *start > 0 => format!("{file}: byte {start}"),
            None => file.clone(),
        };
        let lost = lost.map_or_else(String::new, |(first, last)| match first == last {
            true => format!("; entry {first} is lost"),
            false => format!("; entries {first} to {last} are lost, at most"),
        });
        format!("{place}: {what}{lost}")
    }
}

/// Strips the leading path and the remedy after the last semicolon from an error message. The
/// verdict shows both separately.
fn without_place_and_remedy(message: &str, place: &str) -> String {
    let what = message.rsplit_once("; ").map_or(message, |(what, _)| what);
    what.strip_prefix(place).and_then(|what| what.strip_prefix(": ")).unwrap_or(what).to_owned()
}
