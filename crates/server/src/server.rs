//! [`Server`]: starts a member with its threads and listeners, runs it, and shuts it down.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use quorate_member::{Config, HaltReason, Member, Recovery, RecoveryError};
use quorate_raft::NodeId;
use quorate_vfs::{Disk, DiskError};
use tokio::sync::{mpsc, watch};

use crate::api::list::ListBudget;
use crate::api::{Api, Services};
use crate::cluster_file;
use crate::disk;
use crate::driver::courier::Outbox;
use crate::driver::handle;
use crate::driver::timers::Timers;
use crate::driver::{Driver, End, Waiting};
use crate::faults::Faults;
use crate::identity;
use crate::metrics::Metrics;
use crate::names::Names;
use crate::net::{self, Certificates, Clock, Listener, Listeners, LoginError, Signer, TlsError};
use crate::observer::Observer;
use crate::options::{Founder, Identity, Options, OptionsError, Url};
use crate::peer::{JoinError, KnownCluster, Links, PeerService, introduce};
use crate::roster::Roster;
use crate::settings::Settings;
use crate::threads::{self, Thread};

/// How much larger a client's message may be than the request in it. As in etcd, a request that is
/// a little too large is then refused with etcd's text.
const MESSAGE_OVERHEAD: usize = 512 * 1024;
/// The bytes in a peer's message around the payload of one entry: the term, the index and the
/// lengths of fields; and as many for the message itself.
const ENTRY_OVERHEAD: usize = 64;
/// The largest store manifest that is accepted. A manifest has about 80 bytes per segment and 12
/// per lease. So this fits 200,000 segments (16 MB) with terabytes of data, and four million
/// leases.
const MAX_MANIFEST: usize = 64 << 20;
/// A stream that needs a leader ends after this many election timeouts without one.
const LEADERLESS: u32 = 3;
/// How long stopping may take: time to answer the current requests, and for the disk to finish.
const GRACE: Duration = Duration::from_secs(5);

/// A running member with its services.
#[derive(Debug)]
pub struct Server {
    about: About,
    faults: Faults,
    /// The data directory's path for messages.
    data_dir: String,
    member: handle::MemberHandle,
    election_timeout: Duration,
    ready: watch::Receiver<bool>,
    stop: watch::Sender<bool>,
    driver: Thread<End>,
    disk: Thread<Option<DiskError>>,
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

/// Why a server does not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The options are invalid.
    #[error(transparent)]
    Options(#[from] OptionsError),
    /// The server cannot listen at an address.
    #[error("cannot listen at {address}: {source}")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The operating system's error.
        source: io::Error,
    },
    /// The server cannot listen at a Unix socket.
    #[error("cannot listen at {}: {source}", path.display())]
    ListenUnix {
        /// The socket's file.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// The certificates cannot be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The data directory cannot be used.
    #[error(transparent)]
    DataDir(#[from] quorate_disk::OpenError),
    /// The contents of the data directory are not what this member left there.
    #[error("{}", of_recovery(.data_dir, .error))]
    Recovery {
        /// The directory.
        data_dir: String,
        /// What is wrong with it.
        error: RecoveryError,
    },
    /// The data directory belongs to another member of the cluster.
    #[error(
        "{data_dir}: the data of member '{owner}', and '{name}' is another member of its cluster"
    )]
    OtherMember {
        /// The directory.
        data_dir: String,
        /// The name of the member whose data are there.
        owner: String,
        /// The name in the options.
        name: String,
    },
    /// The data directory has an unfinished restore, or one by `etcdutl` that cannot be converted.
    #[error("{data_dir}: {error}")]
    Restore {
        /// The directory.
        data_dir: String,
        /// What is wrong with it.
        error: crate::RestoreError,
    },
    /// A new cluster cannot be forced, since the member's log lacks entries.
    #[error(
        "{data_dir}: no new cluster is forced, since this member lacks entries that the others have"
    )]
    CannotForce {
        /// The data directory.
        data_dir: String,
    },
    /// The member cannot join its cluster.
    #[error(transparent)]
    Join(#[from] JoinError),
    /// The keys for signed tokens cannot be used.
    #[error(transparent)]
    Login(#[from] LoginError),
    /// The operating system cannot create a thread or a runtime.
    #[error("the operating system refuses a thread or what it needs: {0}")]
    System(#[from] io::Error),
}

/// Why a running server has failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RunError {
    /// The disk failed, or its contents cannot be read.
    #[error("{}", of_halt(.data_dir, .reason))]
    Halted {
        /// The data directory.
        data_dir: String,
        /// What is wrong.
        reason: HaltReason,
    },
    /// The member was removed from its cluster.
    #[error("the member has been permanently removed from the cluster")]
    Removed,
    /// A thread panicked, which is a bug.
    #[error("the thread of the {0} panicked: this is a bug in quorate, what it says stands above")]
    Panicked(&'static str),
    /// The server can no longer listen.
    #[error("cannot listen any longer: {0}")]
    Listen(tonic::transport::Error),
}

/// Prefixes the data directory to an error that begins with a relative path.
fn of_file(data_dir: &str, error: &impl Display) -> String {
    format!("{}/{error}", data_dir.trim_end_matches('/'))
}

fn of_recovery(data_dir: &str, error: &RecoveryError) -> String {
    match error {
        RecoveryError::Wal(error) => of_file(data_dir, error),
        error => format!("{data_dir}: {error}"),
    }
}

fn of_halt(data_dir: &str, reason: &HaltReason) -> String {
    match reason {
        HaltReason::Disk(error) => of_file(data_dir, error),
        reason => format!("{data_dir}: {reason}"),
    }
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
        crate::restore::prepare(options)?;
        let reader = disk.reader()?;
        let identity = identify(options, &mut disk, listeners.certificates.as_ref()).await?;
        assemble(settings, &identity, listeners, disk, reader)
    }

    /// Starts a member on any disk, of which `reader` is a second handle for reading.
    /// [`Options::data_dir`] only appears in messages.
    ///
    /// # Errors
    /// Like [`Server::start`].
    pub async fn start_on(
        options: &Options,
        disk: impl Disk + Send + 'static,
        reader: impl AsRef<dyn Disk> + Send + 'static,
    ) -> Result<Server, StartError> {
        Server::start_on_with(&Settings::new(options.clone()), disk, reader).await
    }

    /// Like [`Server::start_on`], with all settings.
    ///
    /// # Errors
    /// Like [`Server::start`].
    pub async fn start_on_with(
        settings: &Settings,
        mut disk: impl Disk + Send + 'static,
        reader: impl AsRef<dyn Disk> + Send + 'static,
    ) -> Result<Server, StartError> {
        let options = &settings.options;
        let listeners = Listeners::bind(settings, &settings.addresses()?).await?;
        let identity = identify(options, &mut disk, listeners.certificates.as_ref()).await?;
        assemble(settings, &identity, listeners, disk, reader)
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
        let mut ended = Ended::default();
        let halted = |reason| RunError::Halted { data_dir: self.data_dir.clone(), reason };
        let result = tokio::select! {
            biased;
            () = shutdown => {
                crate::handover::hand_over(&self.member, self.election_timeout).await;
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
                    Err(threads::Died) => Err(RunError::Panicked("disk")),
                }
            }
            error = failed(&mut self.listeners) => Err(error),
        };
        self.stop.send_replace(true);
        // A slower shutdown is abandoned: the log survives that like a crash.
        let _ = tokio::time::timeout(GRACE, self.shut_down(ended)).await;
        result
    }

    async fn shut_down(mut self, ended: Ended) {
        if !ended.driver {
            let _ = self.driver.ended().await;
        }
        if !ended.disk {
            let _ = self.disk.ended().await;
        }
        for mut listener in self.listeners {
            if !listener.has_ended() {
                let _ = listener.ended().await;
            }
        }
    }
}

/// Determines the member's identity. A member that has run before reads it from its disk, a founder
/// derives it from the options, and a joining member queries its peers.
async fn identify(
    options: &Options,
    disk: &mut (impl Disk + Send),
    certificates: Option<&Arc<Certificates>>,
) -> Result<Identity, StartError> {
    if let Some((cluster_id, id)) = Member::owner_of(disk) {
        let first = || options.first_identity().ok().filter(|first| first.cluster_id == cluster_id);
        let members = cluster_file::read(disk, cluster_id)
            .or_else(|| first().map(|first| first.members))
            .unwrap_or_default();
        // A founder that died before it wrote the log's first entry has yet to found the cluster.
        let joins = identity::cluster_id(members.iter().map(|member| member.id)) != cluster_id;
        return Ok(Identity { id, cluster_id, members, joins });
    }
    let mut identity = options.first_identity()?;
    if identity.joins {
        let (own, others): (Vec<&Founder>, Vec<&Founder>) =
            identity.members.iter().partition(|member| member.id == identity.id);
        let urls = |members: Vec<&Founder>| -> Vec<Url> {
            members.into_iter().flat_map(|member| member.peer_urls.clone()).collect()
        };
        let KnownCluster { cluster_id, id, members } =
            introduce(&urls(own), &urls(others), certificates).await?;
        identity = Identity { id, cluster_id, members, joins: true };
    }
    let written = cluster_file::write(disk, identity.cluster_id, &identity.members);
    written.map_err(|error| StartError::Recovery {
        data_dir: options.data_dir.display().to_string(),
        error: error.into(),
    })?;
    Ok(identity)
}

/// Refuses another member's data directory. A member may be renamed, but if the new name belongs to
/// another member, their directories were mixed up.
fn check_name(options: &Options, identity: &Identity, member: &Member) -> Result<(), StartError> {
    let first = identity.members.iter().map(|known| (known.id, known.name.as_str()));
    let published = member.cluster_state().members();
    let published = published.map(|known| (known.id, known.attributes.name.as_str()));
    let mut names: BTreeMap<NodeId, &str> = first.collect();
    names.extend(published.filter(|(_, name)| !name.is_empty()));
    let own = names.remove(&identity.id).unwrap_or_default();
    let is_of_another = |(id, name): (&NodeId, &&str)| {
        member.view().configuration.contains(*id) && *name == options.name
    };
    if own.is_empty() || own == options.name || !names.iter().any(is_of_another) {
        return Ok(());
    }
    Err(StartError::OtherMember {
        data_dir: options.data_dir.display().to_string(),
        owner: own.to_owned(),
        name: options.name.clone(),
    })
}

/// This member's peer URLs: those in the cluster's state, or else those of its first start.
fn advertised_urls(identity: &Identity, member: &Member) -> Vec<Url> {
    let mut known = member.cluster_state().members();
    let known = known.find(|known| known.id == identity.id).into_iter();
    let urls: Vec<Url> = known
        .flat_map(|known| &known.attributes.peer_urls)
        .filter_map(|url| url.parse().ok())
        .collect();
    let first = identity.members.iter().find(|known| known.id == identity.id);
    match first {
        Some(first) if urls.is_empty() => first.peer_urls.clone(),
        _ => urls,
    }
}

/// Recovers the member and starts everything around it.
fn assemble(
    settings: &Settings,
    identity: &Identity,
    Listeners { clients, peers, metrics: about_itself, certificates }: Listeners,
    mut disk: impl Disk + Send + 'static,
    reader: impl AsRef<dyn Disk> + Send + 'static,
) -> Result<Server, StartError> {
    let options = &settings.options;
    settings.warnings().for_each(|warning| tracing::warn!("{warning}"));
    let signer = Signer::open(&options.limits.login_tokens)?.map(Arc::new);
    let clock = Clock::start();
    let config = options.member_config(identity, first_request_id());
    let max_message = config.max_request_bytes + MESSAGE_OVERHEAD;
    let max_operations = config.max_txn_operations;
    let max_frame = max_frame(&config);
    let request_timeout = Duration::from_nanos(config.request_timeout_ns);
    let (handle, inbox) = handle::channel(&config);
    let data_dir = options.data_dir.display().to_string();
    crate::force_new_cluster::apply(settings, &mut disk)?;
    let (mut member, recovery) = Member::start(config, &mut disk, clock.now())
        .map_err(|error| StartError::Recovery { data_dir: data_dir.clone(), error })?;
    member.set_strict_reconfiguration(settings.strict_reconfig_check);
    check_name(options, identity, &member)?;
    let in_doubt = member.view().abstains;
    let unheard_peer_urls = options.unheard_of(advertised_urls(identity, &member));
    let names = Names::of(&identity.members);
    let (metrics, faults) = (Metrics::default(), Faults::none());
    let (is_ready, ready) = watch::channel(false);
    let (is_led, led) = watch::channel(false);
    let (is_learner, learns) = watch::channel(false);
    let election_timeout = options.timing.election_timeout;
    let watched = (is_ready, is_led, is_learner);
    let observer =
        Observer::new(&member, names.clone(), election_timeout, watched, metrics.clone());
    let waits = (request_timeout, LEADERLESS * election_timeout);
    let lists = ListBudget::new(settings.list_memory_bytes, max_message, settings.max_list_bytes);
    let api = Api::new(
        (handle.clone(), metrics.clone()),
        identity.cluster_id,
        (led, learns),
        waits,
        lists,
    );
    let (stop, stopping) = watch::channel(false);
    let (batches, submitted) = mpsc::unbounded_channel();
    let disk =
        disk::serve(disk, submitted, handle.clone(), metrics.clone(), settings.unsafe_no_fsync);
    let disk = net::spawn("disk", disk)?;
    // Waking another thread for a peer's message would cost more than handling it.
    let member_thread = net::Spawner::start("member")?;
    let mut driver = Driver {
        member,
        reader,
        clock,
        timers: Timers::new(options.timing, options.limits.watch_progress),
        links: Links::open(
            (identity.cluster_id, identity.id),
            &identity.members,
            (&handle, &names, &metrics, &faults),
            certificates.as_ref(),
            &member_thread,
        ),
        disk: batches,
        waiting: Waiting::default(),
        streams: BTreeMap::new(),
        outbox: Outbox::default(),
        observer,
        roster: Roster::new(names.clone(), identity.members.clone(), identity.joins),
        faults: faults.clone(),
    };
    // The peer service has to refuse removed members even before the driver runs.
    driver.roster.update(&driver.member, &mut driver.links);
    let driver = member_thread.spawn(driver.run(inbox, stopping.clone()));
    let urls = |listeners: &[Listener]| listeners.iter().flat_map(Listener::urls).collect();
    let about = About {
        name: options.name.clone(),
        member_id: identity.id.0,
        cluster_id: identity.cluster_id,
        client_urls: urls(&clients),
        peer_urls: urls(&peers),
        metrics_urls: urls(&about_itself),
        unheard_peer_urls,
        recovery,
        in_doubt,
    };
    let quota_bytes = options.quota_bytes;
    let services = Services {
        api,
        metrics: metrics.clone(),
        signer,
        bcrypt_cost: settings.valid_bcrypt_cost(),
        cors: settings.cors.clone(),
        quota_bytes,
        max_message,
        max_operations,
        max_concurrent_streams: settings.connections.max_concurrent_streams,
    };
    let mut listeners = services.serve(clients, &stopping)?;
    listeners.extend(services.serve_metrics(about_itself, &stopping));
    let own = (identity.cluster_id, identity.id);
    let member = handle.clone();
    let service = PeerService::new((handle, metrics, faults.clone()), own, names, stopping.clone());
    listeners.extend(net::serve_peers(peers, service, max_frame, &member_thread, &stopping));
    Ok(Server {
        about,
        faults,
        data_dir,
        member,
        election_timeout,
        ready,
        stop,
        driver,
        disk,
        listeners,
        _member_thread: member_thread,
    })
}

/// The size of the largest frame that a member with this configuration sends: a full append with
/// one more large request, a part of a snapshot, or a snapshot's manifest.
fn max_frame(config: &Config) -> usize {
    let full = usize::try_from(config.raft.max_bytes_per_message).unwrap_or(usize::MAX / 2);
    let overhead = (config.raft.max_entries_per_message + 1) * ENTRY_OVERHEAD;
    let append = full + config.max_request_bytes + overhead;
    append.max(config.chunk_bytes as usize + ENTRY_OVERHEAD).max(MAX_MANIFEST)
}

/// The threads that have already ended.
#[derive(Debug, Default)]
struct Ended {
    driver: bool,
    disk: bool,
}

/// The first of 2³² request ids, at random. The ids of an earlier process of this member overlap
/// with a chance of 2⁻³², which matters only while requests of that process are still in flight.
fn first_request_id() -> u64 {
    u64::from(rand::random::<u32>()) << 32
}

pub(crate) type Serving = Thread<Result<(), tonic::transport::Error>>;

/// The reason why the member's thread has ended without being asked to.
fn of_driver(
    end: Result<End, threads::Died>,
    halted: impl Fn(HaltReason) -> RunError,
) -> Result<(), RunError> {
    match end {
        Ok(End::Halted(reason)) => Err(halted(reason)),
        Ok(End::Removed) => Err(RunError::Removed),
        Ok(End::Stopped) => unreachable!("nobody has told the member to stop"),
        Err(threads::Died) => Err(RunError::Panicked("member")),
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
        Ok(Ok(())) => unreachable!("a listener ends only when it is told to"),
        Err(_) => RunError::Panicked("listener"),
    }
}

#[cfg(all(test, not(madsim)))]
mod tests;
