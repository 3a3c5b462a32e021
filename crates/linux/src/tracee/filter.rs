//! The seccomp filter, which stops a thread at each system call that the tracer has to see.

use std::collections::BTreeMap;

use nix::libc;
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule, TargetArch,
};
use syscalls::Sysno;

/// Calls that concern only the caller's own memory, never wait, and have the same result each time.
/// None of them ends a thread's turn.
pub(crate) const UNTRACED_CALLS: [Sysno; 7] = [
    Sysno::brk,
    Sysno::munmap,
    Sysno::mremap,
    Sysno::madvise,
    Sysno::sigaltstack,
    Sysno::arch_prctl,
    Sysno::membarrier,
];
/// These have no sixth argument. In a [batch](super::batch) they pass by having [`BATCH_MARK`] there.
pub(super) const BATCH_CALLS: [Sysno; 5] =
    [Sysno::munmap, Sysno::mremap, Sysno::mprotect, Sysno::prctl, Sysno::close];
/// A random number, which no program has in a register by chance.
pub(super) const BATCH_MARK: u64 = 0x9d3f_61c7_b2e8_054b;

/// A call passes if one of its rules holds, or if it is listed without any.
type Rules = BTreeMap<Sysno, Vec<SeccompRule>>;

/// Whether the filter stops a thread at this call, whatever the program's arguments.
pub(super) fn is_always_traced(call: Sysno) -> bool {
    !UNTRACED_CALLS.contains(&call) && !matches!(call, Sysno::mmap | Sysno::mprotect)
}

pub(super) fn instructions(hides_host: bool) -> Vec<u8> {
    let rules = rules(hides_host).into_iter().map(|(call, rules)| (call.id().into(), rules));
    let stop = SeccompAction::Trace(0);
    let program =
        SeccompFilter::new(rules.collect(), stop, SeccompAction::Allow, TargetArch::x86_64)
            .and_then(BpfProgram::try_from)
            .expect("the filter is well formed");
    let encode = |step: &seccompiler::sock_filter| {
        [&step.code.to_le_bytes()[..], &[step.jt, step.jf], &step.k.to_le_bytes()].concat()
    };
    program.iter().flat_map(encode).collect()
}

fn rules(hides_host: bool) -> Rules {
    let mut rules = Rules::from(UNTRACED_CALLS.map(|call| (call, Vec::new())));
    rules.insert(Sysno::mprotect, vec![has_bits(2, libc::PROT_WRITE, 0)]);
    let mut passing_flags = libc::MAP_ANONYMOUS;
    if hides_host {
        // The tracer chooses all other addresses, and for that has to learn which become free.
        passing_flags |= libc::MAP_FIXED;
        for call in BATCH_CALLS {
            rules.entry(call).or_default().push(equals(5, BATCH_MARK));
        }
    }
    rules.insert(Sysno::mmap, vec![has_bits(3, passing_flags, passing_flags)]);
    rules
}

fn has_bits(argument: u8, mask: i32, bits: i32) -> SeccompRule {
    rule(argument, SeccompCmpArgLen::Dword, SeccompCmpOp::MaskedEq(mask as u64), bits as u64)
}

fn equals(argument: u8, value: u64) -> SeccompRule {
    rule(argument, SeccompCmpArgLen::Qword, SeccompCmpOp::Eq, value)
}

fn rule(argument: u8, len: SeccompCmpArgLen, test: SeccompCmpOp, value: u64) -> SeccompRule {
    SeccompCondition::new(argument, len, test, value)
        .and_then(|condition| SeccompRule::new(vec![condition]))
        .expect("a call has six arguments")
}
