//! Runs one of the member's [`calls`] without a runtime.
//!
//! The call's [`Driver`] leaves each need in a mailbox, and yields. Whoever polls the call meets the
//! need, in this step or a later one, and polls again. The drills and the simulated cluster both do.

mod methods;

use std::any::Any;
use std::fmt;
use std::future::{poll_fn, ready};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, Waker};

use quorate_auth::passwords;
use quorate_member::calls::{
    self, CallResult, Check, Cleanup, Driver, Header, Readiness, Sender, Vitals,
};
use quorate_member::{BackupStart, Member, Request, Response, StreamResponse, Time};
use quorate_mvcc::{HistoryReader, RangeRequest, WatchRequest};

pub use self::methods::{BackupSummary, Method, Outcome};

type Visit = Box<dyn FnOnce(&mut Member, Option<&str>) -> Box<dyn Any + Send> + Send>;

/// What a call waits for. Each comment names the type that [`Task::give`] has to get.
pub enum Need {
    /// `CallResult<Response>`
    Answer(Sender, Request),
    /// `Box<dyn Any + Send>`, which the visit returns
    Visit(Visit),
    /// `()`
    Watch(WatchRequest),
    /// `CallResult<StreamResponse>`
    Response,
    /// `()`
    Pause { duration_ns: u64, until_leader: bool },
    /// `()`
    Space(Cleanup),
    /// `CallResult<()>`, when its password has had its turn
    Hash,
}

/// What a call and its runner tell each other.
#[derive(Default)]
pub struct Mailbox {
    pub now: Time,
    pub readiness: Readiness,
    pub has_left: bool,
    /// The answers that the client is to get.
    pub answers: Vec<CallResult<Outcome>>,
    /// The history of a backup that has begun.
    pub backup: Option<HistoryReader>,
    pub closes_watch: bool,
    need: Option<Need>,
    gift: Option<Box<dyn Any + Send>>,
}

pub struct Task {
    future: Pin<Box<dyn Future<Output = ()> + Send>>,
    link: Link,
}

#[derive(Clone)]
struct Link {
    mailbox: Arc<Mutex<Mailbox>>,
    needs_leader: bool,
    request_timeout_ns: u64,
}

impl Task {
    /// A login's token will contain `nonce`. Without one, the driver is to sign it.
    pub fn new(
        method: Method,
        needs_leader: bool,
        nonce: Option<String>,
        request_timeout_ns: u64,
    ) -> Task {
        let link = Link { mailbox: Arc::default(), needs_leader, request_timeout_ns };
        Task { future: Box::pin(serve(link.clone(), method, nonce)), link }
    }

    pub fn mailbox(&self) -> MutexGuard<'_, Mailbox> {
        self.link.mailbox()
    }

    /// Meets the call's last need.
    pub fn give(&mut self, gift: impl Any + Send) {
        self.mailbox().gift = Some(Box::new(gift));
    }

    /// Runs the call until its next need; `None` once it has ended.
    pub fn poll(&mut self) -> Option<Need> {
        let polled = self.future.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        polled.is_pending().then(|| self.mailbox().need.take().expect("a call yields for a need"))
    }
}

impl fmt::Debug for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Task")
    }
}

/// What the server's services do: they pass a call on, and its answers back.
async fn serve(mut link: Link, method: Method, nonce: Option<String>) {
    let client = link.clone();
    let driver = &mut link;
    let outcome = match method {
        Method::Acquire { name, lease, value } => {
            let answer = |outcome: CallResult<_>| {
                client.answer(outcome.map(|(header, place)| Outcome::Acquired(header, place)))
            };
            return calls::acquire(driver, name, lease, value, answer).await;
        }
        Method::Unlock(key) => calls::unlock(driver, key).await.map(Outcome::Released),
        Method::Resign(place) => calls::resign(driver, &place).await.map(Outcome::Released),
        Method::Proclaim(place, value) => {
            calls::proclaim(driver, &place, value).await.map(Outcome::Proclaimed)
        }
        Method::Leader(name) => {
            calls::leader(driver, &name).await.map(|(header, kv)| Outcome::Leader(header, kv))
        }
        Method::Observe(name) => {
            let tell = |header, kv| {
                client.answer(Ok(Outcome::Leader(header, kv)));
                ready(())
            };
            calls::observe(driver, name, tell).await.map(|never| match never {})
        }
        Method::LogIn { user, password } => log_in(driver, user, password, nonce).await,
        Method::Status => {
            calls::status(driver).await.map(|(header, status)| Outcome::Status(header, status))
        }
        Method::Members => {
            calls::local_members(driver).await.map(|(header, all)| Outcome::Members(header, all))
        }
        Method::Backup => calls::backup(driver).await.map(|begun| client.begin_backup(begun)),
        Method::Defragment => calls::defragment(driver).await.map(|()| Outcome::Defragmented),
        Method::Health(check) => probe(driver, check).await,
        Method::TimeToLive(id) => calls::time_to_live(driver, id, false)
            .await
            .map(|(header, lease)| Outcome::Lease(header, lease.map(|it| it.granted))),
        Method::RevokeNoLease => calls::revoke_lease(driver, None).await.map(Outcome::Answered),
        Method::ChangeNoAlarm => calls::change_no_alarm(driver).await.map(Outcome::Answered),
        Method::List(_) => {
            let all =
                RangeRequest { key: "\0".into(), range_end: "\0".into(), ..Default::default() };
            single(driver, Request::Range(all)).await
        }
        Method::Single(request) => single(driver, request).await,
    };
    client.answer(outcome);
}

async fn probe(driver: &mut Link, check: Option<Check>) -> CallResult<Outcome> {
    let vitals = driver.visit(|member, _| Vitals::of(member)).await?;
    Ok(Outcome::Health(match check {
        Some(check) => vitals.check(driver, check).await,
        None => vitals.health(driver, |_| false, false).await,
    }))
}

async fn single(driver: &mut Link, request: Request) -> CallResult<Outcome> {
    let response = calls::request(driver, request).await?;
    Ok(Outcome::Answered(Header::of(&response)))
}

async fn log_in(
    driver: &mut Link,
    user: String,
    password: String,
    nonce: Option<String>,
) -> CallResult<Outcome> {
    let hashers = driver.clone();
    let matches = move |hash: String| {
        let hashers = hashers.clone();
        let password = password.clone();
        async move {
            hashers.wait_for::<CallResult<()>>(Need::Hash).await?;
            Ok(passwords::verify(&password, &hash))
        }
    };
    let (header, token) = calls::authenticate(driver, user, nonce, matches).await?;
    Ok(Outcome::Token(header, token))
}

impl Link {
    fn mailbox(&self) -> MutexGuard<'_, Mailbox> {
        self.mailbox.lock().expect("a panic ends the run")
    }

    async fn wait_for<T: Any>(&self, need: Need) -> T {
        self.mailbox().need = Some(need);
        let gift = poll_fn(|_| self.mailbox().gift.take().map_or(Poll::Pending, Poll::Ready)).await;
        *gift.downcast().expect("a need is met with its type")
    }

    /// Returns whether the client is still there.
    fn answer(&self, answer: CallResult<Outcome>) -> bool {
        let mut mailbox = self.mailbox();
        if !mailbox.has_left {
            mailbox.answers.push(answer);
        }
        !mailbox.has_left
    }

    fn begin_backup(&self, (header, start): (Header, BackupStart)) -> Outcome {
        let summary = BackupSummary {
            through: start.history.through(),
            compacted: start.history.compacted(),
            leases: start.leases.iter().map(|(id, _)| *id).collect(),
            auth_revision: start.auth.revision(),
        };
        self.mailbox().backup = Some(start.history);
        Outcome::Backup(header, summary)
    }
}

impl Driver for Link {
    fn now(&self) -> Time {
        self.mailbox().now
    }

    fn request_timeout_ns(&self) -> u64 {
        self.request_timeout_ns
    }

    fn readiness(&self) -> Readiness {
        self.mailbox().readiness
    }

    fn needs_leader(&self) -> bool {
        self.needs_leader
    }

    fn has_left(&self) -> bool {
        self.mailbox().has_left
    }

    async fn ask(&mut self, sender: Sender, request: Request) -> CallResult<Response> {
        self.wait_for(Need::Answer(sender, request)).await
    }

    async fn visit<T: Send + 'static>(
        &mut self,
        visit: impl FnOnce(&mut Member, Option<&str>) -> T + Send + 'static,
    ) -> CallResult<T> {
        let need = Need::Visit(Box::new(|member, token| Box::new(visit(member, token))));
        let result: Box<dyn Any + Send> = self.wait_for(need).await;
        Ok(*result.downcast().expect("the visit has returned this"))
    }

    async fn watch(&mut self, watch: WatchRequest) -> CallResult<()> {
        self.wait_for::<()>(Need::Watch(watch)).await;
        Ok(())
    }

    async fn next_response(&mut self) -> CallResult<StreamResponse> {
        self.wait_for(Need::Response).await
    }

    fn unwatch(&mut self) {
        self.mailbox().closes_watch = true;
    }

    async fn wait_for_leader(&mut self, limit_ns: u64) -> CallResult<()> {
        self.wait_for::<()>(Need::Pause { duration_ns: limit_ns, until_leader: true }).await;
        Ok(())
    }

    async fn pause(&mut self, duration_ns: u64) {
        self.wait_for(Need::Pause { duration_ns, until_leader: false }).await
    }

    async fn free_space(&mut self, cleanup: Cleanup) -> CallResult<()> {
        self.wait_for::<()>(Need::Space(cleanup)).await;
        Ok(())
    }
}
