//! The code that runs inside a simulated JVM or CPython, and the only crate with `unsafe`.
//!
//! Interpreted and generated code can have no breakpoints. So the runtime calls a hook wherever it
//! could switch threads. The hook counts these events, and reports some to the supervisor, which
//! may let the thread stall.
//!
//! The build script compiles these sources with `--cfg injected`, and the results are the
//! [`Libraries`]. quorate itself uses only those and the [`protocol`].
#![cfg_attr(not(test), no_std)]
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![doc(hidden)]
#![cfg_attr(not(injected), allow(dead_code, reason = "only the library exports its entries"))]
#![cfg_attr(java_tests, allow(dead_code, reason = "it needs few of the shared functions"))]

mod events;
mod global;
#[cfg(not(java_tests))]
mod java;
#[cfg(java_tests)]
mod java {
    pub(crate) mod api;
}
#[cfg(any(java_tests, not(injected)))]
mod java_tests;
pub mod protocol;
#[cfg(not(java_tests))]
mod python;

/// The contents of the shared libraries' files.
#[cfg(not(injected))]
#[derive(Clone, Copy, Debug)]
pub struct Libraries {
    /// Stored runs depend on the addresses within it, so it leaves out all that serves coverage.
    pub hooks: &'static [u8],
    /// The same with the code that reports which lines run.
    pub coverage: &'static [u8],
}

/// Their messages travel in [`protocol::CARRIER`].
#[cfg(not(injected))]
pub static LIBRARIES: Libraries = Libraries {
    hooks: include_bytes!(concat!(env!("OUT_DIR"), "/current/libquorate_hooks.so")),
    coverage: include_bytes!(concat!(env!("OUT_DIR"), "/current/libquorate_coverage.so")),
};

/// For runs with the host's layout. The number of a message is that of its call.
#[cfg(not(injected))]
pub static LIBRARIES_WITHOUT_CARRIER: Libraries = Libraries {
    hooks: include_bytes!(concat!(env!("OUT_DIR"), "/without_carrier/libquorate_hooks.so")),
    coverage: include_bytes!(concat!(env!("OUT_DIR"), "/without_carrier/libquorate_coverage.so")),
};

/// The agent that the JVMs of a test get as well.
#[cfg(not(injected))]
pub static JAVA_TESTS_LIBRARY: &[u8] =
    include_bytes!(concat!(env!("OUT_DIR"), "/libquorate_java_tests.so"));

#[cfg(injected)]
#[panic_handler]
fn abort_on_panic(_: &core::panic::PanicInfo<'_>) -> ! {
    unsafe extern "C" {
        safe fn abort() -> !;
    }
    abort()
}
