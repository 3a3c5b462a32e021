//! The functions of CPython that only coverage needs.

use core::ffi::{c_char, c_void};

use super::{Object, Pointer, Tracer, checked, dlsym, minor_version, set_trace};
use crate::global::Global;

/// `Py_AuditHookFunction`: it gets the name of an event, and a tuple of arguments.
type AuditHook = extern "C" fn(*const c_char, Pointer, *const c_void) -> i32;

impl Object {
    pub(in crate::python) fn is_code(&self) -> bool {
        Some(call!(PyObject_Type(self.0 => Pointer) -> Object).0) == symbol!(PyCode_Type)
    }

    pub(in crate::python) fn item(&self, position: usize) -> Option<Object> {
        checked(call!(PySequence_GetItem(self.0 => Pointer, position => usize) -> Option<Object>))
    }

    pub(in crate::python) fn items(&self) -> impl Iterator<Item = Object> {
        let iterator = checked(call!(PyObject_GetIter(self.0 => Pointer) -> Option<Object>));
        core::iter::from_fn(move || {
            checked(call!(PyIter_Next(iterator.as_ref()?.0 => Pointer) -> Option<Object>))
        })
    }

    /// The line of an instruction of a code object.
    pub(in crate::python) fn line_at(&self, offset: u32) -> u32 {
        call!(PyCode_Addr2Line(self.0 => Pointer, offset => u32) -> u32)
    }

    /// The present line of a frame.
    pub(in crate::python) fn line(&self) -> u32 {
        call!(PyFrame_GetLineNumber(self.0 => Pointer) -> u32)
    }
}

/// This works before the interpreter has started.
pub(in crate::python) fn add_audit_hook(hook: AuditHook) {
    call!(PySys_AddAuditHook(hook => AuditHook, 0 => usize) -> i32);
}

/// Sets the trace function of the thread whose state was made last, up to 3.11.
pub(in crate::python) fn trace_newest_thread(trace: Tracer) {
    let interpreter = call!(PyInterpreterState_Main() -> Pointer);
    let newest = call!(PyInterpreterState_ThreadHead(interpreter => Pointer) -> Pointer);
    if minor_version() == 8 {
        let own = call!(PyThreadState_Swap(newest => Pointer) -> Pointer);
        set_trace(trace);
        call!(PyThreadState_Swap(own => Pointer) -> Pointer);
    } else if call!(_PyEval_SetTrace(newest => Pointer, trace => Tracer, 0 => usize) -> i32) < 0 {
        call!(PyErr_Clear() -> ());
    }
}
