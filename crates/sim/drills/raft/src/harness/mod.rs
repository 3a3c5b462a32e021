//! Members with their drivers and disks, and the invariants of their group.
//!
//! A test or a drill chooses which message arrives, which write completes, which timer fires and
//! which member crashes. The harness checks what has to hold whatever they choose.

mod disk;
mod node;
mod plain_log;
mod quorums;
mod safety;

pub use disk::{Disk, Write};
pub use node::{Node, TIMERS};
pub use plain_log::{PlainLog, Slot};
pub use safety::Safety;
