//! A line of `quorate replay --strace`.

use quorate_world::WorldTime;
use serde::Serialize;

#[derive(Clone, Debug, Serialize)]
pub struct StraceLine {
    #[serde(rename = "virtual_ns")]
    pub time: WorldTime,
    /// `NODE/PROGRAM`.
    pub process: String,
    /// Ids are unique in a run, though the init of a container takes its own for 1.
    pub pid: u32,
    pub tid: u32,
    /// A call, a signal or an end, in strace's notation.
    pub text: String,
}
