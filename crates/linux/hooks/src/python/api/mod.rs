//! The few functions of CPython that the hooks need. They are looked up when first used, since a JVM
//! loads this library too. All but [`holds_gil`] and [`minor_version`] need the GIL.

use core::ffi::{CStr, c_char, c_void};
use core::ptr::{self, NonNull};

use crate::global::Global;

const METH_FASTCALL: i32 = 0x80;

pub(super) type Pointer = NonNull<c_void>;
/// `Py_tracefunc`: it gets a frame and the kind of the event.
pub(super) type Tracer = extern "C" fn(*const c_void, Pointer, i32, *const c_void) -> i32;
/// A function of the convention `METH_FASTCALL`.
pub(super) type Callback = extern "C" fn(*const c_void, *const Pointer, usize) -> Option<Object>;

unsafe extern "C" {
    pub(super) fn dlsym(library: isize, name: *const c_char) -> Option<Pointer>;
}

/// The address of one of the program's symbols.
macro_rules! symbol {
    ($name:ident) => {{
        static ADDRESS: Global<Option<Pointer>> = Global::new(None);
        if ADDRESS.get().is_none() {
            // SAFETY: The name ends in a zero, and 0 is `RTLD_DEFAULT`.
            ADDRESS.set(unsafe { dlsym(0, concat!(stringify!($name), "\0").as_ptr().cast()) });
        }
        ADDRESS.get()
    }};
}

macro_rules! call {
    ($name:ident($($argument:expr => $kind:ty),*) -> $result:ty) => {{
        type Function = extern "C" fn($($kind),*) -> $result;
        let address = symbol!($name).expect("each supported version has it");
        // SAFETY: Each use has the signature of CPython's headers.
        let function = unsafe { core::mem::transmute::<Pointer, Function>(address) };
        function($($argument),*)
    }};
}

/// The name of an attribute, which becomes a string of Python when it is first used.
pub(super) struct Name(&'static CStr, Global<Option<Pointer>>);

impl Name {
    pub(super) const fn new(text: &'static CStr) -> Name {
        Name(text, Global::new(None))
    }

    fn interned(&self) -> Option<Pointer> {
        if self.1.get().is_none() {
            self.1.set(Object::string(self.0).map(Object::leak));
        }
        self.1.get()
    }
}

/// `PyMethodDef`.
#[repr(C)]
pub(super) struct Method(&'static u8, Callback, i32, usize);

impl Method {
    pub(super) const fn new(callback: Callback) -> Method {
        Method(&b"quorate\0"[0], callback, METH_FASTCALL, 0)
    }
}

/// A strong reference.
#[repr(transparent)]
pub(super) struct Object(Pointer);

impl Object {
    /// # Safety
    /// The pointer has to be that of a living object.
    pub(super) unsafe fn borrowed(pointer: Pointer) -> Object {
        call!(Py_IncRef(pointer => Pointer) -> ());
        Object(pointer)
    }

    pub(super) fn none() -> Option<Object> {
        // SAFETY: `None` lives for ever.
        symbol!(_Py_NoneStruct).map(|it| unsafe { Object::borrowed(it) })
    }

    pub(super) fn of_sys(name: &CStr) -> Option<Object> {
        let found = call!(PySys_GetObject(name.as_ptr() => *const c_char) -> Option<Pointer>);
        // SAFETY: The module holds it.
        found.map(|it| unsafe { Object::borrowed(it) })
    }

    pub(super) fn current_frame() -> Option<Object> {
        // SAFETY: The thread holds it.
        call!(PyEval_GetFrame() -> Option<Pointer>).map(|it| unsafe { Object::borrowed(it) })
    }

    pub(super) fn string(text: &CStr) -> Option<Object> {
        checked(call!(PyUnicode_InternFromString(text.as_ptr() => *const c_char) -> Option<Object>))
    }

    pub(super) fn integer(value: i64) -> Option<Object> {
        checked(call!(PyLong_FromLong(value => i64) -> Option<Object>))
    }

    pub(super) fn function(method: &'static Method) -> Option<Object> {
        checked(
            call!(PyCFunction_NewEx(method => &Method, 0 => usize, 0 => usize) -> Option<Object>),
        )
    }

    pub(super) fn address(&self) -> u64 {
        self.0.as_ptr() as u64
    }

    pub(super) fn leak(self) -> Pointer {
        core::mem::ManuallyDrop::new(self).0
    }

    pub(super) fn is_none(&self) -> bool {
        Some(self.0) == symbol!(_Py_NoneStruct)
    }

    /// Whether it is a generator of any kind, or a coroutine.
    pub(super) fn is_generator(&self) -> bool {
        let kind = call!(PyObject_Type(self.0 => Pointer) -> Object);
        [symbol!(PyGen_Type), symbol!(PyCoro_Type), symbol!(PyAsyncGen_Type)]
            .contains(&Some(kind.0))
    }

    pub(super) fn get(&self, name: &Name) -> Option<Object> {
        let name = name.interned()?;
        checked(call!(PyObject_GetAttr(self.0 => Pointer, name => Pointer) -> Option<Object>))
    }

    pub(super) fn set_true(&self, name: &Name) -> Option<()> {
        let name = name.interned()?;
        let value = symbol!(_Py_TrueStruct)?;
        let error =
            call!(PyObject_SetAttr(self.0 => Pointer, name => Pointer, value => Pointer) -> i32);
        checked((error == 0).then_some(()))
    }

    pub(super) fn call<const N: usize>(&self, arguments: [Object; N]) -> Option<Object> {
        let tuple = checked(call!(PyTuple_New(N => usize) -> Option<Object>))?;
        for (position, argument) in arguments.into_iter().enumerate() {
            call!(PyTuple_SetItem(tuple.0 => Pointer, position => usize, argument => Object) -> i32);
        }
        checked(call!(PyObject_CallObject(self.0 => Pointer, tuple.0 => Pointer) -> Option<Object>))
    }

    /// `None` unless it is an integer, and not negative.
    pub(super) fn to_number(&self) -> Option<u32> {
        checked(call!(PyLong_AsLong(self.0 => Pointer) -> i64).try_into().ok())
    }

    pub(super) fn to_text(&self) -> Option<&CStr> {
        let text = checked(call!(PyUnicode_AsUTF8(self.0 => Pointer) -> Option<NonNull<c_char>>))?;
        // SAFETY: The string keeps this C string for as long as it lives.
        Some(unsafe { CStr::from_ptr(text.as_ptr()) })
    }

    pub(super) fn to_bytes(&self) -> Option<&[u8]> {
        let start = checked(call!(PyBytes_AsString(self.0 => Pointer) -> Option<NonNull<u8>>))?;
        let len = call!(PyBytes_Size(self.0 => Pointer) -> usize);
        // SAFETY: The object has that many bytes, which never change.
        Some(unsafe { core::slice::from_raw_parts(start.as_ptr(), len) })
    }

    /// The code of a frame. Reading the attribute would run the program's audit hooks.
    pub(super) fn code(&self) -> Option<Object> {
        static F_CODE: Name = Name::new(c"f_code");
        match minor_version() {
            8 => self.get(&F_CODE),
            _ => call!(PyFrame_GetCode(self.0 => Pointer) -> Option<Object>),
        }
    }
}

impl Drop for Object {
    fn drop(&mut self) {
        call!(Py_DecRef(self.0 => Pointer) -> ());
    }
}

/// Clears the exception of a call that has failed, so that the program does not get it.
fn checked<T>(result: Option<T>) -> Option<T> {
    if result.is_none() {
        call!(PyErr_Clear() -> ());
    }
    result
}

/// The 11 of CPython 3.11, or 0 in any other program.
pub(super) fn minor_version() -> u8 {
    static MINOR: Global<u8> = Global::new(0);
    if MINOR.get() == 0 && symbol!(Py_GetVersion).is_some() {
        let text = call!(Py_GetVersion() -> *const c_char);
        // SAFETY: It is a static C string.
        let text = unsafe { CStr::from_ptr(text) }.to_bytes();
        let rest = text.strip_prefix(b"3.").unwrap_or_default();
        let digits = rest.iter().take_while(|it| it.is_ascii_digit());
        MINOR.set(digits.fold(0, |number, digit| 10 * number + (digit - b'0')));
    }
    MINOR.get()
}

/// Whether an address lies in the same program or library as the interpreter.
pub(super) fn is_in_interpreter(address: Pointer) -> bool {
    let base_of = |address: Pointer| {
        // The second word of `Dl_info` is the file's first address.
        let mut info = [0; 4];
        call!(dladdr(address => Pointer, &mut info => &mut [u64; 4]) -> i32);
        info[1]
    };
    symbol!(Py_GetVersion).map(base_of) == Some(base_of(address))
}

pub(super) fn holds_gil() -> bool {
    call!(Py_IsInitialized() -> i32) != 0 && call!(PyGILState_Check() -> i32) != 0
}

pub(super) fn without_gil(action: impl FnOnce()) {
    let state = call!(PyEval_SaveThread() -> Pointer);
    action();
    call!(PyEval_RestoreThread(state => Pointer) -> ());
}

/// Sets both functions of the thread whose state was made last, up to 3.11.
pub(super) fn watch_newest_thread(profile: Tracer, trace: Tracer) {
    let interpreter = call!(PyInterpreterState_Main() -> Pointer);
    let newest = call!(PyInterpreterState_ThreadHead(interpreter => Pointer) -> Pointer);
    if minor_version() == 8 {
        let own = call!(PyThreadState_Swap(newest => Pointer) -> Pointer);
        set_profile(profile);
        set_trace(trace);
        call!(PyThreadState_Swap(own => Pointer) -> Pointer);
    } else if call!(_PyEval_SetProfile(newest => Pointer, profile => Tracer, 0 => usize) -> i32) < 0
        || call!(_PyEval_SetTrace(newest => Pointer, trace => Tracer, 0 => usize) -> i32) < 0
    {
        call!(PyErr_Clear() -> ());
    }
}

/// The function has no object, so `sys.gettrace()` stays `None`.
pub(super) fn set_trace(tracer: Tracer) {
    call!(PyEval_SetTrace(tracer => Tracer, ptr::null() => *const c_void) -> ());
}

pub(super) fn set_profile(tracer: Tracer) {
    call!(PyEval_SetProfile(tracer => Tracer, ptr::null() => *const c_void) -> ());
}

// It stands here so that it can use the macros above.
#[cfg(not(without_coverage))]
pub(super) mod coverage;
