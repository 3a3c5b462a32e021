//! Keeps the breakpoints of the processes up to date, and handles their hits.
//!
//! One kind lets a thread stall, or logs it. The other shows that a basic block or a line was reached,
//! and goes at its first hit. Neither is ever looked for: a process gets the wanted ones before its
//! next turn, and loses one that is no longer wanted when a thread hits it. Where the blocks of a
//! large binary are watched, both kinds are in a [copy](CodeCopy) that its processes share.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

use quorate_frames::files;
use quorate_world::trace::{Entity, Kind};
use syscalls::Sysno;

use super::code_copy::CodeCopy;
use super::code_map::{Code, CodeMap, actor};
use super::coverage::CodeWatch;
use super::line_coverage::LineWatch;
use super::stalls::{Site, Stalls, Verdict};
use crate::kernel::Kernel;
use crate::kernel::ids::{AddressSpace, ThreadId};
use crate::machine_settings::Stall;
use crate::places::{Access, Actor, Address, CLOCK_READING, Hit, Place, SourceLine, WAKE_UP};
use crate::tracee::{Stop, Tracee, Tracer};

const MAX_SPACES: usize = 4096;

#[derive(Clone, Debug, Default)]
pub struct Breakpoints {
    pub stalls: Stalls,
    /// The stalls so far, with their places.
    pub stalled: Vec<(Stall, Place)>,
    pub coverage: Option<CodeWatch>,
    pub(super) lines: Option<LineWatch>,
    /// The copies in which this run has set its breakpoints for coverage.
    watched_copies: Vec<Rc<CodeCopy>>,
    /// The names of the programs that have listened.
    servers: BTreeSet<String>,
    spaces: BTreeMap<AddressSpace, Space>,
    /// The addresses of the breakpoints before which threads stall.
    stalled_before: BTreeMap<ThreadId, u64>,
    /// That of the thread whose turn it is. It hits the breakpoint again, which does not count.
    resumed_before: Option<u64>,
}

#[derive(Clone, Debug, Default)]
struct Space {
    map: CodeMap,
    /// The [generation](Stalls::generation) of its breakpoints and the round of the log, unless it
    /// has mapped more since.
    generation: Option<(u64, Option<u32>)>,
    has_threads: bool,
}

/// The outcome of a signal `SIGTRAP`.
#[derive(Debug)]
pub(super) enum Trap {
    /// The thread goes on with its turn.
    Passed,
    Stalls(Stall, Place),
    /// It was no breakpoint of this module, or the instruction behind one has led to this stop.
    Other(Stop),
}

impl Space {
    /// A process that shares no memory gains nothing from stalls between its system calls.
    fn can_race(&self) -> bool {
        self.has_threads || !self.map.shared.is_empty()
    }
}

/// Whether a thread's program, which has this real path, has come with the system. That of a
/// container's main process is its subject wherever it lies. Any other such program is a tool that
/// a script uses, unless it has listened.
fn is_of_system(kernel: &Kernel, thread: ThreadId, program: &Path) -> bool {
    let process = kernel.processes[thread].process;
    let node = kernel.processes[process].node;
    if kernel.mounts[node].image.is_none() {
        return files::is_program_of_host(program);
    }
    let main = kernel.processes.init(node).or(kernel.processes.under_init(node).map(|it| it.id));
    let shown = kernel.mounts[node].shown(program);
    main != Some(process) && files::is_program_of_base_image(&shown)
}

impl Breakpoints {
    /// Begins to watch the code of all processes, or ends that.
    pub fn watch(&mut self, coverage: Option<CodeWatch>) {
        self.coverage = coverage;
        self.watched_copies.clear();
        self.spaces
            .values_mut()
            .flat_map(|space| &mut space.map.code)
            .for_each(|it| it.is_watched = false);
    }

    /// The same for the project's own lines.
    pub fn watch_lines(&mut self, lines: Option<LineWatch>) {
        self.lines = lines;
        self.spaces
            .values_mut()
            .flat_map(|space| &mut space.map.code)
            .for_each(|it| it.lines = None);
    }

    /// Gives the copies the breakpoints for stalls that they had when this was saved. Preparing the
    /// processes again would read their mappings earlier than a run without a checkpoint does.
    pub(super) fn restore_stalls(&self) {
        let generation = self.stalls.generation;
        let is_prepared = |space: &&Space| space.generation.is_some_and(|it| it.0 == generation);
        for code in self.spaces.values().filter(is_prepared).flat_map(|space| &space.map.code) {
            if let Some(copy) = &code.copy {
                copy.add_stalls(generation, &code.stalls_in_copy);
            }
        }
    }

    pub fn note_server(&mut self, name: &str) {
        self.stalls.generation += u64::from(self.servers.insert(name.to_owned()));
    }

    /// A child has its parent's breakpoints.
    pub(super) fn fork(&mut self, parent: AddressSpace, child: AddressSpace) {
        if let Some(space) = self.spaces.get(&parent) {
            self.spaces.insert(child, space.clone());
        }
    }

    /// A process has mapped code or shared memory at these addresses.
    pub(super) fn note_mapping(&mut self, space: AddressSpace, new: Range<u64>) {
        self.stalls.log.forget_paused(space);
        if let Some(space) = self.spaces.get_mut(&space) {
            space
                .map
                .code
                .retain(|it| it.addresses.end <= new.start || new.end <= it.addresses.start);
            space.generation = None;
        }
    }

    /// Sets the breakpoints that a thread needs for its next turn.
    pub(super) fn prepare(
        &mut self,
        kernel: &Kernel,
        thread: ThreadId,
        (tracee, tracer): (&mut Tracee, &mut Tracer),
        scratch: u64,
    ) {
        let process = &kernel.processes[kernel.processes[thread].process];
        self.resumed_before = self.stalled_before.remove(&thread);
        self.stalls.advance(kernel);
        let log = &mut self.stalls.log;
        tracee.set_breakpoints(&log.take_due(process.address_space, thread, kernel.world.steps));
        let log_round = log.round();
        let may_stall = self.stalls.are_possible(process.node);
        let coverage = self.coverage.as_mut().filter(|it| process.node < it.machines);
        let mut lines = self.lines.as_mut().filter(|it| process.node < it.machines);
        if !may_stall && coverage.is_none() && lines.is_none() && log_round.is_none() {
            return;
        } else if self.spaces.len() > MAX_SPACES {
            let alive = BTreeSet::from_iter(kernel.processes.all().map(|(_, it)| it.address_space));
            self.spaces.retain(|space, _| alive.contains(space));
        }
        let space = self.spaces.entry(process.address_space).or_default();
        let has_threads = process.threads.len() > 1;
        let generation = Some((self.stalls.generation, log_round));
        if space.generation == generation && (space.has_threads || !has_threads) {
            return;
        }
        space.generation = generation;
        space.has_threads = has_threads;
        space.map.update(tracee);
        self.stalls.learnt.has_shared_memory |= may_stall && !space.map.shared.is_empty();
        let is_tool = is_of_system(kernel, thread, &space.map.program)
            && !self.servers.contains(&process.name);
        let mut coverage = coverage.filter(|_| !is_tool);
        let can_race = space.can_race();
        let is_compiled = !space.map.code.iter().any(|it| it.binary.is_interpreter());
        for code in &mut space.map.code {
            let mut offsets = Vec::new();
            if can_race && is_compiled && code.log_round != log_round {
                code.log_round = log_round;
                offsets.extend(code.binary.project_places());
            }
            if let Some(coverage) =
                coverage.as_mut().filter(|_| !code.is_watched && !code.binary.is_runtime())
            {
                code.is_watched = true;
                coverage.note_program(&code.binary, &process.name);
                // A log would not set the breakpoints again that the process loses by this.
                if code.copy.is_none() && log_round.is_none() {
                    code.copy =
                        CodeCopy::map(&code.binary, &code.addresses, (tracee, tracer), scratch);
                }
                let watches = (&**coverage, lines.as_deref_mut());
                offsets.extend(watch_code(code, watches, &mut self.watched_copies, kernel, tracee));
            }
            if let Some(lines) = lines.as_mut().filter(|_| code.lines.is_none()) {
                offsets.extend(lines.watch(code, tracee));
            }
            let mut stalls = Vec::new();
            if may_stall {
                stalls = self.stalls.wanted(process.node, &code.binary, can_race);
            }
            offsets.extend(code.share_stalls(tracee, self.stalls.generation, stalls));
            code.set_breakpoints(tracee, offsets);
        }
    }

    pub(super) fn handle_trap(
        &mut self,
        kernel: &mut Kernel,
        thread: ThreadId,
        tracee: &mut Tracee,
        tracer: &mut Tracer,
    ) -> Trap {
        let space_id = space_of(kernel, thread);
        let address = tracee.breakpoint_address();
        let found = self.spaces.get(&space_id).and_then(|space| {
            let (code, offset) = space.map.find(address)?;
            Some((space, code, offset, code.binary.hidden_byte(offset)?))
        });
        let Some((space, code, offset, hidden)) = found.filter(|_| tracee.is_after_int3()) else {
            return Trap::Other(Stop::Signal(nix::libc::SIGTRAP));
        };
        let Code { binary, is_watched, lines, copy, .. } = code;
        if let Some(coverage) = self.coverage.as_ref().filter(|_| *is_watched) {
            coverage.note_hit(binary, offset, kernel);
        }
        if let Some((watch, lines)) = self.lines.as_mut().zip(lines.as_ref()) {
            watch.hits.ids.extend(lines.ids_at(offset));
        }
        let stalls = &mut self.stalls;
        let may_be_wanted = stalls.may_want(binary, offset);
        let may_stall = may_be_wanted && stalls.are_possible(kernel.processes[thread].node);
        let verdict = if self.resumed_before.take_if(|it| *it == address).is_some() {
            Verdict::Pass
        } else if stalls.log.is_on() || may_stall {
            let is_shared = !space.map.shared.is_empty()
                && binary
                    .address_at(offset, &tracee.registers)
                    .is_some_and(|at| space.map.is_shared(at));
            let site = Site::Instruction { binary, is_shared, can_race: space.can_race() };
            let hit = space.map.hit(kernel, thread, tracee, binary, offset);
            judge_and_log(stalls, kernel, thread, &hit, site, || space.map.own_frame(tracee))
        } else {
            Verdict::Unwanted
        };
        let place = || Place { file: binary.clone(), number: offset, call: None };
        match verdict {
            Verdict::Unwanted
                if !stalls.log.keeps(space_id, address, thread, kernel.world.steps) =>
            {
                // Another process may still have to stall there, or to report the block.
                let is_needed = may_be_wanted || self.coverage.is_some() && !is_watched;
                if let Some(copy) = copy.as_ref().filter(|_| !is_needed) {
                    copy.remove(offset, hidden);
                }
                tracee.remove_breakpoint(hidden);
                Trap::Passed
            }
            Verdict::Stall(stall) if stall.before => {
                tracee.registers_mut().rip = address;
                self.stalled_before.insert(thread, address);
                Trap::Stalls(stall, place())
            }
            verdict => match (step_over(code, offset, hidden, (tracee, tracer)), verdict) {
                (Err(stop), _) => Trap::Other(stop),
                (Ok(()), Verdict::Stall(stall)) => Trap::Stalls(stall, place()),
                (Ok(()), _) => Trap::Passed,
            },
        }
    }

    /// Whether a thread stalls before the system call at which it has stopped.
    pub(super) fn stall_at_call(
        &mut self,
        kernel: &mut Kernel,
        thread: ThreadId,
        tracee: &Tracee,
    ) -> Option<(Stall, Place)> {
        let name = Sysno::new(tracee.call().0 as usize)?.name();
        self.stall_at_site(kernel, thread, tracee, name)
    }

    /// May let a thread stall whose sleep has just ended.
    pub(super) fn wake_up(&mut self, kernel: &mut Kernel, thread: ThreadId, tracee: &Tracee) {
        if let Some((stall, place)) = self.stall_at_site(kernel, thread, tracee, WAKE_UP) {
            self.begin_stall(kernel, thread, stall, place);
        }
    }

    /// `name` is that of a system call, or stands in for one.
    pub(super) fn stall_at_site(
        &mut self,
        kernel: &mut Kernel,
        thread: ThreadId,
        tracee: &Tracee,
        name: &'static str,
    ) -> Option<(Stall, Place)> {
        let stalls = &mut self.stalls;
        let may_stall =
            stalls.want_call(name) && stalls.are_possible(kernel.processes[thread].node);
        if !may_stall && !stalls.log.samples_call(name) {
            return None;
        }
        let map = &self.spaces.get(&space_of(kernel, thread))?.map;
        let (binary, offset, callers) = match name {
            // Only epochs look at the callers, and they have no such places.
            CLOCK_READING => map.site_of_reading(tracee).map(|(binary, at)| (binary, at, 0))?,
            _ => map.site_of_call(tracee)?,
        };
        let hit = Hit {
            place: Place { file: binary.clone(), number: offset, call: Some(name) },
            actor: actor(kernel, thread, tracee, binary),
            access: Access::Call,
            address: None,
        };
        let site = Site::Call { name, callers };
        match judge_and_log(stalls, kernel, thread, &hit, site, || map.own_frame(tracee)) {
            Verdict::Stall(stall) => Some((stall, hit.place)),
            Verdict::Unwanted | Verdict::Pass => None,
        }
    }

    /// Whether a thread stalls before an access that a hook reports. `address` is any number that is
    /// the same for the same memory of a process.
    pub fn reach_hooked(
        &mut self,
        kernel: &mut Kernel,
        thread: ThreadId,
        place: Place,
        address: Option<u64>,
        access: Access,
    ) -> Option<(Stall, Place)> {
        let hit = Hit {
            place,
            actor: Actor::Thread(thread.0),
            access,
            address: address.map(|at| Address { space: Some(space_of(kernel, thread).0), at }),
        };
        match judge_and_log(&mut self.stalls, kernel, thread, &hit, Site::Hook, || None) {
            Verdict::Stall(stall) => Some((stall, hit.place)),
            Verdict::Unwanted | Verdict::Pass => None,
        }
    }

    /// Lets a thread stand still, and records that.
    pub(super) fn begin_stall(
        &mut self,
        kernel: &mut Kernel,
        thread: ThreadId,
        stall: Stall,
        place: Place,
    ) {
        kernel.stall(thread, &stall);
        trace_stall(kernel, thread, &stall, &place);
        self.stalls.log.begin_stall(thread, kernel.now() + stall.lasts);
        self.stalled.push((stall, place));
    }
}

/// Sets the breakpoints for coverage in the code's copy, if it has one. Returns those that are left
/// to be written into the process.
fn watch_code(
    code: &mut Code,
    (blocks, mut lines): (&CodeWatch, Option<&mut LineWatch>),
    watched_copies: &mut Vec<Rc<CodeCopy>>,
    kernel: &Kernel,
    tracee: &Tracee,
) -> Vec<u32> {
    let Some(copy) = &code.copy else { return blocks.unknown_blocks(&code.binary, kernel) };
    code.lines = lines.as_mut().map(|watch| watch.lines_of(&code.binary));
    code.line_breakpoints = Arc::default();
    if !watched_copies.iter().any(|it| Rc::ptr_eq(it, copy)) {
        watched_copies.push(Rc::clone(copy));
        let mut offsets = blocks.unknown_blocks(&code.binary, kernel);
        if let Some((watch, lines)) = lines.zip(code.lines.as_ref()) {
            offsets.extend(watch.unknown_offsets(lines));
            // The stable sort only has to merge the two lists.
            offsets.sort();
            offsets.dedup();
        }
        copy.set_coverage(&offsets);
    }
    code.private_pages(tracee).into_iter().flat_map(|page| copy.coverage_in_page(page)).collect()
}

/// A step that changes the copy instead of the process leaves the page shared.
fn step_over(
    code: &Code,
    offset: u32,
    hidden: u8,
    (tracee, tracer): (&mut Tracee, &mut Tracer),
) -> Result<(), Stop> {
    match code.copy.as_ref().filter(|copy| copy.has_stall(offset)) {
        Some(copy) => tracee.step_over(tracer, hidden, |byte| copy.write(offset.into(), &[byte])),
        None => tracee.step_over(tracer, hidden, |_| {}),
    }
}

fn space_of(kernel: &Kernel, thread: ThreadId) -> AddressSpace {
    kernel.processes[kernel.processes[thread].process].address_space
}

fn judge_and_log(
    stalls: &mut Stalls,
    kernel: &mut Kernel,
    thread: ThreadId,
    hit: &Hit,
    site: Site<'_>,
    own_frame: impl FnOnce() -> Option<SourceLine>,
) -> Verdict {
    let node = kernel.processes[thread].node;
    let verdict = match stalls.are_possible(node) {
        true => stalls.judge(&mut kernel.world, node, hit, site),
        false => Verdict::Unwanted,
    };
    stalls.log.record(thread, hit, kernel.now(), matches!(verdict, Verdict::Stall(_)), own_frame);
    verdict
}

/// The few stalls of a list are faults, which a report shows. The many that are drawn are notes.
fn trace_stall(kernel: &mut Kernel, thread: ThreadId, stall: &Stall, place: &Place) {
    let id = kernel.processes.shown_id(thread);
    let world = &mut kernel.world;
    if !world.trace.is_on() {
        return;
    }
    let source = place.source().to_string();
    let action = stall.action(&source);
    let node = stall.node;
    if stall.place.is_empty() {
        let note = format!("thread {id} {action}");
        let about = vec![Entity::topic(Stall::KIND), Entity::Text(source)];
        return world.trace.step(world.now, node, Kind::Run, |step| {
            step.note(note, about);
        });
    }
    let text = format!("thread {id} of {} {action}", world.config.machines[node.index()].name);
    let fault = serde_json::json!({ "kind": Stall::KIND, "node": node });
    world.trace.event(world.now, || Kind::Fault { fault, text });
}
