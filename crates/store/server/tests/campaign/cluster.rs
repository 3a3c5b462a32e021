//! Three members, each on a machine of its own, and what all clients know about them.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use madsim::runtime::Handle;
use madsim::task::NodeId;
use quorate_server::{Faults, Options, RunError, Server, Settings, Timing, Url};
use rand::seq::IndexedRandom as _;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;

use crate::disk::FaultyDisk;
use crate::journal::Journal;
use crate::violation::{in_time, violated};

pub(crate) const MEMBERS: usize = 3;

pub(crate) struct Cluster {
    pub(crate) members: [Member; MEMBERS],
    pub(crate) journal: Journal,
    pub(crate) election_timeout: Duration,
    /// Whether the cluster has acknowledged that authentication is on.
    pub(crate) needs_login: Cell<bool>,
    /// The last token that any client has got.
    pub(crate) last_token: RefCell<Option<String>>,
    /// The id of the leader that the last status has named.
    pub(crate) leader_id: Cell<u64>,
    /// True once the faults are over, and each member has served again.
    pub(crate) is_finishing: watch::Sender<bool>,
}

pub(crate) struct Member {
    pub(crate) machine: NodeId,
    pub(crate) disk: FaultyDisk,
    pub(crate) last_start: watch::Sender<Option<Start>>,
    settings: Settings,
    process: RefCell<Option<Process>>,
}

/// What clients had been told when a member started. It must not serve them with less.
#[derive(Clone, Debug)]
pub(crate) struct Start {
    pub(crate) member_id: u64,
    pub(crate) revision: u64,
    pub(crate) needs_login: bool,
    pub(crate) token: Option<String>,
}

struct Process {
    faults: Faults,
    stop: oneshot::Sender<()>,
    ended: JoinHandle<Result<(), RunError>>,
}

/// Members are called `m1` to `m3`, as madsim numbers their machines.
pub(crate) fn name(member: usize) -> String {
    format!("m{}", member + 1)
}

pub(crate) fn client_url(member: usize) -> String {
    format!("http://{}:2379", ip(member))
}

fn peer_url(member: usize) -> String {
    format!("http://{}:2380", ip(member))
}

fn ip(member: usize) -> String {
    format!("10.0.0.{}", member + 1)
}

pub(crate) fn choose<T: Copy>(values: &[T]) -> T {
    *values.choose(&mut rand::rng()).expect("there are values")
}

/// Creates the members' machines, which have to be the first ones.
pub(crate) fn create_machines() -> [NodeId; MEMBERS] {
    std::array::from_fn(|member| {
        let ip = ip(member).parse().expect("it is an address");
        Handle::current().create_node().name(name(member)).ip(ip).build().id()
    })
}

impl Cluster {
    /// Draws the settings. No member runs yet.
    pub(crate) fn new(machines: [NodeId; MEMBERS], journal: Journal) -> Cluster {
        let election_timeout = Duration::from_millis(choose(&[500, 500, 1_000]));
        // With the small numbers, a member that was away is sent a snapshot.
        let snapshot_count = choose(&[10, 10, 100, 10_000]);
        let wal_segment_bytes = choose(&[32 << 10, 1 << 20]);
        let token_ttl = Duration::from_secs(choose(&[5, 300]));
        let member = |member: usize| {
            let mut settings = Settings::new(founder(member));
            settings.options.timing =
                Timing { heartbeat_interval: Duration::from_millis(100), election_timeout };
            settings.options.snapshot_count = snapshot_count;
            settings.options.limits.auth_token_ttl = token_ttl;
            settings.options.limits.watch_progress = Duration::from_secs(2);
            settings.wal_segment_bytes = wal_segment_bytes;
            settings.bcrypt_cost = 4;
            Member {
                machine: machines[member],
                disk: FaultyDisk::default(),
                last_start: watch::Sender::new(None),
                settings,
                process: RefCell::new(None),
            }
        };
        Cluster {
            members: std::array::from_fn(member),
            journal,
            election_timeout,
            needs_login: Cell::new(false),
            last_token: RefCell::new(None),
            leader_id: Cell::new(0),
            is_finishing: watch::Sender::new(false),
        }
    }

    pub(crate) async fn start(&self, number: usize) {
        let member = &self.members[number];
        self.journal.fault(format!("{} starts", name(number)));
        let revision = self.journal.highest_revision();
        let needs_login = self.needs_login.get();
        let token = self.last_token.borrow().clone();

        Handle::current().restart(member.machine);
        let machine = Handle::current().get_node(member.machine).expect("it was created");
        let (settings, disk) = (member.settings.clone(), member.disk.clone());
        let started = machine.spawn(async move { Server::start_on_disk(&settings, disk).await });
        let server = in_time("a member starts", started).await.expect("nothing kills it meanwhile");
        let server = server.unwrap_or_else(|error| {
            violated("MemberEnded", format!("{} does not start: {error}", name(number)))
        });

        let (member_id, faults) = (server.about().member_id, server.faults().clone());
        let (stop, stopped) = oneshot::channel();
        let ended = machine.spawn(server.run(async { drop(stopped.await) }));
        member.process.replace(Some(Process { faults, stop, ended }));
        member.last_start.send_replace(Some(Start { member_id, revision, needs_login, token }));
    }

    /// Ends a member's process at once. Its disk keeps all that was written.
    pub(crate) fn kill(&self, member: usize) {
        self.members[member].process.take();
        Handle::current().kill(self.members[member].machine);
    }

    /// Asks a member to stop, as a signal does, and waits for its end.
    pub(crate) async fn stop(&self, member: usize) -> Result<(), RunError> {
        let Process { stop, ended, .. } = self.members[member].process.take().expect("it runs");
        // It may have ended by itself.
        let _ = stop.send(());
        let result = in_time("a member stops", ended).await.expect("nothing kills it meanwhile");
        self.kill(member);
        result
    }

    /// Checks that no member has ended by itself.
    pub(crate) async fn check_processes(&self) {
        for member in 0..MEMBERS {
            if self.has_ended(member) {
                let result = self.stop(member).await;
                violated("MemberEnded", format!("{} has ended: {result:?}", name(member)));
            }
        }
    }

    pub(crate) fn has_ended(&self, member: usize) -> bool {
        self.members[member].process.borrow().as_ref().is_some_and(|it| it.ended.is_finished())
    }

    pub(crate) fn is_down(&self, member: usize) -> bool {
        self.members[member].process.borrow().is_none()
    }

    pub(crate) fn faults(&self, member: usize) -> Faults {
        self.members[member].process.borrow().as_ref().expect("it runs").faults.clone()
    }

    /// The member that was the leader a moment ago.
    pub(crate) fn leader(&self) -> Option<usize> {
        let leads = |start: &Start| start.member_id == self.leader_id.get();
        self.members.iter().position(|it| it.last_start.borrow().as_ref().is_some_and(leads))
    }

    pub(crate) fn is_finishing(&self) -> bool {
        *self.is_finishing.borrow()
    }
}

fn founder(member: usize) -> Options {
    let url = |text: String| text.parse::<Url>().expect("it is a URL");
    let founders = Vec::from_iter((0..MEMBERS).map(|it| format!("{}={}", name(it), peer_url(it))));
    let founders = founders.join(",").parse().expect("it is a list of members");
    let (clients, peers) = (url(client_url(member)), url(peer_url(member)));
    Options::founding(name(member), "simulated", clients, peers, founders)
}
