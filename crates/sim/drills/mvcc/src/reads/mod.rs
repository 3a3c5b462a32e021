//! Drills of a store's reads, transactions and hashes.
//!
//! The reference model predicts each answer. From its keys the drill also derives how much memory,
//! work and reading the answer may take. Scans and hashes stay open while the store changes.

mod answers;
mod disk_reads;
mod hashes;
mod immediate;
mod requests;
mod scans;
mod validation;
mod work;

use hashes::{Digest, OpenHash};
use quorate_drill_kit::{Checked, Component, Drill};
use quorate_mvcc::{RequestOp, TxnRequest};
use scans::OpenScan;

use crate::harness::{Request, StoreHarness, draw_options};

pub const READS: Component = Component {
    name: "reads",
    invariant: "ReadsAsPromised",
    statement: "a store answers reads, transactions and hashes as the model does, at once or in \
        steps, and within its limits of memory, work and disk reads",
    run,
};

const STEPS: u32 = 110;
/// The end of the names of the files that hold values.
const DATA_FILES: &str = ".data";

struct Reads {
    harness: StoreHarness,
    digest: Digest,
    scan: Option<OpenScan>,
    hash: Option<OpenHash>,
}

fn run(drill: &mut Drill) -> Checked {
    let mut reads = Reads::new(drill);
    reads.digest.check(&reads.harness)?;
    reads.fill(drill)?;
    while drill.next_step(STEPS) {
        reads.step(drill)?;
        reads.digest.check(&reads.harness)?;
        drill.observe(reads.harness.store.work_done());
    }
    Ok(())
}

impl Reads {
    fn new(drill: &mut Drill) -> Reads {
        let mut options = draw_options(drill);
        // Only large segments have records that lie too far apart to share a read.
        let is_large = drill.one_in(6);
        if is_large || drill.one_in(3) {
            options.segment_bytes = 1 << 20;
        }
        let mut harness = StoreHarness::new(drill, options);
        if drill.one_in(8) {
            harness.move_to_memory(drill);
        }
        harness.workload.deletes = 1;
        // The drill hashes all values, which takes long.
        harness.workload.max_value_bytes = harness.workload.max_value_bytes.min(600);
        if is_large {
            harness.workload.keys = 48;
            harness.workload.max_value_bytes = drill.pick(&[4, 6000, 6000]);
        }
        Reads { harness, digest: Digest::new(), scan: None, hash: None }
    }

    /// Writes all keys, in their order or in a random one.
    fn fill(&mut self, drill: &mut Drill) -> Checked {
        let StoreHarness { workload, model, .. } = &self.harness;
        let is_ordered = drill.one_in(2);
        let mut success = Vec::new();
        for number in 0..workload.keys {
            let put = workload.put(drill, model, requests::nth_key(number));
            let place = if is_ordered { number } else { drill.within(0..=number) };
            success.insert(place as usize, RequestOp::Put(put));
        }
        drill.note(|| format!("a transaction puts {} keys", success.len()));
        self.harness
            .apply_quietly(&Request::Txn(TxnRequest { success, ..TxnRequest::default() }))?;
        self.harness.flush();
        self.digest.check(&self.harness)
    }

    fn step(&mut self, drill: &mut Drill) -> Checked {
        let harness = &mut self.harness;
        match drill.below(64) {
            0..8 => harness.write(drill),
            8..16 => immediate::write(drill, harness),
            16..30 => immediate::range(drill, harness),
            30..33 => work::check_txn(drill, harness),
            33..47 => scans::step(drill, harness, &mut self.scan),
            47..51 => hashes::step(drill, harness, &mut self.hash),
            51..54 => validation::step(drill, harness),
            54..56 => harness.write(drill).and_then(|()| harness.check_leases()),
            56..58 => harness.work_a_while(drill),
            58..61 => {
                drill.note(|| "the disk carries out all writes".to_owned());
                harness.flush();
                Ok(())
            }
            61..63 => self.compact(drill),
            _ if drill.one_in(2) || !harness.is_on_disk => self.fill(drill),
            _ => {
                self.scan = None;
                self.hash = None;
                drill.note(|| "the store restarts".to_owned());
                harness.reopen()?;
                harness.check_leases()
            }
        }
    }

    fn compact(&mut self, drill: &mut Drill) -> Checked {
        self.harness.compact(drill)?;
        if drill.one_in(3) {
            drill.note(|| "the store breaks its pins".to_owned());
            self.harness.store.break_pins();
            self.scan.iter_mut().for_each(|scan| scan.may_be_unpinned = true);
            self.hash.iter_mut().for_each(|hash| hash.may_be_unpinned = true);
        }
        if drill.one_in(2) {
            return self.harness.work_a_while(drill);
        }
        drill.note(|| "the store sweeps and merges".to_owned());
        self.harness.settle()
    }
}
