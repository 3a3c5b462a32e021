//! Answers the hooks that run inside a JVM or CPython.
//!
//! A reported event is like the hit of a breakpoint: unless its thread stalls, the turn goes on, and
//! no time passes.

mod hash_order;
mod java_classes;
mod java_lines;
mod python_lines;

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_coverage::FeatureKind;
use quorate_hooks::protocol::{
    BEGIN_STALL, HAS_HOOKS, HASH_ORDER, JAVA_EVENT, JAVA_REACHED, NO_PLACE, PYTHON_EVENT, Reply,
};

use self::hash_order::HashOrders;
use self::java_classes::JavaClasses;
use self::java_lines::JavaLines;
use self::python_lines::PythonLines;
use super::breakpoints::{Breakpoints, Trap};
use crate::kernel::Kernel;
use crate::kernel::features::name_of;
use crate::kernel::ids::ThreadId;
use crate::machine_settings::Stall;
use crate::places::{Access, HookedPlace, Place, SourceLine};
use crate::tracee::{Memory, Tracee};

/// A period has at least this many steps, and this many for each of its reports. A report costs
/// about as much as a step, so they add at most a half to a long run.
const MIN_PERIOD_STEPS: u64 = 5000;
const STEPS_PER_REPORT: u64 = 2;
/// The number of a place in Python has its line above these bits of its instruction's offset.
const PYTHON_OFFSET_BITS: u32 = 12;

#[derive(Clone, Debug, Default)]
pub(super) struct Hooks {
    pub(super) java_classes: JavaClasses,
    pub(super) java_lines: JavaLines,
    pub(super) python_lines: PythonLines,
    hash_orders: HashOrders,
    /// The stalls of the threads that are releasing the GIL for them.
    announced: BTreeMap<ThreadId, (Stall, Place)>,
    period: Period,
}

/// A hook reports a place ever less, until the next period begins.
#[derive(Clone, Copy, Debug, Default)]
struct Period {
    number: u8,
    first_step: u64,
    reports: u64,
}

#[derive(Clone, Debug)]
struct HookEvent {
    place: Place,
    access: Access,
    /// It is equal for events that may reach the same memory.
    target: Option<u64>,
}

impl Hooks {
    /// Answers the system call at which a thread has stopped, if that reports an event.
    pub(super) fn handle_report(
        &mut self,
        kernel: &mut Kernel,
        breakpoints: &mut Breakpoints,
        thread: ThreadId,
        tracee: &mut Tracee,
    ) -> Option<Trap> {
        let (number, arguments) = tracee.call();
        let mut must_stall = false;
        let stall = match number {
            HASH_ORDER => {
                let seed =
                    self.hash_orders.answer(kernel, &self.java_classes, tracee.memory(), arguments);
                tracee.answer(seed);
                return Some(Trap::Passed);
            }
            JAVA_EVENT if arguments[1] == NO_PLACE => None,
            JAVA_EVENT => {
                let event = self.java_classes.event(arguments[0], arguments[1])?;
                kernel.note_project_code(thread);
                self.judge(kernel, breakpoints, thread, event)
            }
            PYTHON_EVENT => {
                let event = python_event(tracee.memory(), arguments);
                let stall = self.judge(kernel, breakpoints, thread, event);
                must_stall = stall.is_some();
                self.announced.extend(stall.map(|stall| (thread, stall)));
                None
            }
            BEGIN_STALL => self.announced.remove(&thread),
            _ => return self.handle_coverage(kernel, thread, tracee),
        };
        tracee.answer(Reply { period: self.period(kernel), must_stall }.encode() as i64);
        Some(stall.map_or(Trap::Passed, |(stall, place)| Trap::Stalls(stall, place)))
    }

    fn handle_coverage(
        &mut self,
        kernel: &Kernel,
        thread: ThreadId,
        tracee: &mut Tracee,
    ) -> Option<Trap> {
        let answer = match tracee.call() {
            (HAS_HOOKS, _) => kernel.world.config.has_hooks.into(),
            (JAVA_REACHED, [probe, ..]) => {
                self.java_lines.reach(probe);
                0
            }
            _ => self.python_lines.answer(kernel, thread, tracee)?,
        };
        tracee.answer(answer);
        Some(Trap::Passed)
    }

    /// The number of the present period.
    pub(super) fn period(&mut self, kernel: &Kernel) -> u8 {
        let length = MIN_PERIOD_STEPS.max(STEPS_PER_REPORT * self.period.reports);
        if kernel.world.steps >= self.period.first_step + length {
            let number = self.period.number.wrapping_add(1);
            self.period = Period { number, first_step: kernel.world.steps, reports: 0 };
        }
        self.period.number
    }

    fn judge(
        &mut self,
        kernel: &mut Kernel,
        breakpoints: &mut Breakpoints,
        thread: ThreadId,
        HookEvent { place, access, target }: HookEvent,
    ) -> Option<(Stall, Place)> {
        self.period.reports += 1;
        let line = name_of((place.file.name(), place.source().line));
        kernel.world.note_feature(FeatureKind::Code, line, 0);
        breakpoints.reach_hooked(kernel, thread, place, target, access)
    }
}

fn python_event(memory: Memory, [file, function, line, offset, ..]: [u64; 6]) -> HookEvent {
    let text = |address| {
        String::from_utf8_lossy(&memory.read_c_string(address).unwrap_or_default()).into_owned()
    };
    let file = text(file);
    let source =
        SourceLine { function: Some(text(function)), path: file.clone(), line: Some(line as u32) };
    let number = ((line << PYTHON_OFFSET_BITS) | (offset % (1 << PYTHON_OFFSET_BITS))) as u32;
    let place = Place { file: Arc::new(HookedPlace { file, number, source }), number, call: None };
    HookEvent { place, access: Access::Call, target: None }
}
