//! Tests the server in madsim's simulation of time and network, with the same services, peers,
//! driver and shutdown as in production, but with tasks for threads and simulated disks.
//!
//! `.ci/madsim` runs it. It shows how the server behaves when members die and links break. It
//! cannot test encoding, message limits or differing clocks, since madsim has none of them.

use std::time::Duration;

use bytes::Bytes;
use madsim::net::NetSim;
use madsim::runtime::{Handle, NodeHandle, Runtime};
use quorate_disk::SharedDisk;
use quorate_proto::etcdserverpb::watch_request::RequestUnion;
use quorate_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, PutRequest, RangeRequest, WatchCreateRequest,
    WatchRequest,
};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};
use tokio_stream::StreamExt as _;
use tonic::Code;
use tonic::transport::Channel;

use crate::net::stubs::etcdserverpb::kv_client::KvClient;
use crate::net::stubs::etcdserverpb::lease_client::LeaseClient;
use crate::net::stubs::etcdserverpb::watch_client::WatchClient;
use crate::{InitialCluster, Options, Server, Url};

const MEMBERS: usize = 3;
/// Longer than an election and a request's timeout together.
const TEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Three members, each on its own machine with its own disk, and a machine for clients.
struct Cluster {
    nodes: Vec<NodeHandle>,
    disks: Vec<SharedDisk>,
    clients: NodeHandle,
}

fn ip(member: usize) -> String {
    format!("10.0.0.{}", member + 1)
}

fn url(text: String) -> Url {
    text.parse().expect("a URL")
}

fn options(member: usize) -> Options {
    let cluster: Vec<_> =
        (0..MEMBERS).map(|peer| format!("m{peer}=http://{}:2380", ip(peer))).collect();
    let cluster: InitialCluster = cluster.join(",").parse().expect("a cluster");
    Options {
        initial_cluster_token: "simulated".to_owned(),
        // The number is so small that a member which was away for a while is sent a snapshot.
        snapshot_count: 10,
        ..Options::founding(
            format!("m{member}"),
            "simulated",
            url(format!("http://{}:2379", ip(member))),
            url(format!("http://{}:2380", ip(member))),
            cluster,
        )
    }
}

impl Cluster {
    fn start() -> Cluster {
        let handle = Handle::current();
        let disks: Vec<SharedDisk> = (0..MEMBERS).map(|_| SharedDisk::default()).collect();
        let node = |member: usize| {
            let disk = disks[member].clone();
            let serve = move || {
                let disk = disk.clone();
                async move {
                    let server = Server::start_on(&options(member), disk).await;
                    let ran = server.expect("it starts").run(std::future::pending()).await;
                    panic!("a server ended by itself: {ran:?}");
                }
            };
            let ip = ip(member).parse().expect("an address");
            handle.create_node().name(format!("m{member}")).ip(ip).init(serve).build()
        };
        let nodes = (0..MEMBERS).map(node).collect();
        let ip = "10.0.1.1".parse().expect("an address");
        let clients = handle.create_node().name("clients").ip(ip).build();
        Cluster { nodes, disks, clients }
    }

    /// Cuts a member's power: everything that was not synced is lost.
    fn kill(&self, member: usize) {
        Handle::current().kill(self.nodes[member].id());
        self.disks[member].with(|disk| disk.power_loss(|_| false));
    }

    fn restart(&self, member: usize) {
        Handle::current().restart(self.nodes[member].id());
    }

    /// Runs a client on its machine.
    async fn client<T: Send + 'static>(&self, work: impl Future<Output = T> + Send + 'static) -> T {
        let work = self.clients.spawn(timeout(TEST_TIMEOUT, work));
        work.await.expect("it does not panic").expect("it is over in time")
    }

    /// Writes through a member, again and again until it succeeds.
    async fn put(&self, member: usize, key: &'static str, value: &'static str) {
        self.client(async move { until_ok(|| put(member, key, value)).await }).await;
    }

    /// Reads linearizably at a member, again and again until it succeeds.
    async fn get(&self, member: usize, key: &'static str) -> Bytes {
        self.client(async move { until_ok(|| get(member, key)).await }).await
    }
}

async fn connect(member: usize) -> Result<KvClient<Channel>, tonic::Status> {
    let connected = KvClient::connect(format!("http://{}:2379", ip(member))).await;
    connected.map_err(|error| tonic::Status::unavailable(error.to_string()))
}

async fn put(member: usize, key: &'static str, value: &'static str) -> Result<i64, tonic::Status> {
    let request = PutRequest { key: key.into(), value: value.into(), ..Default::default() };
    let put = connect(member).await?.put(request).await?;
    Ok(put.into_inner().header.expect("a header").revision)
}

async fn get(member: usize, key: &'static str) -> Result<Bytes, tonic::Status> {
    let request = RangeRequest { key: key.into(), ..Default::default() };
    let range = connect(member).await?.range(request).await?;
    Ok(range.into_inner().kvs.into_iter().next().map(|kv| kv.value).unwrap_or_default())
}

async fn until_ok<T, F>(mut attempt: impl FnMut() -> F) -> T
where
    F: Future<Output = Result<T, tonic::Status>>,
{
    loop {
        if let Ok(Ok(answer)) = timeout(Duration::from_secs(9), attempt()).await {
            return answer;
        }
        sleep(Duration::from_millis(50)).await;
    }
}

/// Runs a test in several simulations with different seeds.
fn in_simulations(test: impl AsyncFn() + 'static) {
    for seed in 1..=10 {
        let runtime = Runtime::with_seed_and_config(seed, madsim::Config::default());
        runtime.block_on(test());
    }
}

#[test]
fn a_member_dies_and_comes_back_and_no_write_is_lost() {
    in_simulations(async || {
        let cluster = Cluster::start();
        for member in 0..MEMBERS {
            cluster.put(member, "first", "written").await;
        }
        for lost in 0..MEMBERS {
            cluster.kill(lost);
            let other = (lost + 1) % MEMBERS;
            // A follower that lags by this many writes needs a snapshot.
            for value in ["1", "2", "3", "4", "5", "6", "7", "8", "9", "10", "11", "12"] {
                cluster.put(other, "last", value).await;
            }
            cluster.put(other, "last", "13").await;
            assert_eq!(cluster.get((lost + 2) % MEMBERS, "last").await, "13");
            cluster.restart(lost);
            assert_eq!(cluster.get(lost, "last").await, "13");
            assert_eq!(cluster.get(lost, "first").await, "written");
        }
    });
}

#[test]
fn all_members_lose_power_and_no_write_is_lost() {
    in_simulations(async || {
        let cluster = Cluster::start();
        for (member, value) in ["a", "b", "c"].into_iter().enumerate() {
            cluster.put(member, "key", value).await;
        }
        for member in 0..MEMBERS {
            cluster.kill(member);
        }
        sleep(Duration::from_secs(1)).await;
        for member in 0..MEMBERS {
            cluster.restart(member);
        }
        for member in 0..MEMBERS {
            assert_eq!(cluster.get(member, "key").await, "c");
        }
    });
}

#[test]
fn a_clogged_link_does_not_stop_the_cluster() {
    in_simulations(async || {
        let cluster = Cluster::start();
        cluster.put(0, "key", "before").await;
        for (one, other) in [(0, 1), (1, 2), (2, 0)] {
            let third = MEMBERS - one - other;
            let (from, to) = (cluster.nodes[one].id(), cluster.nodes[other].id());
            NetSim::current().clog_link(from, to);
            NetSim::current().clog_link(to, from);
            // Any leader still reaches a majority.
            cluster.put(third, "key", "between").await;
            assert_eq!(cluster.get(third, "key").await, "between");
            NetSim::current().unclog_link(from, to);
            NetSim::current().unclog_link(to, from);
            cluster.put(one, "key", "after").await;
            assert_eq!(cluster.get(other, "key").await, "after");
        }
    });
}

#[test]
fn a_member_that_is_cut_off_answers_no_linearizable_read_and_catches_up() {
    in_simulations(async || {
        let cluster = Cluster::start();
        cluster.put(0, "key", "old").await;
        for lonely in 0..MEMBERS {
            let links = |cut: &dyn Fn(madsim::task::NodeId, madsim::task::NodeId)| {
                for peer in (0..MEMBERS).filter(|peer| *peer != lonely) {
                    cut(cluster.nodes[lonely].id(), cluster.nodes[peer].id());
                    cut(cluster.nodes[peer].id(), cluster.nodes[lonely].id());
                }
            };
            links(&|from, to| NetSim::current().clog_link(from, to));
            // If the member led, the others first have to notice its absence.
            cluster.put((lonely + 1) % MEMBERS, "key", "new").await;
            let begun = Instant::now();
            let refused = cluster.client(async move { get(lonely, "key").await }).await;
            let refused = refused.expect_err("it reaches no majority");
            assert_eq!(refused.code(), Code::Unavailable, "{refused}");
            assert!(begun.elapsed() < Duration::from_secs(8), "it says so in time");
            links(&|from, to| NetSim::current().unclog_link(from, to));
            assert_eq!(cluster.get(lonely, "key").await, "new");
            cluster.put(lonely, "key", "old").await;
        }
    });
}

#[test]
fn a_stopping_server_answers_its_waiting_clients() {
    in_simulations(async || {
        let address = "10.0.0.1".parse().expect("an address");
        let handle = Handle::current();
        let node = handle.create_node().name("alone").ip(address).build();
        let (stop, stopped) = oneshot::channel();
        let (ready, is_ready) = oneshot::channel();
        let server = node.spawn(async move {
            // The two other members do not exist, so nothing is ever committed.
            let disk = SharedDisk::default();
            let server = Server::start_on(&options(0), disk).await;
            let server = server.expect("it starts");
            ready.send(()).expect("somebody waits");
            server.run(async { stopped.await.expect("it is told to stop") }).await
        });
        is_ready.await.expect("it starts");
        let clients = handle.create_node().ip("10.0.1.1".parse().expect("an address")).build();
        let waiting = clients.spawn(async { get(0, "key").await });
        sleep(Duration::from_secs(1)).await;
        let begun = Instant::now();
        stop.send(()).expect("it runs");
        let refused = waiting.await.expect("no panic").expect_err("there is no answer");
        assert_eq!(refused.message(), "etcdserver: server stopped");
        server.await.expect("no panic").expect("it stops well");
        assert!(begun.elapsed() < Duration::from_secs(1), "and soon");
    });
}

/// Watches a key from a revision on until it has a value, at any member that answers. Returns all
/// events.
async fn watch_until(member: usize, last: &'static str) -> Vec<(i64, Bytes)> {
    let (mut member, mut seen) = (member, Vec::<(i64, Bytes)>::new());
    loop {
        let next = seen.last().map_or(1, |(revision, _)| revision + 1);
        let ended = timeout(TEST_TIMEOUT, watch_from(member, next, last, &mut seen)).await;
        if ended.expect("a watch hears something") {
            return seen;
        }
        member = (member + 1) % MEMBERS;
        sleep(Duration::from_millis(50)).await;
    }
}

/// Whether the last value came before the stream ended.
async fn watch_from(member: usize, start: i64, last: &str, seen: &mut Vec<(i64, Bytes)>) -> bool {
    let Ok(mut client) = WatchClient::connect(format!("http://{}:2379", ip(member))).await else {
        return false;
    };
    let create =
        WatchCreateRequest { key: "key".into(), start_revision: start, ..Default::default() };
    let create = WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
    let asked = tokio_stream::once(create).chain(tokio_stream::pending());
    let Ok(stream) = client.watch(asked).await else { return false };
    let mut stream = stream.into_inner();
    while let Ok(Some(response)) = stream.message().await {
        for kv in response.events.into_iter().filter_map(|event| event.kv) {
            seen.push((kv.mod_revision, kv.value));
        }
        if seen.last().is_some_and(|(_, value)| value == last) {
            return true;
        }
    }
    false
}

#[test]
fn watchers_receive_each_write_once_even_if_members_die() {
    const VALUES: [&str; 12] = ["1", "2", "3", "4", "5", "6", "7", "8", "9", "10", "11", "12"];
    in_simulations(async || {
        let cluster = Cluster::start();
        cluster.put(0, "key", "0").await;
        let watchers: Vec<_> =
            (0..MEMBERS).map(|member| cluster.clients.spawn(watch_until(member, "12"))).collect();
        for (number, value) in VALUES.into_iter().enumerate() {
            let lost = number % MEMBERS;
            cluster.kill(lost);
            cluster.put((lost + 1) % MEMBERS, "key", value).await;
            cluster.restart(lost);
        }
        let mut all = Vec::new();
        for watcher in watchers {
            let seen = timeout(TEST_TIMEOUT, watcher)
                .await
                .expect("it hears the last one")
                .expect("no panic");
            assert!(seen.windows(2).all(|pair| pair[0].0 < pair[1].0), "{seen:?}");
            all.push(seen);
        }
        // A repeated put may have been applied twice, but all watchers have to receive the same
        // events.
        assert!(all.iter().all(|seen| *seen == all[0]), "{all:?}");
        let mut values: Vec<_> = all[0].iter().map(|(_, value)| value.clone()).collect();
        values.dedup();
        assert_eq!(values[1..], VALUES);
    });
}

/// Renews a lease once through a stream.
async fn keep_alive(member: usize, id: i64) -> Result<i64, tonic::Status> {
    let address = format!("http://{}:2379", ip(member));
    let connected = LeaseClient::connect(address).await;
    let mut client = connected.map_err(|error| tonic::Status::unavailable(error.to_string()))?;
    let asked = tokio_stream::once(LeaseKeepAliveRequest { id }).chain(tokio_stream::pending());
    let answer = client.lease_keep_alive(asked).await?.into_inner().message().await?;
    answer.map(|answer| answer.ttl).ok_or_else(|| tonic::Status::unavailable("the stream ended"))
}

async fn put_with_lease() -> Result<(), tonic::Status> {
    let connected = LeaseClient::connect(format!("http://{}:2379", ip(0))).await;
    let mut client = connected.map_err(|error| tonic::Status::unavailable(error.to_string()))?;
    // A repeated request may find the lease in place.
    let _ = client.lease_grant(LeaseGrantRequest { id: 7, ttl: 20 }).await;
    let request =
        PutRequest { key: "held".into(), value: "on".into(), lease: 7, ..Default::default() };
    connect(0).await?.put(request).await.map(|_| ())
}

#[test]
fn a_lease_lives_while_it_is_renewed_even_if_members_die() {
    in_simulations(async || {
        let cluster = Cluster::start();
        cluster.client(until_ok(put_with_lease)).await;
        for round in 0..9 {
            let lost = round % MEMBERS;
            cluster.kill(lost);
            let other = (lost + 1) % MEMBERS;
            let ttl = cluster.client(until_ok(move || keep_alive(other, 7))).await;
            assert_eq!(ttl, 20);
            sleep(Duration::from_secs(5)).await;
            cluster.restart(lost);
        }
        assert_eq!(cluster.get(0, "held").await, "on");
        // A new leader renews the lease to its full time.
        sleep(Duration::from_secs(45)).await;
        assert_eq!(cluster.get(0, "held").await, "", "nobody keeps it any more");
    });
}
