//! Runs real programs under the supervisor. This executable is both the tests and most of the
//! programs.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::print_stdout,
    clippy::print_stderr,
    clippy::unwrap_used,
    reason = "ordinary programs, with files, clocks and threads"
)]

mod assertions;
mod bad_input;
mod callers_view;
mod campaign_work;
#[cfg(unix)]
mod containers;
mod coverage;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod differential;
mod ended_servers;
mod ext4_reruns;
mod fault_points;
mod groups_and_programs;
mod hooks;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod host_answers;
mod interleavings;
mod isolation_levels;
mod killed_writes;
mod known_failures;
mod last_reads;
mod layout;
mod maelstrom;
mod maelstrom_node;
mod operator_procedures;
mod other_releases;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod outer_profiles;
#[cfg(unix)]
mod own_workloads;
mod planted_mistakes;
mod preemption;
mod printed_errors;
mod processes_and_processor;
mod quiet_periods;
mod request_faults;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod residents;
mod sample_store;
mod sdk_library;
mod search;
mod shipped_files;
mod signal_frames;
mod simulated_linux;
mod stored_plans;
mod strace;
mod syscall_probes;
mod terminals;
mod traffic;
mod unfinished_lines;
mod unsimulated_calls;
mod writable_layer;

use std::path::Path;
use std::sync::Arc;

use libtest_mimic::{Arguments, Trial};
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Store as _, Subject as _};
use quorate_engine::campaign::{Mark, MarkKind, Outcome, Shrunk, repro};
use quorate_run_core::{Cluster, Plan};
// A front end registers its table of repro files by being linked.
use quorate_run_crash as _;
use quorate_run_test as _;
use quorate_testing::need;

fn main() {
    let arguments: &[String] = Vec::leak(std::env::args().collect());
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[1..] {
        ["@store", id, mistake] => sample_store::serve(id == "0", mistake),
        ["@client"] => sample_store::client(),
        ["@database", isolation] => isolation_levels::serve(isolation),
        ["@database-client"] => isolation_levels::client(),
        ["@register", mistake] => last_reads::serve(mistake),
        ["@register-client", addresses] => last_reads::client(addresses),
        ["@assert-from-threads"] => assertions::assert_from_threads(),
        ["@maelstrom", workload, mistake] => maelstrom_node::serve(workload, mistake),
        ["@queue-client", mistake] => maelstrom_node::queue_client(mistake),
        ["@listener", port, seconds, manner] => ended_servers::listen(port, seconds, manner),
        ["@caller", port, times, manner] => ended_servers::call(port, times, manner),
        ["@web-server"] => traffic::serve(),
        ["@web-client", host] => traffic::call(host),
        #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
        ["@simulate", script] => host_answers::simulate(script),
        #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
        ["@residents", program, arguments] => residents::compare(program, arguments),
        ["@probe", name] => syscall_probes::run(name),
        #[cfg(unix)]
        _ if std::env::var_os("QUORATE_CACHE").is_none() => {
            containers::restart_with_own_cache(&arguments[1..])
        }
        _ => {
            let ptrace = quorate_run_core::check_machine()
                .or_else(|reason| need(&format!("ptrace: {reason}"), false));
            let tests = [
                planted_mistakes::tests(),
                simulated_linux::tests(),
                operator_procedures::tests(),
                isolation_levels::tests(),
                maelstrom::tests(),
                bad_input::tests(),
                callers_view::tests(),
                #[cfg(unix)]
                containers::tests(),
                ended_servers::tests(),
                ext4_reruns::tests(),
                fault_points::tests(),
                printed_errors::tests(),
                killed_writes::tests(),
                last_reads::tests(),
                with_own_layout(layout::tests()),
                campaign_work::tests(),
                terminals::tests(),
                traffic::tests(),
                unfinished_lines::tests(),
                unsimulated_calls::tests(),
                writable_layer::tests(),
                search::tests(),
                with_own_layout(signal_frames::tests()),
                strace::tests(),
                preemption::tests(),
                interleavings::tests(),
                shipped_files::tests(),
                assertions::tests(),
                sdk_library::tests(),
                hooks::tests(),
                #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
                with_own_layout(host_answers::tests()),
                #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
                with_own_layout(outer_profiles::tests()),
                coverage::tests(),
                quiet_periods::tests(),
                with_own_layout(other_releases::tests()),
                request_faults::tests(),
                #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
                residents::tests(),
                known_failures::tests(),
                #[cfg(unix)]
                own_workloads::tests(),
                groups_and_programs::tests(),
                processes_and_processor::tests(),
                #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
                differential::tests(),
            ]
            .into_iter()
            .flatten();
            let mut tests = ignored_if(ptrace.is_err(), tests);
            tests.extend(stored_plans::tests());
            libtest_mimic::run(&Arguments::from_args(), tests).exit();
        }
    }
}

fn ignored_if(is_lacking: bool, tests: impl IntoIterator<Item = Trial>) -> Vec<Trial> {
    tests.into_iter().map(|it| if is_lacking { it.with_ignored_flag(true) } else { it }).collect()
}

/// Without it, plans do not hide the host.
fn with_own_layout(tests: Vec<Trial>) -> Vec<Trial> {
    ignored_if(
        need("PR_SET_MM_MAP", quorate_linux::host_check::new_plans_hide_host()).is_err(),
        tests,
    )
}

fn test(name: &str, body: impl FnOnce() + Send + 'static) -> Trial {
    Trial::test(name, || {
        body();
        Ok(())
    })
}

/// Makes tests of functions.
macro_rules! tests {
    ($($function:ident),+ $(,)?) => {
        vec![$($crate::test(stringify!($function), $function)),+]
    };
}
use tests;

fn cluster(text: &str) -> Cluster {
    Cluster::from_text(&Path::new(env!("CARGO_MANIFEST_DIR")).join("test.toml"), text).unwrap()
}

fn run(cluster: &Cluster, seed: u64) -> Result<Outcome, String> {
    Arc::new(cluster.schedule(Seed(seed))).run(RunFor::Trace).map_err(|error| error.to_string())
}

fn assert_replays_from_its_file(shrunk: &Shrunk<Plan>) {
    let (failure, hash) = (Some(&shrunk.failure), shrunk.outcome.trace_hash);
    let expected = repro::Expected::new(failure, hash, &repro::Program::default());
    let text = shrunk.schedule.to_text(&expected);
    let (read, _) = repro::decode::<Plan>("repro.toml", &text).unwrap();
    let replayed = Arc::new(read).run(RunFor::Verdict).unwrap();
    let plain = shrunk.failure.clone().untraced();
    assert_eq!((replayed.failure, replayed.trace_hash), (Some(plain), hash));
}

/// What the programs of a run have printed.
fn output(outcome: &Outcome) -> Vec<&str> {
    outcome.trace.iter().flat_map(|event| &event.output).map(|line| line.text()).collect()
}

/// What a run adds to a list of the summary.
fn entries(outcome: &Outcome, list: MarkKind) -> Vec<&str> {
    let marks = outcome.marks.keys().map(|key| Mark::of_key(key));
    marks.filter(|mark| mark.kind == list).map(|mark| mark.name).collect()
}
