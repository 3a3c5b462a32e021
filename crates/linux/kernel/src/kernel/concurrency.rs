//! Finds the moment from which a test depends on timing, since its runs fork from there.
//!
//! A JVM has threads and timeouts long before that, and a build tool has more. So in a JVM only the
//! threads count that have run the project's code.

use super::Kernel;
use super::ids::{ProcessId, ThreadId};
use super::notices::{Concurrency, Notice};
use crate::observations::Observation;

impl Kernel {
    /// The thread that takes its step has done something whose timing can vary.
    pub(super) fn note_concurrency(&mut self, kind: Concurrency) {
        if self.world.awaited_concurrency.is_none_or(|awaited| kind < awaited) {
            return;
        }
        let thread = self.running.and_then(|id| self.processes.thread(id));
        let jvm = thread.and_then(|it| self.jvms.get(&self.processes[it.process].address_space));
        if jvm.is_none_or(|first| *first == self.running) {
            self.announce_concurrency();
        }
    }

    pub(super) fn note_timeout(&mut self) {
        self.world.observations.note(Observation::Timeout);
        let awaited = self.world.awaited_concurrency;
        self.note_concurrency(Concurrency::Thread);
        if awaited != self.world.awaited_concurrency {
            self.world.observations.note(Observation::TimeoutAtZero);
        }
    }

    /// Comes before each turn.
    pub(crate) fn await_readings_if_due(&mut self) {
        let world = &mut self.world;
        if world.awaits_reading_from.take_if(|step| *step <= world.steps).is_some() {
            world.awaited_concurrency = world.awaited_concurrency.and(Some(Concurrency::Reading));
        }
    }

    pub(crate) fn note_clock_reading(&mut self) {
        self.world.observations.note(Observation::Clock);
        self.note_concurrency(Concurrency::Reading);
    }

    pub(super) fn note_first_test(&mut self) {
        if self.world.awaited_concurrency.is_some() {
            self.announce_concurrency();
        }
    }

    /// A process has become a JVM with hooks.
    pub(crate) fn note_jvm(&mut self, process: ProcessId) {
        if let Some(awaited) = &mut self.world.awaited_concurrency
            && *awaited != Concurrency::FirstTest
        {
            // A build tool starts the tests' JVM through a shell.
            if *awaited == Concurrency::Process {
                *awaited = Concurrency::Thread;
            }
            self.jvms.insert(self.processes[process].address_space, None);
        }
    }

    /// A thread of a JVM runs the project's code. It may be one of a pool that a tool has started.
    pub(crate) fn note_project_code(&mut self, thread: ThreadId) {
        let space = self.processes[self.processes[thread].process].address_space;
        if self.jvms.get_mut(&space).is_some_and(|first| *first.get_or_insert(thread) != thread) {
            self.announce_concurrency();
        }
    }

    fn announce_concurrency(&mut self) {
        self.world.awaited_concurrency = None;
        self.world.notices.push_back(Notice::Concurrent);
        self.jvms.clear();
    }
}
