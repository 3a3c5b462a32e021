//! The faults of a run, as a series of episodes. In each, one member is the victim of a fault of the
//! network, of its process, or of both. So a member often starts where no peer can hear it.

use std::time::Duration;

use madsim::net::NetSim;
use madsim::runtime::Handle;
use madsim::task::NodeId;
use quorate_proto::etcdserverpb::{LeaseGrantRequest, RangeRequest};
use quorate_server::client::{KvClient, LeaseClient};
use tokio::time::{Instant, sleep};
use tonic::Status;

use crate::client::{Client, millis};
use crate::cluster::{Cluster, MEMBERS, choose, name};
use crate::journal::now;
use crate::violation::{in_time, violated};

/// No episode begins later.
const FAULTS_END: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Network {
    Healthy,
    /// The victim and its peers do not hear each other.
    Isolated,
    /// Nor do the victim and the clients, so it does not learn that they give their calls up.
    Unplugged,
    /// The victim does not hear its peers.
    Deaf,
    /// Its peers do not hear the victim.
    Mute,
    /// The victim and the next member do not hear each other.
    OneLinkCut,
    /// All links lose and delay packets.
    Lossy,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Process {
    Runs,
    /// The others have founded the cluster without the victim.
    StartsLate,
    IsKilled,
    LosesPower,
    /// All members lose power, and the victim is the first to return.
    AllLosePower,
    Stops,
    IsPaused,
    /// In half of the cases it then loses power, with its writes under way.
    DiskHangs,
    DiskFails,
}

struct Episode<'a> {
    cluster: &'a Cluster,
    victim: usize,
    network: Network,
    process: Process,
}

/// Starts the members, injects faults, and returns once each member serves again.
pub(crate) async fn run(cluster: &Cluster) {
    let late = rand::random_ratio(1, 3).then(|| rand::random_range(0..MEMBERS));
    for member in (0..MEMBERS).filter(|member| Some(*member) != late) {
        cluster.start(member).await;
    }
    sleep(millis(1_000..2_500)).await;
    if let Some(victim) = late {
        Episode { victim, process: Process::StartsLate, ..Episode::draw(cluster) }.run().await;
    }
    while now() < FAULTS_END {
        Episode::draw(cluster).run().await;
    }
    for member in 0..MEMBERS {
        expect_service(cluster, member).await;
    }
    cluster.check_processes().await;
}

impl Episode<'_> {
    fn draw(cluster: &Cluster) -> Episode<'_> {
        use Network::{Deaf, Healthy, Isolated, Lossy, Mute, OneLinkCut, Unplugged};
        use Process::{
            AllLosePower, DiskFails, DiskHangs, IsKilled, IsPaused, LosesPower, Runs, Stops,
        };

        let leader = cluster.leader().filter(|_| rand::random_ratio(1, 3));
        let victim = leader.unwrap_or_else(|| rand::random_range(0..MEMBERS));
        let faults = [Isolated, Isolated, Isolated, Unplugged, Deaf, Mute, OneLinkCut, Lossy];
        let network = if rand::random_ratio(1, 3) { Healthy } else { choose(&faults) };
        let faults = [
            IsKilled,
            LosesPower,
            LosesPower,
            AllLosePower,
            Stops,
            Stops,
            IsPaused,
            DiskHangs,
            DiskFails,
        ];
        let runs = network != Healthy && rand::random_ratio(2, 5);
        Episode { cluster, victim, network, process: if runs { Runs } else { choose(&faults) } }
    }

    async fn run(self) {
        let Episode { cluster, victim, network, process } = self;
        cluster.journal.fault(format!("{}: {network:?}, {process:?}", name(victim)));
        self.set_network(true);
        sleep(millis(0..500)).await;
        cluster.check_processes().await;
        self.harm_process().await;
        if network != Network::Healthy {
            sleep(millis(100..1_500)).await;
            self.set_network(false);
            cluster.journal.fault("the network heals".to_owned());
        }
        sleep(millis(0..1_500)).await;
    }

    fn set_network(&self, is_faulty: bool) {
        let machine =
            |offset: usize| self.cluster.members[(self.victim + offset) % MEMBERS].machine;
        let [victim, next, third] = [0, 1, 2].map(machine);
        let both_ways = |others: &[NodeId]| {
            Vec::from_iter(others.iter().flat_map(|&other| [(victim, other), (other, victim)]))
        };
        let links = match self.network {
            Network::Healthy | Network::Lossy => Vec::new(),
            Network::Isolated => both_ways(&[next, third]),
            Network::Unplugged => both_ways(&[next, third, madsim::plugin::node()]),
            Network::Deaf => vec![(next, victim), (third, victim)],
            Network::Mute => vec![(victim, next), (victim, third)],
            Network::OneLinkCut => both_ways(&[next]),
        };
        let network = NetSim::current();
        let set_link = if is_faulty { NetSim::clog_link } else { NetSim::unclog_link };
        links.into_iter().for_each(|(from, to)| set_link(&network, from, to));
        network.update_config(|config| {
            *config = madsim::net::Config::default();
            if is_faulty && self.network == Network::Lossy {
                config.packet_loss_rate = choose(&[0.05, 0.3]);
                config.send_latency.end = Duration::from_millis(choose(&[10, 100]));
            }
        });
    }

    async fn harm_process(&self) {
        let Episode { cluster, victim, .. } = *self;
        let member = &cluster.members[victim];
        match self.process {
            Process::Runs if self.network == Network::Isolated && rand::random_ratio(1, 3) => {
                tokio::join!(self.expect_refusal(), self.let_it_last());
            }
            Process::Runs | Process::StartsLate => self.let_it_last().await,
            Process::IsKilled => {
                cluster.kill(victim);
                self.let_it_last().await;
            }
            Process::LosesPower => {
                self.cut_power(victim);
                self.let_it_last().await;
            }
            Process::AllLosePower => {
                (0..MEMBERS).for_each(|member| self.cut_power(member));
                sleep(millis(0..500)).await;
                cluster.start(victim).await;
                sleep(millis(0..1_000)).await;
            }
            Process::Stops => {
                self.stop_gracefully().await;
                self.let_it_last().await;
            }
            Process::IsPaused => {
                Handle::current().pause(member.machine);
                self.let_it_last().await;
                Handle::current().resume(member.machine);
            }
            Process::DiskHangs => {
                cluster.faults(victim).set_disk_hung(true);
                self.let_it_last().await;
                match rand::random() {
                    true => self.cut_power(victim),
                    false => cluster.faults(victim).set_disk_hung(false),
                }
            }
            Process::DiskFails => {
                member.disk.set_fails_next_write(true);
                self.let_it_last().await;
                if !member.disk.set_fails_next_write(false) {
                    self.expect_halt().await;
                }
                self.cut_power(victim);
            }
        }
        for member in (0..MEMBERS).filter(|member| cluster.is_down(*member)) {
            cluster.start(member).await;
        }
    }

    fn cut_power(&self, member: usize) {
        self.cluster.kill(member);
        self.cluster.members[member].disk.lose_power();
    }

    /// A fault is over in a moment, or lasts until the other two members have shown that they serve.
    async fn let_it_last(&self) {
        if rand::random_ratio(1, 3) {
            return sleep(millis(0..300)).await;
        }
        let least = sleep(millis(500..3_000));
        expect_service(self.cluster, (self.victim + 2) % MEMBERS).await;
        least.await;
    }

    /// An isolated member answers no linearizable read, and says so when the request times out.
    async fn expect_refusal(&self) {
        let request_timeout = Duration::from_secs(5) + 2 * self.cluster.election_timeout;
        match self.read_at_victim(request_timeout + Duration::from_secs(1)).await {
            Err(status) if is_from_member(&status) => {}
            other => violated("RefusesInTime", format!("{}: {other:?}", name(self.victim))),
        }
    }

    /// After a failed write nobody knows what the disk holds.
    async fn expect_halt(&self) {
        let ended = async {
            while !self.cluster.has_ended(self.victim) {
                sleep(Duration::from_millis(100)).await;
            }
        };
        in_time(&format!("{} halts after a failed write", name(self.victim)), ended).await;
    }

    /// A member that stops answers the clients that wait, and ends soon.
    async fn stop_gracefully(&self) {
        let member = name(self.victim);
        // A leader hands over, and connections linger for a second.
        let limit = self.cluster.election_timeout + Duration::from_millis(1_500);
        let stop = async {
            sleep(Duration::from_millis(200)).await;
            let began = Instant::now();
            let result = self.cluster.stop(self.victim).await;
            if result.is_err() || began.elapsed() > limit {
                violated("StopsWell", format!("{member}: {result:?} after {:?}", began.elapsed()));
            }
        };
        let (answer, ()) = tokio::join!(self.read_at_victim(limit), stop);
        let reaches_clients = !matches!(self.network, Network::Unplugged | Network::Lossy);
        if let Some(status) = answer.err().filter(|it| reaches_clients && !is_from_member(it)) {
            violated("StopsWell", format!("{member} leaves a client with {status}"));
        }
    }

    async fn read_at_victim(&self, limit: Duration) -> Result<(), Status> {
        let range = RangeRequest { key: "k0".into(), ..RangeRequest::default() };
        let mut client = Client::of_member(self.cluster, self.victim);
        client.call(limit, async |to| KvClient::new(to).range(range).await).await.map(drop)
    }
}

/// Other errors come from the connection, or from the client's own timeout.
fn is_from_member(status: &Status) -> bool {
    status.message().starts_with("etcdserver: ")
}

/// The member has to take a write. A grant makes no revision, so the history need not know of it.
async fn expect_service(cluster: &Cluster, member: usize) {
    let request = LeaseGrantRequest { id: 0, ttl: 600 };
    let mut client = Client::of_member(cluster, member);
    let write = client.insist(async |to| LeaseClient::new(to).lease_grant(request).await);
    in_time(&format!("{} takes a write", name(member)), write).await;
}
