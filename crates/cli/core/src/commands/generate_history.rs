//! `quorate generate`: writes histories that are valid by construction, for benchmarks and tests of
//! checkers. The crate `checker` generates their events.
#![expect(clippy::disallowed_types, reason = "it writes a file")]

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::num::NonZeroU64;
use std::path::PathBuf;

use crate::exit_codes::Exit;
use crate::flag_value_parsers::{parse_count, parse_number, parse_ppm, parse_seed};
use crate::output::Output;
use clap::{Args, ValueEnum};
use quorate_base::Error;
use quorate_base::counts::plural;
use quorate_checker::{Generated, TransactionKind, Workload};
use quorate_engine::Seed;
use quorate_history::{Consistency, Header, Model, write_event, write_header};

/// The size of a write to standard output.
const CHUNK_BYTES: usize = 1 << 16;

const EXAMPLES: &str = "\
Examples:
  quorate generate etcd | quorate check -
  quorate generate etcd --operations 1000000 --clients 100 --unknown 5% --out big.jsonl
  quorate generate register --values 5 --clients 20 --keys 1 --seed 7
  quorate generate list-append --consistency snapshot-isolation | quorate check -";

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum StoreKind {
    Register,
    Kv,
    Etcd,
    /// Transactions that append to lists and read them
    ListAppend,
    /// Transactions that write and read registers
    RwRegister,
}

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct GenerateArgs {
    /// The kind of store
    #[arg(value_enum, value_name = "MODEL")]
    model: StoreKind,
    /// How many operations the clients invoke
    #[arg(long, value_name = "N", default_value = "1000", value_parser = parse_number::<u64>)]
    operations: u64,
    /// How many clients there are
    #[arg(long, value_name = "N", default_value = "10", value_parser = parse_count::<NonZeroU64>)]
    clients: NonZeroU64,
    /// How many keys there are; for transactions, how many are in use at a time
    #[arg(long, value_name = "N", default_value = "10", value_parser = parse_count::<NonZeroU64>)]
    keys: NonZeroU64,
    /// The share of operations with an unknown outcome; half of them take effect
    #[arg(long, value_name = "PERCENT", default_value = "0%", value_parser = parse_ppm)]
    unknown: u32,
    /// How many different values are written [default: every write has its own]
    #[arg(long, value_name = "N", value_parser = parse_count::<NonZeroU64>)]
    values: Option<NonZeroU64>,
    /// Also attach keys to leases (etcd stores only)
    #[arg(long)]
    leases: bool,
    /// How many further clients watch for changes (etcd stores only)
    #[arg(long, value_name = "N", default_value = "0", value_parser = parse_number::<u64>)]
    watches: u64,
    /// The level that the store guarantees (transactions only) [default: strict-serializable]
    #[arg(long, value_name = "LEVEL")]
    consistency: Option<Consistency>,
    /// The seed of all random choices, decimal or 0x…
    #[arg(long, value_name = "S", default_value = "1", value_parser = parse_seed)]
    seed: Seed,
    /// The file to write to [default: standard output]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

pub(crate) fn run(args: &GenerateArgs, output: &Output) -> Result<Exit, Error> {
    let (model, transactions) = match args.model {
        StoreKind::Register => (Model::Register, None),
        StoreKind::Kv => (Model::Kv, None),
        StoreKind::Etcd => (Model::Etcd, None),
        StoreKind::ListAppend => (Model::Kv, Some(TransactionKind::ListAppend)),
        StoreKind::RwRegister => (Model::Kv, Some(TransactionKind::RwRegister)),
    };
    if args.consistency.is_some() && transactions.is_none() {
        let remedy = "leave it out, or generate list-append or rw-register";
        return Err(Error::with_remedy("--consistency is for transactions only", remedy));
    }
    let is_etcd = model == Model::Etcd;
    let of_etcd = [("--leases", args.leases), ("--watches", args.watches > 0)];
    if let Some((flag, _)) = of_etcd.iter().find(|(_, is_given)| *is_given && !is_etcd) {
        let what = format!("{flag} is for etcd stores only");
        return Err(Error::with_remedy(
            what,
            format!("leave it out, or use: generate etcd {flag}"),
        ));
    }
    let workload = Workload {
        model,
        operations: args.operations,
        clients: args.clients,
        keys: args.keys,
        unknown_ppm: args.unknown,
        values: args.values,
        leases: args.leases,
        watches: args.watches,
        seed: args.seed.0,
    };
    let (header, events) = match transactions {
        Some(kind) => workload.transactions(kind, args.consistency.unwrap_or_default()),
        None => (workload.header(), workload.events()),
    };
    let Some(out) = &args.out else {
        print(&header, events, output);
        return Ok(Exit::Success);
    };
    let written = File::create(out).and_then(|file| write(&header, events, BufWriter::new(file)));
    written.map_err(|error| Error::unwritable(out, &error))?;
    let operations = plural(args.operations, "operation");
    output.message(format_args!("{}: {operations} of model {}", out.display(), workload.model));
    Ok(Exit::Success)
}

fn write(header: &Header, events: Generated, mut out: impl Write) -> io::Result<()> {
    write_header(&mut out, header)?;
    for event in events {
        write_event(&mut out, &event)?;
    }
    out.flush()
}

/// Writes the history to standard output, and stops early if the pipe closes.
fn print(header: &Header, events: Generated, output: &Output) {
    let mut chunk = Vec::with_capacity(2 * CHUNK_BYTES);
    write_header(&mut chunk, header).expect("writing to a Vec cannot fail");
    for event in events {
        if chunk.len() >= CHUNK_BYTES {
            output.write(&chunk);
            chunk.clear();
            if output.reader_gone() {
                return;
            }
        }
        write_event(&mut chunk, &event).expect("writing to a Vec cannot fail");
    }
    output.write(&chunk);
}
