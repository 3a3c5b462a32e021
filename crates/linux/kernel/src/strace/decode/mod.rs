//! Writes calls in strace's notation.
//!
//! `table` names a format for each argument of each call. A format is a function of a `value`, and
//! the other modules have them by subject. Whatever cannot be read is shown as its address.

mod constants;
mod files;
mod names;
mod polling;
mod processes;
mod signals;
mod sockets;
mod strings;
mod table;
mod times;
mod value;

use std::io;

use nix::errno::Errno;
use syscalls::Sysno;

pub(super) use self::processes::{end, start};
pub(super) use self::signals::delivery;
use self::table::Signature;
use self::value::{Format, Value};
use crate::tracee::Memory;

#[derive(Debug)]
pub(super) struct DecodedCall {
    pub(super) number: u64,
    pub(super) registers: [u64; 6],
    pub(super) name: String,
    /// The name, and the arguments up to the first one that the call fills.
    pub(super) first_half: String,
    signature: Signature,
    memory: Memory,
    string_limit: usize,
}

impl DecodedCall {
    pub(super) fn new(
        number: u64,
        registers: [u64; 6],
        memory: Memory,
        string_limit: usize,
    ) -> DecodedCall {
        let known = Sysno::new(number as usize);
        let name = known.map_or_else(|| format!("syscall_{number:#x}"), |it| it.name().to_owned());
        let signature = table::signature(known, registers);
        let mut call = DecodedCall {
            number,
            registers,
            name,
            first_half: String::new(),
            signature,
            memory,
            string_limit,
        };
        let arguments = call.arguments(signature.at_entry, 0, Some(0));
        let comma = if arguments.is_empty() || signature.at_exit.is_empty() { "" } else { ", " };
        call.first_half = format!("{}({arguments}{comma}", call.name);
        call
    }

    /// The other arguments and the result. A call that does not return has none.
    pub(super) fn second_half(&self, result: Option<i64>) -> String {
        let (success, shown) = match result {
            None => (None, "?".to_owned()),
            Some(error @ -4095..0) => (None, failure(-error as i32)),
            Some(result) => {
                let raw = result as u64;
                (Some(raw), self.value(0, Some(raw)).with(raw).show(self.signature.result))
            }
        };
        let Signature { at_entry, at_exit, .. } = self.signature;
        format!("{}) = {shown}", self.arguments(at_exit, at_entry.len(), success))
    }

    fn arguments(&self, formats: &[Format], first: usize, result: Option<u64>) -> String {
        let shown =
            formats.iter().zip(first..).map(|(format, at)| self.value(at, result).show(*format));
        Vec::from_iter(shown.filter(|it| !it.is_empty())).join(", ")
    }

    fn value(&self, position: usize, result: Option<u64>) -> Value {
        Value {
            raw: self.registers[position],
            next: self.registers.get(position + 1).copied().unwrap_or(0),
            registers: self.registers,
            result: result.unwrap_or(0),
            memory: result.map(|_| self.memory),
            string_limit: self.string_limit,
        }
    }
}

fn failure(errno: i32) -> String {
    // These are the C library's words. `nix` has others for some errors.
    let text = io::Error::from_raw_os_error(errno).to_string();
    let words = text.split(" (os error").next().unwrap_or_default();
    format!("-1 {:?} ({words})", Errno::from_raw(errno))
}
