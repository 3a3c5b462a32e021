//! Tells a tested project's code from that of its runtime and its test harness, and says what its
//! instructions do to memory.

use nix::libc::user_regs_struct;
use quorate_frames::{files, native};

use super::disassembly::{self, Operation};
use super::{Binary, Function, general_registers};
use crate::places::Access;

/// How the names of Go's functions for synchronisation begin.
#[rustfmt::skip]
const GO_SYNC: [&str; 14] = [
    "runtime.chan", "runtime.closechan", "runtime.select", "runtime.newproc", "runtime.Gosched",
    "sync.", "sync/", "internal/sync.", "context.", "time.Sleep", "time.After", "time.NewT",
    "time.(*Timer)", "time.(*Ticker)",
];
/// The same as parts of the names in Rust, C and C++, mangled or not.
const SYNC: [&str; 8] = [
    "3std4sync",
    "std..sync",
    "3std6thread",
    "6atomic",
    "13__atomic_base",
    "5mutex",
    "condition_variable",
    "pthread_",
];
/// A first argument this near above the stack pointer is taken for the room of the call's result.
const FRAME_BYTES: u64 = 2048;

impl Binary {
    pub(crate) fn is_interpreter(&self) -> bool {
        files::is_interpreter(&self.name)
    }

    pub(super) fn may_be_of_project(&self) -> bool {
        !self.is_runtime() && !files::is_installed_binary(&self.path)
    }

    /// The places of the project and of the packages that it has compiled in, in order.
    pub(crate) fn project_places(&self) -> &[u32] {
        if !self.may_be_of_project() {
            return &[];
        }
        self.project_places.get_or_init(|| {
            let functions = self.contents().functions.iter().filter(|it| self.is_of_project(it));
            functions.flat_map(|function| self.places_of(function)).collect()
        })
    }

    pub(crate) fn is_in_project(&self, offset: u32) -> bool {
        self.may_be_of_project()
            && self.function_at(offset).is_some_and(|it| self.is_of_project(it))
    }

    fn is_of_project(&self, function: &Function) -> bool {
        let contents = self.contents();
        if let Some(table) = contents.go_table {
            return table.is_of_module(&contents.bytes, function.address, &contents.go_library);
        }
        !is_foreign(&function.symbol)
    }

    pub(super) fn places_of(&self, function: &Function) -> Vec<u32> {
        let is_go = self.is_go();
        let matters = |operation: &Operation| match operation {
            // Most calls of Go's runtime allocate, grow the stack or tell the race detector.
            Operation::Call(Some(target)) if is_go => {
                let name = self.symbol_at(*target);
                let is_of_runtime = name.starts_with("runtime.") || name.starts_with("gcWrite");
                !is_of_runtime || name.starts_with("runtime.map") || is_sync(name)
            }
            Operation::StackCheck => !is_go,
            _ => true,
        };
        let all = disassembly::operations(self.code(function), function.offset);
        all.into_iter().filter(|(_, operation)| matters(operation)).map(|(at, _)| at).collect()
    }

    fn symbol_at(&self, offset: u32) -> &str {
        self.function_at(offset).map_or("", |function| &function.symbol)
    }

    /// What the instruction at a breakpoint is about to do, and to which address. For a call that
    /// is a guess at the object that it works on.
    pub(crate) fn access_at(
        &self,
        offset: u32,
        registers: &user_regs_struct,
    ) -> (Access, Option<u64>) {
        let code = self.contents().bytes.get(offset as usize..).unwrap_or_default();
        let access = match disassembly::first_operation(code, offset) {
            Operation::Call(target) => return self.access_of_call(target, registers),
            Operation::Read | Operation::StackCheck => Access::Read,
            Operation::Write => Access::Write,
            Operation::Atomic => Access::Sync,
        };
        (access, disassembly::address(code, registers.rip - 1, general_registers(registers)))
    }

    fn access_of_call(
        &self,
        target: Option<u32>,
        registers: &user_regs_struct,
    ) -> (Access, Option<u64>) {
        let name = target.map_or("", |target| self.symbol_at(target));
        if name.starts_with("runtime.map") {
            let writes = ["assign", "delete", "clear"].iter().any(|it| name.contains(it));
            // The first argument is the map's type.
            return (if writes { Access::Write } else { Access::Read }, Some(registers.rbx));
        }
        let is_in_frame = registers.rdi.wrapping_sub(registers.rsp) < FRAME_BYTES;
        let object = if self.is_go() {
            registers.rax
        } else if is_in_frame && self.has_result_slots() {
            registers.rsi
        } else {
            registers.rdi
        };
        if is_sync(name) {
            return (Access::Sync, Some(object));
        }
        // The project's own functions show by themselves what they touch. So do Go's closures.
        let has_places = target.map_or(self.is_go(), |target| self.has_project_places(target));
        (Access::Call, Some(object).filter(|_| !has_places))
    }

    fn has_project_places(&self, offset: u32) -> bool {
        self.function_at(offset).is_some_and(|function| self.is_of_project(function))
    }

    /// Rust and C++ return guards and results through memory, which C seldom does.
    fn has_result_slots(&self) -> bool {
        self.contents().has_mangled_names
    }
}

fn is_sync(symbol: &str) -> bool {
    GO_SYNC.iter().any(|it| symbol.starts_with(it)) || SYNC.iter().any(|it| symbol.contains(it))
}

fn is_foreign(symbol: &str) -> bool {
    native::is_of_library_or_harness(symbol, || addr2line::demangle_auto(symbol.into(), None))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn libraries_and_harnesses_are_foreign_but_not_their_traits_on_own_types() {
        for name in [
            "_ZN4test8run_test17h0123456789abcdefE",
            "_ZNSt5mutex4lockEv",
            "<u8 as core::Add>::add",
        ] {
            assert!(is_foreign(name), "{name}");
        }
        for name in [
            "main",
            "",
            "_ZN4pool4test4join17h0123456789abcdefE",
            "<pool::Job as core::Drop>::drop",
        ] {
            assert!(!is_foreign(name), "{name}");
        }
    }
}
