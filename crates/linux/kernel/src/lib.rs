//! A simulated Linux for unchanged programs: machines whose threads, clocks, disks and network
//! follow a seed.
//!
//! The caller configures a kernel, starts commands on its machines through a supervisor, and gets
//! notices of what they do. What the commands are for, and when faults strike, is up to the caller.
//! Only the crates beside it in `crates/linux` use this crate.
//!
//! | module | job |
//! | --- | --- |
//! | `debugger` | serves gdb, and moves a run forward and back |
//! | `supervisor` | runs one thread at a time, and answers its system calls from the kernel |
//! | `strace` | reports calls in strace's notation |
//! | `kernel` | processes, clocks, disks and a network, as plain data |
//! | `tracee` | holds the real threads, by ptrace and seccomp |
//! | `binary` | the functions, instructions and symbols of programs and libraries |
//! | `bytecode` | inserts calls of hooks into Java's classes |
//! | `project_files` | finds the tested project's source files |
//! | `own_libraries` | the libraries that each machine gets from quorate |
//! | `sdk_library` | the library that Antithesis' SDKs load |
//! | `shared_object` | writes that library and the vDSO in ELF |
//! | `ranges` | sets of blocks or of addresses |
//! | `trace` | collects the events of a run |
//! | `capture` | keeps the payloads of a traced run's packets |
//! | `written_bytes` | keeps what a traced run writes to its files |
//! | `host_check` | tries what runs need of the host, and names what it lacks |
//! | `conditions`, `listing_order`, `observations` | what differs between real machines, and which of it a run has looked at |
//! | `container`, `sysctls` | what makes a machine a container, and the kernel's settings that it can have |
//! | `fault_points`, `path_shapes` | the operations on files at which faults can strike |
//! | `request_points` | the requests between machines, and their faults |
//! | `host_files`, `changed_files`, `loss_states` | the host's files as a run sees them, how it has changed them, and what a loss of power leaves |
//! | `machine_settings` | file systems, users, scheduling and stalls |
//! | `places` | where threads can stall, and the log of what they do there |
//! | `processor_features` | what the simulated processor has only if the real one does |
//! | `strace_line` | what `strace` hands out |
//!
//! Those from `host_check` on exist on every platform, so that a stored run can be read anywhere. The others need
//! Linux on x86-64.
#![doc(hidden)]
#![allow(missing_docs, reason = "its items are public only for the crates beside it")]
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the supervisor is what stands between programs and the real machine"
)]
#![cfg_attr(
    not(all(target_os = "linux", target_arch = "x86_64")),
    allow(dead_code, unused_imports)
)]

pub mod changed_files;
pub mod conditions;
pub mod container;
pub mod fault_points;
pub mod host_check;
pub mod host_files;
pub mod listing_order;
pub mod loss_states;
pub mod machine_settings;
pub mod observations;
pub mod path_shapes;
pub mod places;
pub mod processor_features;
pub mod request_points;
pub mod strace_line;
pub mod sysctls;
pub mod temporary_disk;

cfg_if::cfg_if! {
    if #[cfg(all(target_os = "linux", target_arch = "x86_64"))] {
        pub mod binary;
        mod bytecode;
        mod capture;
        pub mod debugger;
        pub mod kernel;
        mod own_libraries;
        mod project_files;
        mod ranges;
        mod sdk_library;
        mod shared_object;
        pub mod strace;
        pub mod supervisor;
        mod trace;
        mod tracee;
        mod written_bytes;
    }
}

/// The size of a page of memory, and of a block of a simulated disk.
pub const PAGE_BYTES: u64 = 4096;
/// Commands start with these limits, unless the hard ones are lower. The size of the stack decides
/// where everything else is mapped.
pub const STACK_BYTES: u64 = 8 << 20;
pub const MAX_OPEN_FILES: u64 = 16_384;
/// `AT_MINSIGSTKSZ`. A signal's frame takes less than 1,500 bytes, but about 3,400 for a thread that
/// uses the real processor's AVX-512.
const MIN_SIGNAL_STACK_BYTES: u64 = 3584;
/// The shell that runs command lines, on the host and in images.
pub const SHELL: &str = "/bin/sh";
/// The data directory, whose files lie on a simulated disk. Each machine has its own.
pub const DATA_DIRECTORY: &str = "/quorate/data";
/// A test framework's adapter opens this file when its first test is about to begin.
pub const TEST_ORDER_FILE: &str = "/quorate/tests/order";
/// Node loads this part of an adapter before its program. Stored plans have the path too.
pub const NODE_PRELOAD_FILE: &str = "/quorate/adapters/node/node_modules/quorate/preload.cjs";
/// Here each machine can read the data directories of all, under their names.
const MACHINES_DIRECTORY: &str = "/quorate/machines";
/// Where machines have the library of the crate `quorate-hooks`.
const HOOK_LIBRARY: &str = "/quorate/hooks.so";
/// The same for its form that measures coverage too.
const COVERAGE_LIBRARY: &str = "/quorate/coverage.so";
/// The agent that orders hash collections and JUnit's tests.
const JAVA_TESTS_LIBRARY: &str = "/quorate/java-tests.so";
/// Where machines have the script of `kernel::Config::stop_faults_script`.
pub const STOP_FAULTS_PROGRAM: &str = "/usr/bin/antithesis-stop-faults";
/// Each machine has these to itself, and they are empty after a loss of power.
pub const TEMPORARY_FOLDERS: [&str; 4] = ["/tmp", "/var/tmp", "/dev/shm", "/run"];
