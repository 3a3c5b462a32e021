//! The options of `xtask mutants`.

use clap::Args;

use super::report::Format;
use super::selection::Half;
use crate::hunt::Limits;
use crate::shard::Shard;

#[derive(Args)]
// With two seconds for each survivor, all mutants take about two processor-hours.
#[command(mut_arg("seconds", |it| it.default_value("2")))]
pub(crate) struct Options {
    /// Only mutants of these files; '*' stands for anything, also for several folders
    #[arg(long = "file", value_name = "GLOB")]
    pub(super) files: Vec<String>,
    /// Only mutants on lines that a diff adds: what 'git diff' takes, or a file with its output
    #[arg(long, value_name = "RANGE|FILE")]
    pub(super) in_diff: Option<String>,
    /// Only one half of the mutants, which a hash of each decides
    #[arg(long, value_enum)]
    pub(super) half: Option<Half>,
    /// List the survivors of the held-out half too, as a hunt in a diff does
    #[arg(long)]
    pub(super) reveal: bool,
    /// Only the mutants that an earlier --record has listed as missed
    #[arg(long)]
    pub(super) missed: bool,
    /// Only this number of them, drawn by the seed [default: all]
    #[arg(long, value_name = "N")]
    pub(super) sample: Option<usize>,
    /// Draws the sample, and the order of the hunts
    #[arg(long, value_name = "S", default_value = "0")]
    pub(super) seed: u64,
    /// Only the K-th of N parts, for one of several machines
    #[arg(long, value_name = "K/N", default_value = "1/1")]
    pub(super) shard: Shard,
    /// Schedules of each scenario, among which a hunt chooses; 'components' has three times as many
    #[arg(long, value_name = "N", default_value = "200", value_parser = clap::value_parser!(u64).range(1..=10_000))]
    pub(super) seeds: u64,
    #[command(flatten)]
    pub(super) limits: Limits,
    /// Run the core's tests against the mutants that the simulator misses
    #[arg(long)]
    pub(super) tests: bool,
    /// Write what the simulator misses of the working half to target/mutants/missed.tsv; needs --tests
    #[arg(long, requires = "tests")]
    pub(super) record: bool,
    /// The form of the results
    #[arg(long, value_enum, default_value = "text")]
    pub(super) format: Format,
}
