//! What machines do before their system is up, as far as a fault can be aimed at it.

use std::sync::Arc;

use quorate_coverage::BranchPoint;
use quorate_world::NodeId;

use crate::fault_points::FileOperation;
use crate::request_points::RequestPoint;

#[derive(Clone, Debug, Default)]
pub struct StartLog {
    /// The machines whose steps are logged.
    pub nodes: Vec<NodeId>,
    /// Checkpoints share them.
    pub entries: Vec<Arc<StartEntry>>,
}

#[derive(Clone, Debug)]
pub struct StartEntry {
    pub node: NodeId,
    /// Its time counts from the beginning of the run.
    pub at: BranchPoint,
    pub step: StartStep,
}

#[derive(Clone, Debug)]
pub enum StartStep {
    File(FileOperation),
    /// The answer to one of its requests sets out.
    Answer(RequestPoint),
    /// The machine's main program ends with success.
    Exit,
}

impl StartLog {
    pub fn is_open(&self) -> bool {
        !self.nodes.is_empty()
    }
}
