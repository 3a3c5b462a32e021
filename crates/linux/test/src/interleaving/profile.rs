//! Learns from a few runs of a test which of its places touch memory that threads share.
//!
//! In those runs each load, store, atomic instruction and call in the project's own code has a
//! breakpoint. The standard library, the test harness and installed libraries have none. A hit logs
//! the thread or goroutine and the address; for a call, that is its first argument.
//!
//! # Limits
//!
//! A function that none of these runs reaches gets no stalls. A binary without symbols cannot be
//! told from the libraries linked into it, so stalls are wasted on those.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_engine::Nanos;
use quorate_linux::machine_settings::Stall;
use quorate_linux::observations::Observations;
use quorate_linux::places::{
    Access, Actor, Address, CLOCK_READING, Hit, LoggedHit, Place, PlaceId, WAKE_UP,
};
use quorate_run_core::plan::Plan;
use quorate_run_core::plan::test_control::TestControl;

use super::computing_threads::Computing;
use super::first_run::FirstRun;

/// Calls by which a thread only sets itself up. A delay there is one at its next call.
#[rustfmt::skip]
const PRIVATE_CALLS: [&str; 14] = [
    "brk", "getpid", "getrandom", "gettid", "madvise", "mmap", "mprotect", "munmap", "prctl", "rseq",
    "rt_sigaction", "rt_sigprocmask", "sched_getaffinity", "sigaltstack",
];

/// How much a stall at a place promises, with the most first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Class {
    /// It synchronises, or touches memory that has changed after a second thread came to it. That is
    /// the state "shared-modified" of Eraser (Savage and others, 1997).
    Contended,
    /// Its memory was written by one thread and then read by others, or is not known.
    Shared,
    /// It would be of the first class, but lies in a dependency.
    OfLibrary,
    SystemCall,
    /// A sleep or a timeout ends there.
    WakeUp,
    /// No sharing was seen. The runs may not even have reached it, but only its function.
    Other,
    /// A clock is read there. These have a strategy of their own, and are in no list of `by_class`.
    Reading,
}

#[derive(Clone, Debug)]
pub(super) struct KnownPlace {
    pub(super) place: Place,
    /// The most hits that one log has had.
    pub(super) hits: u32,
    /// The same for the threads that have reached it.
    pub(super) threads: usize,
    class: Class,
    /// Whether it lies in a dependency, once that has been looked up.
    is_of_library: Option<bool>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Profile {
    pub(crate) computing: Computing,
    /// With the adapters that the command uses.
    pub(crate) test_control: TestControl,
    /// The tests of the first run that has passed, in their order.
    pub(crate) tests: Vec<String>,
    pub(super) places: BTreeMap<PlaceId, KnownPlace>,
    /// No class in it is empty.
    pub(super) by_class: BTreeMap<Class, Vec<PlaceId>>,
    /// The places at which clocks are read, in the order of their first hits.
    pub(super) readings: Vec<PlaceId>,
    /// Those of the simple schedules, in the order in which they are tried.
    pub(super) simple_places: Vec<PlaceId>,
    /// For each shared address, the places that touch it.
    pub(super) variables: BTreeSet<BTreeSet<PlaceId>>,
    /// The places at which processes end.
    pub(super) exits: BTreeSet<PlaceId>,
    /// For how long threads have waited in a run without stalls, rounded up to powers of two.
    pub(super) waits: BTreeSet<Nanos>,
    /// The length of the longest log.
    pub(super) system_calls: u64,
    pub(crate) observations: Observations,
    /// Whether a test relies on a tick of the files' clock during a long computation.
    pub(crate) needs_exact_file_times: bool,
    /// `None` if the test cannot be run.
    pub(crate) first_run: Option<Arc<FirstRun>>,
    /// The plan of the first of its runs that has failed.
    pub(crate) failed_plan: Option<Plan>,
    /// The number of tests in each of the others.
    pub(crate) sizes_of_passes: Vec<u64>,
    pub(crate) parts: Parts,
    /// Whether its `tests` are only some of the program's, and all that its runs are to have.
    pub(crate) is_of_part: bool,
}

/// The tests of a large suite that are worth most of the runs.
#[derive(Clone, Debug, Default)]
pub(crate) struct Parts {
    /// There are none if the suite always runs whole.
    pub(crate) all: Vec<Vec<String>>,
    /// The tests that were running at the first hit of each shared place.
    pub(super) tests_at: BTreeMap<PlaceId, Vec<String>>,
}

/// What one run has done to an address.
#[derive(Default)]
struct Variable {
    first_actor: Option<Actor>,
    is_shared: bool,
    is_written: bool,
    is_contended: bool,
    places: BTreeSet<PlaceId>,
}

impl Variable {
    fn touch(&mut self, hit: &Hit) {
        let writes = hit.access != Access::Read;
        self.is_shared |= *self.first_actor.get_or_insert(hit.actor) != hit.actor;
        self.is_written |= writes;
        self.is_contended |= writes && self.is_shared;
        self.places.insert(hit.place.id());
    }
}

impl Profile {
    /// Whether threads synchronise, or change memory that they share.
    pub(crate) fn has_contention(&self) -> bool {
        self.by_class.contains_key(&Class::Contended)
    }

    /// The plan whose start the campaign's runs share, because a new one costs too much.
    pub(crate) fn costly_start(&self) -> Option<&Plan> {
        self.first_run.as_ref().filter(|it| it.has_costly_start()).map(|it| &it.plan)
    }

    /// Whether a run is so long that a fork within it saves more than its checkpoint costs.
    pub(super) fn is_long(&self) -> bool {
        self.system_calls > 2_000
    }

    pub(super) fn has_shared_places(&self) -> bool {
        self.by_class.keys().any(|class| *class < Class::SystemCall)
    }

    pub(super) fn shared_places(&self) -> impl Iterator<Item = PlaceId> {
        self.by_class.range(..=Class::Shared).flat_map(|(_, places)| places).copied()
    }

    /// Lets the strategies aim only at the places of some functions, if there are any.
    pub(crate) fn focus_on(&mut self, functions: &[String]) {
        let is_meant = |id: &PlaceId| {
            self.places[id].place.source().function.is_some_and(|it| functions.contains(&it))
        };
        let mut focused = self.by_class.clone();
        focused.values_mut().for_each(|places| places.retain(is_meant));
        focused.retain(|_, places| !places.is_empty());
        if !focused.is_empty() {
            self.by_class = focused;
        }
    }

    /// Lets the strategies aim only at readings of the clock, if all of these stalls are at such.
    pub(crate) fn focus_like(&mut self, stalls: &[Stall]) {
        if are_at_readings(stalls) && !self.readings.is_empty() {
            self.by_class.clear();
        }
    }

    /// The places that touch the same memory as this one, and itself.
    pub(super) fn rivals_of(&self, id: PlaceId) -> Vec<PlaceId> {
        let rivals = self.variables.iter().filter(|places| places.contains(&id)).flatten();
        Vec::from_iter(BTreeSet::from_iter(rivals.copied().chain([id])))
    }

    pub(super) fn learn(&mut self, log: &[LoggedHit]) {
        let (readings, log): (Vec<_>, Vec<_>) =
            log.iter().partition(|entry| entry.hit.place.call == Some(CLOCK_READING));
        self.learn_readings(&readings);
        let hits = || log.iter().map(|entry| &entry.hit);
        let calls = hits().filter(|hit| hit.place.call.is_some()).count();
        self.system_calls = self.system_calls.max(calls as u64);
        let mut counts = BTreeMap::<PlaceId, u32>::new();
        let mut variables = BTreeMap::<Address, Variable>::new();
        let mut actors = BTreeMap::<PlaceId, BTreeSet<Actor>>::new();
        let mut actors_of_hooks = BTreeSet::new();
        for hit in hits().filter(|hit| hit.place.call.is_none_or(|it| !PRIVATE_CALLS.contains(&it)))
        {
            let id = hit.place.id();
            let actors = actors.entry(id).or_default();
            actors.insert(hit.actor);
            let is_unknown = hit.has_unknown_address();
            actors_of_hooks.extend(is_unknown.then_some(hit.actor));
            let class = match hit.access {
                _ if hit.place.call == Some(WAKE_UP) => Class::WakeUp,
                _ if hit.place.call.is_some() => Class::SystemCall,
                Access::Sync => Class::Contended,
                _ if is_unknown && actors.len() > 1 => Class::Contended,
                _ if is_unknown && actors_of_hooks.len() > 1 => Class::Shared,
                _ => Class::Other,
            };
            self.exits.extend((hit.place.call == Some("exit_group")).then_some(id));
            let count = counts.entry(id).or_default();
            *count += 1;
            self.note(&hit.place, class, *count, actors.len());
            if let Some(address) = hit.address {
                variables.entry(address).or_default().touch(hit);
            }
        }
        for variable in variables.into_values().filter(|it| it.is_shared && it.is_written) {
            let class = if variable.is_contended { Class::Contended } else { Class::Shared };
            for id in &variable.places {
                self.places.entry(*id).and_modify(|known| known.class = known.class.min(class));
            }
            self.variables.insert(variable.places);
        }
        if log.iter().all(|entry| entry.stall.is_none()) {
            self.note_waits(&log);
        }
        self.look_up_shared_places();
        self.sort_into_classes();
    }

    fn learn_readings(&mut self, readings: &[&LoggedHit]) {
        let mut counts = BTreeMap::<PlaceId, u32>::new();
        for LoggedHit { hit, .. } in readings {
            let count = counts.entry(hit.place.id()).or_default();
            *count += 1;
            if !self.places.contains_key(&hit.place.id()) {
                self.readings.push(hit.place.id());
            }
            self.note(&hit.place, Class::Reading, *count, 1);
        }
    }

    fn note_waits(&mut self, log: &[&LoggedHit]) {
        let mut last_seen = BTreeMap::new();
        for LoggedHit { hit, time, .. } in log {
            let wait =
                last_seen.insert(hit.actor, *time).map_or(Nanos::ZERO, |last| time.since(last));
            self.waits.extend(wait.as_nanos().checked_next_power_of_two().map(Nanos::from_nanos));
        }
    }

    fn note(&mut self, place: &Place, class: Class, hits: u32, threads: usize) {
        let new = || KnownPlace { place: place.clone(), hits, threads, class, is_of_library: None };
        let known = self.places.entry(place.id()).or_insert_with(new);
        known.class = known.class.min(class);
        known.hits = known.hits.max(hits);
        known.threads = known.threads.max(threads);
    }

    /// Finds out which are the project's own, and adds the other places of their functions: a race
    /// often lies on a path that only a rare order takes.
    fn look_up_shared_places(&mut self) {
        let mut around = BTreeMap::new();
        for (id, known) in &mut self.places {
            if known.class > Class::Shared || known.is_of_library.is_some() {
                continue;
            }
            let is_of_library = known.place.source().is_of_library();
            known.is_of_library = Some(is_of_library);
            if !is_of_library && !around.contains_key(id) {
                let numbers = known.place.file.places_around(known.place.number).into_iter();
                let places = numbers.map(|number| Place { number, ..known.place.clone() });
                around.extend(places.map(|place| (place.id(), place)));
            }
        }
        around.values().for_each(|place| self.note(place, Class::Other, 1, 1));
    }

    fn sort_into_classes(&mut self) {
        self.by_class.clear();
        let mut places = Vec::from_iter(&self.places);
        // Neighbours in a list are then neighbours in the code.
        places.sort_by_key(|(_, known)| (known.place.file.name(), known.place.number));
        for (id, known) in places {
            let class = match (known.class, known.is_of_library) {
                (Class::Contended, Some(true)) => Class::OfLibrary,
                (_, Some(true)) => Class::Other,
                (class, _) => class,
            };
            self.by_class.entry(class).or_default().push(*id);
        }
        self.by_class.remove(&Class::Reading);
    }
}

/// Whether there are stalls, and each comes before a reading of the clock.
pub(crate) fn are_at_readings(stalls: &[Stall]) -> bool {
    !stalls.is_empty() && stalls.iter().all(|it| it.call.as_deref() == Some(CLOCK_READING))
}

#[cfg(test)]
mod tests {
    use quorate_engine::WorldTime;
    use quorate_linux::places::{HookedPlace, SourceLine};

    use super::*;

    #[test]
    fn places_are_ranked_by_what_other_threads_do_to_their_memory() {
        use Access::{Read, Write};
        let accesses = [
            ("own.rs", 1, Read, 0xa, Class::Contended),
            ("own.rs", 2, Write, 0xa, Class::Contended),
            ("/registry/src/pool.rs", 2, Read, 0xa, Class::OfLibrary),
            ("own.rs", 1, Write, 0xb, Class::Shared),
            ("own.rs", 2, Read, 0xb, Class::Shared),
            ("own.rs", 1, Read, 0xc, Class::Other),
            ("own.rs", 2, Read, 0xc, Class::Other),
            ("own.rs", 2, Write, 0xd, Class::Other),
        ];
        let log = Vec::from_iter(accesses.iter().zip(0..).map(
            |(&(path, thread, access, at, _), number)| {
                let source =
                    SourceLine { function: None, path: path.to_owned(), line: Some(number) };
                let file = Arc::new(HookedPlace { file: path.to_owned(), number, source });
                let place = Place { file, number, call: None };
                let address = Some(Address { space: None, at });
                let hit = Hit { place, actor: Actor::Thread(thread), access, address };
                LoggedHit { hit, time: WorldTime::ZERO, stall: None, own_frame: None }
            },
        ));
        let mut profile = Profile::default();
        profile.learn(&log);
        for (entry, (.., class)) in log.iter().zip(accesses) {
            assert!(profile.by_class[&class].contains(&entry.hit.place.id()), "{entry:?}");
        }
        assert_eq!(profile.rivals_of(log[0].hit.place.id()).len(), 3);
    }
}
