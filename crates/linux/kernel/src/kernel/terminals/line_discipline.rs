//! What happens to bytes between the two sides of a terminal, as termios(3) describes it.
//!
//! Linux processes them a moment after the write. Here that is part of the write.

use std::collections::VecDeque;

use nix::libc::{
    ICANON, ICRNL, IGNCR, INLCR, ISIG, ISTRIP, IXANY, IXON, NOFLSH, SIGINT, SIGQUIT, SIGTSTP,
    VINTR, VMIN, VQUIT, VSTART, VSTOP, VSUSP, VTIME,
};

use super::input::{Input, READABLE_BYTES};
use super::output::Output;
use super::termios::{DISABLED, Termios};

/// What one direction holds before its writer waits. On Linux that depends on the version and on the
/// sizes of the writes. This errs on the large side, so that no program blocks only here.
const BUFFER_BYTES: usize = 64 << 10;
const SIGNALS: [(usize, i32); 3] = [(VINTR, SIGINT), (VQUIT, SIGQUIT), (VSUSP, SIGTSTP)];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    /// It plays the keyboard and the screen.
    Master,
    Slave,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct LineDiscipline {
    termios: Termios,
    /// What the master has written, and the input has no room for yet.
    backlog: VecDeque<u8>,
    input: Input,
    output: Output,
    /// Whether `VSTOP` holds the output back.
    is_stopped: bool,
    /// By side: whether `tcflow` holds its writes back.
    is_suspended: [bool; 2],
    /// Those that the foreground group has yet to get.
    pub(crate) signals: Vec<i32>,
}

impl LineDiscipline {
    pub(crate) fn termios(&self) -> &Termios {
        &self.termios
    }

    pub(crate) fn set_termios(&mut self, new: Termios) {
        if new.has_local(ICANON) != self.termios.has_local(ICANON) {
            self.input.switch_mode(new.has_local(ICANON));
        }
        self.is_stopped &= new.has_input(IXON);
        self.termios = new.normalized();
        self.process_backlog();
    }

    /// How much there is for a side to read. An end of file counts as one.
    pub(crate) fn queued(&self, reader: Side) -> usize {
        match reader {
            Side::Master => self.output.bytes.len(),
            Side::Slave => self.input.queued(),
        }
    }

    pub(crate) fn unread_bytes(&self, reader: Side) -> usize {
        match reader {
            Side::Master => self.output.bytes.len().min(READABLE_BYTES),
            Side::Slave => self.input.unread_bytes(),
        }
    }

    /// The `VMIN` and `VTIME` that apply to a side.
    pub(crate) fn minimum_and_time(&self, reader: Side) -> (u8, u8) {
        match reader == Side::Master || self.termios.has_local(ICANON) {
            true => (1, 0),
            false => (self.termios.characters[VMIN], self.termios.characters[VTIME]),
        }
    }

    pub(super) fn is_readable(&self, reader: Side) -> bool {
        match self.minimum_and_time(reader) {
            (minimum @ 1.., 0) => self.queued(reader) >= minimum.into(),
            _ => self.queued(reader) > 0,
        }
    }

    /// `None` if there is nothing, and no bytes for an end of file.
    pub(crate) fn read(&mut self, reader: Side, limit: usize) -> Option<Vec<u8>> {
        let bytes = match reader {
            _ if self.queued(reader) == 0 => return None,
            Side::Master => {
                self.output.bytes.drain(..limit.min(self.unread_bytes(reader))).collect()
            }
            Side::Slave => self.input.read(limit),
        };
        self.process_backlog();
        Some(bytes)
    }

    /// How many bytes a side may write.
    pub(crate) fn room(&self, writer: Side) -> usize {
        match writer {
            _ if self.is_suspended[writer as usize] => 0,
            Side::Master => BUFFER_BYTES.saturating_sub(self.backlog.len()),
            Side::Slave if self.is_stopped => 0,
            Side::Slave => BUFFER_BYTES.saturating_sub(self.output.bytes.len()),
        }
    }

    pub(crate) fn write(&mut self, writer: Side, bytes: &[u8]) {
        match writer {
            Side::Master => self.backlog.extend(bytes),
            Side::Slave => bytes.iter().for_each(|byte| self.output.write(&self.termios, *byte)),
        }
        self.process_backlog();
    }

    /// Sends the other side a special character, such as `VSTOP`.
    pub(crate) fn write_character(&mut self, writer: Side, index: usize) {
        let byte = self.termios.characters[index];
        if byte != DISABLED && self.room(writer) > 0 {
            self.write(writer, &[byte]);
        }
    }

    pub(crate) fn set_suspended(&mut self, writer: Side, is_suspended: bool) {
        let was_suspended =
            std::mem::replace(&mut self.is_suspended[writer as usize], is_suspended);
        if was_suspended && writer == Side::Slave {
            self.is_stopped = false;
        }
        self.show_echoes();
    }

    pub(crate) fn discard_unread(&mut self, reader: Side) {
        match reader {
            Side::Master => self.output.bytes.clear(),
            Side::Slave => {
                self.backlog.clear();
                self.input.clear();
            }
        }
    }

    /// What the other side could read already counts as sent.
    pub(crate) fn discard_unsent(&mut self, writer: Side) {
        match writer {
            Side::Master => self.backlog.clear(),
            Side::Slave => self.output.bytes.truncate(READABLE_BYTES),
        }
    }

    fn process_backlog(&mut self) {
        while self.input.make_room()
            && let Some(byte) = self.backlog.pop_front()
        {
            self.receive(if self.termios.has_input(ISTRIP) { byte & 0x7f } else { byte });
        }
        self.show_echoes();
    }

    /// Typing never waits for its echo, so the oldest is lost if nobody reads it.
    fn show_echoes(&mut self) {
        while self.room(Side::Slave) > 0
            && let Some(echo) = self.input.echoes.pop_front()
        {
            self.output.echo(&self.termios, echo);
        }
        let excess = self.input.echoes.len().saturating_sub(READABLE_BYTES);
        self.input.echoes.drain(..excess);
    }

    fn receive(&mut self, byte: u8) {
        let termios = &self.termios;
        self.is_stopped &= !termios.has_input(IXANY);
        if std::mem::take(&mut self.input.is_next_literal) {
            self.input.insert(termios, byte);
        } else if termios.has_input(IXON) && termios.is(VSTART, byte) {
            self.is_stopped = false;
        } else if termios.has_input(IXON) && termios.is(VSTOP, byte) {
            self.is_stopped = true;
        } else if termios.has_local(ISIG)
            && let Some((_, signal)) = SIGNALS.iter().find(|(index, _)| termios.is(*index, byte))
        {
            self.receive_signal(*signal, byte);
        } else {
            self.receive_data(byte);
        }
    }

    fn receive_signal(&mut self, signal: i32, byte: u8) {
        self.signals.push(signal);
        if !self.termios.has_local(NOFLSH) {
            self.input = Input::default();
            self.discard_unsent(Side::Slave);
        }
        self.is_stopped = false;
        self.input.echo(&self.termios, byte);
    }

    fn receive_data(&mut self, typed: u8) {
        let termios = &self.termios;
        let byte = match typed {
            b'\r' if termios.has_input(IGNCR) => return,
            b'\r' if termios.has_input(ICRNL) => b'\n',
            b'\n' if termios.has_input(INLCR) => b'\r',
            _ => typed,
        };
        if termios.has_local(ICANON) {
            self.input.edit(termios, byte);
        } else if typed == b'\r' && byte == b'\n' {
            self.input.insert_newline(termios);
        } else {
            self.input.insert(termios, byte);
        }
    }
}
