//! `quorate replay --gdb`: stops a run of `quorate run`, and waits for gdb.
#![expect(clippy::disallowed_methods, reason = "it waits for a connection")]

use std::io::{self, ErrorKind};
use std::os::unix::net::{UnixListener, UnixStream};
use std::time::Duration;

use quorate_base::Error;
use quorate_base::user_text::{printable, shell_word};
use quorate_cli_core::interrupt::Interrupt;
use quorate_cli_core::output::Output;
use quorate_engine::WorldTime;
use quorate_engine::campaign::Outcome;
use quorate_run_core::Plan;
use quorate_run_crash::struck_program;
use serde_json::json;

const POLL_INTERVAL: Duration = Duration::from_millis(20);
const MAX_LISTED_PROGRAMS: usize = 12;

/// Returns the run's outcome if gdb lets it go on.
pub(super) fn run(
    plan: &Plan,
    time: Option<WorldTime>,
    process: Option<&str>,
    interrupt: &Interrupt,
    output: &Output,
) -> Result<Option<Outcome>, Error> {
    // At the end of a run of `quorate crash`, the interrupted command is long gone.
    let (time_of_fault, struck) = time.is_none().then(|| struck_program(plan)).flatten().unzip();
    let time = time.or(time_of_fault);
    let process = process.or(struck.as_deref());
    let wanted = time;
    let connect = |time: WorldTime, processes: &[String]| -> io::Result<UnixStream> {
        // Whoever connects can read the user's files, so the socket lies in a private folder.
        let folder = tempfile::Builder::new()
            .prefix("quorate-")
            .permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700))
            .tempdir()?;
        let socket = folder.path().join("gdb");
        let listener = UnixListener::bind(&socket)?;
        announce(time, wanted == Some(time), processes, &socket.to_string_lossy(), output);
        listener.set_nonblocking(true)?;
        loop {
            match listener.accept() {
                Err(_) if interrupt.is_raised() => return Err(ErrorKind::Interrupted.into()),
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    std::thread::sleep(POLL_INTERVAL)
                }
                accepted => return Ok(accepted?.0),
            }
        }
    };
    let result = quorate_run_core::debug(plan, time, process, |time, processes| {
        connect(time, processes).map_err(|error| {
            Error::with_remedy(format!("cannot wait for gdb: {error}"), "check TMPDIR")
        })
    });
    result.or_else(|error| interrupt.is_raised().then_some(None).ok_or(error))
}

fn announce(
    time: WorldTime,
    is_as_asked: bool,
    processes: &[String],
    socket: &str,
    output: &Output,
) {
    let Some((chosen, others)) = processes.split_first() else { return };
    if output.is_json() {
        return output.json(
            &json!({ "virtual_ns": time, "process": chosen, "others": others, "socket": socket }),
        );
    }
    let why = if is_as_asked { "" } else { ", just before it exits or the run ends" };
    output.data(format_args!("stopped  {} at {time}{why}", printable(chosen)));
    if !others.is_empty() {
        let more = if others.len() > MAX_LISTED_PROGRAMS { ", …" } else { "" };
        let others = others[..others.len().min(MAX_LISTED_PROGRAMS)].join(", ");
        let others = printable(&others);
        output
            .data(format_args!("others   running or ended: {others}{more}; name one after --gdb"));
    }
    output.data(format_args!("connect  gdb -ex {}", shell_word(format!("target remote {socket}"))));
}
