//! The seccomp filter, which stops a thread at each system call that the tracer has to see.
//!
//! Clock readings and most changes to a program's own memory need no stop. Every other call costs
//! four system calls of the host and two switches of process, unless its process is
//! [resident](super::resident).
//!
//! # Limits
//!
//! Recent kernels answer `uprobe` and `uretprobe` (335 and 336) without asking any filter. Only a
//! program that tries every number notices.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use nix::libc;
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule, TargetArch, sock_filter,
};
use syscalls::Sysno;

use crate::PAGE_BYTES;

/// Calls that concern only the caller's own memory, never wait, and have the same result each time.
/// None of them ends a thread's turn.
pub(crate) const UNTRACED_CALLS: [Sysno; 4] =
    [Sysno::brk, Sysno::munmap, Sysno::mremap, Sysno::sigaltstack];
/// Without `hides_host` these pass too, although their answers depend on the host.
const FORMERLY_UNTRACED_CALLS: [Sysno; 3] = [Sysno::arch_prctl, Sysno::madvise, Sysno::membarrier];
/// The advice that every kernel takes in the same way.
const PASSED_ADVICE: [i32; 11] = [
    libc::MADV_DONTNEED,
    libc::MADV_NORMAL,
    libc::MADV_RANDOM,
    libc::MADV_SEQUENTIAL,
    libc::MADV_REMOVE,
    libc::MADV_DONTFORK,
    libc::MADV_DOFORK,
    libc::MADV_DONTDUMP,
    libc::MADV_DODUMP,
    libc::MADV_WIPEONFORK,
    libc::MADV_KEEPONFORK,
];
/// Linux is free to ignore these, and what it does depends on its configuration and its free memory.
/// Allocators give them often, so the filter itself answers 0.
const IGNORED_ADVICE: [i32; 4] =
    [libc::MADV_FREE, libc::MADV_WILLNEED, libc::MADV_HUGEPAGE, libc::MADV_NOHUGEPAGE];
/// These have no sixth argument. In a [batch](super::batch) they pass by having [`BATCH_MARK`] there.
pub(super) const BATCH_CALLS: [Sysno; 5] =
    [Sysno::munmap, Sysno::mremap, Sysno::mprotect, Sysno::prctl, Sysno::close];
/// A random number, which no program has in a register by chance.
pub(super) const BATCH_MARK: u64 = 0x9d3f_61c7_b2e8_054b;
/// The options of `arch_prctl` for `fs` and `gs`, and one with which some builds of glibc begin each
/// program, although no released Linux knows it.
const UNTRACED_ARCH_OPTIONS: [i32; 5] = [0x1001, 0x1002, 0x1003, 0x1004, 0x3001];

/// A call passes if one of its rules holds, or if it is listed without any.
pub(super) type Rules = BTreeMap<Sysno, Vec<SeccompRule>>;

/// Whether the filter stops a thread at this call, whatever the program's arguments.
pub(super) fn is_always_traced(call: Sysno) -> bool {
    !UNTRACED_CALLS.contains(&call)
        && !FORMERLY_UNTRACED_CALLS.contains(&call)
        && !matches!(call, Sysno::mmap | Sysno::mprotect)
}

/// What the filter does with a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Stop,
    Pass,
    Answer(i64),
}

/// Asks the filter of a hidden host about a call that Linux has not seen. It runs the filter's own
/// instructions, so the two cannot disagree.
pub(super) fn verdict(number: u64, arguments: [u64; 6]) -> Verdict {
    use libc::{BPF_ABS, BPF_ALU, BPF_AND, BPF_JA, BPF_JEQ, BPF_JMP, BPF_LD, BPF_RET};
    const AUDIT_ARCH_X86_64: u64 = 0xc000_003e;
    static PROGRAM: LazyLock<BpfProgram> = LazyLock::new(|| program(true));
    if Sysno::new(number as u32 as usize).is_none_or(is_always_traced) {
        return Verdict::Stop;
    }
    // Linux's `seccomp_data`.
    let data = [&[AUDIT_ARCH_X86_64 << 32 | u64::from(number as u32), 0][..], &arguments].concat();
    let words: &[u32] = bytemuck::cast_slice(&data);
    let (mut next, mut value) = (0, 0);
    let action = loop {
        let sock_filter { code, jt, jf, k } = PROGRAM[next];
        next += 1;
        match u32::from(code) {
            BPF_RET => break k,
            code if code == BPF_LD | BPF_ABS => value = words[k as usize / size_of::<u32>()],
            code if code == BPF_ALU | BPF_AND => value &= k,
            code if code == BPF_JMP | BPF_JA => next += k as usize,
            code if code == BPF_JMP | BPF_JEQ => {
                next += usize::from(if value == k { jt } else { jf })
            }
            code => unreachable!("no rule compiles to the instruction {code:#x}"),
        }
    };
    match action & libc::SECCOMP_RET_ACTION_FULL {
        libc::SECCOMP_RET_ALLOW => Verdict::Pass,
        libc::SECCOMP_RET_ERRNO => Verdict::Answer(-i64::from(action & libc::SECCOMP_RET_DATA)),
        _ => Verdict::Stop,
    }
}

pub(super) fn instructions(hides_host: bool) -> Vec<u8> {
    encode(&program(hides_host))
}

fn program(hides_host: bool) -> BpfProgram {
    let mut program = compile(rules(hides_host), SeccompAction::Allow, SeccompAction::Trace(0));
    if hides_host {
        let ignored = Rules::from([(Sysno::madvise, IGNORED_ADVICE.map(is_aligned_advice).into())]);
        program = prepend(ignored, SeccompAction::Errno(0), program);
    }
    program
}

pub(super) fn compile(
    rules: Rules,
    on_match: SeccompAction,
    otherwise: SeccompAction,
) -> BpfProgram {
    let rules = rules.into_iter().map(|(call, rules)| (call.id().into(), rules));
    SeccompFilter::new(rules.collect(), otherwise, on_match, TargetArch::x86_64)
        .and_then(BpfProgram::try_from)
        .expect("the filter is well formed")
}

/// A filter of `seccompiler` has one action for all its rules. So the rules of another action become
/// a program of their own, which jumps to the `rest` where it would allow a call.
fn prepend(rules: Rules, on_match: SeccompAction, rest: BpfProgram) -> BpfProgram {
    let mut first = compile(rules, on_match, SeccompAction::Allow);
    for (distance, step) in (0..).zip(first.iter_mut().rev()) {
        if u32::from(step.code) == libc::BPF_RET && step.k == libc::SECCOMP_RET_ALLOW {
            step.code = (libc::BPF_JMP | libc::BPF_JA) as u16;
            step.k = distance;
        }
    }
    [first, rest].concat()
}

pub(super) fn encode(program: &[sock_filter]) -> Vec<u8> {
    let steps = program.iter().flat_map(|step| {
        [&step.code.to_le_bytes()[..], &[step.jt, step.jf], &step.k.to_le_bytes()].concat()
    });
    steps.collect()
}

fn rules(hides_host: bool) -> Rules {
    let mut rules = Rules::from(UNTRACED_CALLS.map(|call| (call, Vec::new())));
    rules.insert(Sysno::mprotect, vec![has_bits(2, libc::PROT_WRITE, 0)]);
    let mut passing_flags = libc::MAP_ANONYMOUS;
    if hides_host {
        rules.insert(Sysno::arch_prctl, UNTRACED_ARCH_OPTIONS.map(|it| has_bits(0, !0, it)).into());
        // The tracer chooses all other addresses, and for that has to learn which become free.
        passing_flags |= libc::MAP_FIXED;
        for call in BATCH_CALLS {
            rules.entry(call).or_default().push(equals(5, BATCH_MARK));
        }
        rules.insert(Sysno::madvise, PASSED_ADVICE.map(|advice| has_bits(2, !0, advice)).into());
    } else {
        rules.extend(FORMERLY_UNTRACED_CALLS.map(|call| (call, Vec::new())));
    }
    rules.insert(Sysno::mmap, vec![has_bits(3, passing_flags, passing_flags)]);
    rules
}

pub(super) fn has_bits(argument: u8, mask: i32, bits: i32) -> SeccompRule {
    rule(argument, SeccompCmpArgLen::Dword, SeccompCmpOp::MaskedEq(mask as u64), bits as u64)
}

fn is_aligned_advice(advice: i32) -> SeccompRule {
    let tests =
        [(0, SeccompCmpOp::MaskedEq(PAGE_BYTES - 1), 0), (2, SeccompCmpOp::Eq, advice as u64)];
    let conditions = tests.map(|(argument, test, value)| {
        SeccompCondition::new(argument, SeccompCmpArgLen::Dword, test, value)
    });
    Result::from_iter(conditions).and_then(SeccompRule::new).expect("a call has six arguments")
}

fn equals(argument: u8, value: u64) -> SeccompRule {
    rule(argument, SeccompCmpArgLen::Qword, SeccompCmpOp::Eq, value)
}

fn rule(argument: u8, len: SeccompCmpArgLen, test: SeccompCmpOp, value: u64) -> SeccompRule {
    SeccompCondition::new(argument, len, test, value)
        .and_then(|condition| SeccompRule::new(vec![condition]))
        .expect("a call has six arguments")
}
