//! Pseudo-terminals as data. `terminal_files` and `job_control` carry their effects to files and
//! processes.
//!
//! # Limits
//!
//! A terminal holds 64 KiB in each direction, where Linux mostly holds less. `ECHOPRT`, `EXTPROC`,
//! `PARMRK`, `IUCLC` and `OLCUC` have no effect, nor has a lock on a terminal. A terminal cannot be
//! the source of `splice`.

mod input;
mod line_discipline;
mod output;
mod termios;

use nix::libc::{EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLOUT};

pub(crate) use self::line_discipline::{LineDiscipline, Side};
pub(crate) use self::termios::Termios;
use super::epoll::Events;
use super::fs::InodeId;
use super::ids::FileId;

/// It lasts as long as either side is open.
#[derive(Clone, Debug)]
pub(crate) struct Terminal {
    /// Its file in `/dev/pts`.
    pub(crate) inode: InodeId,
    pub(super) files: Vec<(FileId, Side)>,
    /// The slave cannot be opened before `unlockpt`.
    pub(crate) is_locked: bool,
    /// Whether `TIOCEXCL` keeps the slave from being opened again.
    pub(crate) is_exclusive: bool,
    pub(super) was_slave_opened: bool,
    pub(crate) discipline: LineDiscipline,
    /// A `winsize`.
    pub(crate) window: [u16; 4],
    /// Only a controlling terminal has one.
    pub(crate) session: Option<Session>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Session {
    pub(crate) id: u32,
    pub(crate) foreground_group: u32,
}

impl Terminal {
    pub(super) fn new(inode: InodeId) -> Terminal {
        Terminal {
            inode,
            files: Vec::new(),
            is_locked: true,
            is_exclusive: false,
            was_slave_opened: false,
            discipline: LineDiscipline::default(),
            window: [0; 4],
            session: None,
        }
    }

    /// Whether the master is closed. That is final.
    pub(crate) fn is_hung_up(&self) -> bool {
        !self.is_open(Side::Master)
    }

    /// Until the slave is first opened, the master waits for it.
    pub(crate) fn is_slave_closed(&self) -> bool {
        self.was_slave_opened && !self.is_open(Side::Slave)
    }

    fn is_open(&self, side: Side) -> bool {
        self.files.iter().any(|(_, own)| *own == side)
    }

    pub(super) fn readiness(&self, side: Side) -> Events {
        if self.is_hung_up() {
            return EPOLLIN | EPOLLOUT | EPOLLERR | EPOLLHUP;
        }
        let event_if = |holds, event| if holds { event } else { 0 };
        event_if(self.discipline.is_readable(side), EPOLLIN)
            | event_if(self.discipline.room(side) > 0, EPOLLOUT)
            | event_if(self.is_slave_closed(), EPOLLHUP)
    }
}
