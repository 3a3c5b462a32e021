//! Carries out the instructions that would tell of the real processor. Programs see an AMD one of
//! the level x86-64-v3 with AES, less the features that the plan names as missing.
//!
//! A library chooses its code by the processor's features, so a failure replays on another machine
//! only if those are hidden. `/proc/cpuinfo` and `arch_prctl` agree with what `cpuid` says here.
//!
//! # Limits
//!
//! A JVM asks for the features in generated code, and a program built with `-march=native` does not
//! ask at all. Some results are up to the processor's maker: approximations such as `rcpps` and
//! `rsqrtps`, the x87's `fsin` and its kind, and flags that an instruction leaves undefined, which
//! also appear in a signal's frame.

use nix::libc::{self, user_regs_struct};
use quorate_world::NodeId;

use super::xsave_area::{self, X87_AND_SSE, XSAVE_LEAF};
use crate::kernel::Config;
use crate::kernel::clocks::ClockKind;
use crate::kernel::world::World;
use crate::processor_features::host_cpuid;
use crate::tracee::{Destination, Replaced, Stop, Tracee, Tracer, general_register};

const RDTSC: &[u8] = &[0x0f, 0x31];
const RDTSCP: &[u8] = &[0x0f, 0x01, 0xf9];
const CARRY_FLAG: u64 = 1;
/// Carry, parity, adjust, zero, sign and overflow.
const STATUS_FLAGS: u64 = 0x8d5;
const VENDOR: [u32; 3] =
    [u32::from_le_bytes(*b"Auth"), u32::from_le_bytes(*b"cAMD"), u32::from_le_bytes(*b"enti")];
const NAME: &[u8; 16] = b"Simulated CPU\0\0\0";
/// `edx` of leaf 1: up to SSE2, which every processor for 64 bits has.
pub(super) const BASIC_FEATURES: u32 = 0x178b_fbff;
/// Family 23, model 49.
const SIGNATURE: u32 = 0x0083_0f10;
const LAST_EXTENDED_LEAF: u32 = 0x8000_0008;

/// If the signal at which a thread has stopped comes from such an instruction, carries that out.
/// Returns the signal that is left for the program.
pub(super) fn emulate(
    (tracee, tracer): (&mut Tracee, &mut Tracer),
    signal: i32,
    world: &mut World,
    node: NodeId,
) -> Option<i32> {
    if signal == libc::SIGSEGV {
        let ticks = world.read_clock(node, ClockKind::Monotonic);
        return read_counter(tracee, ticks).is_none().then_some(signal);
    }
    let is_breakpoint = signal == libc::SIGTRAP && tracee.is_after_int3();
    let Some(replaced) = is_breakpoint.then(|| tracee.skip_replaced()).flatten() else {
        return Some(signal);
    };
    let components = xsave_area::components(&world.config).unwrap_or(X87_AND_SSE);
    let registers = tracee.registers_mut();
    match replaced {
        Replaced::Cpuid => {
            let answer = cpuid(registers.rax as u32, registers.rcx as u32, &world.config);
            [registers.rax, registers.rbx, registers.rcx, registers.rdx] = answer.map(u64::from);
        }
        Replaced::Random(to) => {
            assign(registers, to, world.random(node).next_u64());
            registers.eflags = registers.eflags & !STATUS_FLAGS | CARRY_FLAG;
        }
        Replaced::ProcessorId(to) => assign(registers, to, 0),
        Replaced::Xgetbv => {
            registers.rax = components;
            registers.rdx = 0;
        }
        Replaced::Xsave(original) => {
            if let Err(Stop::Signal(signal)) = tracee.step_xsave(tracer, original, components) {
                return Some(signal);
            }
        }
    }
    None
}

/// The thread's next instruction, if that reads the time stamp counter.
pub(super) fn counter_instruction(tracee: &Tracee) -> Option<&'static [u8]> {
    let code = tracee.memory().read_mapped(&[(tracee.registers.rip, RDTSCP.len())]).ok()?;
    [RDTSC, RDTSCP].into_iter().find(|bytes| code.starts_with(bytes))
}

fn read_counter(tracee: &mut Tracee, ticks: u64) -> Option<()> {
    let instruction = counter_instruction(tracee)?;
    let registers = tracee.registers_mut();
    (registers.rax, registers.rdx) = (ticks & 0xffff_ffff, ticks >> 32);
    registers.rip += instruction.len() as u64;
    if instruction == RDTSCP {
        registers.rcx = 0;
    }
    Some(())
}

fn assign(registers: &mut user_regs_struct, to: Destination, value: u64) {
    let register = general_register(registers, to.register.into());
    *register = match to.bytes {
        2 => *register & !0xffff | value & 0xffff,
        4 => value & 0xffff_ffff,
        _ => value,
    };
}

/// The features that [`cpuid`] reports, by their names in `/proc/cpuinfo`.
pub(super) fn flags(config: &Config) -> String {
    /// A leaf, a register, and the name of each of its bits that can be set.
    const NAMES: [(u32, usize, &str); 6] = [
        (
            1,
            3,
            "fpu vme de pse tsc msr pae mce cx8 apic - sep mtrr pge mca cmov pat pse36 - clflush \
             - - - mmx fxsr sse sse2 - ht",
        ),
        (
            0x8000_0001,
            3,
            "- - - - - - - - - - - syscall - - - - - - - - nx - - - - - - rdtscp - lm",
        ),
        (0x8000_0007, 3, "- - - - - - - - constant_tsc"),
        (
            1,
            2,
            "pni pclmulqdq - - - - - - - ssse3 - - fma cx16 - - - - - sse4_1 sse4_2 - movbe popcnt \
             - aes xsave - avx f16c",
        ),
        (0x8000_0001, 2, "lahf_lm - - - - abm"),
        (7, 1, "- - - bmi1 - avx2 - - bmi2"),
    ];
    let mut flags = Vec::new();
    for (leaf, register, names) in NAMES {
        let bits = cpuid(leaf, 0, config)[register];
        let set = names.split(' ').enumerate().filter(|(bit, _)| bits >> bit & 1 != 0);
        flags.extend(set.map(|(_, name)| name).filter(|name| *name != "-"));
    }
    flags.join(" ")
}

/// `eax`, `ebx`, `ecx` and `edx`.
fn cpuid(leaf: u32, subleaf: u32, config: &Config) -> [u32; 4] {
    let processors = config.processors;
    let features = |wanted| available_features(leaf, wanted, config);
    let [b, c, d] = VENDOR;
    match (leaf, subleaf) {
        (0, _) => [XSAVE_LEAF, b, c, d],
        (1, _) => {
            // SSE to SSE 4.2, PCLMUL, FMA, CMPXCHG16B, MOVBE, POPCNT, AES, XSAVE, AVX and F16C.
            let [_, _, ecx, edx] = features([0, 0, 0x3ed8_3203, BASIC_FEATURES]);
            [SIGNATURE, processors << 16 | 8 << 8, ecx, edx]
        }
        // BMI1, AVX2 and BMI2.
        (7, 0) => features([0, 0x128, 0, 0]),
        (XSAVE_LEAF, _) if config.hides_host => xsave_area::cpuid(config, subleaf),
        (XSAVE_LEAF, _) => host_cpuid(leaf, subleaf),
        (0x8000_0000, _) => [LAST_EXTENDED_LEAF, b, c, d],
        // LAHF, LZCNT, SYSCALL, NX, RDTSCP and long mode.
        (0x8000_0001, _) => features([0, 0, 0x21, 0x2810_0800]),
        (0x8000_0002, _) => bytemuck::pod_read_unaligned(NAME),
        // Caches of 32 KiB, 512 KiB and 16 MiB, with lines of 64 bytes.
        (0x8000_0005, _) => [0, 0, 0x2008_0140, 0x2008_0140],
        (0x8000_0006, _) => [0, 0, 0x0200_6140, 0x0080_8140],
        // The time stamp counter has a constant rate.
        (0x8000_0007, _) => [0, 0, 0, 1 << 8],
        // Addresses have 48 bits.
        (LAST_EXTENDED_LEAF, _) => [0x3030, 0, processors - 1, 0],
        _ => [0; 4],
    }
}

/// Those of a leaf's `wanted` bits that programs see.
fn available_features(leaf: u32, wanted: [u32; 4], config: &Config) -> [u32; 4] {
    let available = match config.hides_host {
        true => config.missing_features.bits_in(leaf).map(|missing| !missing),
        false => host_cpuid(leaf, 0),
    };
    std::array::from_fn(|register| available[register] & wanted[register])
}
