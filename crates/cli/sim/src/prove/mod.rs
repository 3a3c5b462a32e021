//! `quorate prove`: has a solver check the proof of the store's protocol, or writes its queries.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it runs solvers in parallel, measures how long they take, and writes files"
)]

mod mistake_flag;
mod page;
mod report;
mod solver;

use std::collections::BTreeSet;
use std::io::Read as _;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{fs, thread};

use clap::Args;
use quorate_base::counts::plural;
use quorate_base::{Error, encoding};
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::flag_value_parsers::{parse_count, parse_duration};
use quorate_cli_core::output::Output;
use quorate_cli_core::progress::Progress;
use quorate_proof::{Mistake, Obligation, Proof};

use self::report::Report;
use self::solver::{Decision, Solver};
use crate::picture_file;

/// In a changed proof, the first tries at an obligation are this short. Most take a tenth of a second.
const FIRST_TRIES: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(8)];
/// The shipped proof has 35 kB.
const MAX_PROOF_BYTES: u64 = 1 << 20;
const COPY: &str = "raft.proof";

const EXAMPLES: &str = "\
Examples:
  quorate prove
  quorate prove --mistake joint-only-new
  quorate prove --mistake votes-twice --page failed.html
  quorate prove --out queries
  quorate prove queries/raft.proof";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ProveArgs {
    /// An edited copy of the proof, to check in place of the shipped one
    #[arg(conflicts_with = "mistake")]
    file: Option<PathBuf>,
    /// Plant this mistake in the protocol, to see which obligation it breaks
    #[arg(long, value_name = "NAME", value_parser = mistake_flag::parser())]
    mistake: Option<&'static Mistake>,
    /// The SMT solver [default: the first that is installed]
    #[arg(long, value_name = "NAME")]
    solver: Option<Solver>,
    /// The time that the solver gets for one obligation, which is undecided after that
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = parse_duration)]
    solver_timeout: Duration,
    /// How many solvers to run in parallel [default: the number of processors]
    #[arg(long, short, value_name = "J", value_parser = parse_count::<NonZeroUsize>)]
    jobs: Option<NonZeroUsize>,
    /// Write each obligation into this directory as SMT-LIB, and run no solver
    ///
    /// Without a file or a mistake, it also gets a copy of the proof, unless it has one.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["solver", "solver_timeout", "jobs"])]
    out: Option<PathBuf>,
    /// Write the counterexample, if there is one, as a web page with the cluster before and after
    /// the step
    #[arg(long, value_name = "FILE", conflicts_with = "out")]
    page: Option<PathBuf>,
}

pub(crate) fn run(args: &ProveArgs, output: &Output) -> Result<Exit, Error> {
    let proof = args.file.as_deref().map_or_else(|| Ok(Proof::new(args.mistake)), read)?;
    let is_changed = args.file.is_some() || args.mistake.is_some();
    let mut obligations = proof.obligations();
    if let Some(dir) = &args.out {
        write_queries(&obligations, dir, !is_changed)?;
        let written = plural(obligations.len() as u64, "obligation");
        output.message(format_args!(
            "wrote {written}; a solver has to answer 'sat' to axioms-have-a-model.smt2, and \
             'unsat' to each other one"
        ));
        return Ok(Exit::Success);
    }
    let solver = Solver::find(args.solver)?;
    let mut limits = vec![args.solver_timeout];
    if is_changed {
        put_changed_first(&mut obligations);
        limits.splice(..0, FIRST_TRIES.into_iter().filter(|it| *it < args.solver_timeout));
    }
    let jobs = args.jobs.or(thread::available_parallelism().ok()).unwrap_or(NonZeroUsize::MIN);
    let start = Instant::now();
    let decisions = decide_all(&obligations, jobs, &|it| solver.decide(it, &limits))?;
    let report =
        Report::new(solver, args.mistake, &proof, &obligations, &decisions, start.elapsed());
    if output.is_json() {
        output.json(&report);
    } else {
        output.data(report.to_text(args.file.as_deref(), output.paint()));
    }
    let refuted = obligations.iter().zip(&decisions).find_map(|(it, decision)| match decision {
        Decision::Refuted(example) => Some((it, example.as_ref()?)),
        Decision::Proved | Decision::Undecided => None,
    });
    match (refuted, &args.page) {
        (Some((obligation, example)), Some(file)) => {
            page::write(args.mistake, obligation, example, file, output)?;
        }
        (Some(_), None) => output.message(picture_file::HINT),
        (None, Some(file)) => {
            let file = file.display();
            output.message(format_args!("no counterexample: nothing is written to {file}"));
        }
        (None, None) => {}
    }
    Ok(report.exit())
}

fn read(file: &Path) -> Result<Proof, Error> {
    let mut bytes = Vec::new();
    let read =
        fs::File::open(file).and_then(|it| it.take(MAX_PROOF_BYTES + 1).read_to_end(&mut bytes));
    if read.map_err(|error| Error::unreadable(file, &error))? as u64 > MAX_PROOF_BYTES {
        let what = format!("{} has over 1 MiB, which no proof may have", file.display());
        return Err(Error::with_remedy(what, "name a copy of raft.proof"));
    }
    let text = encoding::decode(&bytes).map_err(|error| Error::unreadable(file, &error))?;
    Proof::read(&encoding::normalized(&text)).map_err(|error| error.about(file.display()))
}

fn write_queries(obligations: &[Obligation<'_>], dir: &Path, with_copy: bool) -> Result<(), Error> {
    let failed = |error| {
        Error::with_remedy(
            format!("cannot write {}: {error}", dir.display()),
            "choose another --out",
        )
    };
    fs::create_dir_all(dir).map_err(failed)?;
    // One that is there may have been edited.
    if with_copy && !dir.join(COPY).exists() {
        fs::write(dir.join(COPY), Proof::TEXT).map_err(failed)?;
    }
    obligations.iter().try_for_each(|obligation| {
        let file = dir.join(obligation.name.replace(' ', "-") + ".smt2");
        fs::write(file, obligation.to_smt_lib()).map_err(failed)
    })
}

/// Only an obligation that differs from the shipped proof's can fail.
fn put_changed_first(obligations: &mut [Obligation<'_>]) {
    let correct = Proof::new(None);
    let correct = BTreeSet::from_iter(correct.obligations().iter().map(Obligation::to_smt_lib));
    obligations.sort_by_cached_key(|obligation| correct.contains(&obligation.to_smt_lib()));
}

/// Decides the obligations in their order, up to the first that is refuted.
fn decide_all(
    obligations: &[Obligation<'_>],
    jobs: NonZeroUsize,
    decide: &(dyn Fn(&Obligation<'_>) -> Result<Decision, Error> + Sync),
) -> Result<Vec<Decision>, Error> {
    let ends_all = |it: &Result<_, _>| matches!(it, Ok(Decision::Refuted(_)) | Err(_));
    let next = &AtomicUsize::new(0);
    let progress = Progress::new(Some(obligations.len() as u64));
    let mut decided = Vec::new();
    thread::scope(|scope| {
        let (sender, results) = mpsc::channel();
        for sender in std::iter::repeat_n(sender, jobs.get().min(obligations.len())) {
            scope.spawn(move || {
                let turns = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
                for position in turns.take_while(|position| *position < obligations.len()) {
                    let decision = decide(&obligations[position]);
                    if ends_all(&decision) {
                        next.store(obligations.len(), Ordering::Relaxed);
                    }
                    sender.send((position, decision)).expect("the results are awaited");
                }
            });
        }
        for (position, decision) in results {
            decided.push((position, decision));
            progress.update(decided.len() as u64, obligations[position].name.clone());
        }
    });
    // Which later ones were decided meanwhile depends on the number of jobs.
    decided.sort_by_key(|(position, _)| *position);
    let last = decided.iter().position(|(_, decision)| ends_all(decision));
    decided.truncate(last.map_or(usize::MAX, |last| last + 1));
    decided.into_iter().map(|(_, decision)| decision).collect()
}
