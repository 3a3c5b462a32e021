//! The tracer's record of the blocks that one process has copies of.

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use super::layout::{Assembler, COPIES, END, EXIT, SLOT_BYTES, SLOTS, first_slot};
use super::translation::{Block, Origin, translate};
use crate::tracee::Memory;

/// A stop costs as much as several translations. So a missing block brings those with it that
/// follow within this many bytes, up to this number.
const WINDOW_BYTES: usize = 1024;
const BATCH_BLOCKS: usize = 12;
/// No batch takes as much.
const RESERVE_BYTES: u64 = 1 << 16;

#[derive(Clone, Debug, Default)]
pub(crate) struct CodeCache {
    used_bytes: u64,
    by_address: BTreeMap<u64, Rc<Block>>,
    by_copy: BTreeMap<u64, Rc<Block>>,
    /// The slots of the process's table, each with the address of its block.
    slots: BTreeMap<u64, u64>,
}

impl CodeCache {
    pub(super) fn has_room(&self) -> bool {
        COPIES + self.used_bytes + RESERVE_BYTES < END && (self.slots.len() as u64) < SLOTS / 2
    }

    /// Makes sure that the block at an address has a copy of its present code, and returns its
    /// cost. `None` if it cannot have one.
    pub(super) fn prepare(&mut self, memory: Memory, address: u64) -> Option<u64> {
        let code = memory.read_mapped(&[(address, WINDOW_BYTES)]).ok()?;
        if self.by_address.get(&address).is_none_or(|block| !code.starts_with(&block.original)) {
            self.by_address.remove(&address);
            self.translate_batch(memory, &code, address)?;
        }
        self.by_address.get(&address).map(|block| block.cost)
    }

    fn translate_batch(&mut self, memory: Memory, window: &[u8], first: u64) -> Option<()> {
        let start = COPIES + self.used_bytes;
        let mut out = Assembler::at(start);
        let mut changed_slots = BTreeMap::new();
        let mut wanted = VecDeque::from([first]);
        let limit = self.by_copy.len() + BATCH_BLOCKS;
        while let Some(address) = wanted.pop_front().filter(|_| self.by_copy.len() < limit) {
            let code = window.get(address.wrapping_sub(first) as usize..);
            let Some(code) = code.filter(|_| !self.by_address.contains_key(&address)) else {
                continue;
            };
            let copy = out.here();
            let mut link = |target| self.slot(target, &mut changed_slots) + 8;
            let Some(block) = translate(code, address, &mut out, &mut link).map(Rc::new) else {
                continue;
            };
            let slot = self.slot(address, &mut changed_slots);
            changed_slots.insert(slot, [address, copy]);
            wanted.extend(&block.successors);
            self.by_address.insert(address, Rc::clone(&block));
            self.by_copy.insert(copy, block);
        }
        self.used_bytes += out.bytes.len() as u64;
        let mut parts = vec![(start, out.bytes.len())];
        for (slot, words) in changed_slots {
            parts.push((slot, SLOT_BYTES as usize));
            out.put(bytemuck::bytes_of(&words));
        }
        memory.write_parts(&parts, &out.bytes).ok()
    }

    /// The slot of a block. A new one leads to the tracer.
    fn slot(&mut self, address: u64, changed: &mut BTreeMap<u64, [u64; 2]>) -> u64 {
        // Zero marks a free slot, and a call of a missing weak symbol goes there.
        let address = address.max(1);
        let mut slot = first_slot(address);
        while self.slots.get(&slot).is_some_and(|other| *other != address) {
            slot += SLOT_BYTES;
        }
        if self.slots.insert(slot, address).is_none() {
            changed.insert(slot, [address, EXIT]);
        }
        slot
    }

    /// The instruction to whose copy an address belongs. `None` in the prologue of a block.
    pub(super) fn origin(&self, address: u64) -> Option<Origin> {
        let (_, block) = self.by_copy.range(..=address).next_back()?;
        block.origins.iter().rfind(|origin| origin.copy <= address).copied()
    }
}
