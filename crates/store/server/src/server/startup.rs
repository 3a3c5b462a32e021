//! Recovers a member from its disk, and starts the threads and services around it.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use quorate_member::layout::Layout;
use quorate_member::{Config, Member, Recovery};
use quorate_vfs::Disk;
use tokio::sync::watch;

use super::member_identity::{advertised_urls, check_name};
use super::{About, Server, force_new_cluster};
use crate::api::large_range::ListBudget;
use crate::api::password_hashers::PasswordHashers;
use crate::api::{Api, Services};
use crate::driver::answer_gate::AnswerGate;
use crate::driver::disk_reads::ReadThreads;
use crate::driver::disk_thread::{self, DiskQueues};
use crate::driver::event_logger::EventLogger;
use crate::driver::membership::MembershipTracker;
use crate::driver::timers::Timers;
use crate::driver::{Driver, WaitingClients};
use crate::error::StartError;
use crate::fault_injection::Faults;
use crate::frontend::{self, Listener, Listeners};
use crate::join_handle::Serving;
use crate::member_channel::{self, Accounts, MemberHandle, Outbox};
use crate::member_registry::MemberRegistry;
use crate::metrics::Metrics;
use crate::net::{Clock, Signer, Spawner};
use crate::options::{Identity, InitialMember, nanos};
use crate::peer::{Links, PeerService};
use crate::settings::Settings;
use crate::slow_log::{LongSteps, SlowRequests};

/// How much larger a client's message may be than the request in it. As in etcd, a request that is
/// a little too large is then refused with etcd's text.
const MESSAGE_OVERHEAD_BYTES: usize = 512 * 1024;
/// The bytes in a peer's message around the payload of one entry: the term, the index and the
/// lengths of fields; and as many for the message itself.
pub(super) const ENTRY_OVERHEAD_BYTES: usize = 64;
/// The largest store manifest that is accepted. A manifest has about 80 bytes per segment and up to
/// 23 per lease. So this fits 200,000 segments (16 MB) with terabytes of data, and the two million
/// leases that a member grants.
const MAX_MANIFEST_BYTES: usize = 64 << 20;
/// A stream that needs a leader ends after this many election timeouts without one.
const MAX_LEADERLESS_ELECTION_TIMEOUTS: u32 = 3;

/// Recovers the member and starts everything around it. `disk`, `store_disk` and `reader` are
/// handles of the same disk, for the log's queue, the store's queue and reads.
pub(super) async fn assemble(
    settings: &Settings,
    identity: &Identity,
    listeners: Listeners,
    mut disk: impl Disk + Send + 'static,
    store_disk: impl Disk + Send + 'static,
    reader: impl AsRef<dyn Disk> + Send + Sync + 'static,
) -> Result<Server, StartError> {
    let options = &settings.options;
    settings.warnings().for_each(|warning| tracing::warn!("{warning}"));
    let signer = Signer::open(&options.limits.login_tokens)?.map(Arc::new);
    let clock = Clock::start();
    let config = options.member_config(identity, first_request_id());
    let (handle, inbox) = member_channel::open(&config);
    let data_dir = options.data_dir.display().to_string();
    let flag = force_new_cluster::apply(settings, &mut disk)?;
    let (mut member, recovery) = recover(settings, identity, &config, &mut disk, &clock)?;
    let certificates = listeners.certificates.as_ref();
    if force_new_cluster::is_due_again(flag, &member, settings, certificates).await {
        drop(member);
        force_new_cluster::apply_again(settings, identity.id, &mut disk)?;
        // The first recovery has met whatever damage there was.
        (member, _) = recover(settings, identity, &config, &mut disk, &clock)?;
    }

    let (metrics, faults) = (Metrics::default(), Faults::none());
    let (stop, stopping) = watch::channel(false);
    let (read_threads, reads) = ReadThreads::new(reader, handle.clone());
    let observers = (metrics.clone(), faults.clone());
    let (batches, disk) =
        disk_thread::start(disk, store_disk, &handle, observers, settings.unsafe_no_fsync)?;
    let thread = Spawner::start("member")?;
    let names = MemberRegistry::new(options.heard_peer_urls());
    let accounts = Accounts::new(settings.unread_memory_bytes);
    let startup =
        Startup { settings, identity, config, handle, accounts, names, metrics, faults, thread };
    let about = startup.about(&member, recovery, &listeners);
    let driver = startup.driver(member, read_threads, clock, batches, &listeners);
    let services = startup.services(&driver.logger, signer);
    let ready = driver.logger.ready.subscribe();
    let driver = startup.thread.spawn(driver.run(inbox, stopping.clone()));
    let listeners = startup.serve(&services, listeners, &stopping)?;
    Ok(Server {
        about,
        faults: startup.faults,
        data_dir,
        member: startup.handle,
        election_timeout: options.timing.election_timeout,
        ready,
        stop,
        driver,
        disk,
        reads,
        listeners,
        _member_thread: startup.thread,
    })
}

fn recover(
    settings: &Settings,
    identity: &Identity,
    config: &Config,
    disk: &mut dyn Disk,
    clock: &Clock,
) -> Result<(Member, Recovery), StartError> {
    let data_dir = settings.options.data_dir.display().to_string();
    let mut config = config.clone();
    config.wal.segment_bytes = settings.wal_segment_bytes;
    if let Some(file) = quorate_wal::unreadable_witness(disk, &Layout::default().wal) {
        tracing::warn!(
            "{file} is unreadable, so a lost end of the log would not show; writes it anew"
        );
    }
    let (mut member, recovery) = Member::start(config, disk, clock.now())
        .map_err(|error| StartError::Recovery { data_dir, error })?;
    member.set_strict_reconfiguration(settings.strict_reconfig_check);
    member.set_scrub_interval(settings.scrub_interval.map(nanos));
    member.set_initial_members(identity.members.iter().map(InitialMember::as_known).collect());
    check_name(&settings.options, identity, &member)?;
    Ok((member, recovery))
}

/// The settings and handles that the parts of a starting server share.
struct Startup<'a> {
    settings: &'a Settings,
    identity: &'a Identity,
    config: Config,
    accounts: Arc<Accounts>,
    handle: MemberHandle,
    names: MemberRegistry,
    metrics: Metrics,
    faults: Faults,
    /// Runs the driver and the peers' connections: waking another thread for a peer's message
    /// would cost more than handling it.
    thread: Spawner,
}

impl Startup<'_> {
    fn about(&self, member: &Member, recovery: Recovery, listeners: &Listeners) -> About {
        let options = &self.settings.options;
        let urls = |listeners: &[Listener]| listeners.iter().flat_map(Listener::urls).collect();
        About {
            name: options.name.clone(),
            member_id: self.identity.id.0,
            cluster_id: self.identity.cluster_id,
            client_urls: urls(&listeners.clients),
            peer_urls: urls(&listeners.peers),
            metrics_urls: urls(&listeners.metrics),
            unheard_peer_urls: options.without_listener(advertised_urls(self.identity, member)),
            recovery,
            in_doubt: member.view().abstains,
        }
    }

    fn driver<R>(
        &self,
        mut member: Member,
        reads: ReadThreads<R>,
        clock: Clock,
        disk: DiskQueues,
        listeners: &Listeners,
    ) -> Driver<R> {
        let Startup { settings, identity, handle, names, metrics, faults, thread, .. } = self;
        let timing = settings.options.timing;
        let logger =
            EventLogger::new(&member, names.clone(), timing.election_timeout, metrics.clone());
        let mut links = Links::new(
            (identity.cluster_id, identity.id),
            (handle, names, metrics, faults),
            listeners.certificates.as_ref(),
            thread,
        );
        let mut membership = MembershipTracker::new(names.clone());
        // The peer service has to refuse removed members even before the driver runs.
        membership.update(&mut member, &mut links);
        Driver {
            member,
            reads,
            clock,
            timers: Timers::new(timing, settings.options.limits.watch_progress),
            links,
            disk,
            waiting: WaitingClients::default(),
            gate: AnswerGate::new(Arc::clone(&self.accounts), &self.config),
            streams: BTreeMap::new(),
            outbox: Outbox::default(),
            logger,
            long_steps: LongSteps::new(settings.warning_apply_duration),
            membership,
            faults: faults.clone(),
        }
    }

    fn services(&self, logger: &EventLogger, signer: Option<Arc<Signer>>) -> Services {
        let Startup { settings, config, metrics, .. } = self;
        let max_message_bytes = config.max_request_bytes + MESSAGE_OVERHEAD_BYTES;
        let request_timeout = Duration::from_nanos(config.request_timeout_ns);
        let election_timeout = settings.options.timing.election_timeout;
        let api = Api::new(
            (self.handle.clone(), metrics.clone()),
            self.identity.cluster_id,
            logger.readiness.subscribe(),
            (request_timeout, MAX_LEADERLESS_ELECTION_TIMEOUTS * election_timeout),
            ListBudget::new(settings.list_memory_bytes, settings.max_list_bytes),
        );
        Services {
            api,
            accounts: Arc::clone(&self.accounts),
            metrics: metrics.clone(),
            slow_requests: SlowRequests::new(
                settings.warning_unary_request_duration,
                settings.warning_apply_duration,
            ),
            signer,
            bcrypt_cost: settings.valid_bcrypt_cost(),
            hashers: PasswordHashers::new(),
            cors: settings.cors.clone(),
            quota_bytes: settings.options.quota_bytes,
            max_message_bytes,
            upload_memory_bytes: settings.upload_memory_bytes,
            max_operations: config.max_txn_operations,
            max_concurrent_streams: settings.connections.max_concurrent_streams,
        }
    }

    /// Starts to serve clients, metrics and peers.
    fn serve(
        &self,
        services: &Services,
        listeners: Listeners,
        stop: &watch::Receiver<bool>,
    ) -> io::Result<Vec<Serving>> {
        let Listeners { clients, peers, metrics, .. } = listeners;
        let mut serving = services.serve(clients, stop)?;
        serving.extend(services.serve_metrics(metrics, stop));
        let service = PeerService::new(
            (self.handle.clone(), self.metrics.clone(), self.faults.clone()),
            (self.identity.cluster_id, self.identity.id),
            self.names.clone(),
            stop.clone(),
        );
        let max_frame = max_frame(&self.config);
        serving.extend(frontend::serve_peers(peers, service, max_frame, &self.thread, stop)?);
        Ok(serving)
    }
}

/// The size of the largest frame that a member with this configuration sends: a full append with
/// one more large request, a part of a snapshot, or a snapshot's manifest.
pub(super) fn max_frame(config: &Config) -> usize {
    let full = usize::try_from(config.raft.max_bytes_per_message).unwrap_or(usize::MAX / 2);
    let overhead = (config.raft.max_entries_per_message + 1) * ENTRY_OVERHEAD_BYTES;
    let append = full + config.max_request_bytes + overhead;
    append.max(config.chunk_bytes as usize + ENTRY_OVERHEAD_BYTES).max(MAX_MANIFEST_BYTES)
}

/// The first of 2³² request ids, at random. The ids of an earlier process of this member overlap
/// with a chance of 2⁻³², which matters only while requests of that process are still in flight.
fn first_request_id() -> u64 {
    u64::from(rand::random::<u32>()) << 32
}
