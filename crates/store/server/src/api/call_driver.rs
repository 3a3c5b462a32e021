//! Runs the member's [`calls`](quorate_member::calls) on the server's tasks.

use std::future::poll_fn;
use std::time::Duration;

use quorate_member::calls::{CallError, CallResult, Cleanup, Driver, Readiness, Sender};
use quorate_member::{Error, Member, Request, Response, StreamRequest, StreamResponse, Time};
use quorate_mvcc::WatchRequest;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::pending_request::RequestStage;
use super::{Api, Caller, PendingRequest};
use crate::member_channel::{MemberStopped, Refusal, WatchStream};
use crate::options::nanos;

/// A watch is of one key, or ends at its first event, so it needs little flow-control credit.
const WATCH_CREDIT_BYTES: u64 = 1 << 16;

pub(super) struct CallDriver {
    api: Api,
    caller: Caller,
    begun: Instant,
    stream: Option<WatchStream>,
    /// Is closed when the client leaves. Other calls are just dropped then.
    client: Option<watch::Sender<()>>,
}

impl CallDriver {
    pub(super) fn new(api: Api, caller: Caller) -> CallDriver {
        CallDriver { api, caller, begun: Instant::now(), stream: None, client: None }
    }

    /// For a call that outlives its client, which is there until the result is dropped.
    pub(super) fn follow_client(&mut self) -> watch::Receiver<()> {
        self.client.insert(watch::Sender::new(())).subscribe()
    }
}

impl Driver for CallDriver {
    fn now(&self) -> Time {
        Time(nanos(self.begun.elapsed()))
    }

    fn request_timeout_ns(&self) -> u64 {
        nanos(self.api.request_timeout)
    }

    fn readiness(&self) -> Readiness {
        self.api.readiness()
    }

    fn needs_leader(&self) -> bool {
        self.caller.needs_leader
    }

    fn has_left(&self) -> bool {
        self.client.as_ref().is_some_and(watch::Sender::is_closed)
    }

    async fn ask(&mut self, sender: Sender, request: Request) -> CallResult<Response> {
        let caller = match sender {
            Sender::Client => self.caller.clone(),
            Sender::CleanUp => Caller { expires: None, ..self.caller.clone() },
            Sender::Member => Caller::default(),
        };
        let api = &self.api;
        let metrics = (!request.is_read_only()).then(|| api.metrics.clone());
        let stage = RequestStage::Enqueued(api.enqueue(caller, request, None));
        Ok(PendingRequest { stage, metrics, cluster_id: api.cluster_id }.response().await?)
    }

    async fn visit<T: Send + 'static>(
        &mut self,
        visit: impl FnOnce(&mut Member, Option<&str>) -> T + Send + 'static,
    ) -> CallResult<T> {
        let token = self.caller.clone().into_token();
        Ok(self.api.member.visit(move |member| visit(member, token.as_deref())).await?)
    }

    async fn watch(&mut self, watch: WatchRequest) -> CallResult<()> {
        let stream = self.stream.insert(self.api.open_stream(None).await?);
        let identify = self.caller.clone().into_token().map(StreamRequest::Identify);
        let begin = [StreamRequest::Room(WATCH_CREDIT_BYTES), StreamRequest::Create(watch)];
        for request in identify.into_iter().chain(begin) {
            stream.send(request).await?;
        }
        Ok(())
    }

    async fn next_response(&mut self) -> CallResult<StreamResponse> {
        let stream = self.stream.as_mut().expect("the call has a watch");
        let has_left = async {
            match &self.client {
                Some(client) => client.closed().await,
                None => std::future::pending().await,
            }
        };
        let queued = tokio::select! {
            biased;
            () = has_left => None,
            queued = poll_fn(|context| stream.poll_next(context)) => queued,
        };
        let queued = queued.ok_or(CallError::Interrupted)?;
        stream.send(StreamRequest::Room(queued.credit)).await?;
        Ok(queued.result?)
    }

    fn unwatch(&mut self) {
        self.stream = None;
    }

    async fn wait_for_leader(&mut self, limit_ns: u64) -> CallResult<()> {
        let has_leader = self.api.readiness.wait_for(|now| now.has_leader);
        match timeout(Duration::from_nanos(limit_ns), has_leader).await {
            Ok(Err(_)) => Err(CallError::Interrupted),
            Ok(Ok(_)) | Err(_) => Ok(()),
        }
    }

    async fn pause(&mut self, duration_ns: u64) {
        sleep(Duration::from_nanos(duration_ns)).await;
    }

    async fn free_space(&mut self, cleanup: Cleanup) -> CallResult<()> {
        Ok(self.api.member.clean_up(cleanup).await?)
    }
}

impl From<Refusal> for CallError {
    fn from(refusal: Refusal) -> CallError {
        match refusal {
            Refusal::Member(error) => error.into(),
            Refusal::Overloaded => Error::TooManyRequests.into(),
            Refusal::Stopped => CallError::Interrupted,
        }
    }
}

impl From<MemberStopped> for CallError {
    fn from(_: MemberStopped) -> CallError {
        CallError::Interrupted
    }
}
