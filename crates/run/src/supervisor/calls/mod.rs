//! The handlers of system calls. Each takes typed arguments, and `table` says which answers which
//! call.

mod ancillary;
mod attributes;
mod descriptors;
mod epoll;
mod executables;
mod exit;
mod files;
mod futex;
mod inotify;
mod interfaces;
mod io;
mod ipc;
mod listing;
mod locks;
mod messages;
mod mmap;
mod mount_table;
mod named_pipes;
mod names;
mod offsets;
mod open;
mod other_machines;
mod paths;
mod pipes;
mod poll;
mod process_files;
mod pseudo_files;
mod scheduling;
mod scripts;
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
mod time;
mod timers;
mod transfer;
mod users;

pub(crate) use self::table::SIMULATED_CALLS;
pub(super) use self::table::dispatch;
