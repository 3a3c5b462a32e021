//! `quorate etcd-client`: one client of etcd's API, which prints its events for a supervisor.

use std::io::{self, Write as _};
use std::num::NonZeroU32;
use std::process;

use clap::Args;
use quorate_base::Error;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::flag_value_parsers::{parse_count, parse_number, parse_seed};
use quorate_engine::Seed;
use quorate_history::{Event, EventKind, Time, write_event};
use quorate_record::{ClientProcess, Feature, run_client};

use super::client_args::{AccessArgs, WorkloadArgs};

#[derive(Debug, Args)]
// The commands in stored plans have this spelling.
#[command(mut_arg("request_timeout", |arg| arg.alias("timeout")))]
pub(crate) struct EtcdClientArgs {
    /// The seed that all clients of the run share
    #[arg(long, value_name = "S", value_parser = parse_seed)]
    seed: Seed,
    /// This client's number, counted from 0
    #[arg(long, value_name = "I", value_parser = parse_number::<u32>)]
    number: u32,
    /// How many clients the run has
    #[arg(long, value_name = "N", value_parser = parse_count::<NonZeroU32>)]
    clients: NonZeroU32,
    /// How often this client was started before
    #[arg(long, value_name = "R", default_value = "0", value_parser = parse_number::<u32>)]
    start: u32,
    /// The prefix of all keys
    #[arg(long, value_name = "P", default_value = "")]
    prefix: String,
    /// The same as --without compaction
    #[arg(long, hide = true)]
    no_compaction: bool,
    /// End the final round once one endpoint has answered, instead of each
    #[arg(long)]
    quorum_only: bool,
    #[command(flatten)]
    workload: WorkloadArgs,
    #[command(flatten)]
    access: AccessArgs,
}

pub(crate) fn run(args: &EtcdClientArgs) -> Result<Exit, Error> {
    if args.number >= args.clients.get() {
        let what = format!("there is no client {} among {}", args.number, args.clients);
        return Err(Error::with_remedy(what, "--number counts from 0"));
    }
    let mut workload = args.workload.workload(args.seed, args.clients.get(), &args.prefix);
    workload.without.extend(args.no_compaction.then_some(Feature::Compaction));
    let mut process = ClientProcess::default();
    (process.number, process.start) = (args.number, args.start);
    process.quorum_only = args.quorum_only;
    run_client(args.access.access()?, workload, process, print_event, print_status)
        .map_err(super::client_args::with_remedy)?;
    Ok(Exit::Success)
}

/// Prints an event without its time, in one write. Exits if the write fails, since the client must
/// not continue unrecorded.
fn print_event(kind: EventKind) {
    let mut line = Vec::new();
    write_event(&mut line, &Event { time: Time(0), kind }).expect("writing to a Vec cannot fail");
    let fields = line.strip_prefix(br#"{"time":0,"#).expect("the time comes first");
    if let Err(error) = io::stdout().write_all(&[b"{", fields].concat()) {
        print_status(&format!("error: cannot write to standard output: {error}"));
        process::exit(Exit::Error as i32);
    }
}

pub(crate) fn print_status(status: &str) {
    let _ = io::stderr().write_all(format!("{status}\n").as_bytes());
}
