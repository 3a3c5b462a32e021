//! Follows waits from thread to thread, and finds their cycles.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::NodeId;
use quorate_linux::kernel::ids::ThreadId;
use quorate_linux::kernel::waits::{ChannelKind, ThreadState, Wait};

use super::link::{Cause, Link, Suspicion};
use super::scene::Scene;
use super::threads;
use crate::simulation::jobs::{Job, Role};

/// It bounds the recursion. No report shows that many.
const MAX_DEPTH: usize = 32;

pub(super) struct Chain<'a> {
    scene: &'a Scene<'a>,
    links: BTreeMap<ThreadId, Vec<Link>>,
    /// Depth first, so each is followed by those for which it waits.
    pub(super) entries: Vec<Entry<'a>>,
    visited: BTreeSet<ThreadId>,
    /// The threads that lead to the current one.
    path: Vec<ThreadId>,
    is_aside: bool,
}

pub(super) struct Entry<'a> {
    pub(super) node: NodeId,
    /// `None` for a command that has ended.
    pub(super) thread: Option<&'a ThreadState>,
    pub(super) link: Link,
    pub(super) closes_cycle: bool,
    /// Whether no known wait leads from the failure to it.
    pub(super) is_aside: bool,
}

impl Entry<'_> {
    fn cause(&self) -> Option<Cause> {
        // Sound services too poll, contend for locks, and keep dead connections in their pools.
        let may_be_sound = self.is_aside && self.link.suspicion < Suspicion::Stuck;
        match self.link.cause {
            _ if self.closes_cycle => Some(Cause::Cycle),
            Some(Cause::Retry | Cause::Lock | Cause::HalfOpen) if may_be_sound => None,
            cause => cause,
        }
    }
}

impl<'a> Chain<'a> {
    pub(super) fn new(scene: &'a Scene<'a>) -> Chain<'a> {
        Chain {
            scene,
            links: scene.threads().map(|it| (it.id, threads::links(scene, it))).collect(),
            entries: Vec::new(),
            visited: BTreeSet::new(),
            path: Vec::new(),
            is_aside: false,
        }
    }

    pub(super) fn follow_jobs(&mut self, is_meant: impl Fn(&Job) -> bool) {
        let scene = self.scene;
        for (id, job) in scene.jobs.iter().filter(|(_, job)| is_meant(job)) {
            let threads = Vec::from_iter(scene.threads().filter(|it| it.job == id));
            let is_idle_client = matches!(job.role, Role::Client(_))
                && threads.iter().any(|it| reads_input(it))
                && threads.iter().all(|it| self.links[&it.id][0].suspicion == Suspicion::Idle);
            if let Some(first) = threads.first().filter(|_| !is_idle_client) {
                self.visit(first);
            }
        }
    }

    pub(super) fn follow_ended(&mut self, node: NodeId, link: Link) {
        self.add(node, None, link);
    }

    /// Adds the services' threads that are at least so suspicious.
    pub(super) fn add_others(&mut self, least: Suspicion) {
        self.is_aside = true;
        let scene = self.scene;
        for thread in scene.threads().filter(|it| !scene.is_command(it)) {
            if self.is_news(thread, least) {
                self.visit(thread);
            }
        }
    }

    pub(super) fn cause(&self) -> Option<Cause> {
        self.entries.iter().filter_map(Entry::cause).min()
    }

    pub(super) fn has_loose_end(&self) -> bool {
        !self.cause().is_some_and(Cause::is_complete)
    }

    /// Whether more time might help, since the chain ends at a thread that runs or will wake up.
    pub(super) fn may_end(&self) -> bool {
        let ends = self.entries.iter().filter(|it| !it.is_aside && it.link.next.is_empty());
        let processes = BTreeSet::from_iter(ends.filter_map(|it| Some(it.thread?.process)));
        let mut threads = self.scene.threads().filter(|it| processes.contains(&it.process));
        processes.is_empty()
            || threads.any(|it| it.deadline.is_some() || !self.scene.is_long_ago(it.since))
    }

    fn visit(&mut self, thread: &'a ThreadState) {
        if self.path.len() == MAX_DEPTH || !self.visited.insert(thread.id) {
            return;
        }
        self.path.push(thread.id);
        let links = self.links[&thread.id].clone();
        let relatives = self.waiting_relatives(thread, &links[0]);
        // The idle thread of a runtime has merely been the last one to touch a socket.
        let is_incidental = links[0].suspicion == Suspicion::Idle
            && !relatives.is_empty()
            && (matches!(thread.wait, Wait::Events(_))
                || !self.scene.stacks.of_threads.contains_key(&thread.id));
        if !is_incidental {
            links.into_iter().for_each(|link| self.add(thread.node, Some(thread), link));
        }
        relatives.into_iter().for_each(|it| self.visit(it));
        self.path.pop();
    }

    fn add(&mut self, node: NodeId, thread: Option<&'a ThreadState>, link: Link) {
        let next = link.next.clone();
        let closes_cycle = !next.is_empty() && next.iter().all(|id| self.is_cycle_from(*id));
        self.entries.push(Entry { node, thread, link, closes_cycle, is_aside: self.is_aside });
        next.into_iter().for_each(|id| self.visit(self.scene.thread(id)));
    }

    /// An event loop that waits for two things can serve the one while it waits for the other.
    fn is_cycle_from(&self, first: ThreadId) -> bool {
        let Some(start) = self.path.iter().position(|id| *id == first) else { return false };
        self.path[start..].iter().all(|id| match &self.links[id][..] {
            [only] => self.scene.is_long_ago(only.since),
            _ => false,
        })
    }

    /// If a wait does not say who could end it, that may be any other thread or child of the process.
    fn waiting_relatives(&self, thread: &ThreadState, link: &Link) -> Vec<&'a ThreadState> {
        if !link.next.is_empty() || link.cause.is_some_and(|cause| cause < Cause::Lock) {
            return Vec::new();
        }
        let is_shared = matches!(thread.wait, Wait::Futex { is_shared: true });
        let relatives = self.scene.threads().filter(|it| {
            it.process == thread.process
                || it.parent == Some(thread.process)
                || is_shared && it.job == thread.job
        });
        let new = relatives.filter(|it| !self.visited.contains(&it.id));
        let mut waiting = Vec::from_iter(new.filter(|it| self.is_news(it, Suspicion::Waiting)));
        // Those who wait for the same lock come before its holder.
        waiting.sort_by_key(|it| self.links[&it.id][0].cause != Some(Cause::Lock));
        waiting
    }

    fn is_news(&self, thread: &ThreadState, least: Suspicion) -> bool {
        let is_stopped = matches!(thread.wait, Wait::Stopped);
        let mut links = self.links[&thread.id].iter();
        is_stopped || links.any(|it| it.suspicion >= least && self.scene.is_long_ago(it.since))
    }
}

/// Only the simulation holds the other end of a command's standard input.
fn reads_input(thread: &ThreadState) -> bool {
    let channels = match &thread.wait {
        Wait::Channel(only) => std::slice::from_ref(only),
        Wait::Events(all) => all,
        _ => &[],
    };
    channels.iter().any(|it| it.kind == ChannelKind::Pipe && it.holders.is_empty())
}
