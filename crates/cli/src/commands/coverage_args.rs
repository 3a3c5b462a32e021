//! The options of the campaigns whose search is guided by coverage.

use std::path::PathBuf;

use clap::Args;
use quorate_cli_core::help::heading;

#[derive(Debug, Args)]
pub(crate) struct CoverageArgs {
    /// Write the project's line and function coverage to this file, in LCOV format
    #[arg(long, value_name = "FILE", conflicts_with = "shared", help_heading = heading::REPORTING)]
    pub(crate) lcov: Option<PathBuf>,
    /// Start the search from the corpus of the campaign in DIR, such as another shard; may be
    /// given several times
    #[arg(long, value_name = "DIR", conflicts_with_all = ["merge", "seed"])]
    #[arg(help_heading = heading::SHARDS)]
    pub(crate) pool: Vec<PathBuf>,
}
