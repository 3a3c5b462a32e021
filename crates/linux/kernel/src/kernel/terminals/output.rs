//! The way from the slave to the master: what programs write, and the echo of what is typed.

use std::collections::VecDeque;
use std::iter::repeat_n;

use nix::libc::{OCRNL, ONLCR, ONLRET, ONOCR, OPOST, XTABS};

use super::termios::Termios;

pub(super) const BACKSPACE: u8 = 8;
const TAB_COLUMNS: usize = 8;

#[derive(Clone, Debug, Default)]
pub(super) struct Output {
    /// What the master has not read yet.
    pub(super) bytes: VecDeque<u8>,
    column: usize,
    /// The column at which the line that is being typed has begun, after its prompt.
    first_column: usize,
}

/// A part of the echo. Its bytes may depend on the column at which it is finally shown.
#[derive(Clone, Copy, Debug)]
pub(super) enum Echo {
    Byte(u8),
    /// A control character in the form `^C`.
    Caret(u8),
    StartOfLine,
    /// The erased tab has come this many columns after another one, or after the start of the line.
    EraseTab {
        columns: usize,
        is_after_tab: bool,
    },
}

impl Output {
    pub(super) fn write(&mut self, termios: &Termios, byte: u8) {
        match byte {
            _ if !termios.has_output(OPOST) => {}
            b'\n' => {
                if termios.has_output(ONLCR) || termios.has_output(ONLRET) {
                    self.column = 0;
                }
                self.first_column = self.column;
                self.bytes.extend(termios.has_output(ONLCR).then_some(b'\r'));
            }
            b'\r' if termios.has_output(ONOCR) && self.column == 0 => return,
            b'\r' => {
                if !termios.has_output(OCRNL) || termios.has_output(ONLRET) {
                    self.column = 0;
                    self.first_column = 0;
                }
                if termios.has_output(OCRNL) {
                    return self.bytes.push_back(b'\n');
                }
            }
            b'\t' => {
                let width = width_of_tab(self.column);
                self.column += width;
                if termios.has_output(XTABS) {
                    return self.bytes.extend(repeat_n(b' ', width));
                }
            }
            BACKSPACE => self.column = self.column.saturating_sub(1),
            _ if byte.is_ascii_control() || termios.is_continuation(byte) => {}
            _ => self.column += 1,
        }
        self.bytes.push_back(byte);
    }

    pub(super) fn echo(&mut self, termios: &Termios, echo: Echo) {
        match echo {
            Echo::Byte(byte) => self.write(termios, byte),
            Echo::Caret(byte) => {
                self.bytes.extend([b'^', byte ^ b'@']);
                self.column += 2;
            }
            Echo::StartOfLine => self.first_column = self.column,
            Echo::EraseTab { columns, is_after_tab } => {
                let width =
                    width_of_tab(columns + if is_after_tab { 0 } else { self.first_column });
                self.bytes.extend(repeat_n(BACKSPACE, width));
                self.column = self.column.saturating_sub(width);
            }
        }
    }
}

fn width_of_tab(column: usize) -> usize {
    TAB_COLUMNS - column % TAB_COLUMNS
}
