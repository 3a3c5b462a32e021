//! The processes that are resident on the tracer's thread: they move in, follow the calls that Linux
//! carries out for them, and move out.

use std::cell::RefCell;
use std::io;
use std::sync::{Arc, Weak};

use quorate_resident::{Host, Space};

use super::accounts::Stay;
use super::mapped_files::MappedFiles;
use super::memory_copy::{ALL, MemoryCopy};
use super::{Reach, RealSpace, SpaceId};
use crate::PAGE_BYTES;
use crate::tracee::memory_map::mappings_of;
use crate::tracee::{Mapping, Tracer};

thread_local! {
    /// They are no part of the tracer, since a [`Memory`](crate::tracee::Memory) borrows nothing.
    static RESIDENTS: RefCell<Residents> = RefCell::default();
}

#[derive(Debug, Default)]
pub(in crate::tracee) struct Residents {
    all: Vec<Resident>,
    host: Option<Host>,
    files: MappedFiles,
    /// Counts the turns of all processes.
    turns: u64,
    has_lost_one: bool,
}

#[derive(Debug)]
struct Resident {
    /// It ends with the last thread of the process.
    owner: Weak<RealSpace>,
    id: SpaceId,
    copy: MemoryCopy,
    stay: Stay,
    last_turn: u64,
}

impl Residents {
    pub(in crate::tracee) fn with<T>(work: impl FnOnce(&mut Residents) -> T) -> T {
        RESIDENTS.with_borrow_mut(work)
    }

    /// Returns the host's ticks if the process is resident, which it may just have become.
    pub(super) fn begin_turn(
        &mut self,
        space: &Arc<RealSpace>,
        may_move_in: bool,
        tracer: &mut Tracer,
    ) -> Option<u32> {
        self.turns += 1;
        if may_move_in && self.position(space.id).is_none() {
            let stay = space.note_stop()?;
            if self.host.is_none() {
                self.host = Host::claim().inspect_err(|_| tracer.residency = None).ok();
            }
            self.host.as_ref()?;
            self.move_in(space, stay).ok()?;
            tracer.residency.as_ref()?.note_use();
        }
        let position = self.position(space.id)?;
        self.all[position].last_turn = self.turns;
        self.all[position].stay.note_stop();
        self.host.as_ref().map(Host::ticks)
    }

    /// The memory of a process, if that is resident.
    pub(in crate::tracee) fn memory_of(&mut self, id: SpaceId) -> Option<(&mut Space, &mut Host)> {
        let position = self.position(id)?;
        Some((&mut self.all[position].copy.space, self.host.as_mut()?))
    }

    /// Gives the real process what Linux needs for a call.
    pub(in crate::tracee) fn before_call(&mut self, space: &RealSpace, reach: &Reach) {
        let (Some(position), Some(host)) = (self.position(space.id), &self.host) else {
            return space.note_call(reach);
        };
        let Resident { copy, stay, .. } = &mut self.all[position];
        let written = match reach {
            Reach::Anything => return self.evict(position),
            _ if !stay.note_call(reach) => return self.evict(position),
            Reach::Bytes(all) => {
                all.iter().try_for_each(|it| copy.write_back_bytes(host, it.clone()))
            }
            Reach::Mappings(all) => {
                all.iter().try_for_each(|it| copy.write_back_pages(host, it.clone()))
            }
            Reach::Fork => copy.write_back_pages(host, ALL),
        };
        if written.is_err() {
            self.lose(space);
        }
    }

    /// Takes over what that call has changed.
    pub(in crate::tracee) fn after_call(&mut self, space: &RealSpace, reach: &Reach) {
        let (Some(position), Some(host)) = (self.position(space.id), &self.host) else {
            return;
        };
        let copy = &mut self.all[position].copy;
        match reach {
            Reach::Bytes(all) => {
                if all.iter().any(|it| copy.fetch_bytes(host, it.clone()).is_err()) {
                    self.lose(space);
                }
            }
            Reach::Mappings(all) => {
                all.iter().for_each(|it| copy.space.unmap(it.clone()));
                if mappings_of(space.process)
                    .and_then(|it| copy.follow(&it, &mut self.files))
                    .is_err()
                {
                    self.evict(position);
                }
            }
            Reach::Fork | Reach::Anything => {}
        }
    }

    /// Repeats a change that the tracer has made to the real process's code.
    pub(in crate::tracee) fn write_code(&mut self, space: &RealSpace, address: u64, bytes: &[u8]) {
        if self
            .memory_of(space.id)
            .is_some_and(|(own, host)| own.overwrite(host, address, bytes).is_err())
        {
            self.lose(space);
        }
    }

    /// The memory that a resident process has written to, which the real one may not have yet.
    pub(in crate::tracee) fn written_bytes(&self, space: &RealSpace) -> u64 {
        let pages =
            self.position(space.id).and_then(|it| self.all[it].copy.written_pages(ALL).ok());
        pages.map_or(0, |it| it.len() as u64 * PAGE_BYTES)
    }

    /// The same for the pages of files that it has used.
    pub(in crate::tracee) fn touched_file_bytes(&self, space: &RealSpace) -> u64 {
        let pages =
            self.position(space.id).and_then(|it| self.all[it].copy.touched_file_pages(ALL).ok());
        pages.map_or(0, |it| it.len() as u64 * PAGE_BYTES)
    }

    pub(super) fn note_long_turn(&mut self, space: &RealSpace) {
        if let Some(position) = self.position(space.id) {
            self.all[position].stay.note_long_turn();
        }
    }

    pub(super) fn move_out(&mut self, space: &RealSpace) {
        if let Some(position) = self.position(space.id) {
            self.evict(position);
        }
    }

    /// Records that the real process can no longer be brought to the state that it should have.
    pub(super) fn lose(&mut self, space: &RealSpace) {
        self.has_lost_one = true;
        if let Some(position) = self.position(space.id) {
            self.all.swap_remove(position).stay.give_up();
        }
    }

    pub(in crate::tracee) fn has_lost_one(&self) -> bool {
        self.has_lost_one
    }

    pub(in crate::tracee) fn forget_ended(&mut self) {
        self.all.retain(|it| it.owner.strong_count() > 0);
    }

    /// Frees the addresses and the host for the next run.
    pub(in crate::tracee) fn end_run(&mut self) {
        self.all.clear();
        (self.host, self.has_lost_one) = (None, false);
    }

    fn position(&self, id: SpaceId) -> Option<usize> {
        self.all.iter().position(|it| it.id == id)
    }

    fn move_in(&mut self, space: &Arc<RealSpace>, stay: Stay) -> io::Result<()> {
        self.forget_ended();
        let mappings = mappings_of(space.process)?;
        let mut copy = loop {
            // An eviction may have freed a key.
            let copy = MemoryCopy::empty(space.process);
            let is_rival = |it: &Resident| it.is_in_the_way_of(&copy.space, &mappings);
            let Some(rival) = self.all.iter().position(is_rival) else { break copy };
            if self.turns - self.all[rival].last_turn < space.missed() {
                return Err(io::ErrorKind::AddrInUse.into());
            }
            self.evict(rival);
        };
        copy.follow(&mappings, &mut self.files)?;
        space.begin_stay();
        let owner = Arc::downgrade(space);
        self.all.push(Resident { owner, id: space.id, copy, stay, last_turn: self.turns });
        Ok(())
    }

    fn evict(&mut self, position: usize) {
        let Resident { copy, mut stay, .. } = self.all.swap_remove(position);
        if self.host.as_ref().is_none_or(|host| copy.write_back_pages(host, ALL).is_err()) {
            self.has_lost_one = true;
            stay.give_up();
        }
    }
}

impl Resident {
    /// Whether it has some of a newcomer's addresses, or one of the two could write to the other.
    fn is_in_the_way_of(&self, newcomer: &Space, mappings: &[Mapping]) -> bool {
        let own = &self.copy.space;
        !(own.is_protected() && newcomer.is_protected())
            || mappings.iter().any(|it| own.regions_in(it.addresses.clone()).next().is_some())
    }
}
