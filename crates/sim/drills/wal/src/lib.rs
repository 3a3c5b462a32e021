//! The drill of the write-ahead log, and the harness of that crate's tests.
//!
//! The drill does not predict where the log puts its records. It reads the files by the released
//! format, and demands that they say what was appended. So it knows where each frame lies, can aim
//! damage at it, and can tell what the frames that are left still promise.
//!
//! | modules | contents |
//! | --- | --- |
//! | `log_state`, `format`, `files` | what records mean, their bytes, and the files that hold them |
//! | `steps`, `workload`, `faults` | what happens in a drill |
//! | `open_log`, `sync_checks`, `crashes` | a log that is appended to, and the bounds on each batch |
//! | `comparison`, `promise`, `start` | what a fault has changed, and the bounds on the next start |
//! | `scrub_checks`, `inspection_checks`, `invalid_records`, `snapshot_files` | the other readers |

mod comparison;
mod crashes;
mod faults;
mod files;
mod format;
mod inspection_checks;
mod invalid_records;
mod log_state;
mod open_log;
mod promise;
mod scrub_checks;
mod snapshot_files;
mod start;
mod steps;
mod sync_checks;
mod workload;

pub use files::{as_etcd_writes_it, segments, witness};
pub use format::DIR;
use quorate_drill_kit::Component;

/// The drills of `quorate-wal`.
pub const COMPONENT: Component = Component {
    name: "wal",
    invariant: "LogAsWritten",
    statement: "a log writes its format, keeps what is durable through a crash, and after damage \
        doubts what it has lost",
    run: steps::run,
};
