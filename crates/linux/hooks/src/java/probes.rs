//! The class that the probes of coverage call. It is written in bytecode, so that the JIT compiler
//! reduces a probe that has been reported to one load and one branch.

use super::api::{Jni, Object};
use crate::events::call_supervisor;
use crate::protocol::JAVA_REACHED;

/// The version of Java 5, which needs no stack maps; 17 constants in five lines; the class with its
/// field; and the methods in this order, the last two each with its code on a line of its own.
///
/// ```java
/// public final class QuorateLines {
///     private static boolean[] seen;
///     private static native void report(int probe);
///     public static void link() { seen = new boolean[1 << 18]; report(-1); }
///     public static void reach(int high, int low) {
///         int probe = high << 15 | low;
///         if (!seen[probe]) { report(probe); seen[probe] = true; }
///     }
/// }
/// ```
const CLASS_FILE: &[u8] = b"\xca\xfe\xba\xbe\0\0\0\x31\
    \0\x12\x01\0\x16java/lang/QuorateLines\x07\0\x01\x01\0\x10java/lang/Object\x07\0\x03\
    \x01\0\x04seen\x01\0\x02[Z\x0c\0\x05\0\x06\x09\0\x02\0\x07\
    \x01\0\x06report\x01\0\x04(I)V\x0c\0\x09\0\x0a\x0a\0\x02\0\x0b\
    \x01\0\x04link\x01\0\x03()V\x01\0\x05reach\x01\0\x05(II)V\
    \x01\0\x04Code\
    \0\x31\0\x02\0\x04\0\0\0\x01\0\x0a\0\x05\0\x06\0\0\0\x03\
    \x01\x0a\0\x09\0\x0a\0\0\
    \0\x09\0\x0d\0\x0e\0\x01\0\x11\0\0\0\x1a\0\x02\0\0\0\0\0\x0e\
    \x04\x10\x12\x78\xbc\x04\xb3\0\x08\x02\xb8\0\x0c\xb1\
    \0\0\0\0\
    \0\x09\0\x0f\0\x10\0\x01\0\x11\0\0\0\x26\0\x03\0\x02\0\0\0\x1a\
    \x1a\x10\x0f\x78\x1b\x80\x3b\xb2\0\x08\x1a\x33\x9a\0\x0d\x1a\xb8\0\x0c\xb2\0\x08\x1a\x04\x54\xb1\
    \0\0\0\0\
    \0\0";

/// The JVM looks for the native method now, and not amid the program's code.
pub(super) fn install(jni: Jni) -> Option<()> {
    jni.call(jni.define_class(CLASS_FILE)?, c"link")
}

#[cfg_attr(injected, unsafe(export_name = "Java_java_lang_QuorateLines_report"))]
extern "C" fn report(_jni: Jni, _class: Object, probe: i32) {
    // SAFETY: The call has no buffer.
    unsafe { call_supervisor(JAVA_REACHED, [probe as u64, 0, 0, 0, 0, 0]) };
}
