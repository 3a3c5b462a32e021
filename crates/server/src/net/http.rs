//! Answers plain HTTP on the same port as gRPC: the member's health, its version, and its metrics.
//! Paths, answers and names are etcd's.

use std::convert::Infallible;
use std::sync::Arc;

use axum::Router;
use axum::body::{Bytes, HttpBody};
use axum::extract::{RawQuery, Request, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use http_body_util::BodyExt as _;
use quorate_member::{Alarm, AlarmKind};
use tokio::time::Instant;
use tonic::service::Routes;
use tonic::{Code, Status};

use super::gateway;
use super::login::{self, Signer};
use crate::api::{Api, VERSION};
use crate::metrics::{Method, Metrics};

/// Whether callers are identified by certificates, or by signed tokens.
type Logins = (bool, Option<Arc<Signer>>);

/// Whether requests are identified here. Only members with certificates or signed tokens do so, since
/// it costs each request time.
pub(crate) fn identifies((knows_clients, signer): &Logins) -> bool {
    *knows_clients || signer.is_some()
}

/// Adds plain HTTP to the gRPC services, and an answer for unknown paths.
pub(crate) fn with_plain_http(
    services: Routes,
    (api, metrics): (Api, Metrics),
    logins: Logins,
    quota_bytes: Option<u64>,
) -> Routes {
    let counted = from_fn_with_state(metrics.clone(), count);
    let mut services = services.into_axum_router();
    if identifies(&logins) {
        services = services.layer(from_fn_with_state(logins.1, login::identify));
    }
    let services = services.layer(counted);
    let gateway = gateway::to(&services);
    services.merge(plain((api, metrics), quota_bytes)).merge(gateway).fallback(unknown).into()
}

/// The routes for an address that serves only health and metrics.
pub(crate) fn metrics_only(about: (Api, Metrics), quota_bytes: Option<u64>) -> Routes {
    plain(about, quota_bytes).fallback(unknown).into()
}

fn plain((api, metrics): (Api, Metrics), quota_bytes: Option<u64>) -> Router {
    Router::new()
        .route("/health", get(health))
        .route("/livez", get(livez))
        .route("/readyz", get(readyz))
        .route("/version", get(version))
        .route("/metrics", get(move |State(api): State<Api>| scrape(api, metrics, quota_bytes)))
        .with_state(api)
}

/// Counts requests and their answers.
async fn count(State(metrics): State<Metrics>, request: Request, next: Next) -> Response {
    let method = metrics.of_method(request.uri().path());
    let answer = async { Ok(next.run(request).await) };
    let counted = match method {
        Some(method) if method.is_stream() => {
            count_stream(method, answer).await.map(IntoResponse::into_response)
        }
        Some(method) => count_answer(method, answer).await,
        None => answer.await.map(in_etcds_words),
    };
    counted.unwrap_or_else(|never| match never {})
}

/// Counts a request whose answer is a stream. It counts as answered when the stream has ended.
pub(crate) async fn count_stream<B>(
    method: Arc<Method>,
    answer: impl Future<Output = Result<axum::http::Response<B>, Infallible>>,
) -> Result<axum::http::Response<tonic::body::Body>, Infallible>
where
    B: HttpBody<Data = Bytes, Error: Into<axum::BoxError>> + Default + Send + 'static,
{
    let begun = Instant::now();
    method.started();
    let response = in_etcds_words(answer.await?);
    // A stream that is refused at once has the status in its headers.
    if let Some(refusal) = Status::from_header_map(response.headers()) {
        method.handled(refusal.code(), begun.elapsed());
        return Ok(response.map(tonic::body::Body::new));
    }
    let stream = Stream { method, begun, code: Code::Cancelled };
    Ok(response.map(|body| tonic::body::Body::new(stream.until_its_end(body))))
}

/// Counts a request that has one answer.
pub(crate) async fn count_answer<B: Default>(
    method: Arc<Method>,
    answer: impl Future<Output = Result<axum::http::Response<B>, Infallible>>,
) -> Result<axum::http::Response<B>, Infallible> {
    let begun = Instant::now();
    method.started();
    let response = in_etcds_words(answer.await?);
    // A refusal has the status in its headers.
    let refusal = Status::from_header_map(response.headers());
    method.handled(refusal.map_or(Code::Ok, |refusal| refusal.code()), begun.elapsed());
    Ok(response)
}

/// Counts a stream when it ends. Without a status at its end, the client has cancelled it.
struct Stream {
    method: Arc<Method>,
    begun: Instant,
    code: Code,
}

impl Stream {
    fn until_its_end<B: HttpBody>(
        mut self,
        body: B,
    ) -> impl HttpBody<Data = B::Data, Error = B::Error> {
        body.map_frame(move |frame| {
            let stream = &mut self;
            if let Some(trailers) = frame.trailers_ref() {
                let status = Status::from_header_map(trailers);
                stream.code = status.map_or(Code::Ok, |status| status.code());
            }
            frame
        })
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        self.method.handled(self.code, self.begun.elapsed());
    }
}

/// Translates tonic's refusal of a message that is too large. tonic refuses it before any service
/// sees it.
fn in_etcds_words<B: Default>(response: axum::http::Response<B>) -> axum::http::Response<B> {
    let refusal = response.extensions().get::<Status>();
    let sizes = refusal.and_then(|refusal| {
        let sizes = refusal.message().split_once("too large: found ")?.1;
        let (found, limit) = sizes.strip_suffix(" bytes")?.split_once(" bytes, the limit is: ")?;
        Some(format!("grpc: received message larger than max ({found} vs. {limit})"))
    });
    match sizes {
        Some(sizes) => Status::resource_exhausted(sizes).into_http(),
        None => response,
    }
}

/// Whether a request or an answer is one of gRPC.
pub(crate) fn is_grpc(headers: &HeaderMap) -> bool {
    headers.get(CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"))
}

async fn unknown(headers: HeaderMap, uri: Uri) -> Response {
    if !is_grpc(&headers) {
        return (StatusCode::NOT_FOUND, "404 page not found\n").into_response();
    }
    let service = uri.path().trim_start_matches('/').split('/').next().unwrap_or_default();
    Status::unimplemented(format!("unknown service {service}")).into_http()
}

/// A check of the member's health.
#[derive(Clone, Copy)]
enum Check {
    DataCorruption,
    SerializableRead,
    LinearizableRead,
}

impl Check {
    const LIVE: &[Check] = &[Check::SerializableRead];
    const READY: &[Check] =
        &[Check::DataCorruption, Check::SerializableRead, Check::LinearizableRead];

    const fn name(self) -> &'static str {
        match self {
            Check::DataCorruption => "data_corruption",
            Check::SerializableRead => "serializable_read",
            Check::LinearizableRead => "linearizable_read",
        }
    }

    /// The problem that the check has found, if there is one.
    async fn run(self, api: &Api) -> Result<(), String> {
        match self {
            Check::DataCorruption => {
                let (_, status) = api
                    .member_status()
                    .await
                    .map_err(|refusal| Status::from(refusal).message().to_owned())?;
                let is_corrupt = |alarm: &Alarm| alarm.kind == AlarmKind::Corrupt;
                match status.alarms.iter().any(is_corrupt) {
                    true => Err("alarm activated: CORRUPT".to_owned()),
                    false => Ok(()),
                }
            }
            Check::SerializableRead => api.can_read(true).await,
            Check::LinearizableRead => api.can_read(false).await,
        }
    }
}

/// Whether a query contains this part.
fn asks(query: Option<&str>, part: &str) -> bool {
    query.is_some_and(|query| query.split('&').any(|other| other == part))
}

async fn livez(State(api): State<Api>, RawQuery(query): RawQuery) -> Response {
    run_checks(&api, Check::LIVE, query.as_deref()).await
}

async fn readyz(State(api): State<Api>, RawQuery(query): RawQuery) -> Response {
    run_checks(&api, Check::READY, query.as_deref()).await
}

/// Runs all checks that are not excluded. The answer lists each result if a check fails, or if the
/// query asks for it.
async fn run_checks(api: &Api, checks: &[Check], query: Option<&str>) -> Response {
    let (mut report, mut are_well) = (String::new(), true);
    for check in checks.iter().filter(|check| !asks(query, &format!("exclude={}", check.name()))) {
        match check.run(api).await {
            Ok(()) => report += &format!("[+]{} ok\n", check.name()),
            Err(wrong) => {
                are_well = false;
                report += &format!("[-]{} failed: {wrong}\n", check.name());
            }
        }
    }
    match are_well {
        true if ["verbose", "verbose=", "verbose=true"].iter().any(|part| asks(query, part)) => {
            (StatusCode::OK, report + "ok\n")
        }
        true => (StatusCode::OK, "ok\n".to_owned()),
        false => (StatusCode::SERVICE_UNAVAILABLE, report),
    }
    .into_response()
}

async fn health(State(api): State<Api>, RawQuery(query): RawQuery) -> Response {
    let asked = |part: &str| asks(query.as_deref(), part);
    let wrong = match api.member_status().await {
        Err(_) => Some("SERVER STOPPED".to_owned()),
        Ok((_, status)) => {
            let names = status.alarms.iter().map(|alarm| match alarm.kind {
                AlarmKind::NoSpace => "NOSPACE",
                AlarmKind::Corrupt => "CORRUPT",
            });
            let alarm = names.into_iter().find(|name| !asked(&format!("exclude={name}")));
            let is_serializable = asked("serializable=true");
            match alarm {
                Some(name) => Some(format!("ALARM {name}")),
                None if status.leader.is_none() && !is_serializable => {
                    Some("RAFT NO LEADER".to_owned())
                }
                None => api
                    .can_read(is_serializable)
                    .await
                    .err()
                    .map(|why| format!("RANGE ERROR:{why}")),
            }
        }
    };
    let code = if wrong.is_some() { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::OK };
    let (is_well, reason) = (wrong.is_none(), wrong.unwrap_or_default().replace(['"', '\\'], "'"));
    let body = format!("{{\"health\":\"{is_well}\",\"reason\":\"{reason}\"}}");
    (code, [(CONTENT_TYPE, "application/json")], body).into_response()
}

async fn version() -> Response {
    let body = format!(
        "{{\"etcdserver\":\"{VERSION}\",\"etcdcluster\":\"{VERSION}\",\"storage\":\"{VERSION}\"}}"
    );
    ([(CONTENT_TYPE, "application/json")], body).into_response()
}

async fn scrape(api: Api, metrics: Metrics, quota_bytes: Option<u64>) -> Response {
    let Ok((_, status)) = api.member_status().await else {
        return StatusCode::SERVICE_UNAVAILABLE.into_response();
    };
    let kind = "text/plain; version=0.0.4; charset=utf-8";
    ([(CONTENT_TYPE, kind)], metrics.render(&status, quota_bytes)).into_response()
}
