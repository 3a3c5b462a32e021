//! Files with right checksums and wrong contents, as a bug or a mix-up of files would leave them.

use quorate_drill_kit::verdict::{failed, require_of, same};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_mvcc::inspect::{self, Survey};
use quorate_mvcc::{Change, Defect, Failure, HistoryReader, Manifest, OpenError, Store};

use super::format::{self, BlockContent, KIND_OFFSET, ManifestFields, SegmentFields};
use super::layout::{Checkpointed, Frame, Segment, patched, set_content};
use super::retention::AgedStore;
use crate::harness::StoreHarness;

/// A body that encodes no record, and is no longer than the frame's own.
pub(super) fn undecodable_body(drill: &mut Drill, frame: &Frame) -> Vec<u8> {
    let kv = &frame.change.kv;
    let body = format::body(&frame.change);
    let with_key_len = |len: usize| patched(&body, KIND_OFFSET + 1, &(len as u32).to_le_bytes());
    match drill.below(4) {
        0 => patched(&body, KIND_OFFSET, &[2]),
        1 => with_key_len(kv.key.len() + kv.value.len() + 1),
        2 if frame.change.is_deletion => with_key_len(kv.key.len() - 1),
        _ => body[..drill.below((body.len() - kv.value.len()) as u64) as usize].to_vec(),
    }
}

/// The body of a valid record with another value, or else another key.
pub(super) fn other_body(frame: &Frame) -> Vec<u8> {
    let body = format::body(&frame.change);
    patched(&body, body.len() - 1, b"?")
}

/// A segment's data in which one frame has this body.
pub(super) fn with_body(segment: &Segment, frame: &Frame, body: &[u8]) -> Vec<u8> {
    patched(&segment.data, frame.place.start, &segment.fields.frame(frame.place.start, body))
}

/// The keys file exposes a forged record, and no keys file is rebuilt from one.
pub(super) fn forge_record(drill: &mut Drill, aged: &AgedStore) -> Checked {
    let Checkpointed { mut harness, manifest, segments } = Checkpointed::copy_of(&aged.harness)?;
    let Some(segment) = drill.any(&segments) else { return Ok(()) };
    let frame = &drill.pick(&segment.frames);
    let (body, defect) = match drill.below(4) {
        0 => (other_body(frame), Defect::Foreign),
        1 => (vec![0; segment.data.len() - frame.body().start + 1], Defect::Missing),
        _ => (undecodable_body(drill, frame), Defect::Undecodable),
    };
    drill.note(|| format!("trial: a copy gets a forged record: {defect}"));
    // The file is longer than the manifest says, which must not complete an overlong record.
    let forged = [&with_body(segment, frame, &body)[..], &[0]].concat();
    set_content(&mut harness.disk.inner, &segment.data_file, &forged);
    let reports = survey(&harness, &manifest)?.damage;
    same("forged-record", reports.first().map(|it| &it.part), Some(&frame.part(true)))?;
    if defect != Defect::Foreign && frame.change.kv.mod_revision > manifest.compacted {
        let StoreHarness { store, disk, .. } = &harness;
        let part = HistoryReader::begin(store).next(store, disk, usize::MAX);
        require_of(matches!(part, Err(Failure::Damaged(_))), "export-of-forgery", &part)?;
    }
    set_content(&mut harness.disk.inner, &segment.keys_file, &[]);
    same("survey-of-forgery", survey(&harness, &manifest)?.lost, vec![segment.id])?;
    let opened = open(&mut harness, &manifest);
    require_of(matches!(opened, Err(OpenError::Lost { .. })), "start-from-forgery", &opened)
}

/// No store starts from a history that cannot have happened, or that its manifest does not name.
pub(super) fn forge_history(drill: &mut Drill, aged: &AgedStore) -> Checked {
    let Checkpointed { mut harness, manifest, segments } = Checkpointed::copy_of(&aged.harness)?;
    let mut fields = ManifestFields::of(&manifest);
    let Some((segment, info)) = drill.any(segments.iter().zip(&mut fields.segments)) else {
        return Ok(());
    };
    let mut changes = Vec::from_iter(segment.frames.iter().map(|frame| frame.change.clone()));
    let index = drill.below(changes.len() as u64) as usize;
    let before = index.checked_sub(1).map(|before| changes[before].clone());
    let change = &mut changes[index];
    let is_checked_put = !change.is_deletion && change.kv.mod_revision > manifest.compacted;
    let mut breaks_a_key = false;
    match (drill.below(6), before) {
        (0 | 1, _) if is_checked_put => {
            change.kv.version += 1;
            breaks_a_key = true;
        }
        (_, Some(before)) if before.kv.mod_revision == change.kv.mod_revision => {
            change.sub = before.sub;
        }
        (2, _) if info.first < info.last => info.first.1 += 1,
        (3, _) => info.last.1 += 1,
        _ => info.records += 1,
    }
    drill.note(|| format!("trial: segment {} of a copy gets an impossible history", segment.id));
    write_segment(&mut harness, segment, info, &changes);
    let forged = Manifest::decode(&format::manifest_bytes(&fields.content()));
    let forged = forged.map_err(failed)?;
    if breaks_a_key {
        let survey = survey(&harness, &forged)?;
        let is_named = survey.incoherent.is_some_and(|(id, _)| id == segment.id);
        require_of(is_named && !survey.is_whole(), "survey-of-incoherence", &survey)?;
    }
    let replaced = harness.store.replace(&forged, &harness.disk);
    let is_named =
        matches!(replaced, Err(OpenError::Incoherent { segment: id, .. }) if id == segment.id);
    require_of(is_named, "incoherence-refused", &replaced)?;
    same("start-from-incoherence", open(&mut harness, &forged), replaced)
}

fn write_segment(
    harness: &mut StoreHarness,
    segment: &Segment,
    info: &mut SegmentFields,
    changes: &[Change],
) {
    let mut data = Vec::new();
    let mut content = BlockContent::new(0);
    for change in changes {
        data.extend(info.frame(data.len(), &format::body(change)));
        content.add(change);
    }
    let keys = info.block(0, &content.bytes);
    info.data = format::extent(&data);
    info.keys = format::extent(&keys);
    set_content(&mut harness.disk.inner, &segment.data_file, &data);
    set_content(&mut harness.disk.inner, &segment.keys_file, &keys);
}

fn survey(harness: &StoreHarness, manifest: &Manifest) -> Result<Survey, Breach> {
    inspect::survey(&harness.disk, &harness.dir, manifest).map_err(failed)
}

fn open(harness: &mut StoreHarness, manifest: &Manifest) -> Result<(), OpenError> {
    Store::open(&mut harness.disk, &harness.dir, Some(manifest), harness.options).map(|_| ())
}
