//! Runs the threads of another program as coroutines of the calling thread.
//!
//! A [`Space`] has that program's memory at its own addresses, within this process. A [`Host`] loads
//! a thread's registers, and gets them back at its next system call, fault or breakpoint. Linux
//! carries out none of the program's calls: syscall user dispatch turns each into a signal. So the
//! program's code stays as it is, byte for byte.
//!
//! | module | job |
//! | --- | --- |
//! | `host` | prepares the calling thread, and runs a program's thread on it |
//! | `switch` | enters the program, and leaves it from the handler of a signal |
//! | `space` | maps and copies the program's memory |
//! | `keys` | keeps it from other programs, if the processor can |
//! | `vectors` | holds a thread's vector registers |
//!
//! # Safety
//!
//! No use of this interface makes Rust code touch memory that it does not own. But no hardware keeps
//! the program from that of this process. The caller has to give it addresses far from ours, so that
//! a wild access meets nothing and faults. And it should believe a failure only after the program
//! has shown it in a process of its own.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![doc(hidden)]

mod host;
mod keys;
mod space;
mod switch;
mod vectors;

use std::io;

pub use self::host::{Host, allow_counter};
pub use self::space::{Backing, Region, Space};
pub use self::switch::Exit;
pub use self::vectors::Vectors;

/// Converts the result of a function of libc that fails with -1.
fn checked(result: impl Into<i64>) -> io::Result<i64> {
    Some(result.into()).filter(|it| *it != -1).ok_or_else(io::Error::last_os_error)
}
