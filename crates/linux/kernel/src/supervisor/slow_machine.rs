//! Lets system calls and instructions take simulated time, if the conditions have a slowdown.
//!
//! Counting instructions costs much real time. So it begins only when a process reads a clock, since
//! that process may then notice how long it computes.

use std::collections::BTreeMap;

use quorate_world::Nanos;

use crate::conditions::MAX_SLOW_WORK;
use crate::kernel::Kernel;
use crate::kernel::ids::AddressSpace;
use crate::tracee::{Stop, Tracee};

/// The speed without a slowdown. A desktop processor does about as well, and needs about as long
/// for a call that reaches a file system.
const INSTRUCTIONS_PER_NANOSECOND: u64 = 4;
const CALL_TIME: Nanos = Nanos::from_micros(4);
/// Interpreters have so much code that translating it takes seconds in each run.
const UNCOUNTED_PROGRAMS: [&str; 3] = ["java", "node", "python"];

#[derive(Clone, Debug, Default)]
pub(super) struct SlowMachine {
    /// What has been charged so far, without the slowdown.
    work: Nanos,
    /// For each process that has read a clock, whether its instructions are counted.
    readers: BTreeMap<AddressSpace, bool>,
}

impl SlowMachine {
    /// Whether the process has to stop when it next reads a clock.
    pub(super) fn awaits_reading(&self, kernel: &Kernel, space: AddressSpace) -> bool {
        self.slowdown(kernel).is_some() && !self.readers.contains_key(&space)
    }

    pub(super) fn note_reading(&mut self, kernel: &Kernel, space: AddressSpace, tracee: &Tracee) {
        if self.awaits_reading(kernel, space) {
            let program = tracee.program().unwrap_or_default();
            let name = program.file_name().unwrap_or_default().to_string_lossy();
            let name = name.trim_end_matches(|it: char| it.is_ascii_digit() || it == '.');
            self.readers.insert(space, !UNCOUNTED_PROGRAMS.contains(&name));
        }
    }

    pub(super) fn counts(&self, kernel: &Kernel, space: AddressSpace) -> bool {
        self.slowdown(kernel).is_some() && self.readers.get(&space) == Some(&true)
    }

    /// The time that a turn has taken, if it takes any.
    pub(super) fn charge(
        &mut self,
        kernel: &Kernel,
        instructions: u64,
        stop: Stop,
    ) -> Option<Nanos> {
        let slowdown = self.slowdown(kernel)?;
        let computing = Nanos::from_nanos(instructions / INSTRUCTIONS_PER_NANOSECOND);
        let work = match stop {
            Stop::Call => computing + CALL_TIME,
            Stop::Preempted => computing,
            _ => return None,
        };
        self.work += work;
        Some(work * u64::from(slowdown))
    }

    fn slowdown(&self, kernel: &Kernel) -> Option<u8> {
        kernel.world.config.conditions.slowdown.filter(|_| self.work < MAX_SLOW_WORK)
    }
}
