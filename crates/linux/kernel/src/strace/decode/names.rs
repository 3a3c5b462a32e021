//! Shows a number by the names of its parts: one of several choices, and any of several flags.

pub(super) struct Names {
    pub(super) choices: &'static [(u32, &'static str)],
    /// One of several bits comes before those that it includes.
    pub(super) flags: &'static [(u32, &'static str)],
}

impl Names {
    pub(super) fn show(&self, number: u32) -> String {
        let mut rest = number;
        let mut parts = Vec::new();
        for (bits, name) in self.flags {
            if *bits != 0 && rest & bits == *bits {
                rest &= !bits;
                parts.push((*name).to_owned());
            }
        }
        let name_in = |names: &[(u32, &str)]| {
            names.iter().find(|(own, _)| *own == rest).map(|(_, name)| (*name).to_owned())
        };
        match name_in(self.choices) {
            Some(choice) => parts.insert(0, choice),
            None if rest != 0 => parts.push(format!("{rest:#x}")),
            None if parts.is_empty() => return name_in(self.flags).unwrap_or_else(|| "0".into()),
            None => {}
        }
        parts.join("|")
    }
}

/// Makes a format of each line `format: [CHOICES] FLAGS;`. A name has its value from `libc`, unless
/// one is given because not every C library has it.
macro_rules! formats {
    (@value $name:ident) => { nix::libc::$name as u32 };
    (@value $name:ident $value:literal) => { $value };
    ($($format:ident: [$($choice:ident $(= $number:literal)?)*]
        $($flag:ident $(= $bits:literal)?)*;)*) => {$(
        pub(super) fn $format(value: Value) -> Option<String> {
            const NAMES: Names = Names {
                choices: &[$((formats!(@value $choice $($number)?), stringify!($choice))),*],
                flags: &[$((formats!(@value $flag $($bits)?), stringify!($flag))),*],
            };
            Some(NAMES.show(value.raw as u32))
        }
    )*};
}
pub(super) use formats;
