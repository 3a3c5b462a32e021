//! `quorate steer`: shows a simulated cluster in a browser, and lets the user intervene in its run.
//!
//! No past state is stored. An intervention becomes an entry of the schedule, which then runs again
//! from its start. Of a long run only a window is traced, which follows the page.

mod answer;
mod effects;
mod inspection;
mod server;
mod session;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use clap::Args;
use quorate_base::Error;
use quorate_base::program_name::quorate;
use quorate_base::user_text::shell_path;
use quorate_cli_core::commands::replay::repro_file;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::flag_value_parsers::parse_seed;
use quorate_cli_core::output::Output;
use quorate_engine::Seed;
use quorate_engine::campaign::repro;
use quorate_sim::repro::load_steered;
use quorate_sim::scenario::Scenario;
use quorate_sim::schedule::{Schedule, Steered};

use self::session::Session;
use crate::model::counterexample::CounterexampleFile;
use crate::variant_args::VariantArgs;

const DEFAULT_OUT: &str = "out";
const EXAMPLES: &str = "\
Examples:
  quorate steer                            a quiet cluster of three
  quorate steer --mistake stale-read       the same with a bug, for you to provoke
  quorate steer out/swarm-42               a failure
  quorate steer membership-churn --seed 7  one run of a scenario";

/// See the store's simulated cluster in a browser, and steer it with faults and requests
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct SteerArgs {
    /// A failure's folder or repro file; or, with --seed, a scenario [default: a quiet cluster]
    #[arg(value_name = "REPRO|SCENARIO")]
    what: Option<PathBuf>,
    /// The seed of the scenario, decimal or 0x…
    #[arg(long, value_name = "S", value_parser = parse_seed, requires = "what")]
    seed: Option<Seed>,
    #[command(flatten)]
    variant: VariantArgs,
    /// The port on 127.0.0.1 [default: a free one]
    #[arg(long, value_name = "N")]
    port: Option<u16>,
    /// The folder below which the page saves runs
    #[arg(long, value_name = "DIR", default_value = DEFAULT_OUT)]
    out: PathBuf,
}

pub(crate) fn run(args: &SteerArgs, output: &Output) -> Result<Exit, Error> {
    let session = Session::new(args.schedule()?, args.out.clone());
    let session = session.map_err(|error| match &args.what {
        Some(what) => error.about(what.display()),
        None => error,
    })?;
    server::serve(session, (Ipv4Addr::LOCALHOST, args.port.unwrap_or(0)).into(), output)
}

/// `quorate view --serve`, which is the older name.
pub fn view(repro: &Path, address: SocketAddr, output: &Output) -> Result<Exit, Error> {
    let file = repro_file(repro);
    if repro::Head::read(&file).is_none() {
        return Err(Error::with_remedy(
            format!("{}: --serve is for simulated runs, and this is none", repro.display()),
            "name a run's folder that has a repro.toml, or leave out --serve",
        ));
    }
    let (schedule, _) = load_steered(&file)?;
    server::serve(Session::new(schedule, DEFAULT_OUT.into())?, address, output)
}

impl SteerArgs {
    fn schedule(&self) -> Result<Steered, Error> {
        let Some(what) = &self.what else {
            let mut quiet = Schedule::quiet(&self.variant.name_of("quiet")?);
            self.variant.narrow(&mut quiet.checks)?;
            return Ok(quiet.into());
        };
        let scenario = Scenario::find(&self.variant.name_of(&what.to_string_lossy())?);
        if self.seed.is_some() && repro::Head::read(&repro_file(what)).is_some() {
            let what = format!("{} is a saved run, and has its seed", what.display());
            return Err(Error::with_remedy(what, "leave out --seed"));
        }
        if let Some(seed) = self.seed {
            return Ok(quorate_sim::generate(&scenario?, seed).into());
        }
        if scenario.is_ok() && !what.is_dir() {
            return Err(Error::with_remedy(
                format!("{} is a scenario, and stands for many schedules", what.display()),
                "choose one with --seed, such as --seed 1",
            ));
        }
        if CounterexampleFile::read(what)?.is_some() {
            let remedy = format!("to see it: {} replay {} --out DIR", quorate(), shell_path(what));
            let what = format!("{} is a model's counterexample, and no run", what.display());
            return Err(Error::with_remedy(what, remedy));
        }
        let is_of_run = what.extension().is_some_and(|it| it == "jsonl" || it == "html");
        let named = what.parent().filter(|_| is_of_run).unwrap_or(what);
        let (mut schedule, _) = load_steered(&repro_file(named))?;
        self.variant.refuse_mistake()?;
        self.variant.narrow(&mut schedule.plan.checks)?;
        Ok(schedule)
    }
}
