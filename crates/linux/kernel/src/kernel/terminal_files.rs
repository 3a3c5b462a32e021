//! Opens and closes the sides of pseudo-terminals, and tells those who wait for them.

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc::EPOLLIN;

use super::Kernel;
use super::capabilities::SYS_ADMIN;
use super::descriptors::FileKind;
use super::fs::{Device, InodeId, InodeKind};
use super::ids::{FileId, ProcessId, TerminalId};
use super::terminals::{Side, Terminal};

/// Linux's default for `kernel.pty.max`.
const MAX_TERMINALS: u32 = 4096;
/// Docker and systemd mount `/dev/pts` with this mode, and with the group `tty`.
const SLAVE_PERMISSIONS: u32 = 0o620;
const SLAVE_GROUP: u32 = 5;

impl Kernel {
    /// Makes a terminal with the lowest free number. `ptmx` is the inode that was opened.
    pub(crate) fn open_master(
        &mut self,
        process: ProcessId,
        ptmx: InodeId,
        flags: OFlag,
    ) -> Result<FileId, Errno> {
        let node = self.processes[process].node;
        let mut ids = (0..MAX_TERMINALS).map(|number| TerminalId { node, number });
        let id = ids.find(|id| !self.terminals.contains_key(id)).ok_or(Errno::ENOSPC)?;
        let tree = &mut self.storage[node.index()].tree;
        let kind = InodeKind::Device(Device::Slave(id));
        let slave = tree.add_pseudo(kind, format!("/dev/pts/{}", id.number).into());
        tree.begin_use(slave);
        tree[slave].permissions = SLAVE_PERMISSIONS;
        tree[slave].user = self.processes[process].credentials.user.file_system;
        tree[slave].group = SLAVE_GROUP;
        self.terminals.insert(id, Terminal::new(slave));
        Ok(self.open_side(id, Side::Master, ptmx, flags))
    }

    /// `inode` is the terminal's own, or that of `/dev/tty`.
    pub(crate) fn open_slave(
        &mut self,
        process: ProcessId,
        id: TerminalId,
        inode: InodeId,
        flags: OFlag,
    ) -> Result<FileId, Errno> {
        let terminal = self.terminals.get_mut(&id).filter(|it| !it.is_hung_up() && !it.is_locked);
        let terminal = terminal.ok_or(Errno::EIO)?;
        if terminal.is_exclusive && !self.processes[process].credentials.capabilities.has(SYS_ADMIN)
        {
            return Err(Errno::EBUSY);
        }
        terminal.was_slave_opened = true;
        let file = self.open_side(id, Side::Slave, inode, flags);
        if !flags.contains(OFlag::O_NOCTTY) && self.descriptors[file].is_readable() {
            // A process that cannot have it as its controlling terminal still opens it.
            let _ = self.acquire_terminal(process, id, false);
        }
        Ok(file)
    }

    fn open_side(&mut self, id: TerminalId, side: Side, inode: InodeId, flags: OFlag) -> FileId {
        let file = self.open(id.node, FileKind::Terminal(id, side), flags);
        self.storage[id.node.index()].add_special_file(file, inode);
        self.terminals[id].files.push((file, side));
        file
    }

    pub(super) fn close_terminal(&mut self, id: TerminalId, file: FileId) {
        self.storage[id.node.index()].close(file);
        self.with_terminal(id, |terminal| terminal.files.retain(|(other, _)| *other != file));
        if self.terminals[id].is_hung_up() {
            self.hang_up(id);
        }
        if self.terminals[id].files.is_empty() {
            self.storage[id.node.index()].tree.end_use(self.terminals[id].inode);
            self.terminals.remove(&id);
        }
    }

    /// Changes a terminal, notifies the waiters of its files, and sends its signals.
    pub(crate) fn with_terminal<T>(
        &mut self,
        id: TerminalId,
        change: impl FnOnce(&mut Terminal) -> T,
    ) -> T {
        let terminal = &mut self.terminals[id];
        let before = [Side::Master, Side::Slave]
            .map(|side| (terminal.readiness(side), terminal.discipline.queued(side)));
        let result = change(terminal);
        for (file, side) in terminal.files.clone() {
            let terminal = &self.terminals[id];
            let (was_ready, was_queued) = before[side as usize];
            // Further bytes are a new edge, even if some were there.
            let arrival = if terminal.discipline.queued(side) > was_queued { EPOLLIN } else { 0 };
            let events = terminal.readiness(side) & !was_ready | arrival;
            if events != 0 {
                self.notify(file, events);
            }
        }
        let signals = std::mem::take(&mut self.terminals[id].discipline.signals);
        if let Some(session) = self.terminals[id].session {
            self.signal_group(session.foreground_group, &signals);
        }
        result
    }
}
