//! Finds the switches of threads that decide a failure, each as two lines of the source.
//!
//! After shrinking, each stall is such a switch, and the log of a rerun shows what other threads did
//! meanwhile. A failure without stalls is compared with runs that pass.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::{Nanos, Seed, WorldTime};
use quorate_linux::places::{Access, Address, Hit, LogRequest, LoggedHit, PlaceId, SourceLine};
use quorate_run_core::plan::Plan;
use quorate_run_core::simulation::drop_checkpoints;

use crate::interleaving::reruns::{reseed, run_with_log};
use crate::reseeding;

/// What a stall has put off is taken to be among so many of its thread's next accesses.
const DELAYED_ACCESSES: usize = 24;
/// So many passing runs are looked for, among so many seeds, until their logs have so many entries.
const PASSING_RUNS: usize = 6;
const MAX_SEEDS: u64 = 16;
const ENOUGH_ENTRIES: usize = 60_000;
/// An access is paired with those of so many places that have touched its memory last.
const RECENT_PLACES: usize = 8;

/// The switches on which a failure depends.
#[derive(Clone, Debug, Default)]
pub struct Switches {
    list: Vec<Switch>,
    /// The places of waiting threads that have none of the project's code on their stacks.
    foreign: BTreeSet<SourceLine>,
}

/// One thread was late, and another came first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Switch {
    /// Where the late thread stood, and what it was about to do.
    pub waiting: SwitchSide,
    /// What another thread did meanwhile, if any has run the project's code or touched the same memory.
    pub overtaking: Option<SwitchSide>,
    /// Whether that touched memory which the late thread touched there, or just afterwards.
    pub is_same_memory: bool,
    /// For how long any thread stalled at this line; `None` if the order came about without a stall.
    pub stall: Option<Nanos>,
    /// The number of those stalls.
    pub stalls: usize,
}

/// One of the two threads of a [`Switch`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SwitchSide {
    /// Such as `thread 7` or `goroutine 19`.
    pub thread: String,
    /// The innermost line of the project's own code, if its stack has one.
    pub source: SourceLine,
    /// What it does there.
    pub access: Access,
    /// The system call to which that leads.
    pub system_call: Option<String>,
}

/// A switch, by the numbers of entries in a log.
#[derive(Clone, Copy, Debug, Default)]
struct LoggedSwitch {
    waiting: usize,
    overtaking: Option<usize>,
    is_same_memory: bool,
    stall: Option<Nanos>,
    stalls: usize,
}

/// What shows the switches of a run.
#[derive(Clone, Copy, PartialEq)]
enum Basis {
    Stalls,
    StallsOfPass,
    OtherSeeds,
}

impl Switches {
    /// It leaves checkpoints with the calling thread.
    pub(crate) fn of(plan: &Plan) -> Switches {
        let of_stalls = plan.has_stalls().then(|| switches(plan, Basis::Stalls)).flatten();
        let found = of_stalls
            .filter(|it| !it.list.is_empty())
            .or_else(|| switches(plan, Basis::OtherSeeds));
        found.unwrap_or_default()
    }

    /// Those that the stalls of a passing plan bring about.
    pub(crate) fn of_passing(plan: &Plan) -> Switches {
        switches(plan, Basis::StallsOfPass).unwrap_or_default()
    }

    /// In their order.
    #[must_use]
    pub fn list(&self) -> &[Switch] {
        &self.list
    }

    /// Whether a thread stands in a runtime or a library, at a place that tells a user nothing.
    #[must_use]
    pub fn is_foreign(&self, side: &SwitchSide) -> bool {
        self.foreign.contains(&side.source)
    }

    /// For how long threads stall in all.
    #[must_use]
    pub fn total_stall(&self) -> Option<Nanos> {
        self.list.iter().filter_map(|switch| switch.stall).reduce(Nanos::saturating_add)
    }

    pub(crate) fn has_rival(&self) -> bool {
        self.list.iter().any(|it| it.overtaking.is_some())
    }

    /// The two lines of the most telling switch, in words.
    pub(crate) fn race(&self) -> Option<String> {
        let [first, second] = self.racing_lines()?;
        Some(format!("a race: one thread is about to run {second} when another runs {first}"))
    }

    /// The line that has run first, and the one that had to wait.
    pub(crate) fn racing_lines(&self) -> Option<[String; 2]> {
        let pairs = self.in_project().filter_map(|it| Some((it, it.overtaking.as_ref()?)));
        let (switch, overtaking) = pairs.max_by_key(|(it, _)| it.is_same_memory)?;
        Some([overtaking, &switch.waiting].map(|it| short_place(&it.source)))
    }

    /// The line of the longest stall, if that is the project's.
    pub(crate) fn stalled_line(&self) -> Option<String> {
        let waiting = &self.list.iter().max_by_key(|it| it.stall)?.waiting;
        (!self.is_foreign(waiting)).then(|| short_place(&waiting.source))
    }

    fn in_project(&self) -> impl Iterator<Item = &Switch> {
        self.list.iter().filter(|it| !self.is_foreign(&it.waiting))
    }

    fn add(&mut self, log: &[LoggedHit], found: LoggedSwitch) {
        let stopped = &log[found.waiting];
        let is_telling = |entry: &&LoggedHit| {
            found.is_same_memory && entry.hit.place.call.is_none() || is_in_project(entry)
        };
        // A thread that stops within its runtime is late for the next line of the project.
        let mut further =
            log[found.waiting..].iter().filter(|it| it.hit.actor == stopped.hit.actor);
        let waiting = further.find(is_telling);
        if waiting.is_none() {
            self.foreign.insert(side(stopped).source);
        }
        self.list.push(Switch {
            waiting: side(waiting.unwrap_or(stopped)),
            overtaking: found.overtaking.map(|number| &log[number]).filter(is_telling).map(side),
            is_same_memory: found.is_same_memory,
            stall: found.stall,
            stalls: found.stalls,
        });
    }
}

/// The file's name and the line, or without a line all that is known.
fn short_place(source: &SourceLine) -> String {
    let function = source.function.clone().filter(|_| source.line.is_none());
    SourceLine { function, ..source.clone() }.to_string()
}

/// The switches on which the failure of this plan depends, in their order. The plan should have
/// been shrunk. It costs a few runs, and is empty if no order of threads explains the failure.
#[must_use]
pub fn deciding_switches(plan: &Plan) -> Vec<Switch> {
    let switches = Switches::of(plan);
    drop_checkpoints();
    switches.list
}

fn switches(plan: &Plan, basis: Basis) -> Option<Switches> {
    let is_for_stalls = basis != Basis::OtherSeeds;
    let mut request = LogRequest { is_for_stalls, ..LogRequest::default() };
    let run = run_with_log(plan, request.clone())?;
    if run.outcome.failure.is_none() != (basis == Basis::StallsOfPass) {
        return None;
    }
    let mut log = run.hits;
    let found = match is_for_stalls {
        true => of_stalls(&log),
        false => {
            let passing = passing_logs(plan);
            let orders = Vec::from_iter(passing.iter().map(|log| orders(log)));
            match of_order(&log, &orders) {
                Some(found) => vec![found],
                None => {
                    let list = vec![of_missing_access(&log, passing.first()?, &orders)?];
                    return Some(Switches { list, ..Switches::default() });
                }
            }
        }
    };
    let entries = found.iter().flat_map(|it| it.overtaking.into_iter().chain([it.waiting]));
    request.unwind = entries.filter(|number| !is_own(&log[*number].hit)).collect();
    if !request.unwind.is_empty() {
        let again = run_with_log(plan, request).filter(|run| run.hits.len() == log.len());
        log = again.map_or(log, |run| run.hits);
    }
    let mut switches = Switches::default();
    found.into_iter().for_each(|it| switches.add(&log, it));
    Some(switches)
}

fn passing_logs(original: &Plan) -> Vec<Vec<LoggedHit>> {
    let forks = (0..MAX_SEEDS).map(|seed| with_other_order(original, Seed(seed)));
    let passing = logs_of_passes(forks);
    if !passing.is_empty() {
        return passing;
    }
    logs_of_passes(reseeding::NEW_STARTS.map(|seed| {
        let mut plan = with_other_order(original, Seed(seed));
        reseeding::from_start(&mut plan, seed);
        plan
    }))
}

/// From time zero on, its threads have another seed and turns of another length.
fn with_other_order(original: &Plan, seed: Seed) -> Plan {
    let mut plan = original.clone();
    // None has struck in the failing run, but under another seed they might.
    plan.set_stalls(Vec::new());
    // The order may have been decided before the last branch.
    plan.branches.truncate(usize::from(
        original.branches.first().is_some_and(|it| it.at == WorldTime::ZERO),
    ));
    reseed(&mut plan, seed);
    plan.branches[0].scheduling.slice = 1 << (seed.0 % 8);
    plan
}

fn logs_of_passes(plans: impl Iterator<Item = Plan>) -> Vec<Vec<LoggedHit>> {
    let mut passing = Vec::new();
    let mut entries = 0;
    for plan in plans {
        let Some(run) = run_with_log(&plan, LogRequest::default()) else { break };
        entries += run.hits.len();
        passing.extend(run.outcome.failure.is_none().then_some(run.hits));
        if passing.len() == PASSING_RUNS || entries >= ENOUGH_ENTRIES {
            break;
        }
    }
    passing
}

fn side(entry: &LoggedHit) -> SwitchSide {
    SwitchSide {
        thread: entry.hit.actor.to_string(),
        source: entry.own_frame.clone().unwrap_or_else(|| entry.hit.place.source()),
        access: entry.hit.access,
        system_call: entry.hit.place.call.map(str::to_owned),
    }
}

fn is_in_project(entry: &LoggedHit) -> bool {
    entry.own_frame.is_some() || is_own(&entry.hit)
}

fn is_own(hit: &Hit) -> bool {
    hit.place.call.is_none() && !hit.place.source().is_of_library()
}

fn is_data(hit: &Hit) -> bool {
    matches!(hit.access, Access::Read | Access::Write)
}

fn may_conflict(one: &Hit, other: &Hit) -> bool {
    one.address == other.address
        && one.actor != other.actor
        && one.access.conflicts_with(other.access)
}

/// One switch for each place at which threads have stalled.
fn of_stalls(log: &[LoggedHit]) -> Vec<LoggedSwitch> {
    let mut by_place = BTreeMap::<PlaceId, (LoggedSwitch, WorldTime)>::new();
    for (waiting, entry) in log.iter().enumerate() {
        let Some(stall) = entry.stall else { continue };
        let (found, counted_until) = by_place.entry(entry.hit.place.id()).or_default();
        if !found.is_same_memory {
            let rival = rival_during(log, waiting, stall.next_entry);
            found.waiting = waiting;
            found.overtaking = rival.or_else(|| most_telling(log, waiting, stall.next_entry));
            found.is_same_memory = rival.is_some();
        }
        let from = entry.time.max(*counted_until);
        *counted_until = stall.until.max(from);
        found.stall = Some(found.stall.unwrap_or_default() + counted_until.since(from));
        found.stalls += 1;
    }
    let mut all = Vec::from_iter(by_place.into_values().map(|(found, _)| found));
    all.sort_by_key(|found| found.waiting);
    all
}

/// The entries of the accesses that other threads have made between two entries.
fn meanwhile(
    log: &[LoggedHit],
    waiting: usize,
    end: usize,
) -> impl DoubleEndedIterator<Item = usize> {
    (waiting + 1..end).filter(move |number| {
        let other = &log[*number];
        other.hit.actor != log[waiting].hit.actor
            && other.stall.is_none_or(|it| it.next_entry < end)
    })
}

/// The access during a stall that conflicts with the earliest one which the stall has put off. The
/// data under a lock says more than the lock.
fn rival_during(log: &[LoggedHit], waiting: usize, end: usize) -> Option<usize> {
    let stalled = &log[waiting].hit;
    let later = log[end..].iter().map(|it| &it.hit).filter(|it| it.actor == stalled.actor);
    let delayed = Vec::from_iter([stalled].into_iter().chain(later).take(DELAYED_ACCESSES));
    let ranked = meanwhile(log, waiting, end).filter_map(|number| {
        let other = &log[number].hit;
        let distance =
            delayed.iter().position(|own| own.address.is_some() && may_conflict(own, other))?;
        let is_of_data = is_data(other) && is_data(delayed[distance]);
        let has_stalled_too = log[number].stall.is_some();
        Some(((!is_own(other), !is_of_data, has_stalled_too, distance), number))
    });
    ranked.min().map(|(_, number)| number)
}

/// Without common memory: the same line in another thread, or else the last of the project's lines
/// that synchronises or writes, or else the last thing that happened.
fn most_telling(log: &[LoggedHit], waiting: usize, end: usize) -> Option<usize> {
    let stalled = &log[waiting].hit;
    let place = stalled.place.id();
    // After its stall, a thread of Python still has to get the GIL back.
    let has_gone_on = |it: &LoggedHit| {
        !stalled.has_unknown_address()
            || it.hit.actor == stalled.actor && it.hit.place.call.is_none()
    };
    let end = log[end..].iter().position(has_gone_on).map_or(log.len(), |later| end + later);
    meanwhile(log, waiting, end).max_by_key(|number| {
        let hit = &log[*number].hit;
        (is_own(hit), hit.place.id() == place, matches!(hit.access, Access::Sync | Access::Write))
    })
}

/// The pairs of places that have had a conflict in this order, with the entries of the first time.
type Orders = BTreeMap<[PlaceId; 2], [usize; 2]>;

fn orders(log: &[LoggedHit]) -> Orders {
    let mut orders = Orders::new();
    let mut recent = BTreeMap::<Option<Address>, Vec<(PlaceId, usize)>>::new();
    for (number, LoggedHit { hit, .. }) in log.iter().enumerate() {
        // All accesses to unknown addresses may conflict.
        if hit.address.is_none() && !hit.has_unknown_address() {
            continue;
        }
        let id = hit.place.id();
        let recent = recent.entry(hit.address).or_default();
        for (place, earlier) in
            recent.iter().filter(|(_, earlier)| may_conflict(&log[*earlier].hit, hit))
        {
            orders.entry([*place, id]).or_insert([*earlier, number]);
        }
        recent.retain(|(place, _)| *place != id);
        recent.push((id, number));
        recent.drain(..recent.len().saturating_sub(RECENT_PLACES));
    }
    orders
}

/// The order that best tells the failing run from the passing ones: none of those has it, and most
/// have its reverse.
fn of_order(log: &[LoggedHit], passing: &[Orders]) -> Option<LoggedSwitch> {
    let harmless = BTreeSet::from_iter(passing.iter().flat_map(Orders::keys));
    let suspects = orders(log).into_iter().filter(|(pair, _)| !harmless.contains(pair));
    let ranked = suspects.map(|([first, second], entries)| {
        let reversed = passing.iter().filter(|it| it.contains_key(&[second, first])).count();
        let hits = entries.map(|number| &log[number].hit);
        let are_own = hits.into_iter().all(is_own);
        ((passing.len() - reversed, !are_own, !hits.into_iter().all(is_data)), entries)
    });
    let (_, [first, second]) = ranked.min().filter(|_| !passing.is_empty())?;
    Some(LoggedSwitch {
        waiting: second,
        overtaking: Some(first),
        is_same_memory: log[first].hit.address.is_some(),
        ..LoggedSwitch::default()
    })
}

/// A run may fail before the late thread gets to its access at all. This is the last access that, in
/// all passing runs, follows one which the failing run lacks. `first_log` is that of the first.
fn of_missing_access(
    log: &[LoggedHit],
    first_log: &[LoggedHit],
    passing: &[Orders],
) -> Option<Switch> {
    let last_entries =
        BTreeMap::from_iter(log.iter().map(|it| it.hit.place.id()).zip(0..log.len()));
    let usual =
        passing.first()?.iter().filter(|(pair, _)| passing.iter().all(|it| it.contains_key(*pair)));
    let candidates = usual.filter_map(|([first, second], [missing, _])| {
        let early = *last_entries.get(second).filter(|_| !last_entries.contains_key(first))?;
        (is_own(&log[early].hit) && is_own(&first_log[*missing].hit)).then_some((early, *missing))
    });
    let (early, missing) = candidates.max()?;
    Some(Switch {
        waiting: side(&first_log[missing]),
        overtaking: Some(side(&log[early])),
        is_same_memory: log[early].hit.address.is_some(),
        stall: None,
        stalls: 0,
    })
}
