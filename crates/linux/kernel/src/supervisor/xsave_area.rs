//! The area in which `xsave` and a signal's frame keep the x87 and vector registers.
//!
//! The area consists of *components*. The simulated processor has at most those of the x87, SSE and
//! AVX, which lie at the same offsets on all real ones. Chapter 13 of the first volume of Intel's
//! manual has the layout, and Linux's `asm/sigcontext.h` what a frame adds to it.
//!
//! The three components take 832 bytes. The size matters because it moves the stack pointer in each
//! signal handler, and whenever the loader binds a symbol. Checkpoints and gdb get the real
//! registers, by `fxsave` where there is no `xsave`.

use std::ops::Range;

use bytemuck::{Pod, Zeroable};

use crate::kernel::Config;
use crate::processor_features::{host_cpuid, host_has_xsave};
use crate::tracee::Memory;

/// The leaf of `cpuid` that describes the area.
pub(super) const XSAVE_LEAF: u32 = 0xd;
pub(super) const X87_AND_SSE: u64 = 0b11;
const AVX: u32 = 2;
/// The components that hold further registers: AVX, the three of AVX-512, and APX.
const REGISTER_COMPONENTS: [u32; 5] = [AVX, 5, 6, 7, 19];

/// The part that `fxsave` writes too.
const LEGACY_BYTES: usize = 512;
/// The opcode and the addresses of the last x87 instruction. Each maker updates them at other times.
const LAST_INSTRUCTION: Range<usize> = 5..24;
const MXCSR_MASK: Range<usize> = 28..32;
/// Each has 16 bytes, and uses 10 of them.
const X87_REGISTERS: Range<usize> = 32..160;
const END_OF_SSE_REGISTERS: usize = 416;
const DESCRIPTION: Range<usize> = 464..488;
/// It has a bit for each component that may differ from its initial state.
const XSTATE_BV: Range<usize> = 512..520;
const AVX_REGISTERS: Range<usize> = 576..832;
const AREA_BYTES: usize = AVX_REGISTERS.end;

const FP_XSTATE_MAGIC1: u32 = 0x4650_5853;
/// It follows the area.
const FP_XSTATE_MAGIC2: [u8; 4] = 0x4650_5845_u32.to_le_bytes();

/// The beginning of Linux's `_fpx_sw_bytes`.
#[derive(Clone, Copy, Debug, Pod, Zeroable)]
#[repr(C)]
struct Description {
    magic: u32,
    bytes_with_magic: u32,
    components: u64,
    bytes: u32,
    padding: u32,
}

/// The simulated processor's components, as `xgetbv` reports them. `None` if it has no `xsave`.
pub(super) fn components(config: &Config) -> Option<u64> {
    let has = |feature| !config.missing_features.contains(feature);
    has("xsave").then(|| X87_AND_SSE | u64::from(has("avx")) << AVX)
}

/// The simulated processor's answer. It has no other form of `xsave`, such as the compact one.
pub(super) fn cpuid(config: &Config, subleaf: u32) -> [u32; 4] {
    match (components(config), subleaf) {
        (Some(all), 0) => [all as u32, AREA_BYTES as u32, AREA_BYTES as u32, 0],
        (Some(all), AVX) if all != X87_AND_SSE => {
            [AVX_REGISTERS.len() as u32, AVX_REGISTERS.start as u32, 0, 0]
        }
        _ => [0; 4],
    }
}

/// The area of a signal's frame.
#[derive(Debug)]
pub(super) struct XsaveArea(Vec<u8>);

impl XsaveArea {
    /// Like Linux, it takes only the legacy part unless the rest is described correctly.
    pub(super) fn read(memory: Memory, address: u64) -> nix::Result<XsaveArea> {
        let mut legacy = memory.read(address, LEGACY_BYTES)?;
        let description: Description = bytemuck::pod_read_unaligned(&legacy[DESCRIPTION]);
        let len = description.bytes as usize;
        let possible = AVX_REGISTERS.start..=host_bytes();
        if description.magic == FP_XSTATE_MAGIC1 && possible.contains(&len) {
            let whole = memory.read(address, len + FP_XSTATE_MAGIC2.len())?;
            if whole.ends_with(&FP_XSTATE_MAGIC2) {
                return Ok(XsaveArea(whole));
            }
        }
        legacy[DESCRIPTION].fill(0);
        Ok(XsaveArea(legacy))
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.0
    }

    /// Whether it has more than the legacy part.
    pub(super) fn is_extended(&self) -> bool {
        self.0.len() > LEGACY_BYTES
    }

    /// Converts an area of the host into one of the simulated processor.
    ///
    /// Code that has not asked that processor, like a JVM's, may use further registers of the real
    /// one. They have to survive the handler, so such a thread keeps the host's area.
    pub(super) fn into_simulated(self, config: &Config) -> XsaveArea {
        let simulated = components(config);
        let used = REGISTER_COMPONENTS.into_iter().filter(|component| self.uses(*component));
        let used: u64 = used.map(|component| 1 << component).sum();
        if used & !simulated.unwrap_or(0) != 0 {
            return self;
        }
        let mut area = self.legacy_part();
        let Some(components) = simulated else { return XsaveArea(area) };
        let len = if components == X87_AND_SSE { AVX_REGISTERS.start } else { AREA_BYTES };
        area.resize(len, 0);
        area.extend(FP_XSTATE_MAGIC2);
        let description = Description {
            magic: FP_XSTATE_MAGIC1,
            bytes_with_magic: area.len() as u32,
            components,
            bytes: len as u32,
            padding: 0,
        };
        area[DESCRIPTION].copy_from_slice(bytemuck::bytes_of(&description));
        area[XSTATE_BV].copy_from_slice(&(X87_AND_SSE | used).to_le_bytes());
        if used != 0 {
            area[AVX_REGISTERS].copy_from_slice(&self.0[AVX_REGISTERS]);
        }
        XsaveArea(area)
    }

    /// The bytes from which any Linux restores these registers. Some versions look for the closing
    /// magic number where their own area would end, so it is repeated up to there.
    pub(super) fn into_host_bytes(self) -> Vec<u8> {
        let missing = host_bytes().saturating_sub(self.0.len());
        [self.0, FP_XSTATE_MAGIC2.repeat(missing / FP_XSTATE_MAGIC2.len() + 1)].concat()
    }

    /// It leaves out all that differs between processors.
    fn legacy_part(&self) -> Vec<u8> {
        let mut part = self.0[..LEGACY_BYTES].to_vec();
        part[LAST_INSTRUCTION].fill(0);
        part[MXCSR_MASK].copy_from_slice(&0xffff_u32.to_le_bytes());
        part[X87_REGISTERS].chunks_mut(16).for_each(|register| register[10..].fill(0));
        part[END_OF_SSE_REGISTERS..].fill(0);
        part
    }

    /// Whether a component has a value. A processor may also mark one that is all zero.
    fn uses(&self, component: u32) -> bool {
        let marked: u64 = self.0.get(XSTATE_BV).map_or(0, bytemuck::pod_read_unaligned);
        if marked >> component & 1 == 0 {
            return false;
        }
        let [len, offset, ..] = host_cpuid(XSAVE_LEAF, component);
        self.0.iter().skip(offset as usize).take(len as usize).any(|byte| *byte != 0)
    }
}

/// The size of the real processor's area.
fn host_bytes() -> usize {
    if host_has_xsave() { host_cpuid(XSAVE_LEAF, 0)[1] as usize } else { LEGACY_BYTES }
}
