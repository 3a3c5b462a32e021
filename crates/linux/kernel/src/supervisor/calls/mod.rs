//! The handlers of system calls. Each takes typed arguments, and `table` says which answers which
//! call.
//!
//! # Calls that reach the host
//!
//! Memory, and the reading of unmodified files, are left to the real kernel. A failure replays on
//! another machine only if that work shows nothing of the host. So with `machines.hides_host`:
//!
//! - The filter answers `MADV_FREE`, `MADV_WILLNEED` and the hints for huge pages with 0. Advice
//!   that every kernel takes alike, such as `MADV_DONTNEED`, passes without a stop.
//! - `memory_advice` answers rare advice, `mincore`, `membarrier` and `pkey_mprotect`.
//! - `close_range`, which older kernels lack, closes the descriptors one by one.
//! - A file of the host has no holes. The simulated kernel reads it if the program uses `O_DIRECT`,
//!   `O_NOATIME`, flags of `preadv2` or a huge offset, which depend on the file system.
//!
//! When the host runs out of processes or descriptors, or kills a program, the run is aborted.
//! Handing that error to the program would report a bug that it does not have.

mod ancillary;
mod arch_prctl;
mod attributes;
mod container_commands;
mod copy_up;
mod descriptors;
mod epoll;
mod executables;
mod exit;
mod extended_attributes;
mod files;
mod futex;
mod hook_library;
mod inotify;
mod interfaces;
mod io;
mod ipc;
mod listing;
mod locks;
mod machine_files;
mod memory_advice;
mod memory_map;
mod messages;
mod mmap;
mod mount_table;
mod named_pipes;
mod names;
mod network_files;
mod node_preload;
mod offsets;
mod open;
mod other_machines;
mod paths;
mod pidfd;
mod pipes;
mod poll;
mod prctl;
mod printing;
mod process_files;
mod pseudo_files;
#[cfg(test)]
mod reference_page;
mod scheduling;
mod scripts;
mod sdk_files;
mod signals;
mod socket_options;
mod sockets;
mod spawn;
mod splice;
mod stat;
mod syncs;
mod system;
mod table;
mod target;
mod task_files;
mod terminal_requests;
mod terminals;
mod time;
mod timers;
mod transfer;
mod unsimulated;
mod users;

pub(super) use self::container_commands::execute_command;
pub(super) use self::spawn::chdir_in_linux;
pub(super) use self::table::dispatch;

/// The calls that have a handler, or a fixed answer on which programs rely.
pub(super) const SIMULATED_CALLS: [&[syscalls::Sysno]; 3] =
    [table::HANDLED_CALLS, unsimulated::IGNORED, unsimulated::PROBED];
