//! The process of a job, which runs the plans that its campaign sends.

use std::io::{self, BufRead as _, BufReader};
use std::os::fd::AsFd as _;
use std::os::unix::net::UnixStream;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, mpsc};
use std::{process, thread};

use quorate_base::stopwatch::process_time;
use quorate_base::{Cancellation, Error};
use quorate_engine::campaign::Runner;
use quorate_linux::supervisor::ProcessorClaim;

use super::super::checkpoint_memory::share_among_jobs;
use super::super::status_samples;
use super::super::threads::drop_checkpoints;
use super::messages::{EXIT_TIMEOUT, Reply, Request, send};

/// Serves the campaign whose socket is the standard input, until that is closed.
///
/// # Errors
/// If no campaign has started this process.
pub fn serve_as_job() -> Result<(), Error> {
    // `top` would call it `exe`, after the link by which it was started.
    let _ = std::fs::write("/proc/self/comm", "quorate-job");
    let served = serve();
    drop_checkpoints();
    served.map_err(|error| {
        let what = format!("this job cannot talk to a campaign: {error}");
        Error::with_remedy(what, "use 'quorate run', which starts its jobs itself")
    })
}

fn serve() -> io::Result<()> {
    let socket = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    // This fails for a terminal or a file.
    socket.local_addr()?;
    let (lines, closed) = read_in_background(socket.try_clone()?)?;
    // This thread waits while a run takes a sample, so their lines cannot mix.
    let for_samples = socket.try_clone()?;
    status_samples::send_to(Box::new(move |status| _ = send(&for_samples, status)));
    let mut runner = Runner::default();
    let mut adopted = None;
    for line in lines {
        let request: Request = serde_json::from_str(&line)?;
        if adopted.as_ref() != Some(&request.secrets) {
            adopt(adopted.insert(request.secrets.clone()));
        }
        let reply = closed.scope(|| answer(&mut runner, request));
        if closed.is_due() || send(&socket, &reply).is_err() {
            break;
        }
    }
    Ok(())
}

fn adopt(list: &[(String, String, bool)]) {
    quorate_base::secrets::learn(|known| {
        *known = quorate_base::secrets::Secrets::default();
        list.iter().for_each(|(label, text, is_secret)| known.add(label, None, text, *is_secret));
    });
}

/// Returns the socket's lines, and a cancellation that is due once it is closed.
fn read_in_background(socket: UnixStream) -> io::Result<(mpsc::Receiver<String>, Cancellation)> {
    let (sender, lines) = mpsc::channel();
    let is_closed = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&is_closed);
    thread::Builder::new().spawn(move || {
        for line in BufReader::new(socket).lines().map_while(Result::ok) {
            let _ = sender.send(line);
        }
        flag.store(true, Relaxed);
        drop(sender);
        // If the campaign was killed, nobody else would end a job that hangs.
        thread::sleep(EXIT_TIMEOUT);
        process::exit(1);
    })?;
    Ok((lines, Cancellation::when(move || is_closed.load(Relaxed))))
}

fn answer(runner: &mut Runner, Request { plan, run, jobs, processor, .. }: Request) -> Reply {
    share_among_jobs(jobs);
    ProcessorClaim::prefer(processor);
    let result = runner.execute(&plan, run).map_err(|error| (error.what, error.remedy));
    let figures = plan.front_end.figures().map(|log| log.by_seed()).unwrap_or_default();
    Reply { result, figures, process_time: process_time() }
}
