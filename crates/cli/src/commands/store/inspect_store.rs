//! `quorate store`: shows or verifies a member's store, and never writes. The member's recovery
//! chooses the snapshot and the remedy; the crate `mvcc` reads the files.

use clap::{Args, Subcommand};
use quorate_base::Error;
use quorate_base::counts::plural;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Output;
use quorate_member::layout::Layout;
use quorate_member::{RecoveryError, RecoveryPreview};
use quorate_mvcc::inspect::{self, Survey};
use quorate_mvcc::{Damage, DamagedPart, Manifest, SegmentInfo, SegmentUse};
use quorate_vfs::DiskError;
use quorate_wal::{SnapshotId, WalError};
use serde::Serialize;

use super::data_dir::{DataDir, DirArgs, TextVerdict};

const EXAMPLES: &str = "\
Examples:
  quorate store verify /var/lib/quorate        is the store whole? if not: what, where, what to do
  quorate store inspect /var/lib/quorate       every segment, and how much of it is live";

/// Up to this many damaged records are listed one by one.
const MAX_LISTED_RECORDS: usize = 3;

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, arg_required_else_help = true)]
pub(crate) struct StoreArgs {
    #[command(subcommand)]
    command: StoreCommand,
}

#[derive(Debug, Subcommand)]
enum StoreCommand {
    /// Show every segment, how much of its data is live, and where it is damaged
    Inspect(DirArgs),
    /// Check whether the store is whole (exit code 0) or damaged (1), with a remedy
    Verify(DirArgs),
}

/// The result, for people and for programs.
#[derive(Serialize)]
struct Verdict {
    dir: String,
    verdict: &'static str,
    /// The store of the snapshot that recovery tries first; `None` if everything is in the log.
    #[serde(skip_serializing_if = "Option::is_none")]
    store: Option<Summary>,
    damage: Vec<DamageLine>,
    /// The files that are missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    missing: Option<String>,
    /// Newer snapshots, which are damaged.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    damaged_snapshots: Vec<SnapshotLine>,
    #[serde(skip_serializing_if = "Option::is_none")]
    remedy: Option<String>,
}

#[derive(Serialize)]
struct SnapshotLine {
    file: String,
    what: String,
}

#[derive(Serialize)]
struct Summary {
    snapshot_index: u64,
    revision: i64,
    compacted: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    keys: Option<u64>,
    segments: usize,
    data_bytes: u64,
    /// Bytes of data, without keys.
    live_bytes: u64,
    keys_bytes: u64,
    other_files: usize,
}

/// One damaged record, or several records of a segment with the same damage.
#[derive(Serialize)]
struct DamageLine {
    segment: String,
    /// The number of records, if there are several.
    #[serde(skip_serializing_if = "Option::is_none")]
    records: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    offset: Option<u32>,
    /// The offset of the last of several records.
    #[serde(skip_serializing_if = "Option::is_none")]
    last_offset: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    revision: Option<i64>,
    /// The highest revision of several records; `revision` is the lowest.
    #[serde(skip_serializing_if = "Option::is_none")]
    last_revision: Option<i64>,
    what: String,
}

#[derive(Serialize)]
struct SegmentLine<'a> {
    segment: &'a str,
    records: u64,
    first_revision: i64,
    last_revision: i64,
    data_bytes: u64,
    keys_bytes: u64,
    live_bytes: u64,
}

pub(crate) fn run(args: &StoreArgs, output: &Output) -> Result<Exit, Error> {
    let (StoreCommand::Inspect(dir) | StoreCommand::Verify(dir)) = &args.command;
    let data_dir = DataDir::of_store(&dir.dir)?;
    let preview = data_dir.preview()?;
    let found = StoreFiles::read(&data_dir, &preview)?;
    if let (StoreCommand::Inspect(_), Some(store)) = (&args.command, &found.store) {
        show_segments(store, output);
    }
    let mut verdict = Verdict::of(&data_dir, found, &preview);
    if let Err(error) = &preview.start {
        output.warning(format_args!("the member would not start: {error}"));
        verdict.remedy = preview.remedy().map(|remedy| remedy.advice(preview.peers));
    }
    if output.is_json() {
        output.json(&verdict);
    } else {
        verdict.show(output);
    }
    Ok(if verdict.is_whole() { Exit::Success } else { Exit::Violation })
}

/// The files of a member's store, as far as they exist.
#[derive(Default)]
struct StoreFiles {
    store: Option<SurveyedStore>,
    /// The files that are missing.
    missing: Option<String>,
    /// Newer snapshots than the one that names the store.
    damaged_snapshots: Vec<SnapshotLine>,
}

/// A store that a snapshot names.
struct SurveyedStore {
    snapshot_index: u64,
    manifest: Manifest,
    survey: Survey,
}

impl StoreFiles {
    /// Reads all files of the snapshot that recovery tries first.
    fn read(data_dir: &DataDir, preview: &RecoveryPreview) -> Result<StoreFiles, Error> {
        let bad = |error: &dyn std::fmt::Display| Error::new(error.to_string());
        let disk = data_dir.disk();
        let Some(Layout { store, .. }) = &data_dir.layout else {
            unreachable!("`DataDir::of_store` finds a whole member directory");
        };
        let loaded = preview.newest.clone();
        let damaged = loaded.damaged.into_iter().map(|snapshot| SnapshotLine {
            file: snapshot.file.to_string(),
            what: snapshot.damage.to_string(),
        });
        let found = StoreFiles { damaged_snapshots: damaged.collect(), ..StoreFiles::default() };
        let files = match disk.list(store) {
            Err(DiskError::NotFound { .. }) => None,
            listed => Some(listed.map_err(|error| bad(&error))?),
        };
        let Some(snapshot) = loaded.snapshot else {
            return Ok(StoreFiles { missing: missing_without_snapshot(preview), ..found });
        };
        let snapshot_index = snapshot.metadata.index;
        let manifest = Manifest::decode(&snapshot.data.unwrap_or_default());
        let manifest = manifest.map_err(|error| bad(&error))?;
        if files.is_none() {
            let what = format!("{store}, which the snapshot at entry {snapshot_index} names");
            return Ok(StoreFiles { missing: Some(what), ..found });
        }
        let survey = inspect::survey(disk, store, &manifest).map_err(|error| bad(&error))?;
        Ok(StoreFiles { store: Some(SurveyedStore { snapshot_index, manifest, survey }), ..found })
    }
}

/// Without a snapshot, everything has to be in the log. Returns what is missing there.
fn missing_without_snapshot(preview: &RecoveryPreview) -> Option<String> {
    let log = match &preview.log {
        Err(_) if preview.start.is_ok() => return None,
        Err(WalError::NoLog { dir }) => format!("and {dir}"),
        Err(_) => "and the log cannot be read ('quorate wal verify' says why)".to_owned(),
        Ok(contents) => match contents.preview_open(SnapshotId::BEGINNING).err()? {
            WalError::EntriesMissing { first, .. } => {
                format!("though the log begins only with entry {first}")
            }
            _ => "though the log does not begin with entry 1".to_owned(),
        },
    };
    Some(format!("an intact snapshot, {log}"))
}

impl Verdict {
    fn of(data_dir: &DataDir, found: StoreFiles, preview: &RecoveryPreview) -> Verdict {
        let StoreFiles { store, missing, damaged_snapshots } = found;
        let dir = data_dir.name();
        let advise = |is_damaged: bool, damage: &[Damage]| {
            let remedy = preview.store_remedy(damage).filter(|_| is_damaged);
            remedy.map(|remedy| remedy.advice(preview.peers))
        };
        let Some(SurveyedStore { snapshot_index, manifest, survey }) = store else {
            let is_damaged = missing.is_some() || !damaged_snapshots.is_empty();
            let verdict = if is_damaged { "damaged" } else { "empty" };
            let remedy = advise(is_damaged, &[]);
            let (store, damage) = (None, vec![]);
            return Verdict { dir, verdict, store, damage, missing, damaged_snapshots, remedy };
        };
        let store = Summary {
            snapshot_index,
            revision: manifest.current.0,
            compacted: manifest.compacted.0,
            keys: survey.keys,
            segments: survey.segments.len(),
            data_bytes: manifest.segments.iter().map(|info| info.data.len).sum(),
            live_bytes: survey.segments.iter().map(|segment| segment.live_bytes).sum(),
            keys_bytes: manifest.segments.iter().map(|info| info.keys.len).sum(),
            other_files: survey.others.len(),
        };
        let alike = survey.damage.chunk_by(are_alike);
        let mut damage: Vec<DamageLine> = alike.flat_map(DamageLine::of_alike).collect();
        damage.extend(survey.lost.iter().map(|id| {
            DamageLine::of_segment(id.to_string(), "both of its files are damaged".to_owned())
        }));
        damage.extend(survey.incoherent.map(|(id, reason)| {
            let what = format!("it is intact, but no store wrote it: {reason}");
            DamageLine::of_segment(id.to_string(), what)
        }));
        let is_refused = !preview.damaged_stores.is_empty()
            || matches!(preview.start, Err(RecoveryError::Store { .. }));
        let is_damaged = is_refused || !survey.is_whole() || !damaged_snapshots.is_empty();
        let verdict = if is_damaged { "damaged" } else { "whole" };
        let remedy = advise(is_damaged, &survey.damage);
        let store = Some(store);
        Verdict { dir, verdict, store, damage, missing: None, damaged_snapshots, remedy }
    }

    fn is_whole(&self) -> bool {
        self.verdict != "damaged"
    }

    fn show(&self, output: &Output) {
        let paint = output.paint();
        let mut lines = vec![match &self.store {
            Some(store) => format!(
                "revision {}, as of entry {}; {} of {} bytes of data live, and {} bytes of keys",
                store.revision,
                store.snapshot_index,
                store.live_bytes,
                store.data_bytes,
                store.keys_bytes,
            ),
            None if self.is_whole() => "no snapshot yet: everything is in the log".to_owned(),
            None => "no store can be opened".to_owned(),
        }];
        for DamageLine { segment, offset, last_offset, what, .. } in &self.damage {
            let at = match (offset, last_offset) {
                (None, _) => String::new(),
                (Some(offset), None) => format!(" at byte {offset}"),
                (Some(offset), Some(last)) => format!(" from byte {offset} to {last}"),
            };
            lines.push(format!("segment {segment}{at}: {what}"));
        }
        for SnapshotLine { file, what } in &self.damaged_snapshots {
            lines.push(format!("{file}: {what}"));
        }
        lines.extend(self.missing.iter().map(|what| format!("{}: {what}", paint.bold("missing"))));
        let Verdict { dir, verdict, remedy, .. } = self;
        let segments = self.store.as_ref().map_or(0, |store| store.segments as u64);
        // A store without damage has a remedy only if something else keeps its member from starting.
        let verdict = &match remedy {
            Some(_) if self.is_whole() => format!("unusable, though {verdict}"),
            _ => (*verdict).to_owned(),
        };
        let remedy = remedy.as_deref();
        let is_whole = self.is_whole() && remedy.is_none();
        TextVerdict { verdict, is_whole, dir, segments, lines, remedy }.show(output);
    }
}

/// Whether two neighbouring records have the same damage.
fn are_alike(one: &Damage, next: &Damage) -> bool {
    let is_record = |damage: &Damage| matches!(damage.part, DamagedPart::Record { .. });
    is_record(one) && is_record(next) && (one.segment, &one.what) == (next.segment, &next.what)
}

impl DamageLine {
    /// One line for each of a few records, with its key; one line for all of them if there are
    /// more.
    fn of_alike(alike: &[Damage]) -> Vec<DamageLine> {
        if alike.len() <= MAX_LISTED_RECORDS {
            return alike.iter().map(DamageLine::of).collect();
        }
        let (mut offsets, mut revisions) = (Vec::new(), Vec::new());
        for damage in alike {
            if let DamagedPart::Record { offset, change } = &damage.part {
                offsets.push(*offset);
                revisions.extend(change.as_ref().map(|change| change.revision.0));
            }
        }
        let (first, last) = (revisions.iter().min(), revisions.iter().max());
        let of = match (first, last) {
            (Some(first), Some(last)) => format!(", of revisions {first} to {last},"),
            _ => String::new(),
        };
        let records = alike.len() as u64;
        let what = format!("{}{of} are damaged: {}", plural(records, "record"), alike[0].what);
        vec![DamageLine {
            records: Some(records),
            offset: offsets.first().copied(),
            last_offset: offsets.last().copied(),
            revision: first.copied(),
            last_revision: last.copied(),
            ..DamageLine::of_segment(alike[0].segment.to_string(), what)
        }]
    }

    fn of_segment(segment: String, what: String) -> DamageLine {
        DamageLine {
            segment,
            records: None,
            offset: None,
            last_offset: None,
            revision: None,
            last_revision: None,
            what,
        }
    }

    fn of(damage: &Damage) -> DamageLine {
        let (offset, revision, what) = match &damage.part {
            DamagedPart::Record { offset, change } => {
                let change = change.as_ref();
                let what = change.map_or("a record".to_owned(), |change| {
                    let key = change.key.escape_ascii();
                    format!("the change of \"{key}\" at revision {}", change.revision)
                });
                (Some(*offset), change.map(|change| change.revision.0), what)
            }
            DamagedPart::Keys => (None, None, "the keys file".to_owned()),
        };
        let what = format!("{what} is damaged: {}", damage.what);
        let line = DamageLine::of_segment(damage.segment.to_string(), what);
        DamageLine { offset, revision, ..line }
    }
}

fn show_segments(found: &SurveyedStore, output: &Output) {
    for (info, used) in found.manifest.segments.iter().zip(&found.survey.segments) {
        let (info, used): (&SegmentInfo, &SegmentUse) = (info, used);
        if output.is_json() {
            output.json(&SegmentLine {
                segment: &used.id.to_string(),
                records: used.records,
                first_revision: info.first_revision().0,
                last_revision: info.last_revision().0,
                data_bytes: used.data_bytes,
                keys_bytes: used.keys_bytes,
                live_bytes: used.live_bytes,
            });
        } else {
            let live = used.live_bytes * 100 / used.data_bytes.max(1);
            output.data(format_args!(
                "{}  {}, revisions {} to {}, {} bytes of data, {live}% of them live, and {} of keys",
                output.paint().bold(used.id),
                plural(used.records, "record"),
                info.first_revision(),
                info.last_revision(),
                used.data_bytes,
                used.keys_bytes,
            ));
        }
    }
    for file in &found.survey.others {
        if !output.is_json() {
            output.data(format_args!("{file}  not part of the snapshot"));
        }
    }
}
