//! Saves all real processes of a run beside a clone of its kernel, and restores them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::rc::Rc;
use std::sync::Arc;

use quorate_world::NodeId;

use super::Supervisor;
use super::breakpoints::Breakpoints;
use super::endless_turns::EndlessTurn;
use super::hooks::Hooks;
use super::time_slices::TimeSlices;
use crate::kernel::Kernel;
use crate::kernel::ids::ThreadId;
use crate::tracee::{MemoryCopies, SavedProcess, SharedPages};

/// A thread, and its addresses of scratch memory and of robust futexes.
type SavedThread = (ThreadId, u64, u64);

/// It must stay on the thread that made it.
#[derive(Debug)]
pub struct SavedSupervisor {
    processes: Vec<(SavedProcess, Vec<SavedThread>)>,
    segments: BTreeMap<(NodeId, i32), Arc<File>>,
    pages: Rc<SharedPages>,
    breakpoints: Breakpoints,
    hooks: Hooks,
    slices: TimeSlices,
    endless_turns: Vec<EndlessTurn>,
    /// The most memory that it can take.
    pub bytes: u64,
}

impl Supervisor {
    /// `kernel` is a clone of the run's, and gets memory of its own. Some moments cannot be saved:
    /// within `vfork`, between a bad access and its signal, while a real file of `/proc` is open, and
    /// while the run depends on its future.
    pub fn save(&mut self, kernel: &mut Kernel) -> io::Result<SavedSupervisor> {
        if kernel.now() < self.slices.foreseen_until {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        let tracees = &mut self.tracees;
        let alive = Vec::from_iter(
            kernel.processes.all().filter(|(_, it)| it.is_alive()).map(|(id, it)| (id, it.clone())),
        );
        let spaces = BTreeSet::from_iter(alive.iter().map(|(_, it)| it.address_space));
        let mut threads = alive.iter().flat_map(|(_, it)| &it.threads);
        if spaces.len() < alive.len() || threads.any(|id| tracees[*id].fault_signal.is_some()) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        let (mut copies, mut segments) = (MemoryCopies::default(), tracees.segments.clone());
        let mut restored = tracees.restored_memory.clone();
        let held = kernel.storage.mapped_copies().chain(segments.values_mut()).chain(&mut restored);
        held.into_iter().try_for_each(|file| copies.replace(file))?;
        let mut processes = Vec::new();
        for (id, process) in alive {
            let own = Vec::from_iter(
                process
                    .threads
                    .iter()
                    .map(|it| (*it, tracees[*it].scratch, tracees[*it].robust_list)),
            );
            let mut threads =
                Vec::from_iter(process.threads.iter().map(|it| tracees[*it].tracee.clone()));
            let is_of_host = |descriptor| {
                kernel.descriptors.get(id, descriptor).is_none()
                    && !process.placeholders.spares().contains(&descriptor)
            };
            let saved = SavedProcess::of(
                &mut threads,
                &mut tracees.tracer,
                own[0].1,
                &mut copies,
                is_of_host,
            );
            process
                .threads
                .iter()
                .zip(threads)
                .for_each(|(id, tracee)| tracees[*id].tracee = tracee);
            processes.push((saved?, own));
        }
        kernel.scheduler.rename_shared_memory(&copies.inodes()?);
        let bytes =
            copies.bytes() + processes.iter().map(|(process, _)| process.bytes).sum::<u64>();
        let mut breakpoints = tracees.breakpoints.clone();
        breakpoints.watch(None);
        breakpoints.watch_lines(None);
        Ok(SavedSupervisor {
            processes,
            segments,
            pages: Rc::clone(&tracees.pages),
            breakpoints,
            hooks: tracees.hooks.clone(),
            slices: self.slices.clone(),
            endless_turns: self.endless_turns.borrow().before(kernel.world.steps),
            bytes,
        })
    }

    /// Fills a new supervisor. `kernel` is a clone of the saved one, and gets memory of its own.
    pub fn restore(&mut self, saved: &mut SavedSupervisor, kernel: &mut Kernel) -> io::Result<()> {
        let (tracees, mut copies) = (&mut self.tracees, MemoryCopies::default());
        (tracees.pages, tracees.breakpoints) = (Rc::clone(&saved.pages), saved.breakpoints.clone());
        tracees.breakpoints.restore_stalls();
        self.slices = saved.slices.clone();
        self.endless_turns.borrow_mut().known.clone_from(&saved.endless_turns);
        tracees.hooks = saved.hooks.clone();
        tracees.segments = saved.segments.clone();
        tracees.restored_memory =
            saved.processes.iter().flat_map(|(it, _)| it.anonymous_memory()).cloned().collect();
        let held = kernel.storage.mapped_copies().chain(tracees.segments.values_mut());
        held.chain(&mut tracees.restored_memory).try_for_each(|file| copies.replace(file))?;
        for (process, own) in &mut saved.processes {
            for (tracee, (id, scratch, robust_list)) in
                process.restore(&mut tracees.tracer, &mut copies)?.into_iter().zip(own)
            {
                tracees.add(*id, tracee, *scratch);
                tracees[*id].robust_list = *robust_list;
            }
        }
        kernel.scheduler.rename_shared_memory(&copies.inodes()?);
        Ok(())
    }
}

impl SavedSupervisor {
    /// Its memory now, with only its share of the pages that others have too. This is slow.
    pub fn proportional_bytes(&self) -> u64 {
        self.bytes - self.processes.iter().map(|(process, _)| process.shared_bytes()).sum::<u64>()
    }

    pub fn processes(&self) -> usize {
        self.processes.len()
    }
}
