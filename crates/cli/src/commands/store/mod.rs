//! The commands of the feature `store`. `migrate` is in [`restore_and_migrate`], `etcd-client` in
//! [`record`], and `sim`, `model` and `trace` in `quorate-cli-sim`. [`data_dir`] opens a member's
//! directory, and [`logging`] is the server's log.
//!
//! A build without the feature has `without_store` in this module's place.

mod data_dir;
mod etcd_flags;
mod inspect_store;
mod logging;
mod record;
mod restore_and_migrate;
mod serve;
mod wal;

use std::env;
use std::ffi::OsString;

use clap::{Subcommand, ValueEnum as _};
use quorate_base::Error;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::{Log, Output};
use quorate_cli_sim::SimulatorCommand;
pub(crate) use quorate_cli_sim::{VariantArgs, replay, shrink, step_through};

use self::etcd_flags::ServeCommand;
pub(crate) use self::etcd_flags::version as etcd_version;
use self::inspect_store::StoreArgs;
use self::logging::LogFormat;
use self::record::RecordArgs;
use self::record::etcd_client::{self, EtcdClientArgs};
use self::restore_and_migrate::{MigrateArgs, RestoreArgs};
use self::serve::ServeArgs;
use self::wal::WalArgs;
use crate::command_line::CommandLine;

/// `xtask pgo` builds a binary for campaigns only: the server and the models would be slow in it,
/// and take long to link.
const IS_FOR_CAMPAIGNS: bool = option_env!("QUORATE_FOR_CAMPAIGNS").is_some();

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    #[command(flatten)]
    OfSimulator(SimulatorCommand),
    /// Run clients against a running etcd or quorate cluster, and check what they saw
    Record(Box<RecordArgs>),
    /// Serve etcd's v3 API, as one member of a cluster
    Serve(Box<ServeArgs>),
    /// Create a data directory from a snapshot of etcd or quorate
    Restore(RestoreArgs),
    /// Create a data directory from the data directory of a stopped etcd
    Migrate(MigrateArgs),
    /// Show or verify a member's store, without changing it
    Store(StoreArgs),
    /// Show or verify a member's write-ahead log, without changing it
    Wal(WalArgs),
    /// Run one etcd client for a supervisor: print its events until the line 'finish' is read
    #[command(hide = true)]
    EtcdClient(Box<EtcdClientArgs>),
}

impl Command {
    pub(crate) fn run(&self, output: &Output) -> Result<Exit, Error> {
        match self {
            Command::Serve(_) | Command::OfSimulator(SimulatorCommand::Model(_))
                if IS_FOR_CAMPAIGNS =>
            {
                Err(Error::with_remedy(
                    "this program was built for campaigns, without the server and the models",
                    "use the one that 'cargo build --release -p quorate-cli' builds",
                ))
            }
            Command::OfSimulator(command) => command.run(output),
            Command::Record(args) => record::run(args, output),
            Command::Serve(args) => serve::run(args, output),
            Command::Restore(args) => restore_and_migrate::restore(args, output),
            Command::Migrate(args) => restore_and_migrate::migrate(args, output),
            Command::Store(args) => inspect_store::run(args, output),
            Command::Wal(args) => wal::run(args, output),
            Command::EtcdClient(args) => etcd_client::run(args),
        }
    }
}

/// Translates what `serve`, `restore` and `migrate` take over from etcd. If the log is in JSON, panics go there from now on.
pub(crate) fn read_command_line(line: Vec<OsString>) -> CommandLine {
    let translated = etcd_flags::read_all(line.clone(), env::vars_os());
    let log_format = match &translated {
        Ok(translated) => LogFormat::named_in(&translated.words),
        Err(_) => LogFormat::named_in(&line)
            .or_else(|| LogFormat::from_str(env::var_os("ETCD_LOG_FORMAT")?.to_str()?, false).ok()),
    };
    let json_log = (log_format == Some(LogFormat::Json)).then_some(logging::log_in_json as Log);
    if json_log.is_some() {
        logging::log_panics_in_json();
    }
    match translated {
        Ok(ServeCommand { words, warnings }) => {
            CommandLine { words: Ok(words), warnings, json_log }
        }
        Err(error) => CommandLine { words: Err(error), warnings: Vec::new(), json_log },
    }
}
