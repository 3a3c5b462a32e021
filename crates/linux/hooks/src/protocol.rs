//! The messages from a hook to the supervisor. No system call of Linux has one of these numbers.

use core::ffi::CStr;

/// A thread of Java is before a place. The arguments are the numbers of the class and of the place
/// in it. The answer is a [`Reply`].
pub const JAVA_EVENT: u64 = 0x5101;
/// CPython could switch threads here. The arguments are the names of the file and the function, the
/// line, and a number for the place within that function. The answer is a [`Reply`].
pub const PYTHON_EVENT: u64 = 0x5102;
/// The thread has released the GIL, and its stall can begin.
pub const BEGIN_STALL: u64 = 0x5103;
/// The process has computed for the nanoseconds in the argument. The answer is a [`Reply`].
pub const PASS_TIME: u64 = 0x5104;
/// The JVM loads a class. The arguments are the address and length of its file, the address and
/// length of a buffer, the signature of its loader's class, and the path of its folder or archive.
/// The last two are null for a collection of the JDK. The answer is the length of the instrumented
/// file in the buffer, or 0.
pub const LOAD_CLASS: u64 = 0x5105;
/// The answer is 1 if threads are to stall at hooks, and 0 if the library only measures coverage.
pub const HAS_HOOKS: u64 = 0x5106;
/// The answer is the number of the file of Python whose name is the argument. It is 0 if the file is
/// not measured, and at most [`MAX_PYTHON_FILES`].
pub const PYTHON_FILE: u64 = 0x5107;
/// These lines have code. The arguments are a file's number, and the address and length of a list of
/// `u32`.
pub const PYTHON_LINES: u64 = 0x5108;
/// There is a function. The arguments are a file's number, its first line and its name.
pub const PYTHON_FUNCTION: u64 = 0x5109;
/// The arguments are a file's number, a line, and 1 if the function of that first line has begun, or
/// 0 if the line itself has.
pub const PYTHON_REACHED: u64 = 0x510a;
/// The program traces itself, so that lines run without being reported.
pub const PYTHON_UNTRACED: u64 = 0x510b;
/// A JVM has reached the probe whose number is the argument.
pub const JAVA_REACHED: u64 = 0x510c;
/// Like [`LOAD_CLASS`] with four arguments, for the [`UNORDERED_CLASSES`] and [`JUNIT_CLASSES`].
pub const ADAPT_CLASS: u64 = 0x510d;
/// A JVM uses an unspecified order for the first time. The arguments are the address and length of
/// the stack, whose lines have a class, a method and a line between tabs. The answer is the seed of
/// the order, or -1 for the JDK's own.
pub const HASH_ORDER: u64 = 0x510e;

/// No place has this number. A [`JAVA_EVENT`] with it only makes the hooks set themselves up.
pub const NO_PLACE: u64 = u16::MAX as u64;
/// The classes of the JDK whose unspecified orders are varied.
pub const UNORDERED_CLASSES: [&CStr; 10] = [
    c"java/lang/Class",
    c"java/util/HashMap",
    c"java/util/HashMap$EntrySet",
    c"java/util/HashMap$KeySet",
    c"java/util/HashMap$Values",
    c"java/util/HashSet",
    c"java/util/concurrent/ConcurrentHashMap",
    c"java/util/concurrent/ConcurrentHashMap$EntrySetView",
    c"java/util/concurrent/ConcurrentHashMap$KeySetView",
    c"java/util/concurrent/ConcurrentHashMap$ValuesView",
];
/// The classes that run JUnit's tests, or announce their results.
pub const JUNIT_CLASSES: [&CStr; 6] = [
    c"org/junit/internal/runners/JUnit38ClassRunner",
    c"org/junit/platform/engine/support/hierarchical/HierarchicalTestEngine",
    c"org/junit/platform/launcher/core/ExecutionListenerAdapter",
    c"org/junit/runner/notification/RunNotifier",
    c"org/junit/runners/ParentRunner",
    c"org/junit/vintage/engine/VintageTestEngine",
];

/// The system call in which messages travel: `getpid`. The seccomp profile of a container or a
/// service refuses calls that it does not know, but every profile allows this one.
pub const CARRIER: u64 = 39;

/// What `rax` holds when a message is sent. A seccomp filter sees only the lower half of that
/// register and a tracer sees both, so all six arguments are left for the message.
#[cfg(not(without_carrier))]
pub const fn in_carrier(message: u64) -> u64 {
    message << u32::BITS | CARRIER
}

/// The inverse of [`in_carrier`]. It is `None` for an ordinary system call.
#[cfg(not(injected))]
pub fn message_in(rax: u64) -> Option<u64> {
    Some(rax >> u32::BITS).filter(|message| *message != 0 && in_carrier(*message) == rax)
}

/// A file's number has to fit into 16 bits.
pub const MAX_PYTHON_FILES: usize = u16::MAX as usize;
/// The class, name and descriptor of the method that a probe calls. It takes the probe's number in
/// two parts, of which the second has [`PROBE_LOW_BITS`].
pub const PROBE_METHOD: [&str; 3] = ["java/lang/QuorateLines", "reach", "(II)V"];
/// `sipush` has this many bits for a positive number.
pub const PROBE_LOW_BITS: u32 = 15;
/// Each takes a byte of each JVM's heap.
pub const MAX_PROBES: usize = 1 << 18;

/// The class that instrumented code calls. All loaders and modules can see this package.
pub const HOOK_CLASS: &CStr = c"java/lang/QuorateHooks";

/// The static methods of [`HOOK_CLASS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JavaHook {
    /// Comes before an access. It takes the numbers of a class and a place.
    Access,
    /// The same before a call of a collection. The next place stands for the collection's writes.
    EnterCollection,
    /// Comes after that call.
    LeaveCollection,
    /// Comes before each write in a collection of the JDK.
    CollectionWrite,
}

impl JavaHook {
    /// In the order of their discriminants.
    pub const ALL: [JavaHook; 4] =
        [Self::Access, Self::EnterCollection, Self::LeaveCollection, Self::CollectionWrite];

    /// The method's name and descriptor.
    pub fn signature(self) -> [&'static CStr; 2] {
        match self {
            Self::Access => [c"access", c"(II)V"],
            Self::EnterCollection => [c"enterCollection", c"(II)V"],
            Self::LeaveCollection => [c"leaveCollection", c"()V"],
            Self::CollectionWrite => [c"collectionWrite", c"()V"],
        }
    }
}

/// The supervisor's answer to a hook.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reply {
    /// When it changes, the hook counts the events of each place from zero again.
    pub period: u8,
    /// Whether the thread has to release the GIL and call [`BEGIN_STALL`].
    pub must_stall: bool,
}

impl Reply {
    /// The result of the system call.
    pub fn encode(self) -> u64 {
        u64::from(self.period) << 1 | u64::from(self.must_stall)
    }

    pub(crate) fn decode(result: u64) -> Reply {
        Reply { period: (result >> 1) as u8, must_stall: result & 1 == 1 }
    }
}
