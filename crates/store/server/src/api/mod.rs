//! etcd's v3 API, with a file for each service.
//!
//! The services translate between gRPC's messages and statuses and the member's types; the member
//! and its [`calls`] decide the results. Every request goes through [`Api`].

pub(crate) mod auth;
mod backup;
mod call_driver;
pub(crate) mod cluster;
pub(crate) mod concurrency;
mod error_codes;
pub(crate) mod health;
pub(crate) mod kv;
pub(crate) mod kv_responses;
pub(crate) mod large_range;
pub(crate) mod lease;
pub(crate) mod maintenance;
pub(crate) mod password_hashers;
mod pending_request;
mod range_stream;
mod renewals;
mod shared_state;
pub(crate) mod watch;

use std::sync::Arc;
use std::time::Duration;

use quorate_member::calls::{self, CallError, Header, Readiness};
use quorate_member::{Error, Request, ResponseBody};
use quorate_proto::etcdserverpb::ResponseHeader;
use tokio::sync::mpsc;
use tokio::sync::watch::Receiver;
use tokio::time::{Instant, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use tonic::metadata::MetadataMap;

use self::call_driver::CallDriver;
use self::large_range::ListBudget;
pub(crate) use self::pending_request::PendingRequest;
use self::pending_request::RequestStage;
pub(crate) use self::shared_state::Services;
use crate::credentials::without_scheme;
use crate::member_channel::{
    CallAccount, MemberHandle, MemberStopped, PendingResponse, Refusal, ScanSender, WatchStream,
};
use crate::member_status::MemberStatus;
use crate::metrics::Metrics;

/// A member that takes this long to tell its status counts as unresponsive.
pub(crate) const STATUS_TIMEOUT: Duration = Duration::from_secs(3);

/// How many responses of a stream may be queued for its connection.
pub(crate) const STREAM_QUEUE_CAPACITY: usize = 4;
/// Replaces a signed token that has expired. No member knows it, so it is refused while
/// authentication is on.
const EXPIRED_TOKEN: &str = "expired";

/// Carries requests to the member and answers back, for all services: it reads the caller's token,
/// waits for a leader where one is needed, adds the header, and turns errors into etcd's.
#[derive(Clone, Debug)]
pub(crate) struct Api {
    member: MemberHandle,
    metrics: Metrics,
    lists: Arc<ListBudget>,
    cluster_id: u64,
    readiness: Receiver<Readiness>,
    /// How long a request waits for a leader.
    request_timeout: Duration,
    /// How long a stream that needs a leader continues without one. A change of leaders takes less
    /// time.
    leaderless_timeout: Duration,
}

/// The metadata that etcd's clients send beside a request.
#[derive(Clone, Debug, Default)]
struct Caller {
    /// The token that the client got when it logged in.
    token: Option<String>,
    /// When a signed token expires. The server verifies it only once, and a call may outlast it.
    expires: Option<Instant>,
    /// etcd's `hasleader`: a member without a leader has to refuse the request.
    needs_leader: bool,
    /// Pays for the answer, if that may be large.
    call: Option<CallAccount>,
}

impl Caller {
    fn of(metadata: &MetadataMap) -> Caller {
        let text = |name| metadata.get(name).and_then(|value| value.to_str().ok());
        let token = || text("token").or_else(|| text("authorization")).map(without_scheme);
        let (token, valid_for) = match crate::net::verified_identity(metadata) {
            Some((identity, valid_for)) => (Some(identity), valid_for),
            None => (token().map(str::to_owned), None),
        };
        let expires = valid_for.and_then(|time| Instant::now().checked_add(time));
        Caller { token, expires, needs_leader: text("hasleader") == Some("true"), call: None }
    }

    /// The caller of a request whose answer may be large.
    fn paying(metadata: &MetadataMap, call: Option<&CallAccount>) -> Caller {
        Caller { call: call.cloned(), ..Caller::of(metadata) }
    }

    /// The token to show to the member now.
    fn into_token(self) -> Option<String> {
        if has_passed(self.expires) { Some(EXPIRED_TOKEN.to_owned()) } else { self.token }
    }
}

fn has_passed(time: Option<Instant>) -> bool {
    time.is_some_and(|time| time <= Instant::now())
}

impl Api {
    pub(crate) fn new(
        (member, metrics): (MemberHandle, Metrics),
        cluster_id: u64,
        readiness: Receiver<Readiness>,
        (request_timeout, leaderless_timeout): (Duration, Duration),
        lists: ListBudget,
    ) -> Api {
        Api {
            member,
            metrics,
            lists: Arc::new(lists),
            cluster_id,
            readiness,
            request_timeout,
            leaderless_timeout,
        }
    }

    /// A clone for the tasks of the current runtime, with a batcher of its own.
    pub(crate) fn for_this_thread(&self) -> Api {
        Api { member: self.member.for_this_thread(), ..self.clone() }
    }

    pub(crate) fn lists(&self) -> Arc<ListBudget> {
        Arc::clone(&self.lists)
    }

    /// Sends a request to the member, with the caller that the metadata describes.
    async fn call(
        &self,
        metadata: &MetadataMap,
        request: Request,
    ) -> Result<(ResponseHeader, ResponseBody), Status> {
        Ok(self.send(Caller::of(metadata), request).answer().await?)
    }

    /// Like [`Api::call`], but returns the `Refusal` instead of a gRPC status.
    async fn call_as(
        &self,
        caller: &Caller,
        request: Request,
    ) -> Result<(ResponseHeader, ResponseBody), Refusal> {
        self.send(caller.clone(), request).answer().await
    }

    /// Sends a request at once if there is a leader. Otherwise it is sent while its answer is
    /// awaited.
    fn send(&self, caller: Caller, request: Request) -> PendingRequest {
        self.send_with(caller, request, None)
    }

    fn send_with(
        &self,
        caller: Caller,
        request: Request,
        scan_sender: ScanSender,
    ) -> PendingRequest {
        let metrics = (!request.is_read_only()).then(|| self.metrics.clone());
        let is_serializable = request.is_serializable();
        let stage = match self.readiness().admit_at_once(is_serializable, caller.needs_leader) {
            Some(Ok(())) => RequestStage::Enqueued(self.enqueue(caller, request, scan_sender)),
            Some(Err(refusal)) => RequestStage::Enqueued(Err(Refusal::Member(refusal))),
            None => {
                let api = self.clone();
                RequestStage::AwaitsLeader(Box::pin(async move {
                    let mut driver = api.driver(caller.clone());
                    calls::admit(&mut driver, is_serializable).await.map_err(to_refusal)?;
                    Ok(api.enqueue(caller, request, scan_sender))
                }))
            }
        };
        PendingRequest { stage, metrics, cluster_id: self.cluster_id }
    }

    fn enqueue(
        &self,
        mut caller: Caller,
        request: Request,
        scan_sender: ScanSender,
    ) -> Result<PendingResponse, Refusal> {
        let call = caller.call.take();
        self.member.send_with(caller.into_token(), request, scan_sender, call)
    }

    fn readiness(&self) -> Readiness {
        *self.readiness.borrow()
    }

    /// Connects one of the member's [`calls`] to this server.
    fn driver(&self, caller: Caller) -> CallDriver {
        CallDriver::new(self.clone(), caller)
    }

    /// Waits until there has been no leader for `leaderless_timeout`.
    async fn leaderless(&self) {
        let mut readiness = self.readiness.clone();
        loop {
            // If the sender is gone, the member has ended, which ends its streams as well.
            if readiness.wait_for(|now| !now.has_leader).await.is_err() {
                return std::future::pending().await;
            }
            let found = async { readiness.wait_for(|now| now.has_leader).await.is_ok() };
            match timeout(self.leaderless_timeout, found).await {
                Ok(true) => {}
                // It has ended without a leader, which the first wait would accept at once.
                Ok(false) => return std::future::pending().await,
                Err(_) => return,
            }
        }
    }

    /// Runs `serve` in a task that feeds a response stream. The stream ends early if the client
    /// leaves, if the member stops, or if `needs_leader` is set and the leader is lost.
    fn stream<T, F>(
        &self,
        needs_leader: bool,
        serve: impl FnOnce(mpsc::Sender<Result<T, Status>>) -> F,
    ) -> tonic::Response<ReceiverStream<Result<T, Status>>>
    where
        T: Send + 'static,
        F: Future<Output = Result<(), Status>> + Send + 'static,
    {
        let (answers, stream) = mpsc::channel(STREAM_QUEUE_CAPACITY);
        let (api, served) = (self.clone(), serve(answers.clone()));
        let is_refused = self.readiness().check_leader(needs_leader).is_err();
        tokio::spawn(async move {
            let ended = tokio::select! {
                () = async {}, if is_refused => Err(Refusal::Member(Error::NoLeader).into()),
                ended = served, if !is_refused => ended,
                () = api.leaderless(), if needs_leader => {
                    Err(Refusal::Member(Error::NoLeader).into())
                }
                () = api.ended() => Err(Refusal::Stopped.into()),
                () = answers.closed() => Ok(()),
            };
            if let Err(refusal) = ended {
                // The client may be gone.
                let _ = answers.send(Err(refusal)).await;
            }
        });
        tonic::Response::new(ReceiverStream::new(stream))
    }

    /// Waits until the member has ended.
    async fn ended(&self) {
        let _ = self.readiness.clone().wait_for(|_| false).await;
    }

    async fn open_stream(&self, call: Option<&CallAccount>) -> Result<WatchStream, Refusal> {
        self.member.open_stream(call).await.map_err(|MemberStopped| Refusal::Stopped)
    }

    pub(crate) async fn member_status(&self) -> Result<MemberStatus, MemberStopped> {
        self.member.status().await
    }

    const fn header_of(&self, header: Header) -> ResponseHeader {
        pending_request::to_wire(self.cluster_id, header)
    }
}

/// The error of a call that is no lock's, no election's and no status.
fn to_refusal(error: CallError) -> Refusal {
    match error {
        CallError::Refused(error) => Refusal::Member(error),
        CallError::Interrupted => Refusal::Stopped,
        CallError::Recipe(_) | CallError::Starting(_) => unreachable!("{error:?} is no refusal"),
    }
}

/// Panics because a response does not match its request, which is a bug in the member.
fn wrong_kind(request_kind: &str, answer: &ResponseBody) -> ! {
    unreachable!("the member answered a {request_kind} with {answer:?}")
}
