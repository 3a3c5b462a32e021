//! Runs a part of a test under seccomp filters: Docker's default profile, or a host that lacks a
//! system call.

use std::collections::BTreeMap;
use std::panic::resume_unwind;
use std::thread;

use seccompiler::SeccompCmpOp::{self, Eq, MaskedEq, Ne};
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCondition, SeccompFilter, SeccompRule,
    TargetArch,
};
pub use syscalls::{Errno, Sysno};

/// The last call that Docker's profile of June 2026 names. runc answers `ENOSYS` above it.
const HIGHEST_CALL: Sysno = Sysno::removexattrat;
/// The calls that a container with the default capabilities cannot make with any arguments.
const REFUSED_CALLS: [&str; 10] = [
    // Mounts and namespaces.
    "mount umount2 pivot_root open_tree move_mount mount_setattr unshare setns",
    "fsopen fsconfig fsmount fspick open_by_handle_at quotactl quotactl_fd fanotify_init",
    // The machine as a whole.
    "reboot kexec_load kexec_file_load init_module finit_module delete_module swapon swapoff",
    "sethostname setdomainname settimeofday clock_settime acct syslog vhangup iopl ioperm",
    // Other processes, and the placing of memory.
    "kcmp pidfd_getfd process_madvise migrate_pages move_pages",
    "mbind get_mempolicy set_mempolicy set_mempolicy_home_node",
    // Subsystems that containers do not get.
    "bpf perf_event_open uprobe userfaultfd io_uring_setup io_uring_enter io_uring_register",
    "add_key request_key keyctl lsm_get_self_attr lsm_set_self_attr lsm_list_modules",
    // Obsolete, or never implemented.
    "uselib ustat sysfs _sysctl create_module get_kernel_syms query_module nfsservctl",
    "lookup_dcookie getpmsg putpmsg afs_syscall tuxcall security vserver",
];
/// `AF_ALG` and `AF_VSOCK`.
const REFUSED_SOCKET_FAMILIES: [u64; 2] = [38, 40];
/// `CLONE_NEWNS`, and the six flags from `CLONE_NEWCGROUP` to `CLONE_NEWNET`.
const REFUSED_CLONE_FLAGS: [u64; 7] =
    [1 << 17, 1 << 25, 1 << 26, 1 << 27, 1 << 28, 1 << 29, 1 << 30];
/// `PER_LINUX` and `PER_LINUX32`, both with `UNAME26`, and the value that only asks.
const ALLOWED_PERSONALITIES: [u64; 5] = [0, 8, 0x2_0000, 0x2_0008, 0xffff_ffff];

/// For each number of a call, the rules of which one has to match. No rule matches any arguments.
type Rules = BTreeMap<i64, Vec<SeccompRule>>;

/// A stack of filters. The default refuses nothing.
#[derive(Clone, Debug, Default)]
pub struct Profile(Vec<BpfProgram>);

impl Profile {
    /// Answers 64-bit calls as a container of Docker with the default profile and capabilities does.
    pub fn docker() -> Profile {
        let refused = compile(refused_by_docker(), failure(Errno::EPERM), SeccompAction::Allow);
        // A filter cannot read the flags of `clone3`. This error makes C libraries use `clone`.
        Profile(vec![refused]).refusing_unknown_calls().refusing(Sysno::clone3, Errno::ENOSYS)
    }

    /// Lets the calls fail whose numbers are beyond those that Docker's profile names.
    pub fn refusing_unknown_calls(mut self) -> Profile {
        let known = (0..=HIGHEST_CALL.id()).map(|number| (number.into(), Vec::new())).collect();
        self.0.push(compile(known, SeccompAction::Allow, failure(Errno::ENOSYS)));
        self
    }

    /// Lets a call fail too. With the error 0 it seems to succeed, and does nothing.
    pub fn refusing(self, call: Sysno, error: Errno) -> Profile {
        self.with(call, Vec::new(), error)
    }

    /// Like [`Profile::refusing`], but only if the argument at `index` has this value.
    pub fn refusing_if(self, call: Sysno, index: u8, value: u64, error: Errno) -> Profile {
        self.with(call, vec![all_of([argument(index, Eq, value)])], error)
    }

    /// Kills a process that makes one of these calls, as a `SystemCallFilter` of systemd does.
    pub fn killing(mut self, numbers: impl IntoIterator<Item = i32>) -> Profile {
        let rules = numbers.into_iter().map(|number| (number.into(), Vec::new())).collect();
        self.0.push(compile(rules, SeccompAction::KillProcess, SeccompAction::Allow));
        self
    }

    fn with(mut self, call: Sysno, rules: Vec<SeccompRule>, error: Errno) -> Profile {
        let rules = Rules::from([(call.id().into(), rules)]);
        self.0.push(compile(rules, failure(error), SeccompAction::Allow));
        self
    }

    /// Does `work` on a new thread with the filters. The threads and processes that it starts
    /// inherit them, and the rest of the test's process is not affected.
    pub fn confine<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        let confined = || {
            for filter in &self.0 {
                seccompiler::apply_filter(filter).expect("this machine has seccomp");
            }
            work()
        };
        thread::scope(|scope| scope.spawn(confined).join()).unwrap_or_else(|it| resume_unwind(it))
    }
}

fn refused_by_docker() -> Rules {
    let names = REFUSED_CALLS.iter().flat_map(|line| line.split(' '));
    let named = names.map(|name| name.parse::<Sysno>().expect(name).id());
    let unassigned = (0..HIGHEST_CALL.id()).filter(|it| Sysno::new(*it as usize).is_none());
    let mut rules: Rules = named.chain(unassigned).map(|it| (it.into(), Vec::new())).collect();

    let families = REFUSED_SOCKET_FAMILIES.map(|family| all_of([argument(0, Eq, family)]));
    rules.insert(Sysno::socket.id().into(), families.into());
    let flags = REFUSED_CLONE_FLAGS.map(|flag| all_of([argument(0, MaskedEq(flag), flag)]));
    rules.insert(Sysno::clone.id().into(), flags.into());
    let any_other = all_of(ALLOWED_PERSONALITIES.map(|allowed| argument(0, Ne, allowed)));
    rules.insert(Sysno::personality.id().into(), vec![any_other]);
    rules
}

fn argument(index: u8, comparison: SeccompCmpOp, value: u64) -> SeccompCondition {
    SeccompCondition::new(index, SeccompCmpArgLen::Qword, comparison, value)
        .expect("a call has six arguments")
}

fn all_of(conditions: impl Into<Vec<SeccompCondition>>) -> SeccompRule {
    SeccompRule::new(conditions.into()).expect("there is a condition")
}

fn failure(error: Errno) -> SeccompAction {
    SeccompAction::Errno(error.into_raw() as u32)
}

fn compile(rules: Rules, on_match: SeccompAction, otherwise: SeccompAction) -> BpfProgram {
    SeccompFilter::new(rules, otherwise, on_match, TargetArch::x86_64)
        .and_then(BpfProgram::try_from)
        .expect("the filter is well formed")
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::{need_programs, require};

    fn succeeds(line: &str) -> bool {
        Command::new("sh").args(["-c", line]).output().unwrap().status.success()
    }

    #[test]
    fn dockers_profile_judges_a_personality_by_its_flags() {
        require!(need_programs(&["setarch"]));
        assert!(Profile::docker().confine(|| succeeds("setarch x86_64 true")));
        assert!(!Profile::docker().confine(|| succeeds("setarch x86_64 -R true")));
    }

    #[test]
    fn a_further_refusal_reaches_only_the_confined_commands() {
        let profile = Profile::docker().refusing(Sysno::chdir, Errno::EPERM);
        assert!(!profile.confine(|| succeeds("cd /")));
        assert!(succeeds("cd /"));
    }
}
