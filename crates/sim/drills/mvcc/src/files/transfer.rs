//! Sends a snapshot to a store that is behind, with wrong chunks and interruptions.
//!
//! The receiver may ask for any chunk that it lacks. It keeps what it has, unless a fault strikes
//! that segment, and in the end its durable files equal the sender's.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_drill_kit::verdict::{at_most, breach, failed, require, require_of, same};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_mvcc::{ChunkError, ChunkId, Incoming, Manifest, SegmentId};
use quorate_vfs::{Disk, DiskFailure, DiskOp, DiskPath};

use super::checks::{check_no_other_files, listing, replace_all_segments};
use super::forgery::{other_body, undecodable_body, with_body};
use super::layout::{Checkpointed, Segment, patched, set_content};
use super::ledger;
use super::replacing::install;
use super::retention::AgedStore;
use crate::harness::{FRAME_HEADER_BYTES, SLACK, StoreHarness, mostly};

/// The transfer has to end, so only this many chunks may meet a fault.
const FAULTY_CHUNKS: u32 = 30;

struct Transfer {
    sender: Checkpointed,
    receiver: StoreHarness,
    /// The receiver's own last checkpoint.
    own: Manifest,
    /// The receiver's segments that it must not reuse.
    damaged: Vec<SegmentId>,
    incoming: Incoming,
    max_chunk: u32,
    /// The bytes of each segment that the receiver has, and must not ask for.
    received: BTreeMap<SegmentId, usize>,
    /// The segments that a fault has struck, which it may refuse and fetch again.
    struck: BTreeSet<SegmentId>,
    /// The temporary data file of each segment.
    files: BTreeMap<SegmentId, DiskPath>,
}

pub(super) fn transfer(drill: &mut Drill, aged: &AgedStore) -> Checked {
    let mut transfer = Transfer::begin(drill, aged)?;
    // On a bad disk, one fault meets what the recovery from another has left.
    let has_bad_disk = drill.one_in(4);
    let segments = transfer.sender.segments.clone();
    let chunks: u32 = segments.iter().map(|it| 1 + it.data.len() as u32 / transfer.max_chunk).sum();
    for number in 0..FAULTY_CHUNKS + 2 * SLACK as u32 * chunks {
        let asked = transfer.incoming.next_missing(&transfer.receiver.disk).map_err(failed)?;
        let Some(chunk) = asked else { return transfer.finish(drill) };
        let segment = segments.iter().find(|it| it.id == chunk.segment).expect("the sender has it");
        let fault = (number < FAULTY_CHUNKS).then(|| drill.below(12));
        let mut data = transfer.read(segment, chunk)?;
        match fault {
            Some(0) => transfer.send_unexpected(drill, segment, chunk)?,
            Some(1 | 2) => {
                transfer.struck.insert(segment.id);
                data = flawed(drill, segment, chunk);
            }
            Some(3..7) => data.truncate(drill.within(1..=data.len() as u64) as usize),
            _ => {}
        }
        transfer.send(drill, segment, chunk, &data)?;
        if fault.is_some() && (has_bad_disk || drill.one_in(4)) {
            if has_bad_disk || drill.one_in(3) {
                transfer.strike_disk(drill, segment);
            }
            transfer.interrupt(drill, segment)?;
        }
    }
    Err(breach("transfer-ends", "a transfer takes far too many chunks".to_owned()))
}

impl Transfer {
    fn begin(drill: &mut Drill, aged: &AgedStore) -> Result<Transfer, Breach> {
        let sender = Checkpointed::copy_of(&aged.harness)?;
        let mut receiver = aged.earlier.clone();
        let own = receiver.checkpoint();
        receiver.open(&own)?;
        let damaged =
            Vec::from_iter(own.segments.iter().map(|it| it.id).filter(|_| drill.one_in(4)));
        let usual = 1 + sender.manifest.total_bytes() / drill.within(1..=16);
        let max_chunk = mostly(drill, &[usual], usual..=u32::MAX.into()) as u32;
        drill.note(|| format!("trial: revision {} gets chunks of {max_chunk} bytes", own.current));
        // Its last segment may still grow.
        let reusable = own.segments.iter().rev().skip(1).filter(|it| !damaged.contains(&it.id));
        let shared = sender
            .segments
            .iter()
            .filter(|it| reusable.clone().any(|own| own.data == it.fields.data));
        let received = shared.map(|it| (it.id, it.data.len())).collect();
        let incoming = receiver.store.receive(sender.manifest.clone(), &damaged, max_chunk);

        Ok(Transfer {
            sender,
            receiver,
            own,
            damaged,
            incoming,
            max_chunk,
            received,
            struck: BTreeSet::new(),
            files: BTreeMap::new(),
        })
    }

    fn read(&self, segment: &Segment, chunk: ChunkId) -> Result<Bytes, Breach> {
        at_most("size-of-chunk", chunk.len, self.max_chunk)?;
        let received =
            self.received.get(&segment.id).filter(|_| !self.struck.contains(&segment.id));
        let is_new = chunk.len > 0 && received <= Some(&(chunk.offset as usize));
        require(is_new, "fetched-again", || {
            format!("the receiver asks for bytes of segment {} that it has", segment.id)
        })?;
        let (done, total) = self.incoming.received();
        at_most("received-bytes", done + u64::from(chunk.len), total)?;
        self.sender.harness.store.reader(&self.sender.harness.disk).chunk(&chunk).map_err(failed)
    }

    fn send_unexpected(
        &mut self,
        drill: &mut Drill,
        segment: &Segment,
        mut chunk: ChunkId,
    ) -> Checked {
        let mut data = segment.data[chunk.offset as usize..].to_vec();
        match drill.below(4) {
            0 => chunk.offset ^= drill.pick(&[1, 1 << 32]),
            1 => chunk.segment.0 += 1,
            2 => data.clear(),
            _ => data.push(0),
        }
        drill.note(|| "a chunk arrives that the receiver has not asked for".to_owned());
        same("unexpected-chunk", self.incoming.accept(&chunk, &data), Err(ChunkError::Unexpected))
    }

    fn send(
        &mut self,
        drill: &mut Drill,
        segment: &Segment,
        chunk: ChunkId,
        data: &[u8],
    ) -> Checked {
        let accepted = self.incoming.accept(&chunk, data);
        if accepted.is_err() && self.struck.contains(&segment.id) {
            drill.mark("copies-drill:chunk-refused");
            return Ok(());
        }
        let operations = accepted.map_err(failed)?;
        self.received
            .insert(segment.id, whole_records(segment, chunk.offset as usize + data.len()));
        if let Some(file) =
            operations.iter().map(DiskOp::path).rfind(|it| it.name().ends_with(".data"))
        {
            self.files.entry(segment.id).or_insert_with(|| file.clone());
        }
        self.execute(&operations)
    }

    fn execute(&mut self, operations: &[DiskOp]) -> Checked {
        DiskOp::execute_all(operations, &mut self.receiver.disk).map_err(failed)
    }

    fn interrupt(&mut self, drill: &mut Drill, segment: &Segment) -> Checked {
        let received = self.received.get(&segment.id).copied().unwrap_or(0);
        drill.note(|| format!("the transfer restarts after {received} bytes of {}", segment.id));
        if received > 0 {
            drill.mark("copies-drill:transfer-resumed");
        }
        if drill.one_in(2) {
            self.receiver.open(&self.own)?;
        }
        let manifest = self.sender.manifest.clone();
        self.incoming = self.receiver.store.receive(manifest, &self.damaged, self.max_chunk);
        Ok(())
    }

    fn strike_disk(&mut self, drill: &mut Drill, segment: &Segment) {
        let Some(file) = self.files.get(&segment.id) else { return };
        self.struck.insert(segment.id);
        let disk = &mut self.receiver.disk;
        let frame = drill.pick(&segment.frames);
        match drill.below(5) {
            0 => {
                drill.note(|| "the receiver loses power".to_owned());
                disk.inner.power_loss(|_| drill.one_in(2));
                self.struck.extend(self.files.keys());
            }
            1 => {
                ledger::damage_place(drill, &mut disk.inner, file, frame.place, FRAME_HEADER_BYTES)
            }
            2 => {
                drill.note(|| format!("one read of {file} goes wrong"));
                disk.misread(file, drill.pick(&[0, 1]));
            }
            _ if disk.inner.dirty_bytes(file) == 0 => {
                drill.note(|| format!("{file} gets another record"));
                set_content(
                    &mut disk.inner,
                    file,
                    &with_body(segment, &frame, &other_body(&frame)),
                );
            }
            _ => {
                drill.note(|| format!("a sync of {file} fails, and leaves the page cache"));
                disk.inner.arm(DiskFailure::SyncKeepingCache { spared: 0 });
                disk.sync(file).expect_err("the failure is armed");
            }
        }
    }

    fn finish(mut self, drill: &mut Drill) -> Checked {
        self.receiver.disk.cancel_misread();
        if drill.one_in(3) {
            replace_all_segments(drill, &mut self.receiver)?;
            self.receiver.store.retain(&[], Some(&self.incoming));
            self.receiver.flush();
        }
        let file = self.receiver.dir.join("in-0000000000000001-0000000000000001-00000000-1.data");
        set_content(&mut self.receiver.disk.inner, &file, &[1]);
        let others = self.incoming.remove_others(&self.receiver.disk);
        same("other-transfers-removed", others, Ok(vec![DiskOp::Remove { file }]))?;
        let (manifest, operations) = self.incoming.clone().finish();
        self.execute(&operations)?;
        self.receiver.store.note_arrival(&operations);
        let mut durable = self.receiver.clone();
        durable.disk.inner.power_loss(|_| false);
        durable.open(&manifest)?;
        let arrived = Checkpointed::copy_of(&durable)?.segments;
        let is_same =
            arrived.iter().map(|it| &it.data).eq(self.sender.segments.iter().map(|it| &it.data));
        require(is_same, "arrived-data", || "the received files differ from the sent ones".into())?;
        let reused = manifest.segments.iter().find(|it| self.damaged.contains(&it.id));
        same("damaged-segment-reused", reused.map(|it| it.id), None)?;
        let unfinished = self.receiver.store.remove_unfinished(&self.receiver.disk);
        self.execute(&unfinished.unwrap_or_default())?;
        let files = listing(&self.receiver);
        require_of(
            !files.iter().any(|it| it.name().starts_with("in-")),
            "no-temporary-files",
            &files,
        )?;
        if drill.one_in(4) {
            drill.note(|| "the receiver does not need the snapshot any more".to_owned());
            return check_no_other_files(&mut self.receiver);
        }
        install(drill, self.receiver, &self.sender.harness, manifest)
    }
}

/// A chunk with a flipped bit, or with a wrong record under right checksums.
fn flawed(drill: &mut Drill, segment: &Segment, chunk: ChunkId) -> Bytes {
    let at = (chunk.offset + drill.below(chunk.len.into())) as usize;
    drill.note(|| format!("the record around byte {at} of segment {} arrives wrong", segment.id));
    let frame = segment.frames.iter().find(|it| it.place.contains(&at)).expect("there is no gap");
    let data = match drill.below(5) {
        0 => with_body(segment, frame, &undecodable_body(drill, frame)),
        1 => with_body(segment, frame, &other_body(frame)),
        2 => with_body(segment, frame, segment.body(&segment.frames[0])),
        _ => patched(&segment.data, at, &[segment.data[at] ^ 1]),
    };
    Bytes::copy_from_slice(&data[chunk.offset as usize..][..chunk.len as usize])
}

/// The length of the records that lie wholly within the first `len` bytes.
fn whole_records(segment: &Segment, len: usize) -> usize {
    segment.frames.iter().map(|frame| frame.place.end).rfind(|end| *end <= len).unwrap_or(0)
}
