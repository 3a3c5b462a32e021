//! Decides where and when threads stall between their system calls.
//!
//! A run either draws its stalls or has a list of them. A server's are drawn in `epochs`, and a
//! test's by the `rules` of its plan. A hit without a stall changes nothing, so the list of the
//! stalls that were drawn gives the same run.

mod conflicts;
mod epochs;
mod rules;
mod verdict;

use std::collections::BTreeSet;

use quorate_world::{NodeId, NoiseSeed, WorldTime};

pub(super) use self::epochs::Site;
use self::epochs::{Epochs, Learnt};
use self::rules::Rules;
pub(super) use self::verdict::Verdict;
use super::hit_log::HitLog;
use crate::binary::Binary;
use crate::kernel::Kernel;
use crate::kernel::ids::ThreadId;
use crate::kernel::world::World;
use crate::machine_settings::{Preemption, Stall};
use crate::places::{CLOCK_READING, Hit, Place, WAKE_UP};

#[derive(Clone, Debug, Default)]
pub struct Stalls {
    /// The machines whose threads may stall.
    nodes: BTreeSet<NodeId>,
    epochs: Option<Epochs>,
    rules: Option<Rules>,
    /// Stalls of the list that wait for their place.
    pending: Vec<Stall>,
    /// Counts the changes of the wanted places.
    pub(super) generation: u64,
    /// No stall begins before this time.
    pub quiet_until: WorldTime,
    pub(super) learnt: Learnt,
    pub log: HitLog,
}

impl Stalls {
    /// From now on stalls are drawn in this way, or not at all. The epoch that began at this
    /// time and step has none.
    pub fn draw(
        &mut self,
        settings: Option<&Preemption>,
        seed: NoiseSeed,
        nodes: BTreeSet<NodeId>,
        (now, steps): (WorldTime, u64),
    ) {
        let of_epochs = settings.filter(|it| it.rules.is_none());
        self.epochs = of_epochs.map(|it| Epochs::new(it.clone(), seed, now, steps));
        self.rules = settings.and_then(|it| Rules::new(it, seed, now, self.rules.as_ref()));
        if let Some(request) = settings.and_then(|it| it.log.clone()) {
            self.log = HitLog::new(request);
        }
        self.nodes = nodes;
        self.generation += 1;
    }

    /// From now on a stall of the list waits for its place.
    pub fn expect(&mut self, stall: Stall) {
        self.pending.push(stall);
        self.generation += 1;
    }

    pub fn end(&mut self) {
        self.epochs = None;
        self.rules = None;
        self.pending.clear();
    }

    pub(super) fn are_possible(&self, node: NodeId) -> bool {
        let are_drawn = self.epochs.as_ref().is_some_and(Epochs::has_hits_left)
            || self.rules.as_ref().is_some_and(|rules| rules.open().next().is_some());
        are_drawn && self.nodes.contains(&node) || self.pending.iter().any(|it| it.node == node)
    }

    /// Whether a log, a rule or a listed stall is for threads that wake up. Epochs have no such places.
    pub(super) fn want_wake_ups(&self) -> bool {
        self.epochs.is_none() && (self.log.is_on() || self.want_call(WAKE_UP))
    }

    /// The same for threads that read a clock.
    pub(super) fn want_readings(&self) -> bool {
        self.epochs.is_none() && (self.log.wants_readings() || self.want_call(CLOCK_READING))
    }

    pub(super) fn want_call(&self, name: &str) -> bool {
        let of_rules = self.rules.iter().flat_map(Rules::open).map(|rule| &rule.call);
        let mut calls = self.pending.iter().map(|stall| &stall.call).chain(of_rules).flatten();
        self.epochs.as_ref().is_some_and(Epochs::want_calls) || calls.any(|call| call == name)
    }

    /// Is called before each turn.
    pub(super) fn advance(&mut self, kernel: &Kernel) {
        if let Some(epochs) = &mut self.epochs {
            let is_new = epochs.advance(kernel.now(), kernel.world.steps, &self.learnt);
            self.generation += u64::from(is_new);
        }
    }

    /// Is called before each step of a thread, since a stall at a system call ends without a turn.
    pub(super) fn begin_step(&mut self, kernel: &Kernel, thread: ThreadId) {
        self.log.end_stall(thread, kernel.now());
        if let Some(rules) = &mut self.rules {
            rules.advance(kernel.now(), kernel.scheduler.has_stalled_thread());
        }
    }

    /// The offsets in a binary that need a breakpoint in a process of a machine. `can_race` says
    /// whether that process shares memory.
    pub(super) fn wanted(&mut self, node: NodeId, binary: &Binary, can_race: bool) -> Vec<u32> {
        let listed = self.pending.iter().filter(|it| it.node == node && (can_race || it.before));
        let of_rules = self.rules.iter().flat_map(Rules::open);
        let named = (listed.map(|it| (&it.program, it.offset, &it.call)))
            .chain(of_rules.map(|it| (&it.program, it.offset, &it.call)))
            .filter(|(program, _, call)| call.is_none() && **program == binary.name);
        // The program may have been built anew since the plan was written.
        let mut offsets = binary.only_accesses(named.map(|(_, offset, _)| offset).collect());
        if let Some(epochs) =
            self.epochs.as_mut().filter(|_| can_race && self.nodes.contains(&node))
        {
            offsets.extend(epochs.places(binary, &self.learnt));
        }
        offsets
    }

    /// Whether a hit of an instruction can matter in any process before the next generation.
    pub(super) fn may_want(&self, binary: &Binary, offset: u32) -> bool {
        self.log.is_on()
            || self.rules.is_some()
            || self.pending.iter().any(|it| it.offset == offset)
            || self.epochs.as_ref().is_some_and(|it| it.may_want(binary, offset))
    }

    /// Judges a hit in the present turn.
    pub(super) fn judge(
        &mut self,
        world: &mut World,
        node: NodeId,
        hit: &Hit,
        site: Site<'_>,
    ) -> Verdict {
        let can_race = !matches!(site, Site::Instruction { can_race: false, .. });
        let is_due =
            |it: &Stall| it.node == node && is_at(it, &hit.place) && (can_race || it.before);
        let is_listed = self.pending.iter().any(is_due);
        let is_quiet = world.now < self.quiet_until;
        if is_listed && !is_quiet {
            return self.count_listed(is_due).map_or(Verdict::Pass, Verdict::Stall);
        }
        let verdict = match (&mut self.rules, &mut self.epochs) {
            _ if !self.nodes.contains(&node) => Verdict::Unwanted,
            (Some(rules), _) => rules.judge(world, node, hit),
            (_, Some(epochs)) if can_race => {
                epochs.judge(node, hit, site, world.now, &mut self.learnt)
            }
            _ => Verdict::Unwanted,
        };
        match verdict {
            Verdict::Stall(_) if is_quiet => Verdict::Pass,
            // A stall of the list needs its breakpoint after the quiet period.
            Verdict::Unwanted if is_listed => Verdict::Pass,
            verdict => verdict,
        }
    }

    /// Counts a hit for the listed stalls of its place, and takes the one that strikes.
    fn count_listed(&mut self, is_due: impl Fn(&Stall) -> bool) -> Option<Stall> {
        let mut striking = None;
        for (position, stall) in self.pending.iter_mut().enumerate().filter(|it| is_due(it.1)) {
            match stall.skips.checked_sub(1) {
                Some(fewer) => stall.skips = fewer,
                None => striking = striking.or(Some(position)),
            }
            if !stall.before {
                break;
            }
        }
        striking.map(|position| self.pending.remove(position))
    }
}

fn is_at(stall: &Stall, place: &Place) -> bool {
    stall.offset == place.number
        && stall.call.as_deref() == place.call
        && stall.program == place.file.name()
}
