//! Finds the images of containers, and unpacks them into a cache. It has no stable API.

mod image;

pub use self::image::{Entry, EntryKind, Image};
