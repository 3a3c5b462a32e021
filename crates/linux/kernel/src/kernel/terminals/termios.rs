//! The settings of a terminal.

use bytemuck::{Pod, Zeroable};
use nix::libc::{
    B38400, BOTHER, CBAUD, CBAUDEX, CREAD, CS8, CSIZE, ECHO, ECHOCTL, ECHOE, ECHOK, ECHOKE,
    IBSHIFT, ICANON, ICRNL, IEXTEN, ISIG, IUTF8, IXON, ONLCR, OPOST, PARENB,
};

/// A special character with this value is switched off.
pub(super) const DISABLED: u8 = 0;
/// What the codes from `B0` on mean, and those from `B57600` on.
const SPEEDS: [u32; 16] =
    [0, 50, 75, 110, 134, 150, 200, 300, 600, 1200, 1800, 2400, 4800, 9600, 19_200, 38_400];
const HIGH_SPEEDS: [u32; 15] = [
    57_600, 115_200, 230_400, 460_800, 500_000, 576_000, 921_600, 1_000_000, 1_152_000, 1_500_000,
    2_000_000, 2_500_000, 3_000_000, 3_500_000, 4_000_000,
];

/// Linux's `termios2`. Its `termios` is the same without the speeds.
#[derive(Clone, Copy, Debug, Pod, Zeroable)]
#[repr(C)]
pub(crate) struct Termios {
    input: u32,
    output: u32,
    control: u32,
    local: u32,
    discipline: u8,
    /// By `VINTR` and its kind.
    pub(crate) characters: [u8; 19],
    input_speed: u32,
    output_speed: u32,
}

impl Default for Termios {
    fn default() -> Termios {
        Termios {
            input: ICRNL | IXON,
            output: OPOST | ONLCR,
            control: B38400 | CS8 | CREAD,
            local: ISIG | ICANON | ECHO | ECHOE | ECHOK | ECHOCTL | ECHOKE | IEXTEN,
            discipline: 0,
            // ^C, ^\, DEL, ^U, ^D, no time, one byte, none, ^Q, ^S, ^Z, none, ^R, ^O, ^W, ^V
            characters: [3, 28, 127, 21, 4, 0, 1, 0, 17, 19, 26, 0, 18, 15, 23, 22, 0, 0, 0],
            input_speed: 38_400,
            output_speed: 38_400,
        }
    }
}

impl Termios {
    pub(crate) const BYTES_WITHOUT_SPEEDS: usize = std::mem::offset_of!(Termios, input_speed);

    /// What a pseudo-terminal makes of the settings that a program asks for.
    pub(super) fn normalized(mut self) -> Termios {
        self.control = self.control & !(CSIZE | PARENB) | CS8 | CREAD;
        self.output_speed = speed_of(self.control & CBAUD).unwrap_or(self.output_speed);
        self.input_speed = match self.control >> IBSHIFT & CBAUD {
            0 => self.output_speed,
            code => speed_of(code).unwrap_or(self.input_speed),
        };
        self
    }

    pub(super) fn has_input(&self, flags: u32) -> bool {
        self.input & flags == flags
    }

    pub(super) fn has_output(&self, flags: u32) -> bool {
        self.output & flags == flags
    }

    pub(crate) fn has_local(&self, flags: u32) -> bool {
        self.local & flags == flags
    }

    /// Whether a byte is the special character with this index.
    pub(super) fn is(&self, index: usize, byte: u8) -> bool {
        byte != DISABLED && self.characters[index] == byte
    }

    /// The same for the characters that POSIX lacks.
    pub(super) fn is_extension(&self, index: usize, byte: u8) -> bool {
        self.has_local(IEXTEN) && self.is(index, byte)
    }

    /// Whether a byte belongs to the character before it.
    pub(super) fn is_continuation(&self, byte: u8) -> bool {
        self.has_input(IUTF8) && byte & 0xc0 == 0x80
    }
}

fn speed_of(code: u32) -> Option<u32> {
    match code {
        BOTHER => None,
        ..CBAUDEX => Some(SPEEDS[code as usize]),
        _ => Some(HIGH_SPEEDS[(code - CBAUDEX - 1) as usize]),
    }
}
