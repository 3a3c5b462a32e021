//! Ready-made models for [`Storage`](crate::Storage) tests, and their values.

mod blob;
mod log;
mod map;

pub use self::blob::{Blob, Digest};
pub use self::log::{AsLog, Log, LogEngine, LogOperation};
pub use self::map::{AsMap, Change, Map, MapEngine, MapOperation};
