//! Recovers a member from its disk, and starts the threads and services around it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use quorate_member::{Config, Member};
use quorate_vfs::Disk;
use tokio::sync::{mpsc, watch};

use super::member_identity::{advertised_urls, check_name};
use super::{About, Server, force_new_cluster};
use crate::api::list::ListBudget;
use crate::api::{Api, Services};
use crate::channel::{self, Outbox};
use crate::driver::event_logger::EventLogger;
use crate::driver::membership::MembershipTracker;
use crate::driver::timers::Timers;
use crate::driver::{Driver, WaitingClients, disk_thread};
use crate::error::StartError;
use crate::fault_injection::Faults;
use crate::frontend::{self, Listener, Listeners};
use crate::member_registry::MemberRegistry;
use crate::metrics::Metrics;
use crate::net::{self, Clock, Signer};
use crate::options::Identity;
use crate::peer::{Links, PeerService};
use crate::settings::Settings;

/// How much larger a client's message may be than the request in it. As in etcd, a request that is
/// a little too large is then refused with etcd's text.
const MESSAGE_OVERHEAD_BYTES: usize = 512 * 1024;
/// The bytes in a peer's message around the payload of one entry: the term, the index and the
/// lengths of fields; and as many for the message itself.
pub(super) const ENTRY_OVERHEAD_BYTES: usize = 64;
/// The largest store manifest that is accepted. A manifest has about 80 bytes per segment and 12
/// per lease. So this fits 200,000 segments (16 MB) with terabytes of data, and four million
/// leases.
const MAX_MANIFEST_BYTES: usize = 64 << 20;
/// A stream that needs a leader ends after this many election timeouts without one.
const MAX_LEADERLESS_ELECTION_TIMEOUTS: u32 = 3;

/// Recovers the member and starts everything around it.
pub(super) fn assemble(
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
    let max_message_bytes = config.max_request_bytes + MESSAGE_OVERHEAD_BYTES;
    let max_operations = config.max_txn_operations;
    let max_frame = max_frame(&config);
    let request_timeout = Duration::from_nanos(config.request_timeout_ns);
    let (handle, inbox) = channel::open(&config);
    let data_dir = options.data_dir.display().to_string();
    force_new_cluster::apply(settings, &mut disk)?;
    let (mut member, recovery) = Member::start(config, &mut disk, clock.now())
        .map_err(|error| StartError::Recovery { data_dir: data_dir.clone(), error })?;
    member.set_strict_reconfiguration(settings.strict_reconfig_check);
    check_name(options, identity, &member)?;
    let in_doubt = member.view().abstains;
    let unheard_peer_urls = options.without_listener(advertised_urls(identity, &member));
    let names = MemberRegistry::of(&identity.members);
    let (metrics, faults) = (Metrics::default(), Faults::none());
    let (is_ready, ready) = watch::channel(false);
    let (knows_leader, has_leader) = watch::channel(false);
    let (is_learner, learns) = watch::channel(false);
    let election_timeout = options.timing.election_timeout;
    let watched = (is_ready, knows_leader, is_learner);
    let logger =
        EventLogger::new(&member, names.clone(), election_timeout, watched, metrics.clone());
    let waits = (request_timeout, MAX_LEADERLESS_ELECTION_TIMEOUTS * election_timeout);
    let lists =
        ListBudget::new(settings.list_memory_bytes, max_message_bytes, settings.max_list_bytes);
    let api = Api::new(
        (handle.clone(), metrics.clone()),
        identity.cluster_id,
        (has_leader, learns),
        waits,
        lists,
    );
    let (stop, stopping) = watch::channel(false);
    let (batches, submitted) = mpsc::unbounded_channel();
    let disk = disk_thread::serve(
        disk,
        submitted,
        handle.clone(),
        metrics.clone(),
        settings.unsafe_no_fsync,
    );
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
        waiting: WaitingClients::default(),
        streams: BTreeMap::new(),
        outbox: Outbox::default(),
        logger,
        membership: MembershipTracker::new(names.clone(), identity.members.clone(), identity.joins),
        faults: faults.clone(),
    };
    // The peer service has to refuse removed members even before the driver runs.
    driver.membership.update(&driver.member, &mut driver.links);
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
        max_message_bytes,
        max_operations,
        max_concurrent_streams: settings.connections.max_concurrent_streams,
    };
    let mut listeners = services.serve(clients, &stopping)?;
    listeners.extend(services.serve_metrics(about_itself, &stopping));
    let own = (identity.cluster_id, identity.id);
    let member = handle.clone();
    let service = PeerService::new((handle, metrics, faults.clone()), own, names, stopping.clone());
    listeners.extend(frontend::serve_peers(peers, service, max_frame, &member_thread, &stopping));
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
