//! What differs between the kinds of plans. Shared code calls this, and never asks for the kind.

use std::any::Any;
use std::fmt::Debug;

use dyn_clone::DynClone;
use quorate_engine::Seed;
use quorate_engine::campaign::Shrinker;
use quorate_engine::trace::TraceEvent;
use quorate_history::Consistency;

use super::Plan;
use super::inherited_variables::InheritedVariables;
use crate::workloads::maelstrom::{FiguresLog, Workload};

/// The part of a plan that belongs to its front end. A replay needs nothing else of that.
pub trait FrontEnd: DynClone + DynEq + Debug + Send + Sync {
    /// The lifecycle, the clients and the rules of a new run.
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    fn set_up(&self, plan: &Plan) -> RunSetup;

    fn shrink(&self, shrinker: &mut Shrinker<Plan>);

    /// Adds to the findings of a run of a search. Finding out may take further runs.
    fn follow_up(&self, _: &Plan, _: &mut <Plan as Simulated>::Run) {}

    /// The error says what is wrong with a repro file, which a user may have edited.
    fn validate(&self, _: &Plan) -> Result<(), String> {
        Ok(())
    }

    /// How to look for a stored plan's failure in another build, if not by moving its faults.
    fn variants(&self, _: &Plan) -> Option<Redraw> {
        None
    }

    /// The same, if there are so few that all can be tried.
    fn all_variants(&self, _: &Plan) -> Option<Vec<Plan>> {
        None
    }

    /// Whether its plans differ only in their triggers, come in the order of those, and name what a
    /// power loss takes. Each run can then begin at the trigger of the one before, and no rerun can
    /// draw another loss.
    fn is_sweep(&self) -> bool {
        false
    }

    /// With these, the commands run as their caller.
    fn inherited(&self) -> Option<&InheritedVariables> {
        None
    }

    fn inherited_mut(&mut self) -> Option<&mut InheritedVariables> {
        None
    }

    fn simulated_clients(&self) -> Option<SimulatedClients> {
        None
    }

    /// Where its runs leave their figures.
    fn figures(&self) -> Option<&FiguresLog> {
        None
    }

    /// Whether a report lists the plan's entries with their times.
    fn reports_times(&self) -> bool {
        true
    }

    /// How many steps of a trace a report shows, if not the usual number.
    fn max_reported_steps(&self, _: &[TraceEvent]) -> Option<usize> {
        None
    }

    /// How its user asks for ext4.
    fn ext4_setting(&self, _: &Plan) -> &'static str {
        "`file_system = \"ext4\"` in [nodes]"
    }
}

/// Gives a plan the draws of another seed.
pub type Redraw = Box<dyn Fn(&Plan, Seed) -> Plan>;

/// Clients that record a history, but have no machines.
pub struct SimulatedClients {
    pub(crate) count: u32,
    pub(crate) workload: Workload,
    pub(crate) consistency: Option<Consistency>,
}

/// A plan only hands this from its front end to the simulation. That lies above this module, and so
/// fills the type in.
pub type RunSetup = <Plan as Simulated>::Setup;

pub trait Simulated {
    type Setup;
    type Run;
}

dyn_clone::clone_trait_object!(FrontEnd);

impl dyn FrontEnd {
    pub fn downcast<T: FrontEnd>(&self) -> Option<&T> {
        (self as &dyn Any).downcast_ref()
    }
}

/// `PartialEq` for trait objects. Checkpoints and the shrinker compare plans.
pub trait DynEq: Any {
    fn equals(&self, other: &dyn Any) -> bool;
}

impl<T: Any + PartialEq> DynEq for T {
    fn equals(&self, other: &dyn Any) -> bool {
        other.downcast_ref() == Some(self)
    }
}

impl PartialEq for dyn FrontEnd {
    fn eq(&self, other: &Self) -> bool {
        self.equals(other)
    }
}

impl Eq for dyn FrontEnd {}

/// Without this, a derived comparison would try to move the box (rust-lang/rust#31740).
impl PartialEq<&Self> for Box<dyn FrontEnd> {
    fn eq(&self, other: &&Self) -> bool {
        self == *other
    }
}
