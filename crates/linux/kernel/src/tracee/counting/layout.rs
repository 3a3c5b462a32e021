//! The memory that counting takes in a process, and the routines that all copies of blocks share.
//!
//! Variables and code have pages of their own, since processors are slow to write near code.

use iced_x86::Register::{self, RAX, RCX, RDX};

use crate::PAGE_BYTES;

/// Mappings get their addresses from the top down, and reach this after 1.5 TiB. So the program's own
/// mappings stay where they were. The sanitizers allow mappings from here on.
pub(super) const START: u64 = 0x7e80_0000_0000;
/// The address at which the program goes on, and what it may still spend.
pub(super) const NEXT: u64 = START;
pub(super) const BUDGET: u64 = START + 8;
pub(super) const SAVED_RAX: u64 = START + 16;
pub(super) const SAVED_RCX: u64 = START + 24;
pub(super) const BORROWED: u64 = START + 32;
const FOUND_COPY: u64 = START + 40;

const ROUTINE_BYTES: u64 = 128;
/// Goes on at [`NEXT`], with the program's registers.
pub(super) const ENTER: u64 = START + PAGE_BYTES;
/// Jumps to the copy of the block at `rcx`.
pub(super) const LOOKUP: u64 = ENTER + ROUTINE_BYTES;
/// Writes `rcx` to [`NEXT`], restores the program's registers, and stops.
pub(super) const EXIT: u64 = LOOKUP + ROUTINE_BYTES;

/// A hash table with linear probing. A slot has the address of a block, and that of its copy.
pub(super) const TABLE: u64 = ENTER + PAGE_BYTES;
pub(super) const SLOT_BYTES: u64 = 16;
pub(super) const SLOTS: u64 = 1 << 18;
/// The table has room for as many slots again, so that probing need not wrap around.
pub(super) const COPIES: u64 = TABLE + 2 * SLOTS * SLOT_BYTES;
pub(super) const END: u64 = COPIES + (64 << 20);

pub(super) const JMP: &[u8] = &[0xe9];
pub(super) const JB: &[u8] = &[0x0f, 0x82];
pub(super) const JNE: &[u8] = &[0x0f, 0x85];

const SLOT_MASK: u64 = (SLOTS - 1) * SLOT_BYTES;

/// Neighbouring blocks get neighbouring slots, so that few pages of the table are ever touched.
pub(super) fn first_slot(address: u64) -> u64 {
    TABLE + (address << 2 & SLOT_MASK)
}

/// The code from [`ENTER`] on.
pub(super) fn routines() -> Vec<u8> {
    let mut out = Assembler::at(ENTER);
    out.spill();
    out.flags_to_ax();
    out.load(RCX, NEXT);
    out.relative(JMP, LOOKUP, &[]);

    out.skip_to(LOOKUP);
    out.store(BORROWED, RDX);
    out.put(&[0x89, 0xca, 0xc1, 0xe2, 0x02, 0x81, 0xe2]); // edx = ecx << 2 & mask
    out.put(&(SLOT_MASK as u32).to_le_bytes());
    out.relative(&[0x48, 0x03, 0x15], EXIT - 8, &[]); // add rdx, [the constant below]
    let probe = out.here();
    out.put(&[0x48, 0x83, 0xc2, SLOT_BYTES as u8]); // add rdx, SLOT_BYTES
    out.put(&[0x48, 0x83, 0x3a, 0x00, 0x75, 12]); // unless [rdx] is 0, skip two instructions
    out.load(RDX, BORROWED);
    out.relative(JMP, EXIT, &[]);
    out.put(&[0x48, 0x39, 0x0a]); // cmp [rdx], rcx
    out.relative(JNE, probe, &[]);
    out.put(&[0x48, 0x8b, 0x52, 0x08]); // mov rdx, [rdx + 8]
    out.store(FOUND_COPY, RDX);
    out.load(RDX, BORROWED);
    out.relative(&[0xff, 0x25], FOUND_COPY, &[]); // jmp [found]
    out.skip_to(EXIT - 8);
    out.put(&(TABLE - SLOT_BYTES).to_le_bytes());

    out.store(NEXT, RCX);
    out.flags_from_ax();
    out.load(RAX, SAVED_RAX);
    out.load(RCX, SAVED_RCX);
    out.put(&[crate::tracee::INT3]);
    out.bytes
}

/// Collects machine code for an address.
pub(super) struct Assembler {
    start: u64,
    pub(super) bytes: Vec<u8>,
}

impl Assembler {
    pub(super) fn at(start: u64) -> Assembler {
        Assembler { start, bytes: Vec::new() }
    }

    pub(super) fn here(&self) -> u64 {
        self.start + self.bytes.len() as u64
    }

    pub(super) fn put(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    fn skip_to(&mut self, address: u64) {
        assert!(self.here() <= address, "a routine is too long");
        self.bytes.resize((address - self.start) as usize, 0);
    }

    /// An instruction that names `target` by its distance.
    pub(super) fn relative(&mut self, opcode: &[u8], target: u64, immediate: &[u8]) {
        self.put(opcode);
        let end = self.here() + 4 + immediate.len() as u64;
        self.put(&(target.wrapping_sub(end) as u32).to_le_bytes());
        self.put(immediate);
    }

    pub(super) fn load(&mut self, register: Register, variable: u64) {
        self.access(0x8b, register, variable);
    }

    pub(super) fn store(&mut self, variable: u64, register: Register) {
        self.access(0x89, register, variable);
    }

    fn access(&mut self, opcode: u8, register: Register, variable: u64) {
        let number = register.number() as u8;
        self.relative(&[0x48 | (number >> 3) << 2, opcode, (number & 7) << 3 | 5], variable, &[]);
    }

    pub(super) fn set(&mut self, register: Register, value: u64) {
        let number = register.number() as u8;
        self.put(&[0x48 | number >> 3, 0xb8 | number & 7]);
        self.put(&value.to_le_bytes());
    }

    pub(super) fn spill(&mut self) {
        self.store(SAVED_RAX, RAX);
        self.store(SAVED_RCX, RCX);
    }

    /// `pushf` would be slower, and would write below the program's stack.
    pub(super) fn flags_to_ax(&mut self) {
        self.put(&[0x9f, 0x0f, 0x90, 0xc0]); // lahf; seto al
    }

    pub(super) fn flags_from_ax(&mut self) {
        self.put(&[0x04, 0x7f, 0x9e]); // add al, 127; sahf
    }
}
