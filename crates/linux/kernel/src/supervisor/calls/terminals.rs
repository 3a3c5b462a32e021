//! Finds, opens, reads and writes pseudo-terminals.

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc::{S_IFCHR, SIG_IGN, SIGTTIN, SIGTTOU, TOSTOP};

use crate::kernel::clocks::SECOND;
use crate::kernel::fs::{Device, InodeId, InodeKind};
use crate::kernel::ids::{FileId, TerminalId};
use crate::kernel::scheduler::WaitKey;
use crate::kernel::signals::bit;
use crate::kernel::terminals::{LineDiscipline, Side};
use crate::supervisor::answer::{Answer, OnSignal, block, fail, require};
use crate::supervisor::buffers::Buffers;
use crate::supervisor::call::Call;

const VTIME_UNIT: u64 = SECOND / 10;

/// An open side of a terminal.
#[derive(Clone, Copy, Debug)]
pub(super) struct TerminalFile {
    pub(super) file: FileId,
    pub(super) terminal: TerminalId,
    pub(super) side: Side,
}

/// The device at a path, if it is one for pseudo-terminals.
pub(super) fn find(call: &mut Call<'_>, names: &[&str]) -> Option<InodeId> {
    match names {
        ["dev", "ptmx"] | ["dev", "pts", "ptmx"] => {
            let path = ["/"].iter().chain(names).collect();
            Some(call.tree().add_pseudo(InodeKind::Device(Device::Multiplexer), path))
        }
        ["dev", "pts", name] => slaves(call).find(|(own, _)| own == name).map(|(_, inode)| inode),
        _ => None,
    }
}

/// The names and file types of such devices in a folder.
pub(super) fn list(call: &Call<'_>, names: &[&str]) -> Vec<(String, u32)> {
    let ptmx = ("ptmx".to_owned(), S_IFCHR);
    match names {
        ["dev"] => vec![ptmx],
        ["dev", "pts"] => slaves(call).map(|(name, _)| (name, S_IFCHR)).chain([ptmx]).collect(),
        _ => Vec::new(),
    }
}

fn slaves(call: &Call<'_>) -> impl Iterator<Item = (String, InodeId)> {
    let own =
        call.kernel.terminals.iter().filter(|(id, it)| id.node == call.node && !it.is_hung_up());
    own.map(|(id, terminal)| (id.number.to_string(), terminal.inode))
}

pub(super) fn open_master(call: &mut Call<'_>, inode: InodeId, flags: OFlag) -> Answer {
    let file = call.kernel.open_master(call.process, inode, flags)?;
    call.add_descriptor(file, flags)
}

pub(super) fn open_slave(
    call: &mut Call<'_>,
    id: TerminalId,
    inode: InodeId,
    flags: OFlag,
) -> Answer {
    let file = call.kernel.open_slave(call.process, id, inode, flags)?;
    call.add_descriptor(file, flags)
}

pub(super) fn open_controlling(call: &mut Call<'_>, inode: InodeId, flags: OFlag) -> Answer {
    let id = call.caller().terminal.ok_or(Errno::ENXIO)?;
    open_slave(call, id, inode, flags)
}

impl TerminalFile {
    pub(super) fn read(self, call: &mut Call<'_>, into: &Buffers) -> Answer {
        let terminal = &call.kernel.terminals[self.terminal];
        let (minimum, time) = terminal.discipline.minimum_and_time(self.side);
        if terminal.is_hung_up() {
            // Only a read that was waiting gets the error.
            return if call.is_retry { moved_or_broken(call) } else { Ok(0) };
        } else if self.side == Side::Slave && call.progress().moved == 0 {
            self.require_foreground(call, SIGTTIN)?;
        }
        let moved = call.progress().moved as usize;
        if moved >= into.len() {
            return Ok(moved as u64);
        } else if minimum == 0 {
            call.set_timeout(Some(u64::from(time) * VTIME_UNIT));
        }
        if let Some(bytes) = self.change(call, |it| it.read(self.side, into.len() - moved)) {
            call.progress().moved += into.write(moved, &bytes)?;
            if bytes.is_empty() || moved + bytes.len() >= into.len().min(minimum.into()) {
                return Ok(call.progress().moved);
            } else if time > 0 {
                // With a minimum, the time is that between two bytes.
                let clocks = call.kernel.world.clocks(call.node);
                let deadline = clocks.after(call.kernel.now(), u64::from(time) * VTIME_UNIT);
                call.progress().deadline = Some(deadline);
            }
        }
        if call.kernel.terminals[self.terminal].is_slave_closed() {
            moved_or_broken(call)
        } else if call.is_timed_out() {
            call.note_idle();
            Ok(call.progress().moved)
        } else {
            self.wait(call)
        }
    }

    pub(super) fn write(self, call: &mut Call<'_>, from: &Buffers) -> Answer {
        let mut moved = call.progress().moved as usize;
        let terminal = &call.kernel.terminals[self.terminal];
        if terminal.is_hung_up() {
            return moved_or_broken(call);
        } else if self.side == Side::Slave
            && moved == 0
            && terminal.discipline.termios().has_local(TOSTOP)
        {
            self.require_foreground(call, SIGTTOU)?;
        }
        // The line discipline may take bytes at once, which makes room for more.
        while moved < from.len() {
            let bytes = match call.kernel.terminals[self.terminal].discipline.room(self.side) {
                0 => return self.wait(call),
                room => from.read(moved, room)?,
            };
            call.kernel.world.hash_bytes(&bytes);
            self.change(call, |it| it.write(self.side, &bytes));
            moved += bytes.len();
            call.progress().moved = moved as u64;
        }
        Ok(moved as u64)
    }

    pub(super) fn change<T>(
        self,
        call: &mut Call<'_>,
        change: impl FnOnce(&mut LineDiscipline) -> T,
    ) -> T {
        call.kernel.with_terminal(self.terminal, |it| change(&mut it.discipline))
    }

    /// A caller in the background of its controlling terminal gets a signal, and then tries again.
    pub(super) fn require_foreground(self, call: &mut Call<'_>, signal: i32) -> Answer<()> {
        let group = call.caller().group;
        let session = call.kernel.terminals[self.terminal].session;
        if !self.is_controlling(call) || session.is_none_or(|it| it.foreground_group == group) {
            return Ok(());
        } else if call.kernel.processes[call.thread].mask & bit(signal) != 0
            || call.kernel.signals.action(call.process, signal).handler == SIG_IGN
        {
            return require(signal == SIGTTOU, Errno::EIO);
        }
        require(!call.kernel.is_orphaned(group), Errno::EIO)?;
        call.kernel.signal_group(group, &[signal]);
        block([WaitKey::File(self.file)], OnSignal::Restart)
    }

    pub(super) fn is_controlling(self, call: &Call<'_>) -> bool {
        call.kernel.processes[call.process].terminal == Some(self.terminal)
    }

    /// A call that has moved some bytes reports those instead of an error.
    fn wait(self, call: &mut Call<'_>) -> Answer {
        let must_end =
            call.has_pending_signals() || call.kernel.descriptors[self.file].is_nonblocking();
        match call.progress().moved {
            moved @ 1.. if must_end => Ok(moved),
            _ => call.block_on_file(self.file, true),
        }
    }
}

fn moved_or_broken(call: &mut Call<'_>) -> Answer {
    match call.progress().moved {
        0 => {
            call.note_idle();
            fail(Errno::EIO)
        }
        moved => Ok(moved),
    }
}
