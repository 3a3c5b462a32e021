//! The places at which a thread can stall, and what it is about to do there.
//!
//! A place is a number within a file: an instruction of a binary, a system call that is made from
//! one, or what a hook inside an interpreter reports. One mechanism stalls, logs and names all three.

use std::fmt;
use std::hash::{Hash as _, Hasher as _};
use std::sync::Arc;

use quorate_world::{DigestHasher, WorldTime};

/// It stands in for the name of a system call at the place where a thread wakes from a sleep or a
/// timeout. A stall before the call would not move a deadline that is a time of the clock.
pub const WAKE_UP: &str = "waking";
/// The same for a reading of a clock, which the vDSO answers without a system call.
pub const CLOCK_READING: &str = "reading the clock";

/// A file that has places.
pub trait CodeFile: fmt::Debug + Send + Sync {
    /// Its name in plans.
    fn name(&self) -> &str;

    /// This may be slow, since it reads debug information.
    fn source(&self, number: u32) -> SourceLine;

    /// Whether a hook reports its places. An access without an address may then be to any memory.
    fn is_hooked(&self) -> bool {
        false
    }

    /// All places of the function that has this one, as far as they are known without a run.
    fn places_around(&self, _number: u32) -> Vec<u32> {
        Vec::new()
    }
}

#[derive(Clone, Debug)]
pub struct Place {
    pub file: Arc<dyn CodeFile>,
    /// In a binary, the offset of an instruction.
    pub number: u32,
    /// The place is this system call, to which that instruction has led.
    pub call: Option<&'static str>,
}

/// A hash of a place's name, which is the same in all runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PlaceId(u64);

impl PlaceId {
    pub fn of(file: &str, number: u32, call: Option<&str>) -> PlaceId {
        let mut hasher = DigestHasher::new();
        (file, number, call).hash(&mut hasher);
        PlaceId(hasher.finish())
    }
}

impl Place {
    pub fn id(&self) -> PlaceId {
        PlaceId::of(self.file.name(), self.number, self.call)
    }

    pub fn source(&self) -> SourceLine {
        self.file.source(self.number)
    }
}

/// A place that a hook reports. Its file and its number have to be the same in every run.
#[derive(Debug)]
pub struct HookedPlace {
    pub file: String,
    pub number: u32,
    pub source: SourceLine,
}

impl CodeFile for HookedPlace {
    fn name(&self) -> &str {
        &self.file
    }

    fn is_hooked(&self) -> bool {
        true
    }

    fn source(&self, _: u32) -> SourceLine {
        self.source.clone()
    }
}

/// A place as people know it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SourceLine {
    pub function: Option<String>,
    /// The source file as the compiler has named it. Without a line, a binary and an offset.
    pub path: String,
    pub line: Option<u32>,
}

impl SourceLine {
    /// Whether the line lies in a standard library or in a dependency.
    pub fn is_of_library(&self) -> bool {
        quorate_frames::files::is_library_source(&self.path)
    }
}

/// `function (file:line)`. The file's folders are those of the machine that has built it.
impl fmt::Display for SourceLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = self.path.rsplit('/').next().unwrap_or_default();
        let line = self.line.map(|line| format!(":{line}")).unwrap_or_default();
        match &self.function {
            Some(function) => write!(f, "{function} ({file}{line})"),
            None => write!(f, "{file}{line}"),
        }
    }
}

/// What a thread does at a place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Access {
    Read,
    Write,
    /// An atomic instruction, or an operation on a lock, a channel or the like.
    Sync,
    /// Any other call, which may change the object that it is given.
    Call,
}

impl Access {
    /// Whether the order of two accesses to the same memory can matter.
    pub fn conflicts_with(self, other: Access) -> bool {
        self != Access::Read || other != Access::Read
    }
}

/// A thread as its program sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Actor {
    Thread(u32),
    Goroutine { process: u32, id: u64 },
}

impl fmt::Display for Actor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Actor::Thread(id) => write!(f, "thread {id}"),
            Actor::Goroutine { id, .. } => write!(f, "goroutine {id}"),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Address {
    /// The number of an address space, or `None` within a shared mapping.
    pub space: Option<u32>,
    pub at: u64,
}

/// A thread has reached a place.
#[derive(Clone, Debug)]
pub struct Hit {
    pub place: Place,
    pub actor: Actor,
    pub access: Access,
    pub address: Option<Address>,
}

impl Hit {
    /// Whether it may be an access to any memory, as a line of Python is.
    pub fn has_unknown_address(&self) -> bool {
        self.address.is_none() && self.place.file.is_hooked()
    }
}

/// An entry of the log of a run's hits.
#[derive(Clone, Debug)]
pub struct LoggedHit {
    pub hit: Hit,
    pub time: WorldTime,
    pub stall: Option<LoggedStall>,
    /// If it was [asked for](LogRequest::unwind), the innermost frame of the project's own code.
    pub own_frame: Option<SourceLine>,
}

/// A thread has stalled before its access.
#[derive(Clone, Copy, Debug)]
pub struct LoggedStall {
    /// When the stall was over.
    pub until: WorldTime,
    /// The length of the log when the thread went on.
    pub next_entry: usize,
}

/// Asks a run to log its hits, which does not change it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogRequest {
    /// The log begins at the first stall, and is densest during stalls and just after them.
    pub is_for_stalls: bool,
    /// Whether it has the first readings of clocks too. Runtimes make more of those than of all calls.
    pub has_readings: bool,
    /// The numbers of the entries whose stacks are wanted.
    pub unwind: Vec<usize>,
}
