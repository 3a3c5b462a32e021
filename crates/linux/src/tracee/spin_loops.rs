//! Stops a thread that waits for another one by spinning on memory, as the runtimes of Go and Java
//! do at times.
//!
//! The watchdog interrupts such a thread at a moment that real time chooses. But no other thread
//! runs, so a loop that only waits goes through the same states for ever, and it does not matter
//! how often it has. The tracer follows it instruction by instruction, and stops it in a state that
//! the seed chooses.

use nix::libc::user_regs_struct;

use super::{Stop, Tracee, Tracer};

/// The maximum number of instructions in one round of a loop that is recognised.
const MAX_LOOP_LENGTH: usize = 2048;

type LoopState = [u64; 17];

impl Tracee {
    /// Follows a thread that the watchdog has interrupted. Returns its next stop, or `None` if it
    /// only computes. `choose` draws a number below the given one.
    pub(super) fn follow_loop(
        &mut self,
        tracer: &mut Tracer,
        choose: &mut dyn FnMut(u64) -> u64,
    ) -> Option<Stop> {
        let mut states = Vec::new();
        // A part of the loop may repeat by itself, so the states have to go on for two of the
        // longest rounds.
        while states.len() < 2 * MAX_LOOP_LENGTH {
            match self.step(tracer) {
                Ok(()) => states.push(state(&self.registers)),
                Err(stop) => return Some(stop),
            }
            if states.len() == MAX_LOOP_LENGTH + 1 && !states[1..].contains(&states[0]) {
                return None;
            }
        }
        let length = (1..=MAX_LOOP_LENGTH).find(|at| states.starts_with(&states[*at..]))?;
        let first = (0..length).min_by_key(|at| &states[*at..*at + length])?;
        let wanted = first + choose(length as u64) as usize;
        let steps = (wanted + length - (states.len() - 1) % length) % length;
        Some((0..steps).find_map(|_| self.step(tracer).err()).unwrap_or(Stop::Spinning))
    }
}

fn state(registers: &user_regs_struct) -> LoopState {
    let user_regs_struct { rip, rsp, rbp, rax, rbx, rcx, rdx, rsi, rdi, .. } = *registers;
    let user_regs_struct { r8, r9, r10, r11, r12, r13, r14, r15, .. } = *registers;
    [rip, rsp, rbp, rax, rbx, rcx, rdx, rsi, rdi, r8, r9, r10, r11, r12, r13, r14, r15]
}
