//! What `maelstrom test` prints before a campaign's summary: logs if they are wanted, and figures.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use clap::Args;
use quorate_base::Error;
use quorate_base::program_name::quorate;
use quorate_base::user_text::{shell_path, shell_word};
use quorate_cli_core::help::heading;
use quorate_cli_core::output::Output;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Subject as _};
use quorate_engine::campaign::{Ended, Report};
use quorate_engine::trace::{Kind, TraceEvent};
use quorate_run_core::{Cluster, RunFigures};
use serde_json::json;

#[derive(Clone, Copy, Debug, Args)]
pub(super) struct Logs {
    /// Print the nodes' standard error in the first failing run, or in the first run if none fails
    #[arg(long, help_heading = heading::REPORTING)]
    log_stderr: bool,
    /// Print that run's messages as they are sent
    #[arg(long, help_heading = heading::REPORTING)]
    log_net_send: bool,
    /// Print that run's messages as they arrive
    #[arg(long, help_heading = heading::REPORTING)]
    log_net_recv: bool,
}

/// A replay of the cluster in `file` needs the `options`, each after a space.
pub(super) fn show(
    report: &Report,
    file: &str,
    options: &str,
    cluster: &Cluster,
    logs: Logs,
    output: &Output,
) -> Result<(), Error> {
    let mut figures = cluster.figures().by_seed();
    // Other threads may have run more seeds than the campaign has counted.
    while figures.len() as u64 > report.total().seeds {
        figures.pop_last();
    }
    let Some(first) = figures.keys().next() else { return Ok(()) };
    let seed = report.failures.first().map_or(*first, |failure| failure.seed);
    if (logs.log_stderr || logs.log_net_send || logs.log_net_recv) && report.ended != Ended::Stopped
    {
        let run = Arc::new(cluster.schedule(seed)).run(RunFor::Trace);
        logs.print(&run?.trace, output);
    }
    if output.is_json() {
        figures.iter().for_each(|(seed, it)| output.json(&json!({ "seed": seed, "figures": it })));
        return Ok(());
    }
    let mut lines = describe(&Vec::from_iter(figures.into_values()));
    if report.failures.is_empty() {
        let folder =
            shell_path(Path::new(file).with_file_name(format!("{}-{seed}", cluster.name())));
        let command = format!(
            "{} replay {}{options} --seed {seed} --out {folder}",
            quorate(),
            shell_word(file)
        );
        lines.push(("for a page", command));
    }
    for (label, text) in lines {
        output.data(output.paint().bold(format!("{label:13}")) + &text);
    }
    Ok(())
}

/// Lines with their labels. A figure that differs between the runs is a range.
fn describe(runs: &[RunFigures]) -> Vec<(&'static str, String)> {
    let range = |digits: usize, figure: &dyn Fn(&RunFigures) -> Option<f64>| {
        let values = || runs.iter().filter_map(figure);
        let ends = [values().reduce(f64::min)?, values().reduce(f64::max)?];
        let [min, max] = ends.map(|end| format!("{end:.digits$}"));
        Some(if min == max { min } else { format!("{min}..{max}") })
    };
    let count = |count: fn(&RunFigures) -> u64| range(0, &|run| Some(count(run) as f64));
    let per_operation = |count: fn(&RunFigures) -> u64| {
        range(2, &|run| (run.operations > 0).then(|| count(run) as f64 / run.operations as f64))
    };
    let operations = || {
        Some(format!(
            "{}: {} ok ({} %), {} failed, {} unknown",
            count(|run| run.operations)?,
            count(|run| run.ok)?,
            per_operation(|run| 100 * run.ok)?,
            count(|run| run.failed)?,
            count(|run| run.operations - run.ok - run.failed)?,
        ))
    };
    let messages = |figure: &dyn Fn(fn(&RunFigures) -> u64) -> Option<String>| {
        Some(format!(
            "all {}, clients {}, servers {}",
            figure(|run| run.client_messages + run.server_messages)?,
            figure(|run| run.client_messages)?,
            figure(|run| run.server_messages)?,
        ))
    };
    let quantiles =
        ["min", "median", "95 %", "99 %", "max"].into_iter().zip(0..).map(|(name, at)| {
            let latency = range(0, &|run| Some(run.stable_latencies_ms?[at] as f64))?;
            Some(format!("{name} {latency} ms"))
        });
    let lines = [
        ("operations", operations()),
        ("messages", messages(&count)),
        ("msgs-per-op", messages(&per_operation)),
        ("stable after", quantiles.collect::<Option<Vec<_>>>().map(|all| all.join(", "))),
    ];
    lines.into_iter().filter_map(|(label, text)| Some((label, text?))).collect()
}

impl Logs {
    fn print(self, trace: &[TraceEvent], output: &Output) {
        let (mut names, mut messages) = (BTreeMap::new(), BTreeMap::new());
        for event in trace {
            let (Some(node), time) = (event.node, event.time as f64 / 1e9) else { continue };
            if let Kind::Boot { name: Some(name), .. } = &event.kind {
                names.insert(node, name.as_str());
            }
            let name = names.get(&node).copied().unwrap_or_default();
            let print = |text: &str| output.message(format_args!("{time:11.6} {name:3} {text}"));
            if let Kind::Message { from, number, .. } = event.kind
                && let Some(message) = messages.get(&(from, node, number))
            {
                print(&format!("recv {message}"));
            }
            for sent in &event.sent {
                let message = sent.message.as_str().unwrap_or_default();
                messages
                    .extend(self.log_net_recv.then_some(((node, sent.to, sent.number), message)));
                if self.log_net_send {
                    print(&format!("send {message}"));
                }
            }
            event.output.iter().filter(|_| self.log_stderr).for_each(|line| print(line.text()));
        }
    }
}
