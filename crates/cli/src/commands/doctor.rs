//! `quorate doctor` lists what quorate needs of this machine, and what it gets.

use std::env::consts::{ARCH, OS};
use std::fmt::Write as _;
use std::sync::Once;

use clap::Args;
use quorate_base::wrapping::wrapped;
use quorate_cli_core::build_info;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Output;
use quorate_judge::text::Paint;
use quorate_run_core::host_check::{self, Finding, Status};
use serde::Serialize;

const EXAMPLES: &str = "\
Examples:
  quorate doctor
  quorate doctor --format json

The exit code is 0 if 'test', 'crash', 'run' and 'maelstrom' work on this machine, and 2 if not.
In quorate's source repository, docs/hosts.md has more.";

/// The three columns, which fill a line of 100.
const STATUS_WIDTH: usize = 11;
const NAME_WIDTH: usize = 23;
const DETAIL_WIDTH: usize = 66;

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct DoctorArgs {}

#[derive(Serialize)]
struct Report {
    version: String,
    commit: String,
    os: &'static str,
    architecture: &'static str,
    kernel: Option<String>,
    processor: Option<String>,
    runs_programs: bool,
    checks: Vec<Finding>,
}

pub(crate) fn run(output: &Output) -> Exit {
    let program = build_info::current();
    let report = Report {
        version: program.version,
        commit: program.commit,
        os: OS,
        architecture: ARCH,
        kernel: host_check::kernel_release(),
        processor: host_check::processor_name(),
        runs_programs: quorate_run_core::check_machine().is_ok(),
        checks: host_check::findings(),
    };
    match output.is_json() {
        true => output.json(&report),
        false => output.data(report.to_text(output.paint())),
    }
    if report.runs_programs { Exit::Success } else { Exit::Error }
}

/// Says what programs have to do without on this machine. A command may read several clusters, so
/// only the first call does.
pub(super) fn warn_of_host(output: &Output) {
    static WARNED: Once = Once::new();
    WARNED.call_once(|| host_check::warnings().iter().for_each(|it| output.warning(it)));
}

impl Report {
    fn to_text(&self, paint: Paint) -> String {
        let Report { version, commit, .. } = self;
        let kernel = self.kernel.as_deref().unwrap_or("unknown");
        let processor = self.processor.as_deref().unwrap_or("unknown");
        let rows = String::from_iter(self.checks.iter().map(|finding| row(finding, paint)));
        let verdict = match self.runs_programs {
            true => "This machine can run programs under quorate.",
            false => {
                "This machine cannot run programs under quorate: 'test', 'crash', 'run' and \
                 'maelstrom' do not work\nhere, and their failures do not replay. The commands for \
                 histories and for the store, such as\n'check', 'view', 'sim' and 'serve', do not \
                 need what is missing."
            }
        };
        format!(
            "quorate    {version}, commit {commit}\n\
             kernel     {OS} {kernel}\n\
             processor  {ARCH}, {processor}\n\n\
             {rows}\n{verdict}"
        )
    }
}

fn row(finding: &Finding, paint: Paint) -> String {
    let padded = |word: &str| format!("{word:STATUS_WIDTH$}");
    let status = match finding.status {
        Status::Ok => paint.green(padded("ok")),
        Status::Limited => paint.yellow(padded("limited")),
        Status::Missing => paint.bold_red(padded("missing")),
        Status::Untried => paint.dim(padded("untried")),
    };
    let mut text = finding.detail.clone();
    if let Some(remedy) = &finding.remedy {
        let _ = write!(text, "; {remedy}");
    }
    let next_line = format!("\n{}", " ".repeat(STATUS_WIDTH + NAME_WIDTH));
    let lines = wrapped(&text, DETAIL_WIDTH).join(&next_line);
    format!("{status}{:NAME_WIDTH$}{lines}\n", finding.name)
}
