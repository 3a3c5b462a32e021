//! `quorate wal verify`: prints the damage in a log, and what the member's recovery would do about
//! it.

use quorate_base::Error;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Output;
use quorate_member::{RecoveryError, RecoveryPreview, StartFrom};
use quorate_proto::raftpb;
use quorate_vfs::DiskPath;
use quorate_wal::{
    Contents, OpenPreview, SnapshotId, TornTail, WalError, doubtful_entries, inspect,
    unreadable_witness,
};
use serde::Serialize;

use super::describe;
use crate::commands::store::data_dir::{DataDir, TextVerdict};

/// Judges the log, and prints the verdict.
pub(super) fn run(data_dir: &DataDir, output: &Output) -> Result<Exit, Error> {
    let verdict = Verdict::of(data_dir)?;
    if output.is_json() {
        output.json(&verdict);
    } else {
        verdict.show(output);
    }
    Ok(match verdict.is_whole() {
        true => Exit::Success,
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
    fn of(data_dir: &DataDir) -> Result<Verdict, Error> {
        let bad = |error: &WalError| Error::new(error.to_string());
        let (segments, _) =
            inspect::segments(data_dir.disk(), &data_dir.wal).map_err(|error| bad(&error))?;
        let mut verdict =
            Verdict { dir: data_dir.name(), segments: segments.len() as u64, ..Verdict::default() };
        let preview = data_dir.preview()?;
        match &preview.log {
            Err(error @ WalError::NoLog { .. }) => return Err(bad(error)),
            Err(error) => verdict.add_log_error(data_dir, error),
            Ok(contents) => {
                verdict.add_log_damage(contents);
                verdict.add_start(data_dir, contents, &preview);
            }
        }
        verdict.remedy = preview.remedy().map(|remedy| remedy.advice(preview.peers));
        if let Some(file) = unreadable_witness(data_dir.disk(), &data_dir.wal) {
            let what = "both copies are unreadable, so a lost end of the log would not show";
            verdict.damage.push(Span::of_file(&file, what.to_owned()));
            let remedy = "put back any file of the log that was moved away, and start the member";
            verdict.remedy.get_or_insert_with(|| remedy.to_owned());
        }
        verdict.verdict = if verdict.is_whole() { "whole" } else { "damaged" };
        Ok(verdict)
    }

    fn is_whole(&self) -> bool {
        self.damage.is_empty() && self.remedy.is_none()
    }

    /// Adds damage after which no member can start from the log.
    fn add_log_error(&mut self, data_dir: &DataDir, error: &WalError) {
        self.damage.push(match error {
            WalError::Corrupt { segment, offset, found, because } => Span {
                file: segment.to_string(),
                start: *offset,
                end: None,
                what: format!("{found}; {because}"),
                lost: None,
            },
            error => Span::of_file(&data_dir.wal, error.problem()),
        });
    }

    fn add_log_damage(&mut self, contents: &Contents) {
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
    }

    /// Adds the snapshots that recovery passes over, and the state that the member starts with or
    /// the reason why it has none.
    fn add_start(&mut self, data_dir: &DataDir, contents: &Contents, preview: &RecoveryPreview) {
        for snapshot in &preview.newest.damaged {
            self.damage.push(Span::of_file(&snapshot.file, snapshot.damage.to_string()));
        }
        let (snapshots, store) = match &data_dir.layout {
            Some(layout) => (&layout.snapshots, &layout.store),
            None => (&data_dir.wal, &data_dir.wal),
        };
        for (index, error) in preview.damaged_stores.iter().cloned() {
            let what = RecoveryError::Store { index, error }.to_string();
            self.damage.push(Span::of_file(store, what));
        }
        let start = match &preview.start {
            Ok(StartFrom::Snapshot(snapshot)) => *snapshot,
            // The log's error then says which entries it lacks.
            Ok(StartFrom::Peers) => SnapshotId::BEGINNING,
            Err(error) => {
                let file = match error {
                    RecoveryError::Store { .. } => store,
                    RecoveryError::Manifest { .. } => snapshots,
                    _ => &data_dir.wal,
                };
                return self.damage.push(Span::of_file(file, error.problem()));
            }
        };
        match contents.preview_open(start) {
            Err(error) => self.add_log_error(data_dir, &error),
            Ok(OpenPreview { hard_state, last_index, doubtful_up_to, .. }) => {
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
            lines.push(format!(
                "in doubt: {} may have been acknowledged",
                doubtful_entries(doubtful)
            ));
        }
        lines.extend(self.torn_tail.iter().chain(&self.damage).map(Span::to_text));
        let Verdict { dir, verdict, segments, remedy, .. } = self;
        let (is_whole, remedy) = (self.is_whole(), remedy.as_deref());
        TextVerdict { verdict, is_whole, dir, segments: *segments, lines, remedy }.show(output);
    }
}

impl Span {
    fn of_file(file: &DiskPath, what: String) -> Span {
        Span { file: file.to_string(), start: 0, end: None, what, lost: None }
    }

    fn to_text(&self) -> String {
        let Span { file, start, end, what, lost } = self;
        let location = match end {
            Some(end) => format!("{file}: bytes {start} to {end}"),
            None if *start > 0 => format!("{file}: byte {start}"),
            None => file.clone(),
        };
        let lost = lost.map_or_else(String::new, |(first, last)| match first == last {
            true => format!("; entry {first} is lost"),
            false => format!("; entries {first} to {last} are lost, at most"),
        });
        format!("{location}: {what}{lost}")
    }
}
