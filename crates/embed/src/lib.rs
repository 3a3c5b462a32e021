//! An etcd cluster for your tests: it runs in their own process, in memory, on free ports.
//!
//! Any client of etcd connects to its [endpoints](Cluster::endpoints). A test can stop members and
//! start them again, pause them, or cut them off from the others, to see how its own code reacts.
//!
//! ```no_run
//! # #[tokio::main]
//! # async fn main() -> Result<(), quorate_embed::Error> {
//! let mut etcd = quorate_embed::Cluster::start(3).await?;
//! println!("connect to {}", etcd.endpoints().join(","));
//! etcd.cut_off(0); // the others elect another leader, if it was this one
//! etcd.join_again(0);
//! etcd.stop(1).await?;
//! etcd.start_again(1).await?; // with all that it had on its disk
//! # Ok(())
//! # }
//! ```

use std::net::TcpListener;
use std::time::Duration;

use quorate_disk::SharedDisk;
use quorate_server::{InitialCluster, Options, RunError, Server, StartError, Timing, Url};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// How long members may take until they serve clients.
const READY_TIMEOUT: Duration = Duration::from_secs(30);
/// How often a start tries new ports, if another process has taken one meanwhile.
const MAX_START_ATTEMPTS: usize = 5;

/// Why a cluster or a member does not run.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The member does not start.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The member failed while it ran.
    #[error(transparent)]
    Run(#[from] RunError),
    /// The member has started, but does not serve clients.
    #[error("member {0} has not become ready within {READY_TIMEOUT:?}; it needs a quorum")]
    NotReady(usize),
    /// Loopback has no free port.
    #[error("no port is free on loopback: {0}")]
    Ports(#[from] std::io::Error),
}

/// Members that run in this process, numbered from 0. They stop when this is dropped.
#[derive(Debug)]
pub struct Cluster(Vec<Member>);

#[derive(Debug)]
struct Member {
    options: Options,
    disk: SharedDisk,
    running: Option<Running>,
}

#[derive(Debug)]
struct Running {
    faults: quorate_server::Faults,
    stop: oneshot::Sender<()>,
    ended: JoinHandle<Result<(), RunError>>,
}

impl Cluster {
    /// Starts this many members, and waits until all of them serve clients.
    ///
    /// # Errors
    /// If they do not start, or do not serve.
    pub async fn start(members: usize) -> Result<Cluster, Error> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            match Cluster::try_start(members).await {
                Err(Error::Start(StartError::Listen { .. })) if attempts < MAX_START_ATTEMPTS => {}
                started => return started,
            }
        }
    }

    async fn try_start(members: usize) -> Result<Cluster, Error> {
        let mut cluster = Cluster(all_options(members)?.into_iter().map(Member::new).collect());
        let mut ready = Vec::new();
        for member in &mut cluster.0 {
            ready.push(member.start().await?);
        }
        for (number, ready) in ready.into_iter().enumerate() {
            timeout(READY_TIMEOUT, ready).await.map_err(|_| Error::NotReady(number))?;
        }
        Ok(cluster)
    }

    /// The URLs at which clients reach the members, including those of stopped members.
    #[must_use]
    pub fn endpoints(&self) -> Vec<String> {
        self.0.iter().map(|member| member.options.listen_client_urls[0].to_string()).collect()
    }

    /// Stops a member. It keeps its disk.
    ///
    /// # Errors
    /// If the member had failed before.
    ///
    /// # Panics
    /// If there is no such member.
    pub async fn stop(&mut self, member: usize) -> Result<(), Error> {
        let Some(running) = self.0[member].running.take() else { return Ok(()) };
        // A member that has failed no longer receives the signal.
        let _ = running.stop.send(());
        Ok(running.ended.await.unwrap_or(Ok(()))?)
    }

    /// Starts a member that was stopped, and waits until it serves clients.
    ///
    /// # Errors
    /// If it does not start, or does not serve because the running members are no quorum.
    ///
    /// # Panics
    /// If there is no such member.
    pub async fn start_again(&mut self, member: usize) -> Result<(), Error> {
        if self.0[member].running.is_some() {
            return Ok(());
        }
        let ready = self.0[member].start().await?;
        timeout(READY_TIMEOUT, ready).await.map_err(|_| Error::NotReady(member))
    }

    /// Pauses a member, as SIGSTOP does to a process. Its clients wait.
    ///
    /// # Panics
    /// If there is no such member.
    pub fn pause(&self, member: usize) {
        self.with(member, |faults| faults.set_paused(true));
    }

    /// Resumes a paused member.
    ///
    /// # Panics
    /// If there is no such member.
    pub fn resume(&self, member: usize) {
        self.with(member, |faults| faults.set_paused(false));
    }

    /// Partitions a member from the others. Clients still reach it.
    ///
    /// # Panics
    /// If there is no such member.
    pub fn cut_off(&self, member: usize) {
        self.with(member, |faults| faults.set_partitioned(true));
    }

    /// Reconnects a member that was cut off.
    ///
    /// # Panics
    /// If there is no such member.
    pub fn join_again(&self, member: usize) {
        self.with(member, |faults| faults.set_partitioned(false));
    }

    fn with(&self, member: usize, act: impl FnOnce(&quorate_server::Faults)) {
        if let Some(running) = &self.0[member].running {
            act(&running.faults);
        }
    }
}

impl Member {
    fn new(options: Options) -> Member {
        Member { options, disk: SharedDisk::default(), running: None }
    }

    /// Starts the member. The returned future ends once it serves clients.
    async fn start(&mut self) -> Result<impl Future<Output = ()> + use<>, Error> {
        let server = Server::start_on(&self.options, self.disk.clone()).await?;
        // The member keeps its port.
        self.options.listen_client_urls = server.about().client_urls.clone();
        let (faults, ready) = (server.faults().clone(), server.ready());
        let (stop, stopped) = oneshot::channel();
        let ended = tokio::spawn(server.run(async {
            // If the cluster was dropped, the member stops as well.
            let _ = stopped.await;
        }));
        self.running = Some(Running { faults, stop, ended });
        Ok(ready)
    }
}

fn all_options(members: usize) -> Result<Vec<Options>, Error> {
    // All listeners stay bound until the last one is, so that the ports differ.
    let taken: Vec<_> =
        (0..members).map(|_| TcpListener::bind("127.0.0.1:0")).collect::<Result<_, _>>()?;
    let mut urls = Vec::new();
    for listener in &taken {
        urls.push(format!("http://{}", listener.local_addr()?));
    }
    let named: Vec<_> = urls.iter().enumerate().map(|(at, url)| format!("m{at}={url}")).collect();
    let cluster: InitialCluster = named.join(",").parse().expect("these are members");
    let url = |text: &str| -> Url { text.parse().expect("this is a URL") };
    let options = urls.iter().enumerate().map(|(member, peer_url)| Options {
        initial_cluster_token: "embedded".to_owned(),
        timing: Timing {
            heartbeat_interval: Duration::from_millis(40),
            election_timeout: Duration::from_millis(400),
        },
        ..Options::founding(
            format!("m{member}"),
            "memory",
            url("http://127.0.0.1:0"),
            url(peer_url),
            cluster.clone(),
        )
    });
    Ok(options.collect())
}
