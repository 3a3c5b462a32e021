//! A JVMTI agent. It has the supervisor instrument each class that the JVM loads, and provides the
//! native methods which that code calls.
//!
//! JVMTI's own events for fields would keep all threads in the interpreter, and tell nothing of
//! arrays, monitors or calls. A thread that stalls in a native method holds up no safepoint.

pub(crate) mod api;
#[cfg(not(without_coverage))]
mod probes;

use core::ffi::{CStr, c_char, c_void};
use core::ptr;

use self::api::{Jni, Jvmti, JvmtiEvent, Object, Vm};
use crate::events::{self, pthread_self};
use crate::global::Global;
use crate::protocol::{JAVA_EVENT, JavaHook, LOAD_CLASS};

/// An event takes about this long with its hook, so a busy thread is simulated in real time.
const EVENT_NANOS: u64 = 25;
/// A class that would grow by more than this factor stays as it is.
const MAX_GROWTH: u64 = 6;

/// The unsynchronised classes of the JDK that programs share by mistake. The sets are built on the
/// maps, and `SimpleDateFormat` on `Calendar`.
const COLLECTIONS: [&CStr; 10] = [
    c"java/util/ArrayDeque",
    c"java/util/ArrayList",
    c"java/util/BitSet",
    c"java/util/Calendar",
    c"java/util/HashMap",
    c"java/util/LinkedHashMap",
    c"java/util/LinkedList",
    c"java/util/PriorityQueue",
    c"java/util/TreeMap",
    c"java/util/WeakHashMap",
];

/// A public class with a public static native method for each [`JavaHook`]. The lines are: the
/// version of Java 8, ten constants in four lines, the class, its four methods, and no attributes.
const HOOK_CLASS_FILE: &[u8] = b"\xca\xfe\xba\xbe\0\0\0\x34\
    \0\x0b\x01\0\x16java/lang/QuorateHooks\x07\0\x01\x01\0\x10java/lang/Object\x07\0\x03\
    \x01\0\x05(II)V\x01\0\x03()V\
    \x01\0\x06access\x01\0\x0fenterCollection\
    \x01\0\x0fleaveCollection\x01\0\x0fcollectionWrite\
    \0\x31\0\x02\0\x04\0\0\0\0\0\x04\
    \x01\x09\0\x07\0\x05\0\0\
    \x01\x09\0\x08\0\x05\0\0\
    \x01\x09\0\x09\0\x06\0\0\
    \x01\x09\0\x0a\0\x06\0\0\
    \0\0";

static JVMTI: Global<Option<Jvmti>> = Global::new(None);
static WATCHES_COLLECTIONS: Global<bool> = Global::new(false);
/// One variable serves all threads, since each sets it again after its stall.
static COLLECTION_CALL: Global<CollectionCall> = Global::new(CollectionCall::NONE);

/// A call from the project's code into a collection.
#[derive(Clone, Copy)]
struct CollectionCall {
    thread: u64,
    class: i32,
    place: i32,
}

impl CollectionCall {
    const NONE: CollectionCall = CollectionCall { thread: 0, class: 0, place: 0 };
}

#[cfg_attr(injected, unsafe(export_name = "Agent_OnLoad"))]
extern "C" fn on_load(vm: Vm, _options: *const c_char, _reserved: *const c_void) -> i32 {
    // A JVM that passes its own options on to a child names the agent a second time.
    if JVMTI.get().is_none()
        && let Some(jvmti) = vm.jvmti()
    {
        JVMTI.set(Some(jvmti));
        // This also puts the agent behind JaCoCo's, which knows a class by a hash of its file.
        jvmti.allow_retransforming();
        // SAFETY: The function has the signature of `jvmtiEventVMInit`.
        unsafe { jvmti.listen(JvmtiEvent::VmInit, on_init as *const ()) };
    }
    0
}

extern "C" fn on_init(jvmti: Jvmti, jni: Jni, _thread: Object) {
    // The JVM finds the native methods by their symbols, since `RegisterNatives` would print a
    // warning. That search uses collections, so it must not begin within the call of one.
    let Some(class) = jni.define_class(HOOK_CLASS_FILE) else { return };
    let link = |hook: JavaHook| jni.call(class, hook.signature()[0]).is_some();
    if !link(JavaHook::CollectionWrite) || !link(JavaHook::LeaveCollection) {
        return;
    }
    #[cfg(not(without_coverage))]
    if probes::install(jni).is_none() {
        return;
    }
    // SAFETY: The function has the signature of `jvmtiEventClassFileLoadHook`.
    unsafe { jvmti.listen(JvmtiEvent::ClassFileLoad, on_class_file as *const ()) };
}

extern "C" fn on_class_file(
    jvmti: Jvmti,
    jni: Jni,
    redefined: Option<Object>,
    loader: Option<Object>,
    name: *const c_char,
    domain: Option<Object>,
    len: u32,
    file: *const u8,
    new_len: &mut u32,
    new_file: &mut *mut u8,
) {
    let mut instrument = |loader: *const u8, origin: *const u8| {
        let room = MAX_GROWTH * u64::from(len);
        let Some(buffer) = jvmti.allocate(room).map(|it| it.as_ptr()) else { return };
        let arguments =
            [file as u64, len.into(), buffer as u64, room, loader as u64, origin as u64];
        // SAFETY: The buffer has that room. The JVM frees it if it gets it.
        unsafe {
            match events::call_supervisor(LOAD_CLASS, arguments) {
                0 => jvmti.deallocate(buffer),
                written => {
                    *new_len = written as u32;
                    *new_file = buffer;
                }
            }
        }
    };
    // SAFETY: A name is a C string.
    let is_collection =
        || !name.is_null() && COLLECTIONS.contains(&unsafe { CStr::from_ptr(name) });
    if let Some(loader) = loader
        && let Some(origin) = domain.and_then(|it| origin_of(jni, it))
    {
        jvmti.with_signature(jni.class_of(loader), |loader| {
            jni.with_text(origin, |origin| instrument(loader, origin));
        });
    } else if redefined.is_some() && is_collection() {
        instrument(ptr::null(), ptr::null());
    }
}

/// The path of the folder or archive of a protection domain's classes.
fn origin_of(jni: Jni, domain: Object) -> Option<Object> {
    let source = jni.field(domain, c"codesource", c"Ljava/security/CodeSource;")?;
    let url = jni.field(source, c"location", c"Ljava/net/URL;")?;
    jni.field(url, c"path", c"Ljava/lang/String;")
}

#[cfg_attr(injected, unsafe(export_name = "Java_java_lang_QuorateHooks_access"))]
extern "C" fn access(jni: Jni, _hooks: Object, class: i32, place: i32) {
    // A JVM that runs only a build tool never gets here, and keeps its fast collections.
    if !WATCHES_COLLECTIONS.replace(true)
        && let Some(jvmti) = JVMTI.get()
    {
        jvmti.retransform(&COLLECTIONS.map(|name| jni.find_class(name)));
    }
    let call = COLLECTION_CALL.get();
    // `sipush` has extended the signs of both.
    let [class, place] = [class, place].map(|it| it as u16);
    events::pass_time(EVENT_NANOS);
    if events::count(class.into(), place.into()) {
        events::report(JAVA_EVENT, [class.into(), place.into(), 0, 0]);
    }
    COLLECTION_CALL.set(call);
}

#[cfg_attr(injected, unsafe(export_name = "Java_java_lang_QuorateHooks_enterCollection"))]
extern "C" fn enter_collection(jni: Jni, hooks: Object, class: i32, place: i32) {
    access(jni, hooks, class, place);
    COLLECTION_CALL.set(CollectionCall { thread: pthread_self(), class, place });
}

#[cfg_attr(injected, unsafe(export_name = "Java_java_lang_QuorateHooks_leaveCollection"))]
extern "C" fn leave_collection(_jni: Jni, _hooks: Object) {
    COLLECTION_CALL.set(CollectionCall::NONE);
}

#[cfg_attr(injected, unsafe(export_name = "Java_java_lang_QuorateHooks_collectionWrite"))]
extern "C" fn collection_write(jni: Jni, hooks: Object) {
    let call = COLLECTION_CALL.get();
    if call.thread == pthread_self() {
        access(jni, hooks, call.class, call.place + 1);
    }
}
