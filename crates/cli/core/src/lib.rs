//! What the commands of `quorate` share. It knows nothing of the store. Only quorate's own programs
//! use it, and its API may change with any release.
//!
//! [`output`] and [`progress`] print; [`exit_codes`] and [`interrupt`] end a command;
//! [`flag_value_parsers`] parses arguments; [`campaign`] serves `sim` and `run`; [`build_info`]
//! identifies the binary, and [`invocation`] says how to start it. [`commands`] has whole commands.
#![doc(hidden)]
#![allow(missing_docs, reason = "its items are public only for quorate's own programs")]

pub mod build_info;
pub mod campaign;
pub mod commands;
mod excerpt;
pub mod exit_codes;
pub mod flag_value_parsers;
pub mod help;
pub mod interrupt;
pub mod invocation;
pub mod output;
pub mod progress;
mod upgrade_counts;
