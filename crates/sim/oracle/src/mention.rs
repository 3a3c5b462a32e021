//! The entities that the simulator's values stand for in the explanation of a failure.

use quorate_mvcc::{LeaseId, Revision};
use quorate_raft::{LogIndex, Term};
use quorate_trace::Entity;
use quorate_vfs::DiskPath;
use quorate_world::NodeId;

/// The values that a message or a note is about.
pub type About<'a> = &'a [&'a dyn Mention];

/// A value that a message or a note can be about.
pub trait Mention {
    fn entities(&self) -> Vec<Entity>;
}

pub fn entities(about: About<'_>) -> Vec<Entity> {
    about.iter().flat_map(|value| value.entities()).collect()
}

impl Mention for Entity {
    fn entities(&self) -> Vec<Entity> {
        vec![self.clone()]
    }
}

impl Mention for NodeId {
    fn entities(&self) -> Vec<Entity> {
        vec![Entity::Node(self.0)]
    }
}

/// The invariants know a member by its position among the nodes.
impl Mention for usize {
    fn entities(&self) -> Vec<Entity> {
        vec![Entity::Node(*self as u32)]
    }
}

impl Mention for u64 {
    fn entities(&self) -> Vec<Entity> {
        vec![Entity::Number(*self)]
    }
}

impl Mention for LogIndex {
    fn entities(&self) -> Vec<Entity> {
        vec![Entity::Entries(self.0, self.0)]
    }
}

impl Mention for Term {
    fn entities(&self) -> Vec<Entity> {
        vec![Entity::Term(self.0)]
    }
}

impl Mention for Revision {
    fn entities(&self) -> Vec<Entity> {
        vec![Entity::Revision(self.0.unsigned_abs())]
    }
}

impl Mention for LeaseId {
    fn entities(&self) -> Vec<Entity> {
        vec![Entity::Lease(LeaseId::to_wire(Some(*self)).unsigned_abs())]
    }
}

impl Mention for DiskPath {
    fn entities(&self) -> Vec<Entity> {
        vec![Entity::File(self.to_string())]
    }
}

/// Text of the system under test, such as the reason for which a member stops.
impl Mention for String {
    fn entities(&self) -> Vec<Entity> {
        vec![Entity::text(self)]
    }
}

impl<T: Mention> Mention for &T {
    fn entities(&self) -> Vec<Entity> {
        T::entities(self)
    }
}

impl<T: Mention> Mention for Option<T> {
    fn entities(&self) -> Vec<Entity> {
        self.iter().flat_map(T::entities).collect()
    }
}

impl<T: Mention> Mention for Vec<T> {
    fn entities(&self) -> Vec<Entity> {
        self.iter().flat_map(T::entities).collect()
    }
}
