//! Gets an event from CPython for each line that runs.
//!
//! An audit hook sees the code of each module before it runs. The events begin with the project's
//! first module, so an interpreter starts at its usual speed. From 3.12 on they come from
//! `sys.monitoring`, once for each line. Earlier versions need a trace function.

use core::ffi::{CStr, c_char, c_void};

use super::api::{self, Method, Name, Object, Pointer, minor_version};
use super::line_reports::{File, ask};
use super::monitoring::disable;
use crate::global::Global;
use crate::protocol::{HAS_HOOKS, PYTHON_UNTRACED};

/// The kinds of a trace function's events, from `pystate.h`.
const CALL: i32 = 0;
const LINE: i32 = 2;
/// PEP 669 leaves this id free. The hooks for stalls take the next one.
const TOOL_ID: i64 = 3;

static CALLBACKS: [(Name, Method); 2] =
    [(Name::new(c"PY_START"), Method::new(on_start)), (Name::new(c"LINE"), Method::new(on_line))];
static HAS_BEGUN: Global<bool> = Global::new(false);
/// Whether this library is setting a trace function, which the audit hook sees too.
static IS_INSTALLING: Global<bool> = Global::new(false);
/// The frame of the last event, and its file. Another frame at that address begins with `CALL`.
static LAST_FRAME: Global<(u64, Option<File>)> = Global::new((0, None));

#[cfg_attr(injected, used, unsafe(link_section = ".init_array"))]
static ON_LOAD: extern "C" fn() = on_load;

extern "C" fn on_load() {
    if minor_version() >= 8 {
        api::coverage::add_audit_hook(audit);
    }
}

extern "C" fn audit(event: *const c_char, arguments: Pointer, _: *const c_void) -> i32 {
    // SAFETY: The name is a C string.
    let event = unsafe { CStr::from_ptr(event) };
    if event == c"exec" {
        // SAFETY: The caller holds the tuple.
        let code = unsafe { Object::borrowed(arguments) }.item(0).filter(Object::is_code);
        code.inspect(before_module);
    } else if event == c"sys.settrace" && minor_version() < 12 && !IS_INSTALLING.get() {
        ask(PYTHON_UNTRACED, [0; 3]);
    }
    0
}

fn before_module(code: &Object) {
    let Some(file) = File::of(code) else { return };
    file.declare(code);
    if HAS_BEGUN.replace(true) {
        return;
    }
    if minor_version() < 12 {
        installing(trace_this_thread);
    } else if monitor().is_none() {
        ask(PYTHON_UNTRACED, [0; 3]);
    }
}

/// A thread has only one trace function. That of the hooks calls [`note_event`] too.
pub(super) fn before_new_thread(install_hooks: impl FnOnce()) {
    let needs_trace = minor_version() < 12;
    HAS_BEGUN.set(HAS_BEGUN.get() || needs_trace);
    if ask(HAS_HOOKS, [0; 3]) == 1 {
        installing(install_hooks);
    } else if needs_trace {
        installing(|| api::coverage::trace_newest_thread(trace));
        installing(trace_this_thread);
    }
}

fn installing(install: impl FnOnce()) {
    IS_INSTALLING.set(true);
    install();
    IS_INSTALLING.set(false);
}

/// The program's own trace function comes first.
fn trace_this_thread() {
    if Object::of_sys(c"gettrace").and_then(|it| it.call([])).is_some_and(|it| it.is_none()) {
        api::set_trace(trace);
    }
}

extern "C" fn trace(_: *const c_void, frame: Pointer, event: i32, _: *const c_void) -> i32 {
    // SAFETY: The frame is running.
    note_event(&unsafe { Object::borrowed(frame) }, event);
    0
}

/// Takes an event of a trace function.
pub(super) fn note_event(frame: &Object, event: i32) {
    if event == CALL || event == LINE && LAST_FRAME.get().0 != frame.address() {
        let Some(code) = frame.code() else { return };
        let file = File::of(&code);
        LAST_FRAME.set((frame.address(), file));
        if let Some(file) = file.filter(|_| event == CALL) {
            file.enter(&code);
        }
    }
    if let Some(file) = LAST_FRAME.get().1.filter(|_| event == LINE) {
        file.reach(frame.line());
    }
}

fn monitoring(name: &'static CStr) -> Option<Object> {
    Object::of_sys(c"monitoring")?.get(&Name::new(name))
}

fn event(name: &Name) -> Option<Object> {
    monitoring(c"events")?.get(name)
}

/// Asks for the beginnings of all code. Only the project's then gets events for its lines.
fn monitor() -> Option<Object> {
    let tool = || Object::integer(TOOL_ID);
    monitoring(c"use_tool_id")?.call([tool()?, Object::string(c"quorate coverage")?])?;
    for (name, method) in &CALLBACKS {
        monitoring(c"register_callback")?.call([
            tool()?,
            event(name)?,
            Object::function(method)?,
        ])?;
    }
    let [(start, _), _] = &CALLBACKS;
    monitoring(c"set_events")?.call([tool()?, event(start)?])
}

fn monitor_lines(code: Object) -> Option<Object> {
    let [_, (line, _)] = &CALLBACKS;
    monitoring(c"set_local_events")?.call([Object::integer(TOOL_ID)?, code, event(line)?])
}

extern "C" fn on_start(_: *const c_void, arguments: *const Pointer, _: usize) -> Option<Object> {
    // SAFETY: The first argument of each event is its code.
    let code = unsafe { Object::borrowed(*arguments) };
    if let Some(file) = File::of(&code) {
        file.enter(&code);
        monitor_lines(code);
    }
    disable()
}

extern "C" fn on_line(_: *const c_void, arguments: *const Pointer, _: usize) -> Option<Object> {
    // SAFETY: The event has these two arguments.
    let [code, line] = [0, 1].map(|at| unsafe { Object::borrowed(*arguments.add(at)) });
    if let Some((file, line)) = File::of(&code).zip(line.to_number()) {
        file.reach(line);
    }
    disable()
}
