//! Keeps the breakpoints of the processes up to date, and handles their hits.
//!
//! One kind lets a thread stall. The other shows that a basic block was reached, and goes at its
//! first hit. Neither is ever looked for: a process gets the wanted ones before its next turn, and
//! loses one that is no longer wanted when a thread hits it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use quorate_engine::campaign::FeatureKind;
use syscalls::Sysno;

use super::coverage::{CodeWatch, block_name};
use super::stalls::{CodeLocation, Stalls, Verdict};
use crate::binary::Binary;
use crate::kernel::Kernel;
use crate::kernel::features::name_of;
use crate::kernel::ids::{AddressSpace, ProcessId};
use crate::machine_settings::Stall;
use crate::tracee::{Mapping, SharedPages, Stop, Tracee, Tracer};

/// The site of a system call is told by this many return addresses, in this much of the stack.
const SITE_ADDRESSES: usize = 4;
const SITE_WORDS: usize = 64;
/// A program in these folders is a tool that a script uses, unless it has listened.
const SYSTEM_FOLDERS: [&str; 3] = ["/usr", "/bin", "/sbin"];
const MAX_SPACES: usize = 4096;

#[derive(Clone, Debug, Default)]
pub struct Breakpoints {
    pub stalls: Stalls,
    /// The stalls so far, with the binaries in which they were.
    pub stalled: Vec<(Stall, Arc<Binary>)>,
    pub coverage: Option<CodeWatch>,
    /// The names of the programs that have listened.
    servers: BTreeSet<String>,
    spaces: BTreeMap<AddressSpace, Space>,
}

#[derive(Clone, Debug, Default)]
struct Space {
    code: Vec<Code>,
    /// The [generation](Stalls::generation) of its breakpoints, unless it has mapped more since.
    generation: Option<u64>,
    has_threads: bool,
    /// The addresses of its writable shared mappings.
    shared: Vec<Range<u64>>,
}

/// A mapped part of a binary.
#[derive(Clone, Debug)]
struct Code {
    binary: Arc<Binary>,
    addresses: Range<u64>,
    offset: u64,
    is_program: bool,
    is_watched: bool,
}

/// The outcome of a signal `SIGTRAP`.
#[derive(Debug)]
pub(super) enum Trap {
    /// The thread goes on with its turn.
    Passed,
    Stalls(Stall, Arc<Binary>),
    /// It was no breakpoint of this module, or the instruction behind one has led to this stop.
    Other(Stop),
}

impl Code {
    fn offset_of(&self, address: u64) -> Option<u32> {
        self.addresses
            .contains(&address)
            .then(|| (address - self.addresses.start + self.offset) as u32)
    }

    fn address_of(&self, offset: u32) -> Option<u64> {
        let address = u64::from(offset).checked_sub(self.offset)? + self.addresses.start;
        self.addresses.contains(&address).then_some(address)
    }
}

impl Space {
    /// A process that shares no memory gains nothing from stalls between its system calls.
    fn can_race(&self) -> bool {
        self.has_threads || !self.shared.is_empty()
    }

    fn find(&self, address: u64) -> Option<(&Code, u32)> {
        self.code.iter().find_map(|code| Some((code, code.offset_of(address)?)))
    }
}

impl Breakpoints {
    /// Begins to watch the code of all processes, or ends that.
    pub fn watch(&mut self, coverage: Option<CodeWatch>) {
        self.coverage = coverage;
        self.spaces
            .values_mut()
            .flat_map(|space| &mut space.code)
            .for_each(|it| it.is_watched = false);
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
        if let Some(space) = self.spaces.get_mut(&space) {
            space.code.retain(|it| it.addresses.end <= new.start || new.end <= it.addresses.start);
            space.generation = None;
        }
    }

    /// Sets the breakpoints that a process needs for its next turn.
    pub(super) fn prepare(&mut self, kernel: &Kernel, id: ProcessId, tracee: &Tracee) {
        self.stalls.advance(kernel.now(), kernel.world.steps);
        let process = &kernel.processes[id];
        let may_stall = self.stalls.are_possible(process.node);
        let coverage = self.coverage.as_mut().filter(|it| process.node < it.machines);
        if !may_stall && coverage.is_none() {
            return;
        } else if self.spaces.len() > MAX_SPACES {
            let alive = BTreeSet::from_iter(kernel.processes.all().map(|(_, it)| it.address_space));
            self.spaces.retain(|space, _| alive.contains(space));
        }
        let (space, has_threads) =
            (self.spaces.entry(process.address_space).or_default(), process.threads.len() > 1);
        if space.generation == Some(self.stalls.generation) && (space.has_threads || !has_threads) {
            return;
        }
        let mappings = tracee.mappings();
        let is_shared =
            |it: &Mapping| it.is_shared && it.is_writable && !SharedPages::is_mapped_by(it);
        (space.generation, space.has_threads) = (Some(self.stalls.generation), has_threads);
        space.shared =
            mappings.iter().filter(|it| is_shared(it)).map(|it| it.addresses.clone()).collect();
        self.stalls.has_shared_memory |= may_stall && !space.shared.is_empty();
        let program = tracee.program().unwrap_or_default();
        for Mapping { addresses, offset, path, .. } in
            mappings.into_iter().filter(|it| it.is_executable && !it.is_shared)
        {
            if let Some(binary) =
                space.find(addresses.start).is_none().then(|| Binary::at(&path)).flatten()
            {
                space.code.push(Code {
                    binary,
                    addresses,
                    offset,
                    is_program: path == program,
                    is_watched: false,
                });
            }
        }
        let is_tool = SYSTEM_FOLDERS.iter().any(|it| program.starts_with(it))
            && !self.servers.contains(&process.name);
        let mut coverage = coverage.filter(|_| !is_tool);
        let may_stall = may_stall && space.can_race();
        for code in &mut space.code {
            let mut offsets = Vec::new();
            if may_stall {
                offsets = self.stalls.wanted(process.node, &code.binary);
            }
            if let Some(coverage) =
                coverage.as_mut().filter(|_| !code.is_watched && !code.binary.is_runtime())
            {
                code.is_watched = true;
                coverage.programs.insert(code.binary.path.display().to_string());
                offsets.extend(coverage.unknown_blocks(&code.binary, kernel));
            }
            offsets.sort_unstable();
            tracee.set_breakpoints(&Vec::from_iter(
                offsets.into_iter().filter_map(|it| code.address_of(it)),
            ));
        }
    }

    pub(super) fn handle_trap(
        &mut self,
        kernel: &mut Kernel,
        id: ProcessId,
        tracee: &mut Tracee,
        tracer: &mut Tracer,
    ) -> Trap {
        let process = &kernel.processes[id];
        let (node, space) = (process.node, self.spaces.get(&process.address_space));
        let found = space.and_then(|space| {
            let (code, offset) = space.find(tracee.breakpoint_address())?;
            Some((space, code, offset, code.binary.hidden_byte(offset)?))
        });
        let Some((space, Code { binary, is_watched, .. }, offset, hidden)) =
            found.filter(|_| tracee.is_after_int3())
        else {
            return Trap::Other(Stop::Signal(nix::libc::SIGTRAP));
        };
        if *is_watched && binary.blocks().binary_search(&offset).is_ok() {
            kernel.world.note_feature(FeatureKind::Code, block_name(binary, offset), 0);
        }
        let verdict = match space.can_race() && self.stalls.are_possible(node) {
            true => {
                let is_shared = !space.shared.is_empty()
                    && (binary.address_at(offset, &tracee.registers))
                        .is_some_and(|at| space.shared.iter().any(|it| it.contains(&at)));
                let place = CodeLocation { binary, offset, call: None, is_shared };
                self.stalls.judge(node, place, kernel.now())
            }
            false => Verdict::Unwanted,
        };
        if let Verdict::Unwanted = verdict {
            tracee.remove_breakpoint(hidden);
            return Trap::Passed;
        }
        match (tracee.step_over(tracer, hidden), verdict) {
            (Err(stop), _) => Trap::Other(stop),
            (Ok(()), Verdict::Stall(stall)) => Trap::Stalls(stall, Arc::clone(binary)),
            (Ok(()), _) => Trap::Passed,
        }
    }

    /// Whether a thread stalls before the system call at which it has stopped.
    pub(super) fn stall_at_call(
        &mut self,
        kernel: &Kernel,
        id: ProcessId,
        tracee: &Tracee,
    ) -> Option<(Stall, Arc<Binary>)> {
        let process = &kernel.processes[id];
        let is_wanted = self.stalls.want_calls() && self.stalls.are_possible(process.node);
        let space = self.spaces.get(&process.address_space).filter(|_| is_wanted)?;
        let name = Sysno::new(tracee.call().0 as usize)?.name();
        // Unwinding would be slow. A stale return address only splits a site.
        let words = tracee.memory().read_words::<SITE_WORDS>(tracee.registers.rsp);
        let addresses = std::iter::once(tracee.registers.rip).chain(words.into_iter().flatten());
        let site = Vec::from_iter(
            addresses.filter_map(|it| space.find(it.wrapping_sub(1))).take(1 + SITE_ADDRESSES),
        );
        let hash = site.iter().fold(0, |hash, (_, offset)| name_of((hash, offset)));
        let is_own = |(code, offset): &&(&Code, u32)| code.binary.is_own(*offset);
        let mut own = site.iter().filter(is_own);
        let (Code { binary, .. }, offset) =
            *own.clone().find(|it| it.0.is_program).or(own.next()).or(site.last())?;
        match self.stalls.judge(
            process.node,
            CodeLocation { binary, offset, call: Some((name, hash)), is_shared: false },
            kernel.now(),
        ) {
            Verdict::Stall(stall) => Some((stall, Arc::clone(binary))),
            Verdict::Unwanted | Verdict::Pass => None,
        }
    }
}
