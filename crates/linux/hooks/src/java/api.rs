//! The few functions of JNI and JVMTI that the agent needs. Both specifications fix each function's
//! position in a table.

use core::ffi::{CStr, c_char, c_void};
use core::ptr::{self, NonNull};

const JVMTI_VERSION_1_2: i32 = 0x3001_0200;
const CAN_RETRANSFORM_CLASSES: u128 = 1 << 37;
/// The table of callbacks begins with this event.
const FIRST_EVENT: usize = JvmtiEvent::VmInit as usize;

type Table = *const *const *const c_void;

/// `JavaVM*`. Values of this type and the next three come only from the JVM.
#[derive(Clone, Copy)]
#[repr(transparent)]
pub(crate) struct Vm(Table);

/// The `JNIEnv*` of the present thread.
#[derive(Clone, Copy)]
#[repr(transparent)]
pub(crate) struct Jni(Table);

#[derive(Clone, Copy)]
#[repr(transparent)]
pub(crate) struct Jvmti(Table);

/// A local reference, which lasts until the agent returns to the JVM.
#[derive(Clone, Copy)]
#[repr(transparent)]
pub(crate) struct Object(NonNull<c_void>);

#[derive(Clone, Copy)]
#[repr(C)]
pub(crate) enum JvmtiEvent {
    VmInit = 50,
    ClassFileLoad = 54,
}

/// Calls the function at a position of an interface's table, counted from 0.
macro_rules! call {
    ($interface:ident[$position:literal]($($argument:expr => $kind:ty),*) -> $result:ty) => {{
        type Function = extern "C" fn(Table, $($kind),*) -> $result;
        // SAFETY: The JVM has made the table, and each use has the signature of the specification.
        let function = unsafe { *(*$interface.0).add($position).cast::<Function>() };
        function($interface.0, $($argument),*)
    }};
}

impl Vm {
    pub(crate) fn jvmti(self) -> Option<Jvmti> {
        let mut table = ptr::null();
        let error = call!(self[6](&mut table => &mut Table, JVMTI_VERSION_1_2 => i32) -> i32);
        (error == 0).then_some(Jvmti(table))
    }
}

impl Jvmti {
    pub(crate) fn allow_retransforming(self) {
        call!(self[141](&CAN_RETRANSFORM_CLASSES => &u128) -> i32);
    }

    /// Replaces any earlier callback.
    ///
    /// # Safety
    /// The callback has to have the event's signature.
    pub(crate) unsafe fn listen(self, event: JvmtiEvent, callback: *const ()) {
        let mut callbacks = [ptr::null(); JvmtiEvent::ClassFileLoad as usize - FIRST_EVENT + 1];
        callbacks[event as usize - FIRST_EVENT] = callback;
        let bytes = size_of_val(&callbacks) as i32;
        call!(self[121](callbacks.as_ptr() => *const *const (), bytes => i32) -> i32);
        call!(self[1](1 => i32, event => JvmtiEvent, None => Option<Object>) -> i32);
    }

    pub(crate) fn allocate(self, bytes: u64) -> Option<NonNull<u8>> {
        let mut memory = None;
        call!(self[45](bytes => u64, &mut memory => &mut Option<NonNull<u8>>) -> i32);
        memory
    }

    /// # Safety
    /// The memory has to come from this interface, and must not be used again.
    pub(crate) unsafe fn deallocate(self, memory: *mut u8) {
        call!(self[46](memory => *mut u8) -> i32);
    }

    pub(crate) fn with_signature<T>(self, class: Object, read: impl FnOnce(*const u8) -> T) -> T {
        let mut text = ptr::null_mut();
        call!(self[47](class => Object, &mut text => &mut *mut u8, 0 => usize) -> i32);
        let result = read(text);
        // SAFETY: The call above has allocated it.
        unsafe { self.deallocate(text) };
        result
    }

    pub(crate) fn retransform(self, classes: &[Option<Object>]) {
        let count = classes.len() as i32;
        call!(self[151](count => i32, classes.as_ptr() => *const Option<Object>) -> i32);
    }
}

impl Jni {
    /// Defines a class in the boot loader.
    pub(crate) fn define_class(self, file: &[u8]) -> Option<Object> {
        self.checked(call!(self[5](
            ptr::null() => *const c_char,
            None => Option<Object>,
            file.as_ptr() => *const u8,
            file.len() as i32 => i32
        ) -> Option<Object>))
    }

    pub(crate) fn find_class(self, name: &CStr) -> Option<Object> {
        self.checked(call!(self[6](name.as_ptr() => *const c_char) -> Option<Object>))
    }

    pub(crate) fn class_of(self, object: Object) -> Object {
        call!(self[31](object => Object) -> Object)
    }

    /// Reads a field that holds an object. Unlike a getter this runs no code, and loads no class.
    pub(crate) fn field(self, object: Object, name: &CStr, descriptor: &CStr) -> Option<Object> {
        let field = self.checked(call!(self[94](
            self.class_of(object) => Object,
            name.as_ptr() => *const c_char,
            descriptor.as_ptr() => *const c_char
        ) -> Option<NonNull<c_void>>))?;
        call!(self[95](object => Object, field => NonNull<c_void>) -> Option<Object>)
    }

    pub(crate) fn with_text<T>(self, string: Object, read: impl FnOnce(*const u8) -> T) -> T {
        let text = call!(self[169](string => Object, 0 => usize) -> *const u8);
        let result = read(text);
        call!(self[170](string => Object, text => *const u8) -> ());
        result
    }

    /// Calls a static method that has no arguments and no result.
    pub(crate) fn call(self, class: Object, name: &CStr) -> Option<()> {
        let method = self.checked(call!(self[113](
            class => Object,
            name.as_ptr() => *const c_char,
            c"()V".as_ptr() => *const c_char
        ) -> Option<NonNull<c_void>>))?;
        call!(self[143](class => Object, method => NonNull<c_void>, 0 => usize) -> ());
        let has_thrown = call!(self[228]() -> bool);
        self.checked((!has_thrown).then_some(()))
    }

    /// Clears the exception of a call that has failed, so that the program does not get it.
    fn checked<T>(self, result: Option<T>) -> Option<T> {
        if result.is_none() {
            call!(self[17]() -> ());
        }
        result
    }
}
