//! `quorate convert`: writes any history in quorate's own format. It judges nothing.
#![expect(clippy::disallowed_types, reason = "it writes a file")]

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};

use crate::exit_codes::Exit;
use crate::output::Output;
use clap::Args;
use quorate_base::Error;
use quorate_base::counts::plural;
use quorate_history::{History, WorkloadKind};
use quorate_judge::input;

use crate::commands::history_args::{FormatName, workload_parser};

const EXAMPLES: &str = "\
Examples:
  quorate convert jepsen.log --out history.jsonl
  quorate convert store/latest/history.edn | less
  quorate convert /tmp/TestRobustness --out report.jsonl";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ConvertArgs {
    /// A history in any format that 'quorate check' reads, or - for standard input
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// The format of the history [default: recognized by its content]
    #[arg(long, value_enum, value_name = "FORMAT")]
    input_format: Option<FormatName>,
    /// The workload of a Jepsen test [default: recognized by its operations]
    #[arg(long, value_name = "MODEL", value_parser = workload_parser())]
    model: Option<WorkloadKind>,
    /// The file to write to [default: standard output]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

pub(crate) fn run(args: &ConvertArgs, output: &Output) -> Result<Exit, Error> {
    let (history, notes) =
        input::read_with_notes(&args.file, args.input_format.map(Into::into), args.model)?;
    notes.iter().for_each(|note| output.message(note));
    let Some(out) = &args.out else {
        let mut text = Vec::new();
        history.write(&mut text).expect("writing to a Vec cannot fail");
        output.data(String::from_utf8(text).expect("JSON is UTF-8"));
        return Ok(Exit::Success);
    };
    write(&history, out).map_err(|error| Error::unwritable(out, &error))?;
    let operations = plural(history.operations() as u64, "operation");
    output.message(format_args!("{}: {operations} of model {}", out.display(), history.model()));
    Ok(Exit::Success)
}

fn write(history: &History, out: &Path) -> std::io::Result<()> {
    let mut file = BufWriter::new(File::create(out)?);
    history.write(&mut file)?;
    file.flush()
}
