//! Runs a server as a whole process: it owns the runtime, stops on signals, and restarts the member
//! where that repairs it.

use std::future::Future;
use std::io;
use std::pin::{Pin, pin};

use quorate_member::HaltReason;
use quorate_member::layout::MEMBER_DIR;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tracing::{info, warn};

use crate::error::{RunError, StartError};
use crate::options::Options;
use crate::server::{About, Server, divergence_marker};
use crate::settings::Settings;
use crate::systemd;

/// How often a process restarts its member. After each restart fewer snapshots are left to start
/// from, and further restarts would only hide a problem that needs a person.
const MAX_RESTARTS: u32 = 3;

/// Why [`serve`] has failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ServeError {
    /// The server did not start.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The server failed while it ran.
    #[error(transparent)]
    Run(#[from] RunError),
}

impl ServeError {
    /// The remedy, unless the message names it.
    #[must_use]
    pub fn remedy(&self) -> Option<String> {
        match self {
            ServeError::Start(error) => error.remedy(),
            ServeError::Run(error) => error.remedy(),
        }
    }
}

/// Serves until the process gets SIGINT or SIGTERM. Calls `started` once the member has read its
/// disk and listens, and `ready` once it serves clients, for which a cluster needs a leader. Both
/// are called again after a restart of the member, which is necessary if its store is damaged
/// beyond repair while it is open.
///
/// # Errors
/// If the server does not start, or fails.
pub fn serve(
    options: &Options,
    started: impl Fn(&About),
    ready: impl Fn(&About),
) -> Result<(), ServeError> {
    serve_with(&Settings::new(options.clone()), started, ready)
}

/// Like [`serve`], with all settings.
///
/// # Errors
/// If the server does not start, or fails.
pub fn serve_with(
    settings: &Settings,
    started: impl Fn(&About),
    ready: impl Fn(&About),
) -> Result<(), ServeError> {
    run_process(settings, &started, &ready)
}

/// Not generic, so that the server is compiled with this crate's optimisation, and not with its
/// caller's.
fn run_process(
    settings: &Settings,
    started: &dyn Fn(&About),
    ready: &dyn Fn(&About),
) -> Result<(), ServeError> {
    crate::frontend::raise_file_limit();
    // The callbacks run on this thread and may block, so other threads have to accept connections.
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let runtime = runtime.map_err(StartError::System)?;
    let served = runtime.block_on(async {
        let stop = StopSignals::listen().map_err(StartError::System)?;
        let mut stopped = pin!(stop.received());
        let mut restarts = 0;
        loop {
            let served = serve_once(settings, stopped.as_mut(), started, ready).await;
            let Err(ServeError::Run(RunError::Halted {
                reason: reason @ HaltReason::Unrepairable(_),
                ..
            })) = &served
            else {
                return served;
            };
            if restarts == MAX_RESTARTS {
                return served;
            }
            restarts += 1;
            warn!("{reason}; the member starts anew, to recover without the damaged data");
        }
    });
    // Tasks that still run are abandoned: the server had its time to stop.
    runtime.shutdown_background();
    served
}

/// Runs the member until it stops or fails.
async fn serve_once(
    settings: &Settings,
    stopped: Pin<&mut impl Future<Output = ()>>,
    started: impl Fn(&About),
    ready: impl Fn(&About),
) -> Result<(), ServeError> {
    let had_data = settings.options.has_data();
    let server = Server::start_with(settings).await?;
    let about = server.about().clone();
    started(&about);
    let is_ready = server.ready();
    let announce = async {
        is_ready.await;
        // Tools that start an etcd wait for this text.
        info!("ready to serve client requests");
        ready(&about);
        systemd::notify("READY=1");
        std::future::pending().await
    };
    let stopped = async {
        stopped.await;
        info!("stops, as a signal has arrived");
        systemd::notify("STOPPING=1");
    };
    let ran = tokio::select! {
        ran = server.run(stopped) => ran,
        never = announce => never,
    };
    if !had_data
        && matches!(ran, Err(RunError::Halted { reason: HaltReason::AlreadyStarted(_), .. }))
    {
        // Empties the directory again, so that the member can join from it under a new id.
        let _ = std::fs::remove_dir_all(settings.options.data_dir.join(MEMBER_DIR));
    }
    if let Err(RunError::Halted { reason: reason @ HaltReason::Diverged { .. }, .. }) = &ran
        && let Err(error) = divergence_marker::write(&settings.options.data_dir, reason)
    {
        warn!("cannot note that the member must not start again: {error}");
    }
    Ok(ran?)
}

struct StopSignals {
    interrupt: Signal,
    terminate: Signal,
}

impl StopSignals {
    fn listen() -> io::Result<StopSignals> {
        Ok(StopSignals {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
        })
    }

    async fn received(mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
    }
}
