//! A campaign against the server in madsim's simulation; `.ci/madsim` runs it.
//!
//! Three servers run with their real listeners, HTTP/2, services, driver and peers' connections.
//! Only time, TCP, threads and disks are simulated. `docs/internals/transport.md` lists the faults
//! and the checks.
//!
//! | module | job |
//! | --- | --- |
//! | `campaign` | runs each seed in a process of its own, and reports |
//! | `run` | the course of one seed, and its verdict |
//! | `cluster`, `disk` | the members' machines |
//! | `nemesis` | the faults, and what the cluster has to do during them |
//! | `workload` | the clients of `quorate record`, whose history the checker judges |
//! | `locks`, `renewals`, `probes`, `users` | clients for which it has no model, with their checks |
//! | `client` | their connections, logins and retries |
//! | `journal`, `violation` | the history, and a failed check |

#![cfg(madsim)]
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::print_stdout,
    reason = "madsim simulates the clock, and the campaign has processes, files and a report"
)]

extern crate quorate_madsim_tokio as tokio;

mod campaign;
mod client;
mod cluster;
mod disk;
mod journal;
mod locks;
mod nemesis;
mod probes;
mod renewals;
mod run;
mod users;
mod violation;
mod workload;

use std::num::NonZeroU64;
use std::process::ExitCode;

const DEFAULT_RUNS: u64 = 16;
/// The argument with which the campaign starts the process of one seed.
const ONE_SEED: &str = "--one-seed";

fn main() -> ExitCode {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    match &arguments[..] {
        [] => campaign::run(DEFAULT_RUNS),
        [flag, seed] if flag == ONE_SEED => run::run(seed.parse().expect("the campaign gave it")),
        [runs] => {
            runs.parse().map_or_else(|_| usage(), |runs: NonZeroU64| campaign::run(runs.get()))
        }
        _ => usage(),
    }
}

#[expect(clippy::print_stderr, reason = "it is an error")]
fn usage() -> ExitCode {
    eprintln!("give only the number of runs, as in: QUORATE_SEED=random .ci/madsim 100");
    ExitCode::from(2)
}
