//! Finds the instructions by which a thread of Java can affect another one, or notice it.

use super::class_file::{ClassFile, Reader, Reference};
use super::instructions::{
    GETFIELD, GETSTATIC, IALOAD, IASTORE, INVOKEINTERFACE, INVOKESTATIC, INVOKEVIRTUAL,
    Instruction, MONITORENTER, PUTFIELD, PUTSTATIC, SALOAD, SASTORE,
};
use crate::kernel::features::name_of;
use crate::places::Access;

const ACC_FINAL: u16 = 0x10;
const ACC_SYNCHRONIZED: u16 = 0x20;

/// The beginnings of the names of the JDK's classes by which threads synchronise.
const SYNCHRONISERS: [&str; 3] =
    ["java/util/concurrent/", "java/lang/invoke/VarHandle", "sun/misc/Unsafe"];
/// The methods of `Thread` whose moment can matter. A delay before `join` or `sleep` changes nothing
/// that a delay at the next access would not.
const THREAD_METHODS: [&str; 7] =
    ["start", "interrupt", "interrupted", "isInterrupted", "isAlive", "getState", "activeCount"];
/// The beginnings of the classes whose objects are immutable, or mostly belong to one thread.
const UNSHARED: [&str; 10] = [
    "java/lang/",
    "java/math/",
    "java/time/",
    "java/util/Objects",
    "java/util/Optional",
    "java/util/regex/",
    "java/util/stream/",
    "kotlin/jvm/internal/",
    "scala/runtime/",
    "org/slf4j/",
];

#[derive(Clone, Copy, Debug)]
pub(super) struct SharedAccess {
    pub(super) kind: Access,
    /// It is equal for accesses that may reach the same memory.
    pub(super) target: u64,
    pub(super) calls_collection: bool,
}

pub(super) fn is_write(instruction: Instruction<'_>) -> bool {
    matches!(instruction.opcode, PUTFIELD | IASTORE..=SASTORE)
}

pub(super) fn classify(class: &ClassFile, instruction: Instruction<'_>) -> Option<SharedAccess> {
    let reference = || class.constants.reference(Reader(instruction.operands).u16()?);
    match instruction.opcode {
        GETSTATIC | GETFIELD => of_field(class, reference()?, Access::Read),
        PUTSTATIC | PUTFIELD => of_field(class, reference()?, Access::Write),
        load @ IALOAD..=SALOAD => Some(access(Access::Read, ("array", load - IALOAD))),
        store @ IASTORE..=SASTORE => Some(access(Access::Write, ("array", store - IASTORE))),
        MONITORENTER => Some(access(Access::Sync, "monitor")),
        call @ INVOKEVIRTUAL..=INVOKEINTERFACE => {
            of_call(class, reference()?, call == INVOKESTATIC)
        }
        _ => None,
    }
}

fn access(kind: Access, target: impl std::hash::Hash) -> SharedAccess {
    SharedAccess { kind, target: name_of(target), calls_collection: false }
}

/// An instruction may name an inherited field by any subclass, so the class is no part of the target.
fn of_field(class: &ClassFile, field: Reference<'_>, kind: Access) -> Option<SharedAccess> {
    let is_constant = class.flags_of(field).is_some_and(|it| it & ACC_FINAL != 0)
        || field.class.starts_with("java/");
    (!is_constant).then(|| access(kind, (field.name, field.descriptor)))
}

fn of_call(class: &ClassFile, method: Reference<'_>, is_static: bool) -> Option<SharedAccess> {
    let is_among = |classes: &[&str]| classes.iter().any(|it| method.class.starts_with(it));
    if method.name == "<init>" {
        None
    } else if ["wait", "notify", "notifyAll"].contains(&method.name) {
        Some(access(Access::Sync, "monitor"))
    } else if let Some(flags) = class.flags_of(method) {
        // The method has its own hooks, but none before it takes its monitor.
        (flags & ACC_SYNCHRONIZED != 0).then(|| access(Access::Sync, "monitor"))
    } else if method.class == "java/lang/Thread" {
        THREAD_METHODS.contains(&method.name).then(|| access(Access::Call, "thread"))
    } else if is_among(&SYNCHRONISERS) {
        // One object is called by its class here, and by its interface there.
        Some(access(Access::Sync, method.class.rsplit_once('/')?.0))
    } else if is_among(&UNSHARED) && method.class != "java/lang/StringBuffer" {
        None
    } else if is_among(&["java/util/", "java/text/"]) {
        Some(SharedAccess { calls_collection: !is_static, ..access(Access::Call, "collection") })
    } else {
        // It may be synchronised, or belong to a library that has no hooks.
        Some(access(Access::Call, method.class))
    }
}
