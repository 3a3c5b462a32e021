//! The symbols of Rust, C and C++. One binary may have all three, and does not say which is which.

use std::borrow::Cow;

use crate::go;
use crate::text::{contains_any, starts_with_any};

/// The standard libraries, as the first letters of a mangled name have them.
const MANGLED_LIBRARY: [&str; 9] =
    ["3std", "4core", "5alloc", "core..", "std..", "5gimli", "9addr2line", "_ZNSt", "_ZNKSt"];
/// Rust inlines the code of a program's thread into these functions of its library.
const THREAD_ENTRIES: [&str; 2] = ["begin_short_backtrace", "call_once"];
/// How the demangled names begin in the libraries and harnesses of Rust and C++.
#[rustfmt::skip]
const FOREIGN_NAMES: [&str; 16] = [
    "std::", "core::", "alloc::", "test::", "getopts::", "hashbrown::", "gimli::", "addr2line::",
    "object::", "miniz_oxide::", "rustc_demangle::", "testing::", "Catch::", "doctest::", "_start",
    "__",
];
/// Compilers inline the code of a program's threads and tests into functions with such names.
const ENTRIES: [&str; 4] = ["begin_short_backtrace", "call_once", "_M_run", "_M_invoke"];
/// A template's demangled name begins with its result, so these are known by their mangled names.
const FOREIGN_TEMPLATES: [&str; 5] = ["_ZSt", "_ZNSt", "_ZNKSt", "_ZN9__gnu", "_ZN7testing"];
/// How the further frames begin that a report skips: those of libc, and the glue that calls closures.
const GLUE: [&str; 5] = ["_", "syscall", "F as ", "&dyn ", "void std::"];

/// Whether a report shows the frame that begins with this demangled name.
pub fn is_own_frame(frame: &str) -> bool {
    let name = frame.trim_start_matches('<');
    !starts_with_any(name, &FOREIGN_NAMES) && !starts_with_any(name, &GLUE)
}

pub fn is_mangled(symbol: &str) -> bool {
    symbol.starts_with("_Z") || symbol.starts_with("_R")
}

/// Decides where a server's threads mostly stall, and which blocks guide the search. It is asked of
/// each function of each binary, so it does not demangle.
pub fn is_of_standard_library(symbol: &str) -> bool {
    if !is_mangled(symbol) {
        return go::is_of_common_package(symbol);
    }
    // The crate of a name in Rust's newer mangling follows a hash.
    let head = symbol.get(..if symbol.starts_with("_R") { 40 } else { 16 }).unwrap_or(symbol);
    contains_any(head, &MANGLED_LIBRARY) && !contains_any(symbol, &THREAD_ENTRIES)
}

/// Decides where a test's threads do not stall.
pub fn is_of_library_or_harness<'a>(
    symbol: &str,
    demangled: impl FnOnce() -> Cow<'a, str>,
) -> bool {
    !contains_any(symbol, &ENTRIES)
        && (starts_with_any(symbol, &FOREIGN_TEMPLATES) || is_foreign_name(&demangled()))
}

fn is_foreign_name(name: &str) -> bool {
    match name.trim_start_matches(['<', '&']).split_once(" as ") {
        // The implementation of a trait is the project's if the type or the trait is.
        Some((of_type, of_trait)) if name.starts_with('<') => {
            let is_foreign_type =
                starts_with_any(of_type, &FOREIGN_NAMES) || !of_type.contains("::");
            is_foreign_type && starts_with_any(of_trait, &FOREIGN_NAMES)
        }
        _ => starts_with_any(name.trim_start_matches('<'), &FOREIGN_NAMES),
    }
}
