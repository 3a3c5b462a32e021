//! `quorate record`: runs clients against a running cluster, writes their history, and checks it.
#![expect(clippy::disallowed_methods, clippy::disallowed_types, reason = "it writes a file")]

mod client_args;
pub(crate) mod etcd_client;

use std::fs::{self, File};
use std::hash::{BuildHasher as _, RandomState};
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use quorate_base::Error;
use quorate_base::counts::plural;
use quorate_base::user_text::shell_word;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::flag_value_parsers::{parse_duration, parse_seed};
use quorate_cli_core::interrupt::Interrupt;
use quorate_cli_core::output::Output;
use quorate_engine::Seed;
use quorate_record::{Feature, Recorder, Recording};

use self::client_args::{AccessArgs, WorkloadArgs};
use self::etcd_client::print_status;
use quorate_cli_core::commands::check::check_with_defaults;

/// All clients share one thread, and each has several connections to each member.
const MAX_CLIENTS: i64 = 1_000;
const DEFAULT_FOLDER: &str = "out";

const EXAMPLES: &str = "\
Examples:
  quorate record --endpoints localhost:2379
  quorate record --endpoints 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379 --for 5m --compact
  quorate record --endpoints https://etcd:2379 --cacert ca.pem --user ann --prefix /ann/";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct RecordArgs {
    /// How long the clients work
    #[arg(long = "for", value_name = "DURATION", default_value = "30s")]
    #[arg(value_parser = parse_duration)]
    duration: Duration,
    /// How many clients there are
    #[arg(long, value_name = "N", default_value = "6")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=MAX_CLIENTS))]
    clients: u32,
    /// Chooses the mix of operations, decimal or 0x… [default: a fresh one]
    #[arg(long, value_name = "S", value_parser = parse_seed)]
    seed: Option<Seed>,
    /// The prefix of the clients' keys; a fresh name is appended to it
    #[arg(long, value_name = "P", default_value = "quorate-record/")]
    prefix: String,
    /// Let the clients compact, which discards the old revisions of all keys of the cluster
    #[arg(long)]
    compact: bool,
    /// Let the clients defragment members, which blocks a member meanwhile
    #[arg(long)]
    defragment: bool,
    /// Where to write the history [default: a new file in out/]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    access: AccessArgs,
    #[command(flatten)]
    workload: WorkloadArgs,
}

pub(crate) fn run(args: &RecordArgs, output: &Output) -> Result<Exit, Error> {
    let nonce = RandomState::new().hash_one(());
    let seed = args.seed.unwrap_or(Seed(nonce % 1_000_000_000));
    let mut workload = args.workload.workload(seed, args.clients, &args.prefix);
    for (feature, is_asked) in
        [(Feature::Compaction, args.compact), (Feature::Defragmentation, args.defragment)]
    {
        if is_asked { &mut workload.with } else { &mut workload.without }.push(feature);
    }
    let recorder = Recorder::connect(args.access.access()?, workload, nonce, print_status)
        .map_err(client_args::with_remedy)?;
    let prefix = recorder.prefix().to_owned();
    let (path, file) = create(args.out.as_deref(), nonce)?;
    let interrupt = Interrupt::listen()?;
    let clients = plural(args.clients.into(), "client");
    output.message(format_args!(
        "recording for {:?}: {clients}, seed {seed}, keys under {prefix}",
        args.duration
    ));
    let recording = recorder.record(args.duration, interrupt.flag());
    if let Some(error) = &recording.cleanup_error {
        output.warning(format_args!(
            "keys may be left ({error}); remove them with: etcdctl del --prefix -- {}",
            shell_word(&prefix)
        ));
    }
    let mut writer = BufWriter::new(file);
    let written = recording.history.write(&mut writer).and_then(|()| writer.flush());
    written.map_err(|error| Error::unwritable(&path, &error))?;

    let (doubt, has_recovered) = (doubt(&recording), recording.has_recovered);
    drop(recording);
    // The first ^C only ends the recording; the check still runs.
    let (interrupt, exit) = match interrupt.is_raised() {
        true => (Interrupt::default(), Exit::Undecided),
        false => (interrupt, Exit::Success),
    };
    let exit = if has_recovered { exit } else { Exit::Liveness };
    let verdict = check_with_defaults(&path, doubt, &interrupt, output)?;
    if verdict == Exit::Violation {
        output.message(format_args!(
            "the history counts only revisions that changed keys under {prefix}; its first line has \
             the cluster's numbers"
        ));
    }
    Ok(verdict.and(exit))
}

fn create(out: Option<&Path>, nonce: u64) -> Result<(PathBuf, File), Error> {
    let fresh = Path::new(DEFAULT_FOLDER).join(format!("record-{:012x}.jsonl", nonce >> 16));
    let folder = if out.is_none() { fs::create_dir_all(DEFAULT_FOLDER) } else { Ok(()) };
    let path = out.map_or(fresh, Path::to_owned);
    match folder.and_then(|()| File::create(&path)) {
        Ok(file) => Ok((path, file)),
        Err(error) => Err(Error::unwritable(&path, &error)),
    }
}

/// The reason why the recording is inconclusive even if no answer is wrong.
fn doubt(recording: &Recording) -> Option<String> {
    if !recording.has_recovered {
        Some("no answer was wrong, but the cluster did not answer the final round".to_owned())
    } else if recording.answered == 0 {
        Some("no request was answered, so there is nothing to judge".to_owned())
    } else if recording.omitted_events > 0 {
        let events = plural(recording.omitted_events as u64, "event");
        Some(format!("the last {events} cannot be judged: the watch of all keys did not get there"))
    } else {
        None
    }
}
