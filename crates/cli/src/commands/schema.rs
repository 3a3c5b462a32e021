//! `quorate schema` prints one of the files in `docs/schemas`. Tests derive those from the types
//! that read each format, so the program's own build does not pay for that.

use clap::{Args, ValueEnum};
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Output;

const EXAMPLES: &str = "\
Examples:
  quorate schema cluster > cluster.schema.json
  quorate schema compose > compose.schema.json

Then name the schema in the first line of your TOML or YAML file:
  #:schema ./cluster.schema.json
  # yaml-language-server: $schema=./compose.schema.json";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct SchemaArgs {
    /// The kind of file: a cluster file, a Compose file with x-quorate, or a scenario of 'sim'
    #[arg(value_enum)]
    kind: FileKind,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum FileKind {
    Cluster,
    Compose,
    Scenario,
}

pub(crate) fn run(args: &SchemaArgs, output: &Output) -> Exit {
    // These are symbolic links, so that the crate's package contains the files.
    output.data(match args.kind {
        FileKind::Cluster => include_str!("../../schemas/cluster.json"),
        FileKind::Compose => include_str!("../../schemas/compose.json"),
        FileKind::Scenario => include_str!("../../schemas/scenario.json"),
    });
    Exit::Success
}
