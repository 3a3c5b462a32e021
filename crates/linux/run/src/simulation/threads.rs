//! The threads on which runs take place. A tracer waits for all children of its thread, and the
//! processes of a checkpoint end with the thread that has made them.

use std::cell::RefCell;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::mpsc;
use std::thread::{Builder, JoinHandle};

use quorate_base::Cancellation;
use quorate_base::stopwatch::{self, CpuStopwatch};
use quorate_engine::Seed;
use quorate_engine::campaign::BranchPoint;

use super::checkpoints::Checkpoints;

type Work = Box<dyn FnOnce(&mut Option<Checkpoints>) + Send>;

/// A thread that does the runs of another one, until this is dropped.
struct RunThread {
    /// `None` ends the thread.
    work: mpsc::Sender<Option<Work>>,
    thread: Option<JoinHandle<()>>,
}

thread_local! {
    static KEPT: RefCell<Option<RunThread>> = const { RefCell::new(None) };
}

impl RunThread {
    fn start() -> io::Result<RunThread> {
        quorate_linux::supervisor::adopt_orphans();
        let (work, queue) = mpsc::channel::<Option<Work>>();
        let serve = move || {
            let mut checkpoints = None;
            queue.into_iter().map_while(|work| work).for_each(|work| work(&mut checkpoints));
        };
        let thread = Builder::new().name("supervisor".to_owned()).spawn(serve)?;
        Ok(RunThread { work, thread: Some(thread) })
    }

    fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Option<Checkpoints>) -> T + Send + 'static,
    ) -> T {
        let (cancellation, (done, result)) = (Cancellation::current(), mpsc::channel());
        let timed = move |checkpoints: &mut Option<Checkpoints>| {
            let watch = CpuStopwatch::start();
            let result =
                catch_unwind(AssertUnwindSafe(|| cancellation.scope(|| work(checkpoints))));
            let _ = done.send((result, watch.elapsed()));
        };
        let _ = self.work.send(Some(Box::new(timed)));
        let (result, time) = result.recv().expect("the thread catches its panics");
        stopwatch::charge(time);
        result.unwrap_or_else(|panic| resume_unwind(panic))
    }
}

impl Drop for RunThread {
    fn drop(&mut self) {
        let _ = self.work.send(None);
        self.thread.take().map(JoinHandle::join);
    }
}

pub(super) fn on_own_thread<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    Ok(RunThread::start()?.run(|_| work()))
}

/// Works with the checkpoints of the calling thread, which it keeps until it ends.
pub(super) fn with_checkpoints<T: Send + 'static>(
    work: impl FnOnce(&mut Checkpoints) -> T + Send + 'static,
) -> io::Result<T> {
    let runner = KEPT.take().map_or_else(RunThread::start, Ok)?;
    let result = runner.run(|checkpoints| work(checkpoints.get_or_insert_with(Checkpoints::new)));
    KEPT.set(Some(runner));
    Ok(result)
}

/// The calling thread's checkpoints of a scenario, each with the seed of the run that has left it.
pub(crate) fn checkpoints_of(scenario: String) -> Vec<(Seed, BranchPoint)> {
    with_checkpoints(move |checkpoints| checkpoints.points_of(&scenario)).unwrap_or_default()
}

/// Whether the calling thread has a checkpoint of a scenario. Asking starts no thread.
pub(super) fn has_checkpoint_of(scenario: &str) -> bool {
    KEPT.with_borrow(Option::is_some) && !checkpoints_of(scenario.to_owned()).is_empty()
}

/// Ends the processes of the calling thread's checkpoints.
pub fn drop_checkpoints() {
    KEPT.take();
}
