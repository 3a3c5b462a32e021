//! The code that runs inside a simulated JVM or CPython, and the only crate with `unsafe`.
//!
//! Interpreted and generated code can have no breakpoints. So the runtime calls a hook wherever it
//! could switch threads. The hook counts these events, and reports some to the supervisor, which
//! may let the thread stall.
//!
//! The build script compiles these sources with `--cfg injected`, and the results are [`LIBRARY`]
//! and [`COVERAGE_LIBRARY`]. quorate itself uses only those and the [`protocol`]. Stored runs depend
//! on the addresses within the first, so it leaves out all that serves coverage.
#![cfg_attr(not(test), no_std)]
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![doc(hidden)]
#![cfg_attr(not(injected), allow(dead_code, reason = "only the library exports its entries"))]

mod events;
mod global;
mod java;
pub mod protocol;
mod python;

/// The contents of the shared library's file.
#[cfg(not(injected))]
pub static LIBRARY: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/libquorate_hooks.so"));

/// The same with the code that reports which lines run.
#[cfg(not(injected))]
pub static COVERAGE_LIBRARY: &[u8] =
    include_bytes!(concat!(env!("OUT_DIR"), "/libquorate_coverage.so"));

#[cfg(injected)]
#[panic_handler]
fn abort_on_panic(_: &core::panic::PanicInfo<'_>) -> ! {
    unsafe extern "C" {
        safe fn abort() -> !;
    }
    abort()
}
