//! A client like etcd's own. It keeps its connections and its token, logs in when it is told to,
//! gives up a call that takes too long, and then tries the next member.

use std::io;
use std::ops::Range;
use std::time::Duration;

use hyper::Uri;
use hyper_util::rt::TokioIo;
use quorate_proto::etcdserverpb::{AuthenticateRequest, LeaseGrantRequest, LeaseRevokeRequest};
use quorate_server::client::{AuthClient, LeaseClient};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Response, Status};

use crate::cluster::{Cluster, MEMBERS, client_url};

pub(crate) const USER: &str = "root";
pub(crate) const PASSWORD: &str = "made-up";
/// The errors after which a client logs in. The services for locks pass on only their texts.
const NEEDS_LOGIN: [&str; 3] = [
    "etcdserver: user name is empty",
    "etcdserver: invalid auth token",
    "etcdserver: revision of auth store is old",
];

pub(crate) type Connection = InterceptedService<Channel, Token>;

pub(crate) struct Client<'a> {
    cluster: &'a Cluster,
    /// The member that gets the next call.
    pub(crate) member: usize,
    channels: [Option<Channel>; MEMBERS],
    token: Token,
    needs_login: bool,
}

/// Adds itself to each call.
#[derive(Clone, Default)]
pub(crate) struct Token(pub(crate) Option<String>);

/// A random time within these milliseconds.
pub(crate) fn millis(range: Range<u64>) -> Duration {
    Duration::from_millis(rand::random_range(range))
}

/// A connection that opens with its first call, and again after it has broken.
pub(crate) fn connect(member: usize, token: Token) -> Connection {
    InterceptedService::new(channel(member), token)
}

impl<'a> Client<'a> {
    pub(crate) fn new(cluster: &'a Cluster) -> Client<'a> {
        Client::of_member(cluster, rand::random_range(0..MEMBERS))
    }

    pub(crate) fn of_member(cluster: &'a Cluster, member: usize) -> Client<'a> {
        let (channels, token) = Default::default();
        Client { cluster, member, channels, token, needs_login: false }
    }

    /// Makes a call at one member, and drops it after `limit`.
    pub(crate) async fn call<T>(
        &mut self,
        limit: Duration,
        call: impl AsyncFnOnce(Connection) -> Result<Response<T>, Status>,
    ) -> Result<T, Status> {
        let attempt = async {
            if self.needs_login {
                self.log_in().await?;
            }
            call(self.connection()).await
        };
        let Ok(answer) = timeout(limit, attempt).await else {
            // The member learns of it by the reset of a stream, or by the end of the connection.
            self.channels[self.member].take_if(|_| rand::random());
            return Err(Status::deadline_exceeded(format!("no answer within {limit:?}")));
        };
        self.needs_login |= answer.as_ref().is_err_and(|it| NEEDS_LOGIN.contains(&it.message()));
        answer.map(Response::into_inner)
    }

    /// Repeats a call at one member after the other, until it succeeds.
    pub(crate) async fn fail_over<T>(
        &mut self,
        call: impl AsyncFn(Connection) -> Result<Response<T>, Status>,
    ) -> T {
        loop {
            if let Ok(answer) = self.call(millis(300..2_500), &call).await {
                return answer;
            }
            self.member = (self.member + 1) % MEMBERS;
            sleep(millis(10..200)).await;
        }
    }

    /// Repeats a call at one member, until it succeeds.
    pub(crate) async fn insist<T>(
        &mut self,
        call: impl AsyncFn(Connection) -> Result<Response<T>, Status>,
    ) -> T {
        loop {
            if let Ok(answer) = self.call(Duration::from_secs(2), &call).await {
                return answer;
            }
            sleep(millis(10..200)).await;
        }
    }

    pub(crate) async fn grant(&mut self, ttl: i64) -> i64 {
        let request = LeaseGrantRequest { id: 0, ttl };
        self.fail_over(async |to| LeaseClient::new(to).lease_grant(request).await).await.id
    }

    pub(crate) async fn revoke(&mut self, id: i64) {
        let request = LeaseRevokeRequest { id, grant: None };
        let revoke = async |to| LeaseClient::new(to).lease_revoke(request).await;
        self.fail_over(async |to| or_done(revoke(to).await, Code::NotFound)).await;
    }

    async fn log_in(&mut self) -> Result<(), Status> {
        let request = AuthenticateRequest { name: USER.to_owned(), password: PASSWORD.to_owned() };
        let answer = AuthClient::new(self.connection()).authenticate(request).await?;
        self.token = Token(Some(answer.into_inner().token));
        self.needs_login = false;
        self.cluster.last_token.replace(self.token.0.clone());
        Ok(())
    }

    fn connection(&mut self) -> Connection {
        let channel = self.channels[self.member].get_or_insert_with(|| channel(self.member));
        InterceptedService::new(channel.clone(), self.token.clone())
    }
}

/// Accepts the error with which a repeated change says that it is already made.
pub(crate) fn or_done<T: Default>(
    answer: Result<Response<T>, Status>,
    done: Code,
) -> Result<Response<T>, Status> {
    match answer {
        Err(status) if status.code() == done => Ok(Response::new(T::default())),
        answer => answer,
    }
}

impl Interceptor for Token {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if let Some(token) = &self.0 {
            request.metadata_mut().insert("token", token.parse().expect("a token is ASCII"));
        }
        Ok(request)
    }
}

fn channel(member: usize) -> Channel {
    let dial = tower::service_fn(|uri: Uri| async move {
        let address = uri.authority().expect("the URL has one").to_string();
        Ok::<_, io::Error>(TokioIo::new(TcpStream::connect(address).await?))
    });
    let endpoint = Endpoint::from_shared(client_url(member)).expect("it is a URL");
    endpoint.executor(Executor).connect_with_connector_lazy(dial)
}

struct Executor;

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for Executor {
    fn execute(&self, task: F) {
        tokio::spawn(task);
    }
}
