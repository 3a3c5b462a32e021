//! The commands of the store's simulator, its models and its proof.
//!
//! They are a crate so that `cargo run` builds neither the server nor the simulated Linux for them.
//! Only quorate's own programs use it, and its API may change with any release.
#![doc(hidden)]
#![allow(missing_docs, reason = "its items are public only for quorate's own programs")]

mod model;
mod picture_file;
mod prove;
mod questions;
mod replay_and_shrink;
mod sim;
mod steer;
mod validate_trace;
mod variant_args;

use clap::Subcommand;
use quorate_base::Error;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Output;

use self::model::ModelArgs;
use self::prove::ProveArgs;
pub use self::replay_and_shrink::{replay, shrink};
use self::sim::SimArgs;
use self::steer::SteerArgs;
pub use self::steer::view as step_through;
use self::validate_trace::TraceArgs;
pub use self::variant_args::VariantArgs;

#[derive(Debug, Subcommand)]
pub enum SimulatorCommand {
    Sim(Box<SimArgs>),
    Steer(SteerArgs),
    /// Model-check the store's Raft protocol or code; without a name, list the models
    Model(ModelArgs),
    /// Check the proof that the store's Raft protocol is safe at every size; needs z3 or cvc5
    Prove(ProveArgs),
    /// Check the trace of a simulated run against the specification of the protocol
    Trace(TraceArgs),
}

impl SimulatorCommand {
    pub fn run(&self, output: &Output) -> Result<Exit, Error> {
        match self {
            Self::Sim(args) => sim::run(args, output),
            Self::Steer(args) => steer::run(args, output),
            Self::Model(args) => model::run(args, output),
            Self::Prove(args) => prove::run(args, output),
            Self::Trace(args) => Ok(validate_trace::run(args, output)),
        }
    }
}
