//! Hooks in CPython, from 3.8 on.
//!
//! A thread that stalls releases the GIL. So there is an event only where that version of the
//! interpreter looks whether another thread has asked for the GIL, and a race that the GIL rules out
//! stays impossible.
//!
//! The dynamic linker loads the library before all others, and the hooks begin when the interpreter
//! first calls `pthread_create`. So they need no module and no variable of the environment, and a
//! program without threads pays nothing.

mod api;
#[cfg(not(without_coverage))]
mod line_events;
#[cfg(not(without_coverage))]
mod line_reports;
mod monitoring;
mod switch_points;
mod tracing;
mod watched_code;

use core::ffi::c_void;

use self::api::Pointer;

const RTLD_NEXT: isize = -1;

type CreateThread = unsafe extern "C" fn(*mut c_void, *const c_void, Pointer, *mut c_void) -> i32;

#[cfg_attr(injected, unsafe(no_mangle))]
unsafe extern "C" fn pthread_create(
    thread: *mut c_void,
    attributes: *const c_void,
    start: Pointer,
    argument: *mut c_void,
) -> i32 {
    let version = api::minor_version();
    // An extension may start its own threads at a moment at which Python must not be called.
    if version >= 8 && api::is_in_interpreter(start) && api::holds_gil() {
        #[cfg(without_coverage)]
        install_hooks(version);
        #[cfg(not(without_coverage))]
        line_events::before_new_thread(|| install_hooks(version));
    }
    // SAFETY: This is the C library's function of the same name, with the caller's arguments.
    unsafe {
        let next = api::dlsym(RTLD_NEXT, c"pthread_create".as_ptr()).expect("the caller needs it");
        core::mem::transmute::<Pointer, CreateThread>(next)(thread, attributes, start, argument)
    }
}

fn install_hooks(version: u8) {
    if version >= 12 {
        monitoring::install();
    } else {
        tracing::install();
    }
}
