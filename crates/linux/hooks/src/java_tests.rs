//! A second JVMTI agent, which varies the orders of hash collections and of JUnit's tests.
//!
//! It only defines the classes of this crate's folder `java`, which do that work, and has the
//! supervisor insert calls of them. It is a library of its own, so the first keeps its bytes.

use core::ffi::{CStr, c_char, c_void};

use crate::events::call_supervisor;
use crate::global::Global;
use crate::java::api::{Jni, Jvmti, JvmtiEvent, Object, Vm};
use crate::protocol::{ADAPT_CLASS, HAS_HOOKS, HASH_ORDER, JUNIT_CLASSES, UNORDERED_CLASSES};

/// A class gets a few dozen instructions and constants, and its stack maps get their long form.
const MAX_GROWTH: u64 = 3;

macro_rules! class {
    ($name:literal) => {
        include_bytes!(concat!("../java/classes/java/", $name, ".class"))
    };
}

/// A class comes after its superclass.
const CLASSES: [&[u8]; 12] = [
    class!("lang/QuorateHashOrder"),
    class!("lang/QuorateJUnit4"),
    class!("lang/QuorateJUnit5"),
    class!("lang/QuorateReflection"),
    class!("lang/QuorateTestEvents"),
    class!("lang/QuorateTestOrder"),
    class!("lang/QuorateWarmUp"),
    class!("util/QuorateIterator"),
    class!("util/QuorateHashIterator"),
    class!("util/QuorateMaps"),
    class!("util/QuorateView"),
    class!("util/concurrent/QuorateConcurrentIterator"),
];

static IS_LOADED: Global<bool> = Global::new(false);
static VARIES_HASH_ORDER: Global<bool> = Global::new(false);

#[cfg_attr(injected, unsafe(export_name = "Agent_OnLoad"))]
extern "C" fn on_load(vm: Vm, _options: *const c_char, _reserved: *const c_void) -> i32 {
    // A JVM that passes its own options on to a child names the agent a second time.
    if !IS_LOADED.replace(true)
        && let Some(jvmti) = vm.jvmti()
    {
        jvmti.allow_retransforming();
        // SAFETY: The function has the signature of `jvmtiEventVMInit`.
        unsafe { jvmti.listen(JvmtiEvent::VmInit, on_init as *const ()) };
    }
    0
}

extern "C" fn on_init(jvmti: Jvmti, jni: Jni, _thread: Object) {
    if !CLASSES.iter().all(|file| jni.define_class(file).is_some()) {
        return;
    }
    // SAFETY: The function has the signature of `jvmtiEventClassFileLoadHook`.
    unsafe { jvmti.listen(JvmtiEvent::ClassFileLoad, on_class_file as *const ()) };
    // SAFETY: The call has no buffer.
    let has_hooks = unsafe { call_supervisor(HAS_HOOKS, [0; 6]) } == 1;
    // Only the hooks tell the supervisor which classes are the project's.
    if has_hooks
        && let Some(maps) = jni.find_class(c"java/util/QuorateMaps")
        && jni.call(maps, c"link").is_some()
    {
        let classes = UNORDERED_CLASSES.map(|name| jni.find_class(name));
        VARIES_HASH_ORDER.set(true);
        jvmti.retransform(&classes);
    }
}

extern "C" fn on_class_file(
    jvmti: Jvmti,
    _jni: Jni,
    _redefined: Option<Object>,
    _loader: Option<Object>,
    name: *const c_char,
    _domain: Option<Object>,
    len: u32,
    file: *const u8,
    new_len: &mut u32,
    new_file: &mut *mut u8,
) {
    // SAFETY: A name is a C string.
    if name.is_null() || !is_adapted(unsafe { CStr::from_ptr(name) }) {
        return;
    }
    let room = MAX_GROWTH * u64::from(len);
    let Some(buffer) = jvmti.allocate(room).map(|it| it.as_ptr()) else { return };
    // SAFETY: The buffer has that room. The JVM frees it if it gets it.
    unsafe {
        match call_supervisor(ADAPT_CLASS, [file as u64, len.into(), buffer as u64, room, 0, 0]) {
            0 => jvmti.deallocate(buffer),
            written => {
                *new_len = written as u32;
                *new_file = buffer;
            }
        }
    }
}

fn is_adapted(class: &CStr) -> bool {
    JUNIT_CLASSES.contains(&class) || VARIES_HASH_ORDER.get() && UNORDERED_CLASSES.contains(&class)
}

#[cfg_attr(injected, unsafe(export_name = "Java_java_lang_QuorateHashOrder_ask"))]
extern "C" fn ask(jni: Jni, _class: Object, stack: Object) -> u64 {
    // SAFETY: The text is a C string, which the supervisor only reads.
    jni.with_text(stack, |text| unsafe {
        let len = CStr::from_ptr(text.cast()).count_bytes();
        call_supervisor(HASH_ORDER, [text as u64, len as u64, 0, 0, 0, 0])
    })
}
