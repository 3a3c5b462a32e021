//! A thread's registers, as gdb numbers those of Linux on x86-64.

use gdbstub::arch::{self, Arch};

use crate::tracee::Tracee;

/// Of the x87 and of SSE.
const VECTOR_BYTES: usize = 8 * 10 + 8 * 4 + 16 * 16 + 4;

pub(super) enum Amd64Linux {}

impl Arch for Amd64Linux {
    type Usize = u64;
    type Registers = Registers;
    type BreakpointKind = usize;
    type RegId = ();

    fn target_description_xml() -> Option<&'static str> {
        Some("<target><architecture>i386:x86-64</architecture><osabi>GNU/Linux</osabi></target>")
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Registers {
    pc: u64,
    /// `None` is a byte that is not known.
    bytes: Vec<Option<u8>>,
}

impl Registers {
    pub(super) fn of(thread: &Tracee, vector: Option<&[u8]>) -> Registers {
        let r = &thread.registers;
        #[rustfmt::skip]
        let general = [
            r.rax, r.rbx, r.rcx, r.rdx, r.rsi, r.rdi, r.rbp, r.rsp,
            r.r8, r.r9, r.r10, r.r11, r.r12, r.r13, r.r14, r.r15, r.rip,
        ];
        let short = [r.eflags, r.cs, r.ss, r.ds, r.es, r.fs, r.gs].map(|it| it as u32);
        let known = |bytes: &[u8]| Vec::from_iter(bytes.iter().copied().map(Some));
        let bytes = [
            known(bytemuck::bytes_of(&general)),
            known(bytemuck::bytes_of(&short)),
            vector.map_or(vec![None; VECTOR_BYTES], |it| known(&from_fxsave(it))),
            known(bytemuck::bytes_of(&[r.orig_rax, r.fs_base, r.gs_base])),
        ];
        Registers { pc: r.rip, bytes: bytes.concat() }
    }
}

/// Converts the area that `fxsave` writes to the order and the sizes of gdb's protocol.
fn from_fxsave(area: &[u8]) -> Vec<u8> {
    let [control, status, used, opcode] =
        bytemuck::pod_read_unaligned::<[u16; 4]>(&area[..8]).map(u32::from);
    let [code_low, code_high, data_low, data_high, mxcsr]: [u32; 5] =
        bytemuck::pod_read_unaligned(&area[8..28]);
    let (stack, xmm) = area[32..416].split_at(8 * 16);
    // The processor keeps one bit for each tag, and gdb wants 3 for an empty register.
    let tags = (0..8).filter(|at| used >> at & 1 == 0).map(|at| 3 << (2 * at)).sum();
    let x87 = [control, status, tags, code_high, code_low, data_high, data_low, opcode];
    let stack = Vec::from_iter(stack.chunks(16).flat_map(|register| &register[..10]).copied());
    [&stack, bytemuck::bytes_of(&x87), xmm, &mxcsr.to_le_bytes()].concat()
}

impl arch::Registers for Registers {
    type ProgramCounter = u64;

    fn pc(&self) -> u64 {
        self.pc
    }

    fn gdb_serialize(&self, write_byte: impl FnMut(Option<u8>)) {
        self.bytes.iter().copied().for_each(write_byte);
    }

    /// The target refuses them.
    fn gdb_deserialize(&mut self, _: &[u8]) -> Result<(), ()> {
        Ok(())
    }
}
