//! Handles ^C, and SIGTERM as Slurm and Kubernetes send it. The first signal asks the command to
//! end with its summary; the second one kills it.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it measures the time between two signals"
)]

use std::io::{self, Write};
use std::process;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use quorate_base::{Cancellation, Error};

/// The exit code that a shell reports for a program killed by ^C.
const KILLED_BY_INTERRUPT: i32 = 130;

/// Signals within this time count as one: `timeout -s INT` sends one to the process and one to its
/// group.
const SIGNAL_DEBOUNCE: Duration = Duration::from_millis(500);

/// Whether ^C was pressed, and whether work should stop for that or another reason.
#[derive(Clone, Default)]
pub struct Interrupt {
    raised: Arc<AtomicBool>,
    stop: Arc<AtomicBool>,
}

impl Interrupt {
    /// Starts to listen for ^C.
    ///
    /// # Errors
    /// If the system refuses the handler.
    pub fn listen() -> Result<Self, Error> {
        let interrupt = Self::default();
        let shared = interrupt.clone();
        let mut first: Option<Instant> = None;
        let handler = move || match first {
            Some(first) if first.elapsed() < SIGNAL_DEBOUNCE => {}
            Some(_) => process::exit(KILLED_BY_INTERRUPT),
            None => {
                first = Some(Instant::now());
                shared.raised.store(true, Relaxed);
                shared.stop_work();
                let _ = writeln!(io::stderr(), "\nstopping; press ^C again to quit at once");
            }
        };
        ctrlc::set_handler(handler)
            .map_err(|error| Error::new(format!("cannot listen for ^C: {error}")))?;
        Ok(interrupt)
    }

    /// Lets the signals pass, in a process that another one will end. Slurm and systemd send theirs
    /// to all processes of a campaign.
    #[doc(hidden)]
    pub fn leave_to_parent() {
        let _ = ctrlc::set_handler(|| {});
    }

    /// Sets the [flag](Interrupt::flag), but cancels nothing else.
    fn stop_work(&self) {
        self.stop.store(true, Relaxed);
    }

    /// Whether ^C, or a signal like it, has come.
    pub fn is_raised(&self) -> bool {
        self.raised.load(Relaxed)
    }

    /// Does `work`, whose runs and whose shrinking ^C cuts short.
    pub fn cancelling<T>(&self, work: impl FnOnce() -> T) -> T {
        let interrupt = self.clone();
        Cancellation::when(move || interrupt.is_raised()).scope(work)
    }

    /// The flag at which other threads stop their work.
    pub fn flag(&self) -> &AtomicBool {
        &self.stop
    }
}
