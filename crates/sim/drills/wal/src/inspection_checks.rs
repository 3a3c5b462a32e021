//! Inspecting a log shows each intact batch as it was written, and shows that others are damaged.

use quorate_drill_kit::verdict::{at_most, failed, require, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_vfs::MemDisk;
use quorate_wal::inspect::{self, ItemKind};

use super::comparison::Compared;
use super::format::DIR;

pub(super) fn check(drill: &mut Drill, disk: &MemDisk, files: &[Compared<'_>]) -> Checked {
    drill.note(|| "inspect the log".into());
    let expected = Vec::from_iter(files.iter().filter_map(listing));
    if expected.is_empty() {
        return Ok(());
    }
    let set_aside = disk.files().filter(|file| file.name().ends_with(".damaged")).cloned();
    same("listed", inspect::segments(disk, &DIR), Ok((expected, set_aside.collect())))?;
    files
        .iter()
        .filter(|file| !file.may_deceive())
        .try_for_each(|it| check_segment(drill, disk, it))
}

fn listing(file: &Compared<'_>) -> Option<inspect::Segment> {
    Some(inspect::Segment {
        file: file.segment.file.clone(),
        sequence: file.segment.sequence,
        first_index: file.segment.first_index,
        bytes: file.len? as u64,
    })
}

fn check_segment(drill: &mut Drill, disk: &MemDisk, file: &Compared<'_>) -> Checked {
    let segment = file.segment;
    let (Some(listed), &ItemKind::Chain(right)) = (listing(file), &segment.frames[0].item) else {
        return Ok(());
    };
    let chain = drill.pick(&[None, Some(right), Some(right), Some(!right)]);
    let continues = chain != Some(!right);
    let mut shown = Vec::new();
    let last_chain = inspect::segment(disk, &listed, chain, |it| shown.push(it)).map_err(failed)?;
    let last_seal = segment.frames.iter().rposition(|frame| frame.is_seal());
    let mut rest = shown.iter();
    for (number, frame) in segment.frames.iter().enumerate() {
        let is_reached = continues && file.changed.first().is_none_or(|first| number < *first);
        if is_reached || Some(number) <= last_seal && !file.is_in_changed_batch(number) {
            let is_shown = rest.any(|it| it.offset == frame.at as u64 && it.what == frame.item);
            require(is_shown, "inspected", || {
                format!("an inspection lacks byte {} of segment {}", frame.at, segment.sequence)
            })?;
        }
    }
    let shows_damage = shown.iter().any(|item| {
        use ItemKind::{FlippedBit, SealOfDamaged, Unreadable};
        matches!(item.what, Unreadable { .. } | FlippedBit | SealOfDamaged(_))
    });
    if file.is_whole() && continues {
        let mut items = 0;
        inspect::segment_until(disk, &listed, chain, |_| items += 1, || true).map_err(failed)?;
        at_most("inspected-after-done", items, 1)?;
        return same("inspected-intact", (shows_damage, last_chain), (false, Some(segment.chain)));
    }
    require(shows_damage || file.is_cut_cleanly(), "inspected-damage", || {
        format!("an inspection shows no damage in segment {}", segment.sequence)
    })
}
