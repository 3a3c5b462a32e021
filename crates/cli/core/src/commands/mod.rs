//! The commands that need neither the store nor the simulated Linux: those for histories, and the
//! parts of [`replay`] and [`shrink`] that are the same for all kinds of runs.

pub mod check;
mod convert_history;
mod generate_history;
mod history_args;
mod render_history;
pub mod replay;
pub mod shrink;
mod trace_file;
mod verify_certificate;
mod view;

use clap::Subcommand;
use quorate_base::Error;

use self::check::CheckArgs;
use self::convert_history::ConvertArgs;
use self::generate_history::GenerateArgs;
pub use self::trace_file::MAX_TRACE_LINE_MIB;
use self::verify_certificate::VerifyArgs;
pub use self::view::StepThrough;
use self::view::ViewArgs;
pub use self::view::html::page_of_text;
pub use self::view::sweep_page::page as sweep_page;
use crate::exit_codes::Exit;
use crate::output::Output;

#[derive(Debug, Subcommand)]
pub enum HistoryCommand {
    /// Check recorded histories: could a correct store have given these answers?
    Check(CheckArgs),
    /// Draw a history or a simulated run as an HTML page
    View(ViewArgs),
    /// Check the proofs that 'check --certificate' wrote, with an independent verifier
    Verify(VerifyArgs),
    /// Convert a history of Jepsen, Porcupine or etcd's robustness tests to quorate's format
    Convert(ConvertArgs),
    /// Generate a valid history of any size
    Generate(GenerateArgs),
}

impl HistoryCommand {
    pub fn run(&self, step_through: StepThrough, output: &Output) -> Result<Exit, Error> {
        match self {
            Self::Check(args) => check::run(args, output),
            Self::View(args) => view::run(args, step_through, output),
            Self::Verify(args) => verify_certificate::run(args, output),
            Self::Convert(args) => convert_history::run(args, output),
            Self::Generate(args) => generate_history::run(args, output),
        }
    }
}
