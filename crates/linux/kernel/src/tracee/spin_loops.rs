//! Follows a thread that the watchdog has interrupted, to see whether it is in a loop that only
//! another thread can end.
//!
//! Real time chooses the moment of the interruption. But no other thread runs, so a loop that only
//! waits goes through the same states for ever, and it does not matter how often it has. The tracer
//! stops it in a state that the seed chooses. A loop that also counts has gone too far already.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use nix::libc::user_regs_struct;

use super::data_flow::{self, Effect, Location};
use super::{Stop, Tracee, Tracer};

/// The maximum number of instructions in one round of a loop that is recognised.
const MAX_LOOP_LENGTH: usize = 4096;
/// A thread is followed for one instruction for each such time that it has computed. That slows a
/// finite computation down by about a tenth at first, and by less later.
const TIME_PER_STEP: Duration = Duration::from_millis(1);

/// Most loops that wait are shorter, so every thread is followed this far.
const SHORT_LOOP_LENGTH: usize = 16;
/// A thread at an instruction of a known loop earns its steps this many times as fast.
const KNOWN_PLACE_FACTOR: usize = 64;
/// Generated code may have a known loop at another address. But most threads at other addresses
/// do finite work, which the larger factor would slow down several times.
const OTHER_PLACE_FACTOR: usize = 4;

static KNOWN_LOOPS: Mutex<KnownLoops> = Mutex::new(KnownLoops::new());

type LoopState = [u64; 17];

/// The loops that any run has recognised. They decide only how soon a loop is recognised again.
struct KnownLoops {
    addresses: BTreeSet<u64>,
    longest: usize,
}

impl KnownLoops {
    const fn new() -> KnownLoops {
        KnownLoops { addresses: BTreeSet::new(), longest: 0 }
    }

    fn shared() -> MutexGuard<'static, KnownLoops> {
        KNOWN_LOOPS.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(&mut self, round: &[LoopState]) {
        self.addresses.extend(round.iter().map(|[rip, ..]| *rip));
        self.longest = self.longest.max(round.len());
    }

    /// For how many instructions to follow a thread that was interrupted at an address.
    fn steps_to_follow(&self, address: u64, computed: Duration) -> usize {
        let earned = computed.div_duration_f32(TIME_PER_STEP) as usize;
        let is_known = self.addresses.contains(&address);
        let factor = if is_known { KNOWN_PLACE_FACTOR } else { OTHER_PLACE_FACTOR };
        let for_known_loops = self.longest.min(earned.saturating_mul(factor));
        earned.max(for_known_loops).clamp(SHORT_LOOP_LENGTH, MAX_LOOP_LENGTH)
    }
}

impl Tracee {
    /// Returns whether the thread is in an endless loop that changes something. The error is its
    /// next stop, such as [`Stop::Spinning`]. `choose` draws a number below the given one.
    pub(super) fn follow_loop(
        &mut self,
        tracer: &mut Tracer,
        computed: Duration,
        choose: &mut dyn FnMut(u64) -> u64,
    ) -> Result<bool, Stop> {
        let steps = KnownLoops::shared().steps_to_follow(self.registers.rip, computed);
        let first = self.registers;
        let memory = self.memory();
        let mut states = Vec::new();
        let mut round = Vec::new();
        let mut stored = BTreeMap::new();
        while round.len() < steps {
            let Some(effect) = Effect::of(&self.next_instruction(), self.registers) else { break };
            let Ok(old) = memory.read_parts(&effect.stores) else { break };
            states.push(state(&self.registers));
            self.step(tracer)?;
            let Ok(new) = memory.read_parts(&effect.stores) else { break };
            let addresses = effect.stores.iter().flat_map(|(at, len)| (*at..).take(*len));
            for (address, (old, new)) in addresses.zip(old.into_iter().zip(new)) {
                // A byte that has its first value again needs no entry.
                if *stored.entry(address).or_insert(old) == new {
                    stored.remove(&address);
                }
            }
            round.push(effect);
            if (self.registers.rip, self.registers.rsp) != (first.rip, first.rsp) {
                continue;
            }
            let mut changed = data_flow::changed_registers(first, self.registers);
            if !data_flow::is_endless(&round, changed.clone()) {
                continue;
            }
            changed.extend(stored.keys().copied().map(Location::Memory));
            let only_waits = changed.is_empty() && data_flow::vectors_settle(&round);
            if data_flow::is_endless(&round, changed) {
                KnownLoops::shared().add(&states);
                tracer.watchdog.note_loop();
                if !only_waits {
                    return Ok(true);
                }
                let to_settle =
                    data_flow::written_vectors(&round).next().map_or(0, |_| round.len());
                (0..to_settle + chosen_state(&states, choose))
                    .try_for_each(|_| self.step(tracer))?;
                return Err(Stop::Spinning);
            }
        }
        Ok(false)
    }
}

/// Draws one of a round's states, whichever of them the round was seen to begin with.
fn chosen_state(states: &[LoopState], choose: &mut dyn FnMut(u64) -> u64) -> usize {
    let length = states.len();
    let twice = states.repeat(2);
    let least = (0..length).min_by_key(|at| &twice[*at..*at + length]).unwrap_or(0);
    (least + choose(length as u64) as usize) % length
}

fn state(registers: &user_regs_struct) -> LoopState {
    let user_regs_struct { rip, rsp, rbp, rax, rbx, rcx, rdx, rsi, rdi, .. } = *registers;
    let user_regs_struct { r8, r9, r10, r11, r12, r13, r14, r15, .. } = *registers;
    [rip, rsp, rbp, rax, rbx, rcx, rdx, rsi, rdi, r8, r9, r10, r11, r12, r13, r14, r15]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_loop_is_looked_for_sooner_where_it_was_found() {
        let mut loops = KnownLoops::new();
        let computed = Duration::from_millis(8);
        assert_eq!(loops.steps_to_follow(100, computed), SHORT_LOOP_LENGTH);
        loops.add(&Vec::from_iter((0..300).map(|address| [address; 17])));
        assert_eq!(loops.steps_to_follow(100, computed), 300);
        assert_eq!(loops.steps_to_follow(900, computed), 32);
        assert_eq!(loops.steps_to_follow(900, computed * 16), 300);
    }
}
