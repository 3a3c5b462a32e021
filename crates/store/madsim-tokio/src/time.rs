//! madsim's clock and timers.

pub use madsim::time::*;

/// Like [`timeout`], with a deadline.
pub fn timeout_at<F: Future>(
    deadline: Instant,
    future: F,
) -> impl Future<Output = Result<F::Output, error::Elapsed>> {
    timeout(deadline.saturating_duration_since(Instant::now()), future)
}

/// Runs a simulation's main task, and fires the timers that hyper and tonic ask tokio itself for.
///
/// tokio reads the simulated clock, but nothing tells when its next timer is due. So a timer may
/// fire a tenth of a second late, which suits the pings and idle times that these are for.
///
/// # Panics
/// If a library has started a task on tokio itself, which no crash of its machine would end.
pub async fn with_timers_of_libraries<T>(main: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    // Other tasks run on for a moment after the main one, and their timers must not be gone.
    let runtime = Box::leak(Box::new(runtime.expect("timers need nothing of the system")));
    std::mem::forget(runtime.enter());
    let fire_timers = async {
        loop {
            sleep(Duration::from_millis(100)).await;
            assert_eq!(runtime.metrics().num_alive_tasks(), 0, "a task has left the simulation");
            runtime.block_on(tokio::task::yield_now());
        }
    };
    tokio::select! {
        biased;
        result = main => result,
        never = fire_timers => never,
    }
}
