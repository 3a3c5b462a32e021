//! Maelstrom's workloads: their operations, results and histories. Client programs use them too.

mod edn_history;
mod figures;
mod generator;
mod results;
mod workload;

pub(crate) use self::edn_history::{EdnHistory, HISTORY_FILE};
pub use self::figures::{FiguresLog, RunFigures};
pub(crate) use self::generator::{Generator, KeyLimits, highest_offsets, name};
pub(crate) use self::results::{check_reply, check_result};
pub(crate) use self::workload::{ClientWorkload, Workload};
