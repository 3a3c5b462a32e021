//! A scan gives the answer of the moment at which it began, in steps that keep to their limits.

use quorate_drill_kit::verdict::{at_most, breach, require, same};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_mvcc::{
    Error, Failure, KEY_WORK, KeyValue, RECORD_WORK, RangeRequest, RequestOp, Revision, Scan,
    ScanPart,
};

use super::answers::{self, Answer, Bounds, is_sorted, sort_memory};
use super::immediate::check_limited;
use super::work::{max_key_work, ranges_of};
use super::{DATA_FILES, requests};
use crate::harness::{Request, SLACK, StoreHarness, execute, mostly};

/// What it may cost to begin and to end a step, an operation or a pass of a sort.
const OVERHEAD_WORK: u64 = SLACK * (KEY_WORK + RECORD_WORK);

pub(super) struct OpenScan {
    scan: Scan,
    request: RequestOp,
    expected: Answer,
    keys: Vec<ExpectedKey>,
    parts: Vec<ScanPart>,
    /// How many of `keys` are in `parts`.
    returned: usize,
    is_measuring: bool,
    answer_bytes: u64,
    sort_bytes: u64,
    /// The work for the most expensive key, by which a step may exceed its budget.
    key_work: u64,
    /// The last compaction when the scan began.
    compacted: Revision,
    pub(super) may_be_unpinned: bool,
}

struct ExpectedKey {
    range: usize,
    memory: Bounds,
    /// 0 unless its range is sorted.
    sort_memory: u64,
    encoded_bytes: u64,
}

/// Continues the open scan, or begins another one.
pub(super) fn step(
    drill: &mut Drill,
    harness: &mut StoreHarness,
    open: &mut Option<OpenScan>,
) -> Checked {
    if let Some(mut scan) = open.take_if(|_| drill.one_in(2)) {
        if !scan.resume(drill, harness)? {
            *open = Some(scan);
        }
        return Ok(());
    }
    let Some(scan) = OpenScan::begin(drill, harness)? else { return Ok(()) };
    if open.is_some() {
        return scan.run_undisturbed(drill, harness);
    }
    drill.note(|| "that scan stays open".to_owned());
    *open = Some(scan);
    Ok(())
}

/// A size to which each field contributes.
fn encoded_bytes(kv: &KeyValue, value_len: usize) -> u64 {
    let numbers = (kv.version + kv.create_revision.0 + kv.mod_revision.0) % 1009;
    (kv.key.len() + value_len) as u64 + numbers as u64 + u64::from(kv.lease.is_some())
}

fn draw_budget(drill: &mut Drill) -> u64 {
    mostly(drill, &[0, 128, 600, 2000, 2000, 6000, 6000], 0..=u64::MAX)
}

impl OpenScan {
    fn begin(drill: &mut Drill, harness: &mut StoreHarness) -> Result<Option<OpenScan>, Breach> {
        let (begun, request) = if drill.one_in(3) {
            let txn = requests::txn(drill, harness, false);
            (harness.store.scan_txn(&txn), RequestOp::Txn(txn))
        } else {
            let range = requests::range(drill, harness);
            (harness.store.scan_range(&range), RequestOp::Range(range))
        };
        let whole = Request::of(&request);
        drill.note(|| format!("in steps: {whole}"));
        let expected = answers::predict(harness, &whole);
        let mut scan = match begun {
            Ok(scan) => scan,
            Err(error) => {
                return same("scan", Err(error.into()), expected).map(|()| None);
            }
        };
        let ranges = ranges_of(&whole);
        let candidates = ranges.iter().flat_map(|range| answers::candidates(harness, range));
        let sorted = ranges.iter().filter(|range| is_sorted(range)).map(answers::needed_keys);
        same("sorted-keys", scan.sorted_keys(), sorted.max().unwrap_or(0))?;
        same("revision-of-scan", scan.revision(), harness.model.state.revision)?;
        let keys = expected_keys(harness, &request, &expected);
        let tight = answers::memory(&request, &expected).draw_limit(drill);
        let answer_bytes = if drill.one_in(4) { tight } else { u64::MAX };
        let some = keys.iter().take(drill.within(0..=keys.len() as u64) as usize);
        let sort_bytes = drill.pick(&[u64::MAX, some.map(|key| key.sort_memory).sum()]);
        if answer_bytes.min(sort_bytes) < u64::MAX {
            drill.note(|| format!("it has {answer_bytes} bytes to answer, {sort_bytes} to sort"));
        }
        scan.limit_answer(answer_bytes);
        scan.limit_sorts(sort_bytes);
        Ok(Some(OpenScan {
            scan,
            request,
            expected,
            keys,
            parts: Vec::new(),
            returned: 0,
            is_measuring: false,
            answer_bytes,
            sort_bytes,
            key_work: candidates.map(max_key_work).max().unwrap_or(0),
            compacted: harness.model.state.compacted,
            may_be_unpinned: !harness.is_on_disk,
        }))
    }

    /// All steps together cost little more than the same read at once.
    fn run_undisturbed(mut self, drill: &mut Drill, harness: &mut StoreHarness) -> Checked {
        let mut request = Request::of(&self.request);
        if drill.one_in(4) {
            self.measure(drill);
            if let Request::Range(range) = &mut request {
                range.keys_only = true;
            }
        }
        let before = harness.store.work_done();
        drill.observe(execute(&mut harness.store, &harness.disk, &request).is_ok());
        let begin = harness.store.work_done();
        let pass = begin - before + operations(&self.request) * OVERHEAD_WORK;
        let passes = self.max_passes(harness, &request);
        let mut allowed = 2 * passes * pass + self.key_work;
        let budget = draw_budget(drill);
        // A step uses a good part of its budget, unless a phase ends or it has no memory left.
        let phases = passes * operations(&self.request) + self.keys.len() as u64;
        for _ in 0..SLACK * (allowed / budget.max(KEY_WORK) + 2 * phases + 8) {
            let has_ended = self.step(drill, harness, budget)?;
            allowed += SLACK * KEY_WORK + self.scan.next_key_bytes().map_or(0, |_| self.key_work);
            at_most("work-of-scan", harness.store.work_done() - begin, allowed)?;
            if has_ended {
                return Ok(());
            }
        }
        Err(breach("steps-of-scan", "a scan takes far too many steps".to_owned()))
    }

    /// Each pass of a sort but the last one fills half of its memory.
    fn max_passes(&self, harness: &StoreHarness, request: &Request) -> u64 {
        let passes = |range: &RangeRequest| {
            let candidates = answers::candidates(harness, range);
            let largest = candidates.iter().map(|kv| sort_memory(range, kv)).max().unwrap_or(1);
            let keys = answers::needed_keys(range).min(candidates.len() as u64);
            keys.div_ceil((self.sort_bytes / 2 / largest).max(1))
        };
        let sorts = ranges_of(request).into_iter().filter(is_sorted);
        sorts.map(|range| passes(&range)).fold(1, u64::max)
    }

    fn measure(&mut self, drill: &mut Drill) {
        drill.note(|| "the scan measures its remaining keys".to_owned());
        self.scan = self.scan.measuring(encoded_bytes);
        self.is_measuring = true;
    }

    fn rewind(&mut self, drill: &mut Drill) {
        drill.note(|| "the scan is rewound".to_owned());
        self.scan.rewind();
        self.parts.clear();
        self.returned = 0;
        self.answer_bytes = u64::MAX;
    }

    /// Takes a few steps, and returns whether the scan has ended.
    fn resume(&mut self, drill: &mut Drill, harness: &mut StoreHarness) -> Result<bool, Breach> {
        drill.note(|| "the open scan continues".to_owned());
        let is_overtaken = harness.model.state.compacted > self.compacted;
        if !(is_overtaken && self.may_be_unpinned) {
            same("pin-of-scan", self.scan.is_readable(&harness.store), true)?;
        }
        if is_overtaken {
            drill.mark("reads-drill:scan-after-compaction");
        }
        match drill.below(10) {
            0 => self.measure(drill),
            1 => self.rewind(drill),
            _ => {}
        }
        let budget = draw_budget(drill);
        for _ in 0..drill.within(1..=6) {
            harness.disk.unreadable = drill.one_in(5).then_some(DATA_FILES);
            let has_ended = self.step(drill, harness, budget)?;
            harness.disk.unreadable = None;
            if has_ended && self.expected.is_ok() && drill.one_in(4) {
                self.rewind(drill);
            } else if has_ended {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns whether the scan has ended.
    fn step(
        &mut self,
        drill: &mut Drill,
        harness: &StoreHarness,
        budget: u64,
    ) -> Result<bool, Breach> {
        let StoreHarness { store, disk, .. } = harness;
        let step_bytes = self.limit_step(drill);
        let before = store.work_done();
        let mut parts = Vec::new();
        let outcome = self.scan.step(store, disk, store.budget(budget), &mut parts);
        let work = store.work_done() - before;
        require(
            work.saturating_sub(OVERHEAD_WORK + self.key_work) / 2 <= budget,
            "long-step",
            || format!("a step takes {work} units of work, and its budget is {budget}"),
        )?;
        if !matches!(outcome, Err(Failure::Refused(_))) {
            self.receive(parts, step_bytes)?;
        }
        let answer = match outcome {
            Ok(()) if self.scan.is_done() => self.answer()?,
            Ok(()) => return Ok(false),
            Err(Failure::Damaged(_)) if disk.unreadable.is_some() => return Ok(false),
            Err(Failure::Refused(Error::Compacted))
                if self.may_be_unpinned && !self.scan.is_readable(store) =>
            {
                drill.mark("reads-drill:pin-broken");
                return Ok(true);
            }
            Err(failure) => Err(failure),
        };
        let memory = self.keys.iter().map(|key| key.memory).sum();
        check_limited(&answer, &self.expected, self.answer_bytes, memory).map(|()| true)
    }

    fn limit_step(&mut self, drill: &mut Drill) -> u64 {
        if self.is_measuring {
            return u64::MAX;
        }
        let next = self.keys[self.returned..].iter().take(drill.within(1..=4) as usize);
        let bytes = match self.scan.next_key_bytes() {
            Some(bytes) if drill.one_in(2) => bytes,
            None if drill.one_in(4) => next.map(|key| key.memory).sum::<Bounds>().draw_limit(drill),
            _ => u64::MAX,
        };
        self.scan.limit_steps(bytes);
        bytes
    }

    /// Judges the memory of a step's keys. They themselves are compared at the end.
    fn receive(&mut self, parts: Vec<ScanPart>, step_bytes: u64) -> Checked {
        let first = self.returned;
        for part in parts {
            let end = self.returned + part.kvs.len();
            let keys = self.keys.get(self.returned..end).unwrap_or_default();
            require(!keys.is_empty() && !self.is_measuring, "part", || {
                format!("the scan returns an empty or surplus part after {} keys", self.returned)
            })?;
            let sorted: u64 = keys.iter().map(|key| key.sort_memory).sum();
            require(keys.len() == 1 || sorted / 2 <= self.sort_bytes, "memory-of-sort", || {
                format!("one pass has sorted {sorted} bytes, and may hold {}", self.sort_bytes)
            })?;
            self.returned = end;
            self.parts.push(part);
        }
        let memory: Bounds = self.keys[first..self.returned].iter().map(|key| key.memory).sum();
        let next = self.scan.next_key_bytes();
        let stops_rightly = next.is_none_or(|bytes| {
            self.keys.get(self.returned).is_some_and(|key| key.memory.contains(bytes))
                && memory.high + bytes > step_bytes
        });
        require(memory.low <= step_bytes && stops_rightly, "memory-of-step", || {
            format!("a step of {step_bytes} bytes returns {}, and asks for {next:?}", memory.low)
        })
    }

    /// The answer of a scan that is done. The model supplies the keys that it has only measured.
    fn answer(&self) -> Result<Answer, Breach> {
        let mut parts = self.parts.clone();
        if let (true, Ok(expected)) = (self.is_measuring, &self.expected) {
            let ranges = answers::flatten(&self.request, expected);
            let kvs = ranges.iter().flat_map(|(_, response)| answers::keys_in(response));
            let mut sizes = vec![0; ranges.len()];
            for (key, kv) in self.keys.iter().zip(kvs).skip(self.returned) {
                sizes[key.range] += key.encoded_bytes;
                parts.push(ScanPart::new(key.range, vec![kv.clone()]));
            }
            same("measured-sizes", self.scan.sizes(), &sizes[..])?;
        }
        Ok(Ok(self.scan.response(parts)))
    }
}

fn expected_keys(harness: &StoreHarness, request: &RequestOp, answer: &Answer) -> Vec<ExpectedKey> {
    let mut keys = Vec::new();
    let ranges = answer.iter().flat_map(|response| answers::flatten(request, response));
    for (range, (operation, response)) in ranges.enumerate() {
        keys.extend(answers::keys_in(response).iter().map(|kv| ExpectedKey {
            range,
            memory: answers::key_memory(operation, kv),
            sort_memory: match operation {
                RequestOp::Range(it) if is_sorted(it) => {
                    sort_memory(it, answers::with_value(harness, kv))
                }
                _ => 0,
            },
            encoded_bytes: encoded_bytes(kv, kv.value.len()),
        }));
    }
    keys
}

/// The number of operations and conditions in a request, itself included.
fn operations(request: &RequestOp) -> u64 {
    let RequestOp::Txn(txn) = request else { return 1 };
    let nested: u64 = txn.success.iter().chain(&txn.failure).map(operations).sum();
    1 + txn.compare.len() as u64 + nested
}
