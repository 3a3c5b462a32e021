//! What has been typed for the slave, and the editing of its last line in canonical mode.

use std::collections::VecDeque;

use nix::libc::{
    ECHO, ECHOCTL, ECHOE, ECHOK, ECHOKE, ECHONL, ICANON, VEOF, VEOL, VEOL2, VERASE, VKILL, VLNEXT,
    VREPRINT, VWERASE,
};

use super::output::{BACKSPACE, Echo};
use super::termios::{DISABLED, Termios};

/// What a reader can see at once. Linux's buffer has one more byte, for the end of a line.
pub(super) const READABLE_BYTES: usize = 4095;
/// It ends a line, and is not read with it. As in Linux, it is a zero once canonical mode has ended.
const END_OF_FILE: Typed = Typed { byte: DISABLED, ends_line: true };

#[derive(Clone, Debug, Default)]
pub(super) struct Input {
    readable: VecDeque<Typed>,
    /// It can still be edited.
    line: Vec<u8>,
    /// Whether the last byte was `VLNEXT`.
    pub(super) is_next_literal: bool,
    /// What is not shown yet.
    pub(super) echoes: VecDeque<Echo>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Typed {
    byte: u8,
    ends_line: bool,
}

/// Reading.
impl Input {
    /// An end of file counts as one.
    pub(super) fn queued(&self) -> usize {
        self.readable.len()
    }

    pub(super) fn unread_bytes(&self) -> usize {
        self.readable.iter().filter(|it| **it != END_OF_FILE).count()
    }

    /// Takes no more than one line.
    pub(super) fn read(&mut self, limit: usize) -> Vec<u8> {
        let mut bytes = Vec::new();
        while (bytes.len() < limit || self.readable.front() == Some(&END_OF_FILE))
            && let Some(typed) = self.readable.pop_front()
        {
            bytes.extend((typed != END_OF_FILE).then_some(typed.byte));
            if typed.ends_line {
                break;
            }
        }
        bytes
    }

    pub(super) fn clear(&mut self) {
        self.readable.clear();
        self.line.clear();
    }

    /// All that was typed before becomes readable, as a single line or as none.
    pub(super) fn switch_mode(&mut self, is_canonical: bool) {
        self.release_line();
        self.readable.iter_mut().for_each(|it| it.ends_line = false);
        if let Some(last) = self.readable.back_mut() {
            last.ends_line = is_canonical;
        }
        self.is_next_literal = false;
    }
}

/// Typing.
impl Input {
    /// Whether another byte can be typed. A line that fills the whole buffer loses its excess
    /// instead, since it could never be ended otherwise.
    pub(super) fn make_room(&mut self) -> bool {
        self.line.truncate(READABLE_BYTES);
        self.readable.is_empty() || self.readable.len() + self.line.len() < READABLE_BYTES
    }

    /// Takes a byte in canonical mode.
    pub(super) fn edit(&mut self, termios: &Termios, byte: u8) {
        if termios.is(VERASE, byte) {
            self.erase_one(termios, byte);
        } else if termios.is_extension(VWERASE, byte) {
            self.erase_while(termios, |first| !is_of_word(first));
            self.erase_while(termios, is_of_word);
        } else if termios.is(VKILL, byte) {
            self.erase_line(termios, byte);
        } else if termios.is_extension(VLNEXT, byte) {
            self.is_next_literal = true;
            self.echo_if(termios.has_local(ECHO | ECHOCTL), &[b'^', BACKSPACE]);
        } else if termios.is_extension(VREPRINT, byte) && termios.has_local(ECHO) {
            self.echo(termios, byte);
            self.echoes.push_back(Echo::Byte(b'\n'));
            self.line.clone().into_iter().for_each(|byte| self.echo(termios, byte));
        } else if byte == b'\n' {
            self.echo_if(termios.has_local(ECHO) || termios.has_local(ECHONL), b"\n");
            self.end_line(byte);
        } else if termios.is(VEOF, byte) {
            self.end_line(END_OF_FILE.byte);
        } else if termios.is(VEOL, byte) || termios.is_extension(VEOL2, byte) {
            self.echo(termios, byte);
            self.end_line(byte);
        } else {
            self.insert(termios, byte);
        }
    }

    /// Takes a byte that has no special meaning.
    pub(super) fn insert(&mut self, termios: &Termios, byte: u8) {
        if self.line.is_empty() && termios.has_local(ECHO) {
            self.echoes.push_back(Echo::StartOfLine);
        }
        self.echo(termios, byte);
        self.line.push(byte);
        if !termios.has_local(ICANON) {
            self.release_line();
        }
    }

    /// Outside canonical mode only a translated carriage return is shown as a new line.
    pub(super) fn insert_newline(&mut self, termios: &Termios) {
        self.echo_if(termios.has_local(ECHO), b"\n");
        self.readable.push_back(Typed { byte: b'\n', ends_line: false });
    }

    pub(super) fn echo(&mut self, termios: &Termios, byte: u8) {
        let has_caret = termios.has_local(ECHOCTL) && byte.is_ascii_control() && byte != b'\t';
        if termios.has_local(ECHO) {
            self.echoes.push_back(if has_caret { Echo::Caret(byte) } else { Echo::Byte(byte) });
        }
    }

    fn echo_if(&mut self, is_wanted: bool, bytes: &[u8]) {
        if is_wanted {
            self.echoes.extend(bytes.iter().copied().map(Echo::Byte));
        }
    }

    fn end_line(&mut self, byte: u8) {
        self.release_line();
        self.readable.push_back(Typed { byte, ends_line: true });
    }

    fn release_line(&mut self) {
        self.readable.extend(self.line.drain(..).map(|byte| Typed { byte, ends_line: false }));
    }
}

/// Erasing.
impl Input {
    fn erase_one(&mut self, termios: &Termios, key: u8) {
        match self.pop_character(termios, |_| true) {
            Some(first) if termios.has_local(ECHOE) => self.echo_erasure(termios, first),
            Some(_) => self.echo(termios, key),
            None => {}
        }
    }

    fn erase_line(&mut self, termios: &Termios, key: u8) {
        if termios.has_local(ECHO | ECHOE | ECHOK | ECHOKE) {
            self.erase_while(termios, |_| true);
        } else if !self.line.is_empty() {
            self.line.clear();
            self.echo(termios, key);
            self.echo_if(termios.has_local(ECHO | ECHOK), b"\n");
        }
    }

    fn erase_while(&mut self, termios: &Termios, is_meant: fn(u8) -> bool) {
        while let Some(first) = self.pop_character(termios, is_meant) {
            self.echo_erasure(termios, first);
        }
    }

    /// Removes the last character if its first byte is meant, and returns that byte.
    fn pop_character(&mut self, termios: &Termios, is_meant: fn(u8) -> bool) -> Option<u8> {
        let start = self.line.iter().rposition(|byte| !termios.is_continuation(*byte))?;
        is_meant(self.line[start]).then(|| self.line.split_off(start)[0])
    }

    fn echo_erasure(&mut self, termios: &Termios, erased: u8) {
        if erased != b'\t' {
            let bytes = [BACKSPACE, b' ', BACKSPACE].repeat(width_of(termios, erased));
            self.echo_if(termios.has_local(ECHO), &bytes);
        } else if termios.has_local(ECHO) {
            let since_tab = self.line.iter().rev().take_while(|byte| **byte != b'\t');
            let columns = since_tab.map(|byte| width_of(termios, *byte)).sum();
            self.echoes
                .push_back(Echo::EraseTab { columns, is_after_tab: self.line.contains(&b'\t') });
        }
    }
}

/// The columns that the echo of a byte takes.
fn width_of(termios: &Termios, byte: u8) -> usize {
    match byte.is_ascii_control() {
        true if termios.has_local(ECHOCTL) => 2,
        true => 0,
        false => usize::from(!termios.is_continuation(byte)),
    }
}

/// Linux takes the byte for Latin-1, whose letters begin at 0xc0.
fn is_of_word(byte: u8) -> bool {
    byte == b'_' || byte.is_ascii_alphanumeric() || byte >= 0xc0 && char::from(byte).is_alphabetic()
}
