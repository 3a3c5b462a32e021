//! Starts the process of a job, has it run plans, and ends it.

use std::cell::RefCell;
use std::io::{self, BufRead as _, BufReader, ErrorKind};
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use quorate_base::advice::Setting;
use quorate_base::stopwatch::RunningChildTime;
use quorate_base::{Cancellation, Error};
use quorate_engine::campaign::{Counted, RunRequest};
use quorate_linux::host_files::HostFiles;
use quorate_linux::supervisor::ProcessorClaim;

use super::messages::{EXIT_TIMEOUT, Reply, Request, send};
use crate::Plan;
use crate::live_status::LiveRun;

/// A thread that waits for its job looks this often whether it has been cancelled.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Rust's exit code after a panic.
const PANICKED: i32 = 101;

static JOB_ARGUMENT: OnceLock<&'static str> = OnceLock::new();

thread_local! {
    static JOB: RefCell<Option<JobProcess>> = const { RefCell::new(None) };
}

/// Promises that this program calls [`serve_as_job`](crate::serve_as_job) if it is started with this
/// one argument. Otherwise the jobs of its campaigns are threads.
pub fn use_job_processes(argument: &'static str) {
    let _ = JOB_ARGUMENT.set(argument);
}

/// Runs a plan in the process of the calling thread's job. `None` if the thread has to do it.
pub(crate) fn run_in_job_process(
    plan: &Arc<Plan>,
    run: &RunRequest,
    jobs: usize,
) -> Option<Result<Counted, Error>> {
    let argument = JOB_ARGUMENT.get().filter(|_| jobs > 1 && can_be_sent(plan))?;
    // The shrinker has its checkpoints in this process.
    super::super::checkpoint_memory::share_among_jobs(jobs);
    // The thread that has measured a test's profile has its costly start already.
    if super::super::threads::has_checkpoint_of(&plan.origin.scenario) {
        return None;
    }
    // Linux may kill a job for lack of memory. A new one has no checkpoints, and gives the same run.
    let mut is_second_try = false;
    loop {
        let mut job = JOB.take().or_else(|| JobProcess::start(argument).ok())?;
        let error = match job.ask(plan, run, jobs) {
            Ok(reply) => {
                JOB.set(Some(job));
                return Some(take_in(reply, plan));
            }
            Err(error) => error,
        };
        let status = job.end();
        assert!(status.and_then(|it| it.code()) != Some(PANICKED), "a job has panicked");
        if Cancellation::current().is_due() {
            return Some(Err(Error::with_remedy("the run was cancelled", "run it again")));
        }
        if std::mem::replace(&mut is_second_try, true) {
            let how = status.filter(|it| !it.success());
            let how = how.map_or(error.to_string(), |it| it.to_string());
            let what = format!("the process of a job has ended twice during this run ({how})");
            let jobs = Setting::JOBS.name().unwrap_or_else(|| "jobs".to_owned());
            return Some(Err(Error::with_remedy(
                what,
                format!("if memory is short, use fewer {jobs}"),
            )));
        }
    }
}

/// Ends the process of the calling thread's job, and waits for it.
pub(crate) fn end_job_process() {
    JOB.take();
}

/// Whether a job would get the very same plan. A path that is not UTF-8 does not survive, nor do
/// the files of an archive, which a comparison of plans ignores.
fn can_be_sent(plan: &Plan) -> bool {
    let copy = serde_json::to_vec(plan).and_then(|text| serde_json::from_slice::<Plan>(&text));
    matches!(plan.project.host, HostFiles::Own) && copy.is_ok_and(|copy| copy == *plan)
}

fn take_in(reply: Reply, plan: &Plan) -> Result<Counted, Error> {
    if let Some(log) = plan.front_end.figures() {
        reply.figures.into_iter().for_each(|(seed, figures)| log.add(seed, figures));
    }
    reply.result.map_err(|(what, remedy)| match remedy {
        Some(remedy) => Error::with_remedy(what, remedy),
        None => Error::new(what),
    })
}

struct JobProcess {
    child: Child,
    socket: BufReader<UnixStream>,
    time: RunningChildTime,
}

impl JobProcess {
    fn start(argument: &str) -> io::Result<JobProcess> {
        let (socket, theirs) = UnixStream::pair()?;
        socket.set_read_timeout(Some(POLL_INTERVAL))?;
        // The link leads to this very program, even if its file has been replaced since.
        let child = Command::new("/proc/self/exe")
            .arg0(std::env::current_exe()?)
            .arg(argument)
            // ^C at the terminal is for the campaign alone.
            .process_group(0)
            .stdin(OwnedFd::from(theirs))
            .stdout(Stdio::null())
            .spawn()?;
        Ok(JobProcess { child, socket: BufReader::new(socket), time: RunningChildTime::default() })
    }

    fn ask(&mut self, plan: &Arc<Plan>, run: &RunRequest, jobs: usize) -> io::Result<Reply> {
        let claim = ProcessorClaim::least_used();
        let processor = claim.as_ref().map(ProcessorClaim::processor);
        let secrets = quorate_base::secrets::known().list().to_vec();
        let request =
            Request { plan: Arc::clone(plan), run: run.clone(), jobs, processor, secrets };
        send(self.socket.get_ref(), &request)?;
        let live_run = LiveRun::begin();
        let mut line = self.read_line()?;
        while let Ok(status) = serde_json::from_slice(&line) {
            live_run.set(status);
            line = self.read_line()?;
        }
        let reply: Reply = serde_json::from_slice(&line)?;
        self.time.set(reply.process_time);
        Ok(reply)
    }

    fn read_line(&mut self) -> io::Result<Vec<u8>> {
        let mut line = Vec::new();
        while let Err(error) = self.socket.read_until(b'\n', &mut line) {
            if error.kind() != ErrorKind::WouldBlock || Cancellation::current().is_due() {
                return Err(error);
            }
        }
        Ok(line)
    }

    fn end(&mut self) -> Option<ExitStatus> {
        let _ = self.socket.get_ref().shutdown(Shutdown::Write);
        let _ = self.socket.get_ref().set_read_timeout(Some(EXIT_TIMEOUT));
        // The job's end of the socket stays open until it exits.
        if io::copy(&mut self.socket, &mut io::sink()).is_err() {
            let _ = self.child.kill();
        }
        self.child.wait().ok()
    }
}

impl Drop for JobProcess {
    fn drop(&mut self) {
        self.end();
    }
}
