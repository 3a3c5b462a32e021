//! Decides where and when threads stall between their system calls.
//!
//! A run either draws its stalls or has a list of them. Drawing goes in epochs: each has a fresh
//! sample of places, a chance and a length of its own, and a budget of hits. A hit without a stall
//! changes nothing, so the list of the stalls that were drawn gives the same run.
//!
//! Few of a program's accesses reach its shared mappings, and those are the ones that race. So some
//! epochs look for them in a larger sample, and stall only there.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::{Nanos, NodeId, NoiseSeed, Stream, WorldTime};

use crate::binary::{Access, Binary};
use crate::kernel::features::name_of;
use crate::machine_settings::{Preemption, Stall};

/// An epoch has this many steps, and fewer in a system that is mostly idle.
const EPOCH_STEPS: u64 = 1000;
const MIN_EPOCH_STEPS: u64 = 250;
/// The first one, which has no places, has these.
const QUIET_STEPS: u64 = 100;
/// A hit costs about as much as a step.
const EPOCH_HITS: u32 = 300;
const PLACE_HITS: u32 = 32;
/// One sample must not use up the time for all.
const EPOCH_STALLS: u32 = 24;
const MAX_FUNCTION_PLACES: u64 = 24;
/// So many of the places near accesses to shared mappings stay in the samples.
const MAX_SHARED_PLACES: usize = 24;
/// Threads stall for at most one part in this many of the time, so that the system gets work done.
const TIME_SHARE: u64 = 3;

/// Where a thread is: at an instruction, or at a system call that it makes from there.
#[derive(Clone, Copy, Debug)]
pub(super) struct CodeLocation<'a> {
    pub(super) binary: &'a Binary,
    pub(super) offset: u32,
    /// The name of the call, and a hash of its return addresses.
    pub(super) call: Option<(&'static str, u64)>,
    /// Whether the instruction reaches a shared mapping.
    pub(super) is_shared: bool,
}

#[derive(Debug)]
pub(super) enum Verdict {
    /// The place needs no breakpoint.
    Unwanted,
    Pass,
    Stall(Stall),
}

#[derive(Clone, Debug, Default)]
pub struct Stalls {
    /// The machines whose threads may stall.
    nodes: BTreeSet<NodeId>,
    sampler: Option<Sampler>,
    /// Stalls of the list that wait for their place.
    pending: Vec<Stall>,
    /// Counts the changes of the wanted places.
    pub(super) generation: u64,
    pub(super) has_shared_memory: bool,
    /// No stall begins before this time.
    pub quiet_until: WorldTime,
    /// The latest places that have reached a shared mapping, or lie just before one that has.
    shared_places: Vec<(u32, u32)>,
}

#[derive(Clone, Debug)]
struct Sampler {
    settings: Preemption,
    chance: Stream,
    /// The nanoseconds for which threads may still stall.
    credit: i64,
    counted_until: WorldTime,
    stalled_until: WorldTime,
    epoch: Epoch,
}

#[derive(Clone, Debug, Default)]
struct Epoch {
    seed: u64,
    /// Its first time and step.
    began: (WorldTime, u64),
    hits_left: u32,
    stalls: u32,
    /// One hit in this many stalls, for up to `limit`.
    one_in: u64,
    limit: Nanos,
    hands_over: bool,
    /// Whether threads stall only around accesses to shared mappings.
    is_for_shared: bool,
    /// One site of system calls in this many is in the sample.
    sites_one_in: Option<u64>,
    /// The offsets in the sample, in order, by the ids of their binaries.
    places: BTreeMap<u32, Vec<u32>>,
    hits: BTreeMap<(u32, u32, Option<&'static str>), Hits>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Hits {
    count: u32,
    /// The turn of the last one, and how many that turn has had.
    last: Option<(WorldTime, u32)>,
}

impl Stalls {
    /// From now on stalls are drawn in this way, or not at all. The epoch that began at this
    /// time and step has none.
    pub fn draw(
        &mut self,
        settings: Option<Preemption>,
        seed: NoiseSeed,
        nodes: BTreeSet<NodeId>,
        (now, steps): (WorldTime, u64),
    ) {
        let sampler = |settings: Preemption| Sampler {
            settings,
            chance: Stream::new(seed, "stalls", 0, 0),
            credit: 2 * settings.longest.as_nanos() as i64,
            counted_until: now,
            stalled_until: now,
            epoch: Epoch { began: (now, steps), ..Epoch::default() },
        };
        (self.sampler, self.nodes) = (settings.map(sampler), nodes);
        self.generation += 1;
    }

    /// From now on a stall of the list waits for its place.
    pub fn expect(&mut self, stall: Stall) {
        self.pending.push(stall);
        self.generation += 1;
    }

    pub fn end(&mut self) {
        (self.sampler, self.pending) = (None, Vec::new());
    }

    pub(super) fn are_possible(&self, node: NodeId) -> bool {
        self.sampler.as_ref().is_some_and(|it| it.epoch.hits_left > 0 && self.nodes.contains(&node))
            || self.pending.iter().any(|stall| stall.node == node)
    }

    pub(super) fn want_calls(&self) -> bool {
        self.sampler.as_ref().is_some_and(|it| it.epoch.sites_one_in.is_some())
            || self.pending.iter().any(|stall| stall.call.is_some())
    }

    /// Begins a new epoch if one is due.
    pub(super) fn advance(&mut self, now: WorldTime, steps: u64) {
        let Some(sampler) = &mut self.sampler else { return };
        let (last, longest) = (
            std::mem::replace(&mut sampler.counted_until, now),
            sampler.settings.longest.as_nanos(),
        );
        let stalled = now.min(sampler.stalled_until).as_nanos().saturating_sub(last.as_nanos());
        sampler.credit += (now.since(last).as_nanos() / TIME_SHARE) as i64 - stalled as i64;
        sampler.credit = sampler.credit.min(4 * longest as i64);
        let (began, first_step) = sampler.epoch.began;
        let length = match sampler.epoch.one_in {
            0 => QUIET_STEPS,
            _ if now.since(began) < sampler.settings.epoch => EPOCH_STEPS,
            _ => MIN_EPOCH_STEPS,
        };
        if sampler.credit <= 0 {
            sampler.epoch.hits_left = 0;
        } else if steps - first_step >= length {
            let chance = &mut sampler.chance;
            let is_for_shared = self.has_shared_memory && chance.below(2) == 0;
            sampler.epoch = Epoch {
                seed: chance.next_u64(),
                began: (now, steps),
                hits_left: EPOCH_HITS,
                one_in: 2 << chance.below(5),
                limit: Nanos::from_nanos(longest >> chance.below(10)),
                hands_over: chance.below(2) == 0,
                is_for_shared,
                sites_one_in: (!is_for_shared && chance.below(3) == 0)
                    .then(|| 2 << chance.below(6)),
                ..Epoch::default()
            };
            self.generation += 1;
        }
    }

    /// The offsets in a binary that need a breakpoint on a machine.
    pub(super) fn wanted(&mut self, node: NodeId, binary: &Binary) -> Vec<u32> {
        let mut offsets = Vec::new();
        if let Some(Sampler { epoch, .. }) =
            self.sampler.as_mut().filter(|_| self.nodes.contains(&node))
        {
            offsets.clone_from(epoch.places.entry(binary.id).or_insert_with(|| {
                let mut places = sample(epoch.seed, binary, epoch.is_for_shared);
                let known = self.shared_places.iter().filter(|_| epoch.is_for_shared);
                places.extend(known.filter(|it| it.0 == binary.id).map(|it| it.1));
                places.sort_unstable();
                places.dedup();
                places
            }));
        }
        let listed = self
            .pending
            .iter()
            .filter(|it| it.node == node && it.call.is_none() && it.program == binary.name);
        // The program may have been built anew since the list was written.
        let is_access = |offset: &u32| {
            let accesses = binary.function_at(*offset).map(|function| binary.accesses(function));
            accesses.is_some_and(|all| all.iter().any(|(at, _)| at == offset))
        };
        offsets.extend(listed.map(|stall| stall.offset).filter(is_access));
        offsets
    }

    /// Judges a hit in the turn that began at `now`.
    pub(super) fn judge(
        &mut self,
        node: NodeId,
        place: CodeLocation<'_>,
        now: WorldTime,
    ) -> Verdict {
        let is_due = |it: &Stall| {
            (it.node, it.offset, it.call.as_deref())
                == (node, place.offset, place.call.map(|it| it.0))
                && it.program == place.binary.name
        };
        let is_quiet = now < self.quiet_until;
        if let Some(position) = self.pending.iter().position(is_due).filter(|_| !is_quiet) {
            let Some(fewer) = self.pending[position].skips.checked_sub(1) else {
                return Verdict::Stall(self.pending.remove(position));
            };
            self.pending[position].skips = fewer;
            return Verdict::Pass;
        }
        let sampler = self.sampler.as_mut().filter(|_| self.nodes.contains(&node));
        let is_listed = is_quiet && self.pending.iter().any(is_due);
        let shared_places = &mut self.shared_places;
        match sampler.map_or(Verdict::Unwanted, |it| it.judge(node, place, now, shared_places)) {
            Verdict::Stall(_) if is_quiet => Verdict::Pass,
            // A stall of the list needs its breakpoint after the quiet period.
            Verdict::Unwanted if is_listed => Verdict::Pass,
            verdict => verdict,
        }
    }
}

impl Sampler {
    fn judge(
        &mut self,
        node: NodeId,
        place: CodeLocation<'_>,
        now: WorldTime,
        shared_places: &mut Vec<(u32, u32)>,
    ) -> Verdict {
        let (epoch, CodeLocation { binary, offset, call, .. }) = (&mut self.epoch, place);
        let is_in_sample = match call {
            Some(site) => {
                epoch.sites_one_in.is_some_and(|it| name_of((epoch.seed, site)).is_multiple_of(it))
            }
            None => {
                epoch.places.get(&binary.id).is_some_and(|it| it.binary_search(&offset).is_ok())
            }
        };
        if !is_in_sample && call.is_none() {
            return Verdict::Unwanted;
        } else if epoch.is_for_shared && !is_near_shared(place, shared_places) {
            // The breakpoint goes, so the epoch would miss later hits of this place.
            epoch.places.entry(binary.id).or_default().retain(|it| *it != offset);
            return Verdict::Unwanted;
        }
        let hits = epoch.hits.entry((binary.id, offset, call.map(|it| it.0))).or_default();
        // A stall of the list waits from halfway since the last hit, so that it still strikes when
        // a smaller schedule runs a little earlier.
        let (from, skips) = match hits.last {
            Some((turn, count)) if turn == now => (now, count),
            last => {
                let last = last.map_or(epoch.began.0, |(turn, _)| turn);
                (last + Nanos::from_nanos(now.since(last).as_nanos().div_ceil(2)), 0)
            }
        };
        hits.last = Some((now, skips + 1));
        if !is_in_sample || hits.count >= PLACE_HITS || epoch.hits_left == 0 {
            return Verdict::Unwanted;
        }
        (hits.count, epoch.hits_left) = (hits.count + 1, epoch.hits_left - 1);
        if self.chance.below(epoch.one_in) != 0 {
            return Verdict::Pass;
        }
        epoch.stalls += 1;
        if epoch.stalls == EPOCH_STALLS {
            epoch.hits_left = 0;
        }
        // Some stalls only let the other threads take a step.
        let limit = epoch.limit.as_nanos()
            >> if self.chance.below(4) == 0 { self.chance.below(16) } else { 0 };
        let lasts = Nanos::from_micros(1 + self.chance.below(limit / 1000 + 1));
        let (program, hands_over) = (binary.name.clone(), epoch.hands_over);
        self.stalled_until =
            if hands_over { now + lasts } else { self.stalled_until.max(now + lasts) };
        let call = call.map(|(name, _)| name.to_owned());
        Verdict::Stall(Stall {
            from,
            node,
            program,
            offset,
            call,
            skips,
            lasts,
            hands_over,
            place: String::new(),
            function: None,
        })
    }
}

/// Whether a place is among the `known` ones, to which an access to a shared mapping adds itself.
/// A thread stalls after an instruction, so it also adds the access before it.
fn is_near_shared(place: CodeLocation<'_>, known: &mut Vec<(u32, u32)>) -> bool {
    let CodeLocation { binary, offset, is_shared, .. } = place;
    if is_shared && !known.contains(&(binary.id, offset)) {
        let accesses = binary.function_at(offset).map(|it| binary.accesses(it)).unwrap_or_default();
        let until_here = accesses.iter().rev().skip_while(|it| it.0 > offset);
        known.extend(until_here.take(2).map(|it| (binary.id, it.0)));
        known.drain(..known.len().saturating_sub(MAX_SHARED_PLACES));
    }
    known.contains(&(binary.id, offset))
}

/// Draws whole functions, since a race mostly needs several stalls in the same few. Their number
/// ranges over orders of magnitude: nobody knows how many of them will run.
fn sample(seed: u64, binary: &Binary, is_for_shared: bool) -> Vec<u32> {
    let chance = &mut Stream::new(NoiseSeed(seed), "places", binary.id.into(), 0);
    if binary.name.starts_with("ld-") || binary.is_runtime() && chance.below(8) != 0 {
        return Vec::new();
    }
    let counts = [(true, 2 << chance.below(9)), (false, chance.below(2) << chance.below(9))];
    let mut functions = BTreeMap::new();
    for is_own in
        counts.into_iter().flat_map(|(is_own, count)| std::iter::repeat_n(is_own, count as usize))
    {
        functions.extend(
            binary.draw_function(is_own, |count| chance.below(count)).map(|it| (it.offset, it)),
        );
    }
    if is_for_shared {
        let accesses = functions.into_values().flat_map(|function| binary.accesses(function));
        return accesses.filter(|it| it.1 != Access::Call).map(|it| it.0).collect();
    }
    let without = *chance.pick(&[None, Some(Access::Plain), Some(Access::Call)]);
    let one_in = 1 << chance.below(3);
    let mut places = Vec::new();
    for function in functions.into_values() {
        let mut accesses = binary.accesses(function);
        accesses.retain(|(_, access)| Some(*access) != without);
        let one_in = (accesses.len() as u64).div_ceil(MAX_FUNCTION_PLACES).max(one_in);
        places.extend(accesses.into_iter().map(|it| it.0).filter(|_| chance.below(one_in) == 0));
    }
    places
}
