//! Messages arrive in pieces, and some clients stop halfway.

use std::collections::VecDeque;

use quorate_drill_kit::verdict::{at_most, require_of, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_member::budgets::UploadPool;

const STEPS: u32 = 600;

/// An upload in the pool, as its client knows it.
#[derive(Debug)]
struct Upload {
    number: u64,
    bytes: Vec<u8>,
    /// What its buffer has reserved, which is more than it has filled.
    capacity: usize,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let max_bytes = drill.within(0..=1_000) as usize;
    let mut pool = UploadPool::new(max_bytes);
    // The one that has been silent for the longest time is the first.
    let mut uploads = VecDeque::<Upload>::new();
    while drill.next_step(STEPS) {
        let mut bytes = Vec::new();
        let position = drill.any(0..uploads.len()).filter(|_| !drill.one_in(3));
        if let Some(upload) = position.and_then(|position| uploads.remove(position)) {
            drill.note(|| format!("more of upload {} arrives", upload.number));
            same("bytes-of-upload", pool.remove(upload.number).as_ref(), Some(&upload.bytes))?;
            if drill.one_in(3) {
                continue;
            }
            bytes = upload.bytes;
        }
        bytes.extend((0..drill.within(1..=40)).map(|_| drill.next_u64() as u8));
        let mut buffer = Vec::with_capacity(bytes.len() + drill.below(100) as usize);
        buffer.extend(&bytes);
        let capacity = buffer.capacity();
        let number = pool.insert(buffer);
        drill.note(|| format!("upload {number} waits with {capacity} bytes"));
        uploads.push_back(Upload { number, bytes, capacity });
        check_drops(&pool, &mut uploads, max_bytes)?;
    }
    Ok(())
}

/// Only the oldest uploads go, and only as many as have to. The newest always stays.
fn check_drops(pool: &UploadPool, uploads: &mut VecDeque<Upload>, max_bytes: usize) -> Checked {
    let mut held: usize = uploads.iter().map(|upload| upload.capacity).sum();
    while uploads.len() > 1 && !pool.contains(uploads[0].number) {
        require_of(held > max_bytes, "upload-dropped-without-need", &uploads[0].number)?;
        held -= uploads.pop_front().map_or(0, |upload| upload.capacity);
    }
    let dropped = uploads.iter().find(|upload| !pool.contains(upload.number));
    require_of(dropped.is_none(), "moving-upload-dropped", &dropped.map(|it| it.number))?;
    at_most("bytes-of-uploads", held, max_bytes.max(uploads.back().map_or(0, |it| it.capacity)))
}
