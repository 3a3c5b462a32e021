//! Inspecting a log shows each frame that is left, and just the changed bytes as unreadable.

use std::cell::Cell;

use quorate_drill::Checked;
use quorate_vfs::{MemDisk, ReadDisk};
use quorate_wal::WalError;
use quorate_wal::inspect::{self, ItemKind, SegmentItem};

use super::comparison::{Compared, coarse};
use super::format::DIR;
use super::model::Model;
use quorate_drill::Drill;
use quorate_drill::verdict::{failed, same};

pub(super) fn check(drill: &mut Drill, model: &Model, disk: &MemDisk) -> Checked {
    let files = Vec::from_iter(model.kept().iter().filter_map(|it| Compared::of(it, disk)));
    let listed = inspect::segments(disk, &DIR);
    if files.is_empty() {
        return same("listed", listed, Err(WalError::NoLog { dir: DIR.clone() }));
    }
    let mut set_aside = disk.list(&DIR).map_err(failed)?;
    set_aside.retain(|file| file.name().ends_with(".damaged"));
    same("listed", listed, Ok((files.iter().map(listing).collect(), set_aside)))?;
    files.iter().try_for_each(|file| check_segment(drill, file, disk))
}

fn listing(file: &Compared) -> inspect::Segment {
    inspect::Segment {
        file: file.segment.file.clone(),
        sequence: file.segment.sequence,
        first_index: file.segment.first_index,
        bytes: file.len as u64,
    }
}

fn check_segment(drill: &mut Drill, file: &Compared, disk: &MemDisk) -> Checked {
    let right = file.segment.chain_before(0);
    let chain = drill.pick(&[None, Some(right), Some(right), Some(!right)]);
    let mut shown = Vec::new();
    let show = |mut item: SegmentItem| {
        if let ItemKind::Unreadable { found, .. } = &mut item.what {
            *found = coarse(found.clone());
        }
        shown.push(item);
    };
    let last_chain = inspect::segment(disk, &listing(file), chain, show).map_err(failed)?;
    let Some((expected, expected_chain)) = predict(file, chain) else { return Ok(()) };
    for at in 0..shown.len().max(expected.len()) {
        same("inspected", shown.get(at), expected.get(at))?;
    }
    same("inspected-chain", last_chain, expected_chain)?;
    if file.is_intact(0) {
        let items = Cell::new(0);
        let count = |_| items.set(items.get() + 1);
        let is_done = || items.get() > 0;
        inspect::segment_until(disk, &listing(file), None, count, is_done).map_err(failed)?;
        same("inspected-until-done", items.get(), 1_u64)?;
    }
    Ok(())
}

/// The items and the chain's last value. `None` if a changed frame may pass for intact.
fn predict(file: &Compared, chain: Option<u32>) -> Option<(Vec<SegmentItem>, Option<u32>)> {
    let segment = &file.segment;
    let mut items = Vec::new();
    let mut show = |at: usize, what| items.push(SegmentItem { offset: at as u64, what });
    let continues = chain.is_none_or(|chain| chain == segment.chain_before(0));
    let mut read = 0..if continues { file.next_stop(0) } else { 0 };
    loop {
        let stop = read.end;
        for frame in read {
            show(segment.offset(frame), segment.frames[frame].item.clone());
            if let Some(at) = file.flip_in_seal(frame) {
                show(at, ItemKind::FlippedBit);
            }
        }
        if file.may_pass(stop, chain.is_some()) {
            return None;
        }
        let at = segment.offset(stop);
        if file.ends_at(stop) {
            show(at, ItemKind::End);
            return Some((items, Some(segment.chain_before(stop))));
        }
        let unreadable =
            |end: usize| ItemKind::Unreadable { end: end as u64, found: file.finding(stop) };
        let Some(seal) = file.next_seal(stop) else {
            show(at, unreadable(file.data_end.max(at)));
            return Some((items, None));
        };
        let resumed = file.resumption(stop, seal);
        if seal > stop {
            show(at, unreadable(segment.offset(resumed.min(seal))));
        }
        if resumed > seal {
            show(segment.offset(seal), ItemKind::SealOfDamaged(segment.frames[seal].seal()?));
        }
        read = resumed..file.next_stop(resumed);
    }
}
