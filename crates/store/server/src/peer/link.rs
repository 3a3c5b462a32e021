//! The connection to each peer: two queues, and a task that sends their messages on a stream.
//!
//! Messages are lost if a queue is full or its peer cannot be reached; consensus then sends new
//! ones later. Messages between stores, of which there may be many, have a queue of their own, so
//! that they neither displace those of consensus nor delay them.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use prost::Message as _;
use quorate_member::{FirstStartMessage, Input, PeerMessage};
use quorate_proto::quoratepb::{Frame, Hello, Introduced, Introduction, frame};
use quorate_raft::NodeId;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, sleep_until};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Code;
use tonic::transport::{self, Channel, Endpoint};
use tracing::{info, warn};

use super::protocol_version::Versions;
use super::wire;
use crate::fault_injection::Faults;
use crate::member_channel::MemberHandle;
use crate::member_registry::{MemberName, MemberRegistry};
use crate::metrics::{Metrics, PeerCounts};
use crate::net::stubs::quoratepb::peer_client::PeerClient;
use crate::net::{self, Certificates, Spawner};
use crate::options::Url;
use crate::strangers;

/// How many messages of consensus may wait for one peer.
const CONSENSUS_QUEUE_CAPACITY: usize = 4_096;
/// How many messages between stores may wait for one peer. Each may be as large as a part of a
/// snapshot, of which a member requests one at a time.
const STORE_QUEUE_CAPACITY: usize = 512;
/// How many frames may wait for the connection.
const FRAME_QUEUE_CAPACITY: usize = 64;
/// How long to wait before the next attempt.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// A connection without traffic for this long is checked with a ping.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(2);
/// How long the answer to the ping may take.
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(3);

/// How often the round-trip time to a peer is measured.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);

/// A connection that lasts this long counts as established: the peer has not refused it.
const MIN_ESTABLISHED_AGE: Duration = Duration::from_secs(1);
/// The log reports a peer that could not be reached for this long.
const UNREACHABLE_LOG_DELAY: Duration = Duration::from_secs(5);

/// The status with which a peer reports that this member was removed from the cluster.
pub(super) const REMOVED_CODE: Code = Code::Aborted;

/// The header in which a caller gives its own peer URLs, separated by commas.
pub(super) const URLS_HEADER: &str = "quorate-peer-urls";

/// The links to all peers. Their tasks end when this is dropped.
#[derive(Debug)]
pub(crate) struct Links {
    /// The cluster's id, and this member's.
    own: (u64, NodeId),
    certificates: Option<Arc<Certificates>>,
    member: MemberHandle,
    names: MemberRegistry,
    metrics: Metrics,
    faults: Faults,
    open: BTreeMap<NodeId, Link>,
    /// Set once a peer reports that this member was removed from the cluster.
    removed: Arc<AtomicBool>,
    /// The member's thread, which also runs the connections.
    thread: Spawner,
}

#[derive(Debug)]
struct Link {
    urls: Vec<Url>,
    queue: QueueSenders,
    counts: Arc<PeerCounts>,
}

/// The senders of the messages for one peer.
#[derive(Debug)]
struct QueueSenders {
    consensus: mpsc::Sender<PeerMessage>,
    store: mpsc::Sender<PeerMessage>,
}

/// The receivers of the messages for one peer.
struct QueueReceivers {
    consensus: mpsc::Receiver<PeerMessage>,
    store: mpsc::Receiver<PeerMessage>,
}

/// A peer, and the greeting that it gets first.
struct Peer {
    names: MemberRegistry,
    urls: Vec<Url>,
    hello: Hello,
    member: MemberHandle,
    counts: Arc<PeerCounts>,
    certificates: Option<Arc<Certificates>>,
    removed: Arc<AtomicBool>,
}

/// Why a connection has ended.
enum Disconnect {
    /// The connection failed, or broke, for this reason.
    Lost(String),
    /// The senders are gone.
    Done,
}

impl Links {
    pub(crate) fn new(
        own: (u64, NodeId),
        (member, names, metrics, faults): (&MemberHandle, &MemberRegistry, &Metrics, &Faults),
        certificates: Option<&Arc<Certificates>>,
        thread: &Spawner,
    ) -> Links {
        Links {
            own,
            certificates: certificates.cloned(),
            member: member.clone(),
            names: names.clone(),
            metrics: metrics.clone(),
            faults: faults.clone(),
            open: BTreeMap::new(),
            removed: Arc::default(),
            thread: thread.clone(),
        }
    }

    /// Replaces the members and their URLs. A link to a member whose URLs are not known yet stays
    /// as it is.
    pub(crate) fn update(&mut self, members: BTreeMap<NodeId, Vec<Url>>) {
        self.open.retain(|id, _| members.contains_key(id));
        for (id, urls) in members {
            let is_open = self.open.get(&id).is_some_and(|link| link.urls == urls);
            if id != self.own.1 && !urls.is_empty() && !is_open {
                let link = self.link(id, urls);
                self.open.insert(id, link);
            }
        }
    }

    fn link(&self, to: NodeId, urls: Vec<Url>) -> Link {
        let (queue, queued) = queue();
        let (cluster_id, own) = self.own;
        let counts = self.metrics.of_peer(to);
        let peer = Peer {
            names: self.names.clone(),
            urls: urls.clone(),
            hello: Hello { cluster_id, from: own.0, to: to.0 },
            member: self.member.clone(),
            counts: Arc::clone(&counts),
            certificates: self.certificates.clone(),
            removed: Arc::clone(&self.removed),
        };
        self.thread.spawn(peer.run(queued));
        Link { urls, queue, counts }
    }

    /// Whether a peer has reported that this member was removed from the cluster.
    pub(crate) fn is_removed(&self) -> bool {
        self.removed.load(Ordering::Relaxed)
    }

    /// Sends a message, or drops it if the queue is full.
    pub(crate) fn send(&self, message: PeerMessage) {
        if self.faults.is_partitioned() {
            return;
        }
        if let Some(Link { queue, counts, .. }) = self.open.get(&message.to()) {
            let sent = match message {
                PeerMessage::Store { .. } => queue.store.try_send(message),
                PeerMessage::Raft { .. }
                | PeerMessage::Propose { .. }
                | PeerMessage::Lease { .. }
                | PeerMessage::Ask { .. }
                | PeerMessage::Refuse { .. } => queue.consensus.try_send(message),
            };
            if sent.is_err() {
                counts.lost(1);
            }
        } else {
            self.names.strangers.keep(message);
        }
    }
}

fn queue() -> (QueueSenders, QueueReceivers) {
    let (consensus, from_consensus) = mpsc::channel(CONSENSUS_QUEUE_CAPACITY);
    let (store, from_store) = mpsc::channel(STORE_QUEUE_CAPACITY);
    (
        QueueSenders { consensus, store },
        QueueReceivers { consensus: from_consensus, store: from_store },
    )
}

impl QueueReceivers {
    /// The next message to send; `None` once the senders are gone.
    async fn next(&mut self) -> Option<PeerMessage> {
        tokio::select! {
            biased;
            Some(message) = self.consensus.recv() => Some(message),
            Some(message) = self.store.recv() => Some(message),
            else => None,
        }
    }

    /// Drops all waiting messages, and counts them as lost. Returns whether the senders are still
    /// there.
    fn discard(&mut self, counts: &PeerCounts) -> bool {
        while self.store.try_recv().is_ok() {
            counts.lost(1);
        }
        loop {
            match self.consensus.try_recv() {
                Ok(_) => counts.lost(1),
                Err(mpsc::error::TryRecvError::Empty) => return true,
                Err(mpsc::error::TryRecvError::Disconnected) => return false,
            }
        }
    }
}

/// Since when a peer has been unreachable, and whether that was logged.
#[derive(Debug)]
struct Reachability {
    lost: Option<Instant>,
    reported: bool,
}

impl Reachability {
    fn new() -> Reachability {
        Reachability { lost: Some(Instant::now()), reported: false }
    }

    fn failed(&mut self, peer: &MemberName, url: &Url, why: &str) {
        let lost = *self.lost.get_or_insert_with(Instant::now);
        if !self.reported && lost.elapsed() >= UNREACHABLE_LOG_DELAY {
            warn!("{peer} is not reached at {url}: {why}");
            self.reported = true;
        }
    }

    fn connected(&mut self, peer: &MemberName) {
        if self.reported {
            info!("{peer} is reached again");
        }
        *self = Reachability { lost: None, reported: false };
    }
}

impl Peer {
    async fn run(self, mut queue: QueueReceivers) {
        let mut reachability = Reachability::new();
        for url in self.urls.iter().cycle() {
            match self.run_connection(url, &mut queue, &mut reachability).await {
                Disconnect::Done => return,
                Disconnect::Lost(why) => reachability.failed(&self.name(), url, &why),
            }
            sleep(RETRY_DELAY).await;
        }
    }

    fn name(&self) -> MemberName {
        self.names.name(NodeId(self.hello.to))
    }

    /// Turns the end of a call into the reason why the connection has ended.
    async fn disconnect_reason<T>(&self, ended: Result<T, tonic::Status>) -> Disconnect {
        Disconnect::Lost(match ended {
            Ok(_) => "it closed the connection".to_owned(),
            Err(status) => {
                if status.code() == REMOVED_CODE {
                    self.removed.store(true, Ordering::Relaxed);
                }
                if let Some(answer) = strangers::answer_in(&status) {
                    let answer = answer.between(NodeId(self.hello.to), NodeId(self.hello.from));
                    // The member may have ended.
                    let _ = self.member.notify(Input::Peer(answer)).await;
                }
                status.message().to_owned()
            }
        })
    }

    /// Sends messages on one connection until it breaks.
    async fn run_connection(
        &self,
        url: &Url,
        queue: &mut QueueReceivers,
        reachability: &mut Reachability,
    ) -> Disconnect {
        let connected = connect(url, self.certificates.as_ref()).await;
        // Messages that have waited during the attempt are outdated.
        if !queue.discard(&self.counts) {
            return Disconnect::Done;
        }
        let channel = match connected {
            Ok(channel) => channel,
            Err(error) => return Disconnect::Lost(cause(&error)),
        };
        let (frames, stream) = mpsc::channel(FRAME_QUEUE_CAPACITY);
        let hello = Frame { frame: Some(frame::Frame::Hello(self.hello)) };
        frames.try_send(hello).expect("a new queue has space");
        let mut client = PeerClient::new(channel);
        let mut measured = Box::pin(self.probe(client.clone()));
        let mut request = tonic::Request::new(ReceiverStream::new(stream));
        Versions::add_ours(request.metadata_mut());
        if let Ok(urls) = self.names.own_urls(NodeId(self.hello.from)).join(",").parse() {
            request.metadata_mut().insert(URLS_HEADER, urls);
        }
        self.names.strangers.add_question(request.metadata_mut());
        let mut call = Box::pin(client.deliver(request));
        let (settles, mut settled) = (Instant::now() + MIN_ESTABLISHED_AGE, None);
        loop {
            let message = tokio::select! {
                ended = &mut call => return self.disconnect_reason(ended).await,
                () = sleep_until(settles), if settled.is_none() => {
                    reachability.connected(&self.name());
                    settled = Some(self.counts.connected());
                    continue;
                }
                never = &mut measured => match never {},
                message = queue.next() => message,
            };
            let Some(message) = message else { return Disconnect::Done };
            let frame = wire::to_frame(message);
            self.counts.sent(frame.encoded_len());
            tokio::select! {
                ended = &mut call => return self.disconnect_reason(ended).await,
                sent = frames.send(frame) => {
                    if sent.is_err() {
                        return Disconnect::Lost("the connection broke".to_owned());
                    }
                }
            }
        }
    }

    /// Measures the round-trip time to the peer at regular intervals, and learns its versions.
    async fn probe(&self, mut client: PeerClient<Channel>) -> Infallible {
        let mut logged = Versions::OURS;
        loop {
            let begun = Instant::now();
            if let Ok(answer) = client.introduce(Introduction {}).await {
                self.counts.answered(begun.elapsed());
                let versions = Versions::of(answer.metadata());
                if std::mem::replace(&mut logged, versions) != versions {
                    info!("{} speaks {versions}, and this one {}", self.name(), Versions::OURS);
                }
                if !versions.answers_first_starts() {
                    self.answer_first_start(answer.get_ref()).await;
                }
            }
            sleep(PROBE_INTERVAL).await;
        }
    }

    /// Answers the member's first-start query on behalf of a peer whose protocol version lacks it.
    /// The member has started before if that peer lists it with a name, which only the member
    /// itself can have published.
    async fn answer_first_start(&self, introduced: &Introduced) {
        let Hello { cluster_id, from: own, to: peer } = self.hello;
        if introduced.cluster_id == cluster_id {
            let has_started =
                introduced.members.iter().any(|it| it.id == own && !it.name.is_empty());
            let answer = FirstStartMessage::answer(has_started).between(NodeId(peer), NodeId(own));
            // The member may have ended.
            let _ = self.member.notify(Input::Peer(answer)).await;
        }
    }
}

/// Connects to a member, with or without TLS as the URL says.
pub(super) async fn connect(
    url: &Url,
    certificates: Option<&Arc<Certificates>>,
) -> Result<Channel, transport::Error> {
    let endpoint = Endpoint::from_shared(url.request_uri()).expect("our URLs are URIs");
    let endpoint = endpoint
        .http2_keep_alive_interval(KEEPALIVE_INTERVAL)
        .keep_alive_timeout(KEEPALIVE_TIMEOUT)
        .keep_alive_while_idle(true);
    net::dial(endpoint, url, certificates).await
}

/// The innermost cause of an error: the outer ones only name what failed because of it.
pub(super) fn cause(error: &dyn Error) -> String {
    let mut cause = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    cause.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_member::StoreMessage;
    use quorate_mvcc::{ChangeId, Revision};
    use quorate_raft::{Body, Message, Term};

    fn store_message() -> PeerMessage {
        let change = ChangeId { key: "key".into(), revision: Revision(2) };
        let message = StoreMessage::WantRecord { change };
        PeerMessage::Store { from: NodeId(1), to: NodeId(2), message }
    }

    fn raft_message() -> PeerMessage {
        let body = Body::TimeoutNow;
        let message = Message { from: NodeId(1), to: NodeId(2), term: Term(1), body };
        PeerMessage::Raft { message, payloads: Vec::new() }
    }

    #[tokio::test]
    async fn store_messages_neither_displace_nor_precede_consensus() {
        let (queue, mut queued) = queue();
        let config = quorate_member::Config::new(NodeId(1), 1, None, 0);
        let (member, _) = crate::member_channel::open(&config);
        let mut links = Links::new(
            (1, NodeId(1)),
            (&member, &MemberRegistry::default(), &Metrics::default(), &Faults::none()),
            None,
            &Spawner::start("member").expect("the system gives a thread"),
        );
        let counts = Metrics::default().of_peer(NodeId(2));
        links.open.insert(NodeId(2), Link { urls: Vec::new(), queue, counts });
        for _ in 0..2 * CONSENSUS_QUEUE_CAPACITY {
            links.send(store_message());
        }
        links.send(raft_message());
        assert_eq!(queued.next().await, Some(raft_message()));
        for _ in 0..STORE_QUEUE_CAPACITY {
            assert_eq!(queued.next().await, Some(store_message()));
        }
        drop(links);
        assert_eq!(queued.next().await, None, "the rest was lost, and there is no more");
    }
}
