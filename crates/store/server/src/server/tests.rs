use std::io::{self, Write};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use quorate_member::Config;
use quorate_proto::etcdserverpb::{MemberRemoveRequest, PutRequest};
use quorate_proto::quoratepb::{Forward, Frame, Hello, frame};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status};

use super::startup::{ENTRY_OVERHEAD_BYTES, max_frame};
use super::*;
use crate::mutex::lock;
use crate::net::stubs::etcdserverpb::cluster_client::ClusterClient;
use crate::net::stubs::etcdserverpb::kv_client::KvClient;
use crate::net::stubs::quoratepb::peer_client::PeerClient;
use crate::options::Timing;

/// Longer than several elections.
const TEST_TIMEOUT: Duration = Duration::from_secs(20);

/// The log of the server on the thread of a test.
#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl Log {
    fn listen() -> (Log, tracing::subscriber::DefaultGuard) {
        let log = Log::default();
        let writer = log.clone();
        let subscriber = tracing_subscriber::fmt().with_writer(move || writer.clone()).finish();
        // While there is only one subscriber, tracing lets the first thread that reaches a line
        // decide for all whether it is logged, and the threads of other tests have no subscriber.
        std::mem::forget(tracing::Dispatch::new(tracing::subscriber::NoSubscriber::new()));
        (log, tracing::subscriber::set_default(subscriber))
    }

    fn text(&self) -> String {
        let log = lock(&self.0);
        String::from_utf8_lossy(&log).into_owned()
    }
}

impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        lock(&self.0).write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The options for the members of a cluster, at ports that were free a moment ago.
fn cluster(folder: &TempDir, names: &[&str]) -> Vec<Options> {
    let free = names.iter().map(|_| std::net::TcpListener::bind("127.0.0.1:0"));
    let free: Vec<_> = free.map(|listener| listener.expect("loopback has free ports")).collect();
    let urls = free.iter().map(|listener| Url::of(listener.local_addr().expect("it is bound")));
    let urls: Vec<Url> = urls.collect();
    let members = names.iter().zip(&urls).map(|(name, url)| format!("{name}={url}"));
    let members = members.collect::<Vec<_>>().join(",");
    let options = |(name, url): (&&str, Url)| Options {
        initial_cluster_token: "test".to_owned(),
        timing: Timing {
            heartbeat_interval: Duration::from_millis(40),
            election_timeout: Duration::from_millis(300),
        },
        ..Options::founding(
            *name,
            folder.path().join(name),
            "http://127.0.0.1:0".parse().expect("a URL"),
            url,
            members.parse().expect("a cluster"),
        )
    };
    names.iter().zip(urls).map(options).collect()
}

/// Sends a frame to the first of two members in the name of the second. Returns how the call ends,
/// if that is soon.
async fn send_frame(options: &Options, server: &Server, payload: Bytes) -> Option<Status> {
    let identity = options.first_identity().expect("a member");
    let other =
        identity.members.iter().find(|founder| founder.id != identity.id).expect("two members");
    let (from, to) = (other.id.0, identity.id.0);
    let hello = Hello { cluster_id: identity.cluster_id, from, to };
    let forward = Forward { from, to, payload, ..Forward::default() };
    let (frames, stream) = tokio::sync::mpsc::channel(2);
    for frame in [frame::Frame::Hello(hello), frame::Frame::Forward(forward)] {
        frames.try_send(Frame { frame: Some(frame) }).expect("there is space");
    }
    let url = server.about().peer_urls[0].to_string();
    let mut peer = PeerClient::connect(url).await.expect("it listens");
    let ended = timeout(Duration::from_secs(2), peer.deliver(ReceiverStream::new(stream))).await;
    drop(frames);
    ended.ok().map(|ended| ended.expect_err("it was not notified that this is all"))
}

#[tokio::test]
async fn a_frame_larger_than_any_member_sends_is_refused() {
    let (log, _guard) = Log::listen();
    let folder = TempDir::new().expect("a folder");
    let options = &cluster(&folder, &["one", "two"])[0];
    let server = Server::start(options).await.expect("it starts");
    let identity = options.first_identity().expect("a member");
    let largest = max_frame(&options.member_config(&identity, 0));
    let config = Config::new(identity.id, identity.cluster_id, None, 0);
    assert!(largest > (config.raft.max_bytes_per_message as usize) + config.max_request_bytes);

    let fits = Bytes::from(vec![0; largest - ENTRY_OVERHEAD_BYTES]);
    assert_eq!(send_frame(options, &server, fits).await.map(|status| status.code()), None);
    assert!(!log.text().contains("refused"), "{}", log.text());
    for _ in 0..2 {
        let status =
            send_frame(options, &server, vec![0; largest].into()).await.expect("it is refused");
        assert_eq!(status.code(), Code::OutOfRange, "{status}");
    }
    let text = log.text();
    let lines: Vec<_> = text.lines().filter(|line| line.contains("refused")).collect();
    let [line] = lines[..] else { panic!("it is logged once: {text}") };
    assert!(line.contains("(two) sent") && line.contains("too large"), "{line}");
}

#[tokio::test]
async fn the_log_reports_when_a_peer_is_unreachable_and_when_it_is_back() {
    let (log, _guard) = Log::listen();
    let folder = TempDir::new().expect("a folder");
    let options = cluster(&folder, &["one", "two"]);
    let _one = Server::start(&options[0]).await.expect("it starts");
    let logs = async |text: &str| {
        while !log.text().contains(text) {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(TEST_TIMEOUT, logs("(two) is not reached at")).await.expect("it is logged");
    let _two = Server::start(&options[1]).await.expect("it starts");
    timeout(TEST_TIMEOUT, logs("(two) is reached again")).await.expect("it is logged");
}

#[tokio::test]
async fn a_server_is_ready_when_it_serves_and_not_before() {
    let folder = TempDir::new().expect("a folder");
    let options = cluster(&folder, &["one", "two"]);
    let one = Server::start(&options[0]).await.expect("it starts");
    // Leaves time for several elections, which the member cannot win alone.
    timeout(Duration::from_secs(2), one.ready()).await.expect_err("nobody leads");
    let two = Server::start(&options[1]).await.expect("it starts");
    for server in [&one, &two] {
        timeout(TEST_TIMEOUT, server.ready()).await.expect("there is a leader");
        let url = server.about().client_urls[0].to_string();
        let mut client = KvClient::connect(url).await.expect("it listens");
        let put = PutRequest { key: "key".into(), value: "value".into(), ..Default::default() };
        client.put(put).await.expect("it is served at once");
    }
}

#[tokio::test]
async fn a_peer_that_sends_nothing_is_notified_of_its_removal_once_that_is_committed() {
    let folder = TempDir::new().expect("a folder");
    let options = cluster(&folder, &["one", "two", "three"]);
    let one = Server::start(&options[0]).await.expect("it starts");
    let three = options[2].first_identity().expect("a member");
    let hello = Hello { cluster_id: three.cluster_id, from: three.id.0, to: one.about().member_id };
    let (frames, stream) = tokio::sync::mpsc::channel(1);
    frames.try_send(Frame { frame: Some(frame::Frame::Hello(hello)) }).expect("there is space");
    let url = one.about().peer_urls[0].to_string();
    let mut peer = PeerClient::connect(url).await.expect("it listens");
    let call = tokio::spawn(async move { peer.deliver(ReceiverStream::new(stream)).await });

    // The greeting is accepted long before the two have elected a leader.
    let two = Server::start(&options[1]).await.expect("it starts");
    let url = one.about().client_urls[0].to_string();
    let mut members = ClusterClient::connect(url).await.expect("it listens");
    timeout(TEST_TIMEOUT, one.ready()).await.expect("the two are a quorum");

    // The remaining member leads for a moment, and logs a removal that it cannot commit.
    two.run(async {}).await.expect("it stops");
    let request = members.member_remove(MemberRemoveRequest { id: three.id.0 });
    let _ = timeout(Duration::from_secs(2), request).await;
    assert!(!call.is_finished(), "it was notified of a removal that may be overwritten");

    let _two = Server::start(&options[1]).await.expect("it starts again");
    let removal = async {
        while !call.is_finished() {
            let _ = members.member_remove(MemberRemoveRequest { id: three.id.0 }).await;
            sleep(Duration::from_millis(100)).await;
        }
    };
    timeout(TEST_TIMEOUT, removal).await.expect("it is notified in time");
    let status = call.await.expect("the call does not panic").expect_err("it is refused");
    assert!(status.message().contains("permanently removed"), "{status}");
}
