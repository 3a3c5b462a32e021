//! Draws the stalls of a long run in epochs. Each has a fresh sample of places, a chance and a length
//! of its own, and a budget of hits.
//!
//! Few of a program's accesses reach its shared mappings, and those are the ones that race. So some
//! epochs look for them in a larger sample, and stall only there. Others go back to the places at
//! which the samples so far have seen two threads touch the same memory.

use std::collections::BTreeMap;

use quorate_world::{Nanos, NodeId, NoiseSeed, Stream, WorldTime};

use super::conflicts::Conflicts;
use super::verdict::Verdict;
use crate::binary::{Access, Binary};
use crate::kernel::features::name_of;
use crate::machine_settings::{Preemption, Stall};
use crate::places::{Hit, Place, PlaceId};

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
/// So many of the latest pairs of places with a conflict are kept.
const MAX_CONFLICTS: usize = 128;

/// How a thread has reached a place.
#[derive(Clone, Copy, Debug)]
pub(in crate::supervisor) enum Site<'a> {
    Instruction {
        binary: &'a Binary,
        /// Whether it reaches a shared mapping.
        is_shared: bool,
        /// Whether its process has threads, or such mappings.
        can_race: bool,
    },
    /// A system call, with a hash of its return addresses.
    Call {
        name: &'static str,
        callers: u64,
    },
    Hook,
}

/// What the epochs of a run have found out, in all of its branches.
#[derive(Clone, Debug, Default)]
pub(in crate::supervisor) struct Learnt {
    pub(in crate::supervisor) has_shared_memory: bool,
    /// The latest places that have reached a shared mapping, or lie just before one that has.
    shared_places: Vec<(u64, u32)>,
    conflicts: Conflicts,
    /// Pairs of places at which two threads have touched the same memory.
    conflicting: Vec<([PlaceId; 2], [Place; 2])>,
}

#[derive(Clone, Debug)]
pub(super) struct Epochs {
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
    /// Unless it is empty, threads stall only around these places, which have had conflicts.
    targets: Vec<Place>,
    /// One site of system calls in this many is in the sample.
    sites_one_in: Option<u64>,
    /// The offsets in the sample, in order, by the checksums of their binaries.
    places: BTreeMap<u64, Vec<u32>>,
    hits: BTreeMap<PlaceId, Hits>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Hits {
    count: u32,
    /// The turn of the last one, and how many that turn has had.
    last: Option<(WorldTime, u32)>,
}

impl Learnt {
    fn note(&mut self, hit: &Hit) {
        let Some(earlier) = self.conflicts.note(hit) else { return };
        let ids = [earlier.id(), hit.place.id()];
        if self.conflicting.iter().all(|(known, _)| *known != ids) {
            self.conflicting.push((ids, [earlier, hit.place.clone()]));
            self.conflicting.drain(..self.conflicting.len().saturating_sub(MAX_CONFLICTS));
        }
    }
}

impl Epoch {
    /// Turns it to a few known conflicts. In half of such epochs every thread stalls at them.
    fn aim_at_conflicts(&mut self, learnt: &Learnt, chance: &mut Stream) {
        for _ in 0..1 << chance.below(3) {
            let (_, pair) = chance.pick(&learnt.conflicting);
            self.targets.extend_from_slice(&pair[chance.below(2) as usize..]);
        }
        self.sites_one_in = None;
        if chance.below(2) == 0 {
            self.one_in = 1;
        }
    }

    fn has_instruction(&self, binary: &Binary, offset: u32) -> bool {
        self.places.get(&binary.checksum()).is_some_and(|it| it.binary_search(&offset).is_ok())
    }

    fn has_in_sample(&self, place: &Place, site: Site<'_>) -> bool {
        match site {
            Site::Call { name, callers } => self
                .sites_one_in
                .is_some_and(|it| name_of((self.seed, (name, callers))).is_multiple_of(it)),
            Site::Instruction { binary, .. } => self.has_instruction(binary, place.number),
            // Nobody knows how many places a hook has, so the share ranges from all to one in 32.
            Site::Hook if self.targets.is_empty() => {
                name_of((self.seed, place.id())).is_multiple_of(1 << (self.seed % 6))
            }
            Site::Hook => self.targets.iter().any(|it| it.id() == place.id()),
        }
    }
}

impl Epochs {
    pub(super) fn new(settings: Preemption, seed: NoiseSeed, now: WorldTime, steps: u64) -> Epochs {
        Epochs {
            chance: Stream::new(seed, "stalls", 0, 0),
            credit: 2 * settings.longest.as_nanos() as i64,
            counted_until: now,
            stalled_until: now,
            epoch: Epoch { began: (now, steps), ..Epoch::default() },
            settings,
        }
    }

    pub(super) fn has_hits_left(&self) -> bool {
        self.epoch.hits_left > 0
    }

    pub(super) fn want_calls(&self) -> bool {
        self.epoch.sites_one_in.is_some()
    }

    /// Begins a new epoch if one is due, and says whether it has.
    pub(super) fn advance(&mut self, now: WorldTime, steps: u64, learnt: &Learnt) -> bool {
        let last = std::mem::replace(&mut self.counted_until, now);
        let longest = self.settings.longest.as_nanos();
        let stalled = now.min(self.stalled_until).as_nanos().saturating_sub(last.as_nanos());
        self.credit += (now.since(last).as_nanos() / TIME_SHARE) as i64 - stalled as i64;
        self.credit = self.credit.min(4 * longest as i64);
        let (began, first_step) = self.epoch.began;
        let length = match self.epoch.one_in {
            0 => QUIET_STEPS,
            _ if now.since(began) < self.settings.epoch => EPOCH_STEPS,
            _ => MIN_EPOCH_STEPS,
        };
        if self.credit <= 0 {
            self.epoch.hits_left = 0;
            return false;
        } else if steps - first_step < length {
            return false;
        }
        let chance = &mut self.chance;
        let is_for_shared = learnt.has_shared_memory && chance.below(2) == 0;
        self.epoch = Epoch {
            seed: chance.next_u64(),
            began: (now, steps),
            hits_left: EPOCH_HITS,
            one_in: 2 << chance.below(5),
            limit: Nanos::from_nanos(longest >> chance.below(10)),
            hands_over: chance.below(2) == 0,
            is_for_shared,
            sites_one_in: (!is_for_shared && chance.below(3) == 0).then(|| 2 << chance.below(6)),
            ..Epoch::default()
        };
        let may_aim = self.settings.learns && !is_for_shared && !learnt.conflicting.is_empty();
        if may_aim && chance.below(3) == 0 {
            self.epoch.aim_at_conflicts(learnt, chance);
        }
        true
    }

    /// The offsets of a binary that are in the present sample.
    pub(super) fn places(&mut self, binary: &Binary, learnt: &Learnt) -> &[u32] {
        let epoch = &mut self.epoch;
        epoch.places.entry(binary.checksum()).or_insert_with(|| {
            let mut places = Vec::new();
            if epoch.targets.is_empty() {
                places = sample(epoch.seed, binary, epoch.is_for_shared);
            }
            for target in epoch.targets.iter().filter(|it| it.file.name() == binary.name) {
                places.extend(with_access_before(binary, target.number));
            }
            let known = learnt.shared_places.iter().filter(|_| epoch.is_for_shared);
            places.extend(known.filter(|it| it.0 == binary.checksum()).map(|it| it.1));
            places.sort_unstable();
            places.dedup();
            places
        })
    }

    /// Whether a further hit of an instruction can change anything in this epoch.
    pub(super) fn may_want(&self, binary: &Binary, offset: u32) -> bool {
        let epoch = &self.epoch;
        let has_hits_left = || {
            let hits = epoch.hits.get(&PlaceId::of(&binary.name, offset, None));
            epoch.hits_left > 0 && hits.is_none_or(|it| it.count < PLACE_HITS)
        };
        epoch.has_instruction(binary, offset) && (epoch.is_for_shared || has_hits_left())
    }

    pub(super) fn judge(
        &mut self,
        node: NodeId,
        hit: &Hit,
        site: Site<'_>,
        now: WorldTime,
        learnt: &mut Learnt,
    ) -> Verdict {
        let epoch = &mut self.epoch;
        let offset = hit.place.number;
        let is_in_sample = epoch.has_in_sample(&hit.place, site);
        if let Site::Instruction { binary, is_shared, .. } = site {
            let known = &mut learnt.shared_places;
            if !is_in_sample {
                return Verdict::Unwanted;
            } else if epoch.is_for_shared && !is_near_shared(binary, offset, is_shared, known) {
                // The breakpoint goes, so the epoch would miss later hits of this place.
                epoch.places.entry(binary.checksum()).or_default().retain(|it| *it != offset);
                return Verdict::Unwanted;
            }
        }
        let hits = epoch.hits.entry(hit.place.id()).or_default();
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
        if self.settings.learns {
            learnt.note(hit);
        }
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
        let hands_over = epoch.hands_over;
        self.stalled_until =
            if hands_over { now + lasts } else { self.stalled_until.max(now + lasts) };
        Verdict::Stall(Stall {
            from,
            node,
            program: hit.place.file.name().to_owned(),
            offset,
            call: hit.place.call.map(str::to_owned),
            before: false,
            skips,
            lasts,
            yields: false,
            hands_over,
            place: String::new(),
            function: None,
        })
    }
}

/// Whether a place is among the `known` ones, to which an access to a shared mapping adds itself.
fn is_near_shared(
    binary: &Binary,
    offset: u32,
    is_shared: bool,
    known: &mut Vec<(u64, u32)>,
) -> bool {
    if is_shared && !known.contains(&(binary.checksum(), offset)) {
        known.extend(with_access_before(binary, offset).map(|it| (binary.checksum(), it)));
        known.drain(..known.len().saturating_sub(MAX_SHARED_PLACES));
    }
    known.contains(&(binary.checksum(), offset))
}

/// A thread stalls after an instruction, so the access before one that races matters too.
fn with_access_before(binary: &Binary, offset: u32) -> impl Iterator<Item = u32> {
    let accesses = binary.function_at(offset).map(|it| binary.accesses(it)).unwrap_or_default();
    accesses.into_iter().rev().map(|it| it.0).skip_while(move |it| *it > offset).take(2)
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

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::places::{self, Actor, Address, HookedPlace, SourceLine};

    /// The stalls at the only one of a hundred places at which two threads write the same memory.
    fn stalls_at_the_conflict(learns: bool) -> usize {
        let settings =
            Preemption { longest: Nanos::from_millis(1), learns, ..Preemption::default() };
        let mut epochs = Epochs::new(settings, NoiseSeed(1), WorldTime::ZERO, 0);
        let mut learnt = Learnt::default();
        let source = SourceLine { function: None, path: String::new(), line: None };
        let file = Arc::new(HookedPlace { file: "server".to_owned(), number: 0, source });
        let mut stalls = 0;
        for step in 0..100_000_u32 {
            let now = WorldTime::from_millis(step.into());
            epochs.advance(now, step.into(), &learnt);
            let number = step % 100;
            let hit = Hit {
                place: Place { file: file.clone(), number, call: None },
                actor: Actor::Thread(if number == 0 { step / 100 % 2 } else { 0 }),
                access: places::Access::Write,
                address: Some(Address { space: None, at: number.into() }),
            };
            let verdict = epochs.judge(NodeId(0), &hit, Site::Hook, now, &mut learnt);
            stalls += usize::from(number == 0 && matches!(verdict, Verdict::Stall(_)));
        }
        stalls
    }

    #[test]
    fn two_builds_with_one_name_and_one_length_have_places_of_their_own() {
        let folder = tempfile::tempdir().unwrap();
        let builds = ["sh", "cat"].map(|program| {
            let path = folder.path().join(program).join("libsame.so");
            let mut bytes = std::fs::read(format!("/bin/{program}")).unwrap();
            bytes.resize(16 << 20, 0);
            quorate_base::files::write(&path, &bytes).unwrap();
            Binary::at(&path).unwrap()
        });
        let mut epochs = Epochs::new(Preemption::default(), NoiseSeed(1), WorldTime::ZERO, 0);
        for seed in 0..8 {
            epochs.epoch = Epoch { seed, ..Epoch::default() };
            for build in &builds {
                let places = epochs.places(build, &Learnt::default()).to_vec();
                assert_eq!(build.only_accesses(places.clone()), places);
            }
        }
    }

    #[test]
    fn epochs_go_back_to_a_place_that_has_had_a_conflict() {
        let [sampled, learnt] = [false, true].map(stalls_at_the_conflict);
        assert!(learnt > 2 * sampled, "{learnt} and {sampled}");
    }
}
