//! Sends a snapshot to a store that is behind, with wrong chunks and interruptions.
//!
//! The drill knows each chunk that the receiver has to ask for. So nothing is fetched twice, unless
//! it was damaged or lost.

use quorate_drill::{Breach, Checked};
use quorate_mvcc::{ChunkError, ChunkId, Incoming, Manifest, SegmentId};
use quorate_vfs::{Disk, DiskFailure, DiskOp, DiskPath};

use super::checks::{check_no_other_files, listing, replace_all_segments};
use super::flawed_chunks::Flaw;
use super::forgery::{other_body, with_body};
use super::format::FRAME_HEADER_BYTES;
use super::layout::{Checkpointed, Segment, content, set_content};
use super::ledger;
use super::replacing::install;
use super::retention::AgedStore;
use crate::store_harness::StoreHarness;
use quorate_drill::Drill;
use quorate_drill::verdict::{breach_by, compared, require_of, same};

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
    /// One for each of the sender's segments.
    arrivals: Vec<Arrival>,
    /// False once the temporary files may hold more than `arrivals` says.
    may_interrupt: bool,
}

#[derive(Default)]
struct Arrival {
    /// The offset of the next chunk.
    position: usize,
    /// The temporary data file.
    file: Option<DiskPath>,
    /// The segment was completed, so its data needs no further write.
    is_synced: bool,
    /// A read of the temporary file goes wrong, so the transfer may resume at an earlier record.
    is_misread: bool,
    flaw: Option<Flaw>,
}

pub(super) fn transfer(drill: &mut Drill, aged: &AgedStore) -> Checked {
    let mut transfer = Transfer::begin(drill, aged)?;
    let mut faulty = 0..FAULTY_CHUNKS;
    while let Some((index, chunk)) = transfer.next_chunk()? {
        let fault = faulty.next().map(|_| drill.below(12));
        match fault {
            Some(0) => transfer.send_unexpected(drill, index, chunk)?,
            Some(1 | 2) => transfer.draw_flaw(drill, index),
            _ => {}
        }
        transfer.send(drill, index, chunk)?;
        if matches!(fault, Some(3..6)) && transfer.may_interrupt {
            transfer.interrupt(drill, index)?;
        }
    }
    transfer.finish(drill)
}

impl Transfer {
    fn begin(drill: &mut Drill, aged: &AgedStore) -> Result<Transfer, Breach> {
        let sender = Checkpointed::copy_of(&aged.harness)?;
        let mut receiver = aged.earlier.clone();
        let own = receiver.checkpoint();
        receiver.open(&own)?;
        let damaged =
            Vec::from_iter(own.segments.iter().map(|it| it.id).filter(|_| drill.one_in(4)));
        let max_chunk = 1 + (sender.manifest.total_bytes() / drill.within(1..=16)) as u32;
        drill.note(|| format!("trial: revision {} gets chunks of {max_chunk} bytes", own.current));
        let mut reusable = own.segments.clone();
        reusable.pop_if(|tail| tail.data.len < receiver.options.segment_bytes.into());
        reusable.retain(|info| !damaged.contains(&info.id));
        let arrivals = Vec::from_iter(sender.segments.iter().map(|segment| {
            let is_shared = reusable.iter().any(|info| info.data == segment.fields.data);
            Arrival {
                position: if is_shared { segment.data.len() } else { 0 },
                ..Arrival::default()
            }
        }));
        let incoming = receiver.store.receive(sender.manifest.clone(), &damaged, max_chunk);
        same("incoming-manifest", incoming.manifest(), &sender.manifest)?;
        Ok(Transfer {
            sender,
            receiver,
            own,
            damaged,
            incoming,
            max_chunk,
            arrivals,
            may_interrupt: true,
        })
    }

    /// The receiver asks for the first bytes that it lacks. Returns their segment's index too.
    fn next_chunk(&mut self) -> Result<Option<(usize, ChunkId)>, Breach> {
        let asked = self.incoming.next_missing(&self.receiver.disk);
        let asked = asked.map_err(|error| breach_by("next-chunk", &error))?;
        let mut due = None;
        let mut received = 0;
        for (index, segment) in self.sender.segments.iter().enumerate() {
            let arrival = &mut self.arrivals[index];
            if std::mem::take(&mut arrival.is_misread)
                && let Some(chunk) = asked.filter(|it| it.segment == segment.id)
            {
                arrival.position =
                    whole_records(segment, arrival.position.min(chunk.offset as usize));
                arrival.is_synced = false;
            }
            // The files of an earlier transfer count once this one has reached them.
            if due.is_none() || arrival.file.is_none() {
                received += whole_records(segment, arrival.position) as u64;
            }
            let len = self.max_chunk.min((segment.data.len() - arrival.position) as u32);
            let chunk = ChunkId { segment: segment.id, offset: arrival.position as u64, len };
            due = due.or((len > 0).then_some((index, chunk)));
        }
        same("next-chunk", asked, due.map(|(_, chunk)| chunk))?;
        let total = self.sender.segments.iter().map(|segment| segment.fields.data.len).sum();
        same("received-bytes", self.incoming.received(), (received, total))?;
        Ok(due)
    }

    fn send_unexpected(&mut self, drill: &mut Drill, index: usize, mut chunk: ChunkId) -> Checked {
        let mut data = self.sender.segments[index].data[chunk.offset as usize..].to_vec();
        match drill.below(4) {
            0 => chunk.offset ^= 1,
            1 => chunk.segment.0 += 1,
            2 => data.clear(),
            _ => data.push(0),
        }
        drill.note(|| format!("{} unexpected bytes arrive as {chunk:?}", data.len()));
        same("unexpected-chunk", self.incoming.accept(&chunk, &data), Err(ChunkError::Unexpected))
    }

    fn draw_flaw(&mut self, drill: &mut Drill, index: usize) {
        let arrival = &mut self.arrivals[index];
        if arrival.flaw.is_none() {
            arrival.flaw = Flaw::draw(drill, &self.sender.segments[index], arrival.position);
        }
        if let Some(Flaw { error: ChunkError::Different { .. }, .. }) = arrival.flaw {
            self.may_interrupt = false;
        }
    }

    fn send(&mut self, drill: &mut Drill, index: usize, chunk: ChunkId) -> Checked {
        let segment = &self.sender.segments[index];
        let arrival = &mut self.arrivals[index];
        let mut place = arrival.position..arrival.position + chunk.len as usize;
        let read = self.sender.harness.store.reader(&self.sender.harness.disk).chunk(&chunk);
        same("chunk-read", read, Ok(segment.data.slice(place.clone())))?;
        if drill.one_in(3) {
            // A short chunk ends around a flaw, or with a record.
            let boundary = arrival.flaw.as_ref().map(|flaw| flaw.visible_at);
            let boundary = boundary.unwrap_or(whole_records(segment, place.end));
            place.end = (drill.around(boundary as u64) as usize).clamp(place.start + 1, place.end);
        }
        drill.note(|| format!("bytes {place:?} of segment {} arrive", segment.id));
        let data = arrival.flaw.as_ref().map_or(&segment.data[..], |flaw| &flaw.data);
        let accepted = self.incoming.accept(&chunk, &data[place.clone()]);
        if let Some(Flaw { error, .. }) = arrival.flaw.take_if(|it| it.visible_at <= place.end) {
            drill.mark("copies-drill:chunk-refused");
            let is_all_wrong = matches!(error, ChunkError::Different { .. });
            arrival.position = if is_all_wrong { 0 } else { whole_records(segment, place.start) };
            return same("flawed-chunk", accepted, Err(error));
        }
        let operations = accepted.map_err(|error| breach_by("chunk-accepted", &error))?;
        arrival.position = place.end;
        if arrival.file.is_none() {
            let mut files = operations.iter().map(DiskOp::path);
            arrival.file = files.rfind(|file| file.name().ends_with(".data")).cloned();
        }
        let is_complete = place.end == segment.data.len();
        self.execute(&operations)?;
        self.arrivals[index].is_synced = is_complete;
        Ok(())
    }

    fn execute(&mut self, operations: &[DiskOp]) -> Checked {
        for operation in operations {
            if let DiskOp::Write { file, data, .. } = operation {
                let is_synced = |it: &Arrival| it.is_synced && it.file.as_ref() == Some(file);
                let is_needed = !data.is_empty() && !self.arrivals.iter().any(is_synced);
                require_of(is_needed, "write-is-needed", file)?;
            }
        }
        same(
            "transfer-operations",
            DiskOp::execute_all(operations, &mut self.receiver.disk),
            Ok(()),
        )
    }

    /// Begins the transfer again, which resumes after the intact records on the disk.
    fn interrupt(&mut self, drill: &mut Drill, index: usize) -> Checked {
        drill.note(|| "the transfer is interrupted".to_owned());
        let segment = &self.sender.segments[index];
        let arrival = &mut self.arrivals[index];
        let Some(file) = arrival.file.clone() else { return Ok(()) };
        arrival.flaw = None;
        arrival.position = whole_records(segment, arrival.position);
        if drill.one_in(2) {
            self.may_interrupt = false;
            arrival.strike(drill, &mut self.receiver, segment, &file);
        }
        if arrival.position > 0 {
            drill.mark("copies-drill:transfer-resumed");
        }
        if drill.one_in(2) {
            self.receiver.open(&self.own)?;
        }
        let manifest = self.sender.manifest.clone();
        self.incoming = self.receiver.store.receive(manifest, &self.damaged, self.max_chunk);
        Ok(())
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
        compared(is_same, "arrived-data", &manifest, &self.sender.manifest)?;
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

impl Arrival {
    /// Strikes the temporary file of an interrupted transfer with a fault of the disk.
    fn strike(
        &mut self,
        drill: &mut Drill,
        receiver: &mut StoreHarness,
        segment: &Segment,
        file: &DiskPath,
    ) {
        let disk = &mut receiver.disk.inner;
        let frame = drill.pick(&segment.frames);
        match drill.below(5) {
            0 => {
                drill.note(|| "the receiver loses power".to_owned());
                disk.power_loss(|_| drill.one_in(2));
                if self.is_synced {
                    return;
                }
            }
            1 => ledger::damage_place(drill, disk, file, frame.place, FRAME_HEADER_BYTES),
            2 => {
                drill.note(|| format!("one read of {file} goes wrong"));
                receiver.disk.misread(file, drill.pick(&[0, 1]));
                self.is_misread = true;
                return;
            }
            _ if self.is_synced => {
                drill.note(|| format!("{file} gets another record"));
                set_content(disk, file, &with_body(segment, &frame, &other_body(&frame)));
                self.position = 0;
            }
            _ => {
                drill.note(|| format!("a sync of {file} fails, and leaves the page cache"));
                disk.arm(DiskFailure::SyncKeepingCache { spared: 0 });
                disk.sync(file).expect_err("the failure is armed");
            }
        }
        let found = content(disk, file).unwrap_or_default();
        let intact = found.iter().zip(&segment.data).take_while(|(found, sent)| found == sent);
        self.position = self.position.min(whole_records(segment, intact.count()));
        self.is_synced = self.position == segment.data.len();
    }
}

/// The length of the records that lie wholly within the first `len` bytes.
fn whole_records(segment: &Segment, len: usize) -> usize {
    segment.frames.iter().map(|frame| frame.place.end).rfind(|end| *end <= len).unwrap_or(0)
}
