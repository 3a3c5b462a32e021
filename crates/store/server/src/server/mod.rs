//! [`Server`]: starts a member with its threads and listeners, runs it, and shuts it down.

pub(crate) mod divergence_marker;
mod force_new_cluster;
mod leader_transfer;
mod member_identity;
mod prepare_data_dir;
mod startup;
pub(crate) mod watchdog;

use std::future::Future;
use std::time::Duration;

use quorate_disk::SharedDisk;
use quorate_member::{HaltReason, Recovery};
use quorate_vfs::{Disk, DiskError};
use tokio::sync::{mpsc, watch};

use self::member_identity::identify;
pub(crate) use self::prepare_data_dir::prepare;
use self::startup::assemble;
use crate::driver::DriverExit;
use crate::error::{RunError, StartError};
use crate::fault_injection::Faults;
use crate::frontend::Listeners;
use crate::join_handle::{self, JoinHandle, Serving};
use crate::member_channel::MemberHandle;
use crate::net;
use crate::options::{Options, Url};
use crate::settings::Settings;

/// How long stopping may take: time to answer the current requests, and for the disk to finish.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// A running member with its services.
#[derive(Debug)]
pub struct Server {
    about: About,
    faults: Faults,
    /// The data directory's path for messages.
    data_dir: String,
    member: MemberHandle,
    election_timeout: Duration,
    ready: watch::Receiver<bool>,
    stop: watch::Sender<bool>,
    driver: JoinHandle<DriverExit>,
    disk: JoinHandle<Option<DiskError>>,
    /// Closed once no thread reads the disk any more.
    reads: mpsc::Receiver<()>,
    listeners: Vec<Serving>,
    /// Keeps the peers' connections alive after the driver's end, until they are closed in order.
    _member_thread: net::Spawner,
}

/// Facts about a server that has started.
#[derive(Clone, Debug)]
pub struct About {
    /// The member's name.
    pub name: String,
    /// The member's id.
    pub member_id: u64,
    /// The cluster's id.
    pub cluster_id: u64,
    /// The URLs at which clients reach it.
    pub client_urls: Vec<Url>,
    /// The URLs at which the other members reach it.
    pub peer_urls: Vec<Url>,
    /// The URLs at which it serves only health and metrics.
    pub metrics_urls: Vec<Url>,
    /// The advertised peer URLs at which the member does not listen. These work only if a proxy
    /// forwards their connections.
    pub unheard_peer_urls: Vec<Url>,
    /// The result of its recovery from the disk.
    pub recovery: Recovery,
    /// Whether its log has lost entries that other members may count on. Then it takes no part in
    /// elections until it has got them from the others.
    pub in_doubt: bool,
}

impl Server {
    /// Starts a member on real files in [`Options::data_dir`]. If it has run before, it reads its
    /// identity and its cluster from there, and ignores [`Options::initial_cluster`],
    /// [`Options::initial_state`] and [`Options::initial_cluster_token`].
    ///
    /// # Errors
    /// If the options are invalid, an address is taken, or the directory cannot be used.
    pub async fn start(options: &Options) -> Result<Server, StartError> {
        Server::start_with(&Settings::new(options.clone())).await
    }

    /// Like [`Server::start`], with all settings.
    ///
    /// # Errors
    /// Like [`Server::start`].
    pub async fn start_with(settings: &Settings) -> Result<Server, StartError> {
        let options = &settings.options;
        // Validates the options before the directory is created.
        let addresses = settings.addresses()?;
        if !options.has_data() {
            options.first_identity()?;
        }
        let listeners = Listeners::bind(settings, &addresses).await?;
        let mut disk = quorate_disk::FsDisk::open(&options.data_dir)?;
        divergence_marker::check(&options.data_dir, settings.force_new_cluster)?;
        prepare(options, settings.etcd_wal_dir.as_deref())?;
        let reader = disk.reader()?;
        let identity = identify(options, &mut disk, listeners.certificates.as_ref()).await?;
        let store_disk = disk.second_writer();
        assemble(settings, &identity, listeners, disk, store_disk, reader).await
    }

    /// Starts a member on a disk in memory. [`Options::data_dir`] only appears in messages.
    ///
    /// # Errors
    /// Like [`Server::start`].
    pub async fn start_on(options: &Options, disk: SharedDisk) -> Result<Server, StartError> {
        Server::start_on_disk(&Settings::new(options.clone()), disk).await
    }

    /// Like [`Server::start_on`], with all settings, on any disk whose clones share their files.
    ///
    /// # Errors
    /// Like [`Server::start`].
    pub async fn start_on_disk(
        settings: &Settings,
        mut disk: impl Disk + AsRef<dyn Disk> + Clone + Send + Sync + 'static,
    ) -> Result<Server, StartError> {
        let options = &settings.options;
        let listeners = Listeners::bind(settings, &settings.addresses()?).await?;
        let identity = identify(options, &mut disk, listeners.certificates.as_ref()).await?;
        assemble(settings, &identity, listeners, disk.clone(), disk.clone(), disk).await
    }

    /// Facts about the server.
    #[must_use]
    pub fn about(&self) -> &About {
        &self.about
    }

    /// The switches with which a test injects faults.
    #[must_use]
    pub fn faults(&self) -> &Faults {
        &self.faults
    }

    /// Waits until the member serves clients: it has caught up with the leader, which it may be
    /// itself, and the list of members has its name and URLs. Never ends if the server ends before.
    pub fn ready(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut ready = self.ready.clone();
        async move {
            if ready.wait_for(|ready| *ready).await.is_err() {
                std::future::pending().await
            }
        }
    }

    /// Serves until `shutdown` is ready, or something fails. After `shutdown` a leader hands over.
    /// Then waiting clients learn that the server has stopped, connections are closed, and the disk
    /// finishes its current batch.
    ///
    /// # Errors
    /// If the disk fails, the member is removed, or a thread panics.
    pub async fn run(mut self, shutdown: impl Future<Output = ()>) -> Result<(), RunError> {
        let mut ended = EndedThreads::default();
        let halted = |reason| RunError::Halted { data_dir: self.data_dir.clone(), reason };
        let result = tokio::select! {
            biased;
            () = shutdown => {
                leader_transfer::transfer_leadership(&self.member, self.election_timeout).await;
                Ok(())
            }
            end = self.driver.ended() => {
                ended.driver = true;
                of_driver(end, halted)
            }
            end = self.disk.ended() => {
                ended.disk = true;
                match end {
                    Ok(Some(error)) => Err(halted(error.into())),
                    // The disk's thread has ended because the driver has, whose result has the
                    // reason.
                    Ok(None) => {
                        ended.driver = true;
                        of_driver(self.driver.ended().await, halted)
                    }
                    Err(join_handle::Panicked) => Err(RunError::Panicked("disk")),
                }
            }
            error = failed(&mut self.listeners) => Err(error),
            never = watchdog::watch(&self.member) => match never {},
        };
        self.stop.send_replace(true);
        // A slower shutdown is abandoned: the log survives that like a crash.
        let _ = tokio::time::timeout(SHUTDOWN_TIMEOUT, self.shut_down(ended)).await;
        result
    }

    async fn shut_down(mut self, ended: EndedThreads) {
        if !ended.driver {
            let _ = self.driver.ended().await;
        }
        if !ended.disk {
            let _ = self.disk.ended().await;
        }
        self.reads.recv().await;
        for mut listener in self.listeners {
            if !listener.has_ended() {
                let _ = listener.ended().await;
            }
        }
    }
}

/// The threads that have already ended.
#[derive(Debug, Default)]
struct EndedThreads {
    driver: bool,
    disk: bool,
}

/// The reason why the member's thread has ended without being asked to.
fn of_driver(
    end: Result<DriverExit, join_handle::Panicked>,
    halted: impl Fn(HaltReason) -> RunError,
) -> Result<(), RunError> {
    match end {
        Ok(DriverExit::Halted(reason)) => Err(halted(reason)),
        Ok(DriverExit::Removed) => Err(RunError::Removed),
        Ok(DriverExit::Stopped) => unreachable!("the member stops only at shutdown"),
        Err(join_handle::Panicked) => Err(RunError::Panicked("member")),
    }
}

/// Waits until a listener fails; listeners do not end by themselves.
async fn failed(listeners: &mut [Serving]) -> RunError {
    let polled = std::future::poll_fn(|context| {
        for listener in listeners.iter_mut() {
            if let std::task::Poll::Ready(end) = std::pin::pin!(listener.ended()).poll(context) {
                return std::task::Poll::Ready(end);
            }
        }
        std::task::Poll::Pending
    });
    match polled.await {
        Ok(Err(error)) => RunError::Listen(error),
        Ok(Ok(())) => unreachable!("a listener ends only at shutdown"),
        Err(_) => RunError::Panicked("listener"),
    }
}

#[cfg(test)]
mod tests;
