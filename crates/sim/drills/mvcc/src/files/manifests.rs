//! Decodes manifests that are damaged, or whose fields lie around the limits of what is valid.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_drill_kit::verdict::{require_of, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::{Manifest, ManifestError};

use super::format::{self, ManifestFields};
use super::layout::patched;
use super::retention::AgedStore;

const VARIANTS: u32 = 12;
const MAGIC_END: usize = 8;
const VERSION_END: usize = 12;

pub(super) fn decode_variants(drill: &mut Drill, aged: &AgedStore) -> Checked {
    drill.note(|| "trial: variants of a manifest are decoded".to_owned());
    let beside = Bytes::from(vec![b'b'; drill.pick(&[0, 1, 20])]);
    let mut store = drill.pick(&[&aged.harness, &aged.harness, &aged.earlier]).store.clone();
    let manifest = store.checkpoint(beside.clone());
    same("state-beside", &manifest.beside, &beside)?;
    same("manifest-size", manifest.total_bytes(), store.file_bytes())?;
    let fields = ManifestFields::of(&manifest);
    let bytes = format::manifest_bytes(&fields.content());
    same("manifest-format", &manifest.encode()[..], &bytes)?;
    same("manifest-decoded", Manifest::decode(&bytes), Ok(manifest))?;
    for _ in 0..VARIANTS {
        check_damaged(drill, &bytes)?;
        check_wrong_length(drill, fields.content())?;
        let variant = variant(drill, fields.clone());
        let bytes = format::manifest_bytes(&variant.content());
        let decoded = Manifest::decode(&bytes);
        let agree = match &decoded {
            Ok(decoded) => is_coherent(&variant) && decoded.encode() == bytes,
            Err(error) => !is_coherent(&variant) && matches!(error, ManifestError::Incoherent(_)),
        };
        require_of(agree, "manifest-coherence", &variant)?;
    }
    Ok(())
}

fn check_damaged(drill: &mut Drill, bytes: &[u8]) -> Checked {
    let end = drill.pick(&[format::MANIFEST_HEADER_BYTES, bytes.len()]);
    let at = drill.below(end as u64) as usize;
    let is_cut = drill.one_in(2);
    let damaged = if is_cut { bytes[..at].to_vec() } else { patched(bytes, at, &[bytes[at] ^ 1]) };
    let error = Manifest::decode(&damaged).err();
    let is_version = !is_cut && (MAGIC_END..VERSION_END).contains(&at);
    let is_right =
        error.is_some() && is_version == matches!(error, Some(ManifestError::Version { .. }));
    require_of(is_right, "damaged-manifest", &(at, error))
}

/// The header and the checksum are right, but the content ends too early or too late.
fn check_wrong_length(drill: &mut Drill, mut content: Vec<u8>) -> Checked {
    let any = drill.below(content.len() as u64) as usize;
    content.resize(drill.pick(&[any, any % 64, content.len() + 1]), 0);
    let decoded = Manifest::decode(&format::manifest_bytes(&content));
    require_of(decoded.is_err(), "manifest-length", &content.len())
}

fn variant(drill: &mut Drill, mut fields: ManifestFields) -> ManifestFields {
    let step = drill.pick(&[-1, 0, 1]);
    let other = drill.any(fields.segments.clone());
    let Some((other, index)) = other.zip(drill.any(0..fields.segments.len())) else {
        fields.current = 1 + step;
        return fields;
    };
    let before = index.checked_sub(1).map_or((1, u32::MAX), |it| fields.segments[it].last);
    let around = |(revision, sub): (i64, u32)| (revision, sub.saturating_add_signed(step as i32));
    let segment = &mut fields.segments[index];
    match drill.below(10) {
        0 => fields.current += step,
        1 => fields.compacted = drill.pick(&[-1, fields.current]) + step,
        2 => fields.leases.clear(),
        3 => segment.id = other.id,
        4 => segment.records = drill.around(0),
        5 => segment.keys.len = drill.around(0),
        6 => segment.data.len = drill.pick(&[0, 1, u32::MAX.into(), 1 << 32]),
        7 => segment.first = around(before),
        8 => segment.last = around(segment.first),
        _ => segment.last.0 = segment.first.0 + step,
    }
    fields
}

/// Whether some store could have this manifest. Even a table without leases has a byte.
fn is_coherent(fields: &ManifestFields) -> bool {
    let ManifestFields { current, compacted, leases, segments, .. } = fields;
    let ids = BTreeSet::from_iter(segments.iter().map(|segment| segment.id));
    *current >= 1
        && (-1..=*current).contains(compacted)
        && !leases.is_empty()
        && ids.len() == segments.len()
        && segments.is_sorted_by(|one, next| one.last < next.first)
        && segments.iter().all(|it| {
            [(2, 0), it.first, it.last, (*current, u32::MAX)].is_sorted()
                && ![it.records, it.data.len, it.keys.len].contains(&0)
                && it.data.len < 1 << 32
        })
}
