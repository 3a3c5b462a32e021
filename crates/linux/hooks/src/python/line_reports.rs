//! Tells the supervisor which lines and functions a file of Python has, and which of them run. A
//! process reports each of those once.

use core::num::NonZeroU16;

use super::api::{Name, Object, minor_version};
use super::watched_code::CO_FILENAME;
use crate::events::{call_supervisor, hash};
use crate::global::Global;
use crate::protocol::{PYTHON_FILE, PYTHON_FUNCTION, PYTHON_LINES, PYTHON_REACHED};

/// Parts of the paths of the standard library, of installed packages and of the system's scripts.
const LIBRARY_FOLDERS: [&str; 6] = [
    "/lib/python3",
    "/lib64/python3",
    "/site-packages/",
    "/dist-packages/",
    "/usr/lib/",
    "/usr/share/",
];
/// The code of a function has this flag, and that of a module or a class has not.
const CO_OPTIMIZED: u32 = 1;
const LINES_PER_CALL: usize = 128;
const FILE_SLOTS: usize = 1 << 12;
const REPORTED_SLOTS: usize = 1 << 19;
/// A key tries this many slots. If all are taken it is not stored, which only costs time.
const MAX_TRIES: usize = 8;
/// A prime, and more than most files have lines, so that the next try is not among them.
const STRIDE: usize = 10_007;

static CO_CODE: Name = Name::new(c"co_code");
static CO_CONSTS: Name = Name::new(c"co_consts");
static CO_FIRSTLINENO: Name = Name::new(c"co_firstlineno");
static CO_FLAGS: Name = Name::new(c"co_flags");
static CO_LINES: Name = Name::new(c"co_lines");
static CO_NAME: Name = Name::new(c"co_name");
static CO_QUALNAME: Name = Name::new(c"co_qualname");

/// By the addresses of their names.
static FILES: [Global<(u64, Option<File>)>; FILE_SLOTS] =
    [const { Global::new((0, None)) }; FILE_SLOTS];
static REPORTED: [Global<u64>; REPORTED_SLOTS] = [const { Global::new(0) }; REPORTED_SLOTS];

/// The supervisor's number for one of the project's files.
#[derive(Clone, Copy)]
pub(super) struct File(NonZeroU16);

impl File {
    pub(super) fn of(code: &Object) -> Option<File> {
        let name = code.get(&CO_FILENAME)?;
        let address = name.address();
        let first = hash(address) as usize;
        let slot = slots(&FILES, first).find(|it| [address, 0].contains(&it.get().0));
        let slot = slot.unwrap_or(&FILES[first % FILE_SLOTS]);
        if slot.get().0 != address {
            let own = name.to_text().filter(|it| it.to_str().is_ok_and(is_of_project));
            let number = own.map_or(0, |it| ask(PYTHON_FILE, [it.as_ptr() as u64, 0, 0]));
            slot.set((address, NonZeroU16::new(number as u16).map(File)));
            // No other string may get this address.
            name.leak();
        }
        slot.get().1
    }

    /// Reports the lines of a code object, and all that is defined within it.
    pub(super) fn declare(self, code: &Object) -> Option<()> {
        if minor_version() >= 10 {
            let ranges = code.get(&CO_LINES)?.call([])?;
            self.declare_lines(ranges.items().filter_map(|range| range.item(2)?.to_number()));
        } else {
            let len = code.get(&CO_CODE)?.to_bytes()?.len() as u32;
            self.declare_lines((0..len).step_by(2).map(|offset| code.line_at(offset)));
        }
        if let Some(line) = first_line_of_function(code) {
            let name = code.get(if minor_version() >= 11 { &CO_QUALNAME } else { &CO_NAME })?;
            ask(PYTHON_FUNCTION, [self.number(), line.into(), name.to_text()?.as_ptr() as u64]);
        }
        for inner in code.get(&CO_CONSTS)?.items().filter(Object::is_code) {
            self.declare(&inner);
        }
        Some(())
    }

    fn declare_lines(self, lines: impl Iterator<Item = u32>) {
        let mut previous = 0;
        let mut lines = lines.filter(|line| core::mem::replace(&mut previous, *line) != *line);
        let mut batch = [0; LINES_PER_CALL];
        loop {
            let mut len = 0;
            for (slot, line) in batch.iter_mut().zip(&mut lines) {
                *slot = line;
                len += 1;
            }
            if len == 0 {
                return;
            }
            ask(PYTHON_LINES, [self.number(), batch.as_ptr() as u64, len]);
        }
    }

    pub(super) fn enter(self, code: &Object) {
        if let Some(line) = first_line_of_function(code) {
            self.report_once(line, true);
        }
    }

    pub(super) fn reach(self, line: u32) {
        self.report_once(line, false);
    }

    fn report_once(self, line: u32, is_function: bool) {
        let place = u64::from(line) << 1 | u64::from(is_function);
        let key = place << u16::BITS | self.number();
        // The lines of a file lie together, since each page that a forked run writes to is copied.
        let first = hash(self.number()) as usize + place as usize;
        let slot = slots(&REPORTED, first).find(|it| [key, 0].contains(&it.get()));
        if slot.is_none_or(|it| it.get() != key) {
            slot.inspect(|it| it.set(key));
            ask(PYTHON_REACHED, [self.number(), line.into(), is_function.into()]);
        }
    }

    fn number(self) -> u64 {
        self.0.get().into()
    }
}

/// Makes one of the protocol's calls for coverage.
pub(super) fn ask(call: u64, [first, second, third]: [u64; 3]) -> u64 {
    // SAFETY: The supervisor only reads, and checks the addresses.
    unsafe { call_supervisor(call, [first, second, third, 0, 0, 0]) }
}

fn slots<T, const N: usize>(table: &[T; N], first: usize) -> impl Iterator<Item = &T> {
    (0..MAX_TRIES).map(move |attempt| &table[(first + attempt * STRIDE) % N])
}

/// `None` for a module, a class, a lambda and a comprehension.
fn first_line_of_function(code: &Object) -> Option<u32> {
    let is_function = code.get(&CO_FLAGS)?.to_number()? & CO_OPTIMIZED != 0
        && code.get(&CO_NAME)?.to_text()?.to_bytes().first() != Some(&b'<');
    code.get(&CO_FIRSTLINENO).filter(|_| is_function)?.to_number()
}

/// Code that is compiled from a template has that file's name, but other lines. A script without an
/// ending in a folder `bin` mostly starts an installed tool.
fn is_of_project(path: &str) -> bool {
    let mut name = path.bytes().rev().take_while(|byte| *byte != b'/');
    let is_script = name.all(|byte| byte != b'.') && !path.contains("/bin/");
    (path.ends_with(".py") || is_script)
        && !path.starts_with('<')
        && !LIBRARY_FOLDERS.iter().any(|it| path.contains(it))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn libraries_tools_and_templates_are_not_the_project() {
        for own in ["store.py", "/usr/src/app/bin/serve.py", "/app.d/serve"] {
            assert!(is_of_project(own), "{own}");
        }
        for other in
            ["<string>", "/app/.venv/bin/pytest", "/app/cart.html", "/opt/site-packages/a.py"]
        {
            assert!(!is_of_project(other), "{other}");
        }
    }
}
