//! Answers plain HTTP on the same port as gRPC: the gateway, the member's health, its version, and
//! its metrics. Paths, answers and names are etcd's.

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use hyper::body::Incoming;
use hyper::header::{ALLOW, CONTENT_ENCODING, CONTENT_TYPE, DATE};
use hyper::{Method, Request, StatusCode};
use quorate_raft::{NodeId, Role};
use serde_json::json;

use super::compression;
use super::cors::Cors;
use super::gateway::{self, Gateway, json_response};
use super::handler_trait::Client;
use super::health_probes::Probe;
use crate::ETCD_VERSION;
use crate::api::Api;
use crate::metrics::{self, Metrics};

/// The plain HTTP handler of a port.
pub(crate) struct Http {
    pub(crate) api: Api,
    pub(crate) metrics: Metrics,
    pub(crate) quota_bytes: Option<u64>,
    /// The gateway, unless the address serves only health and metrics.
    pub(crate) gateway: Option<Gateway>,
    pub(crate) cors: Cors,
}

/// An endpoint that reports on the member.
enum Endpoint {
    Probe(Probe),
    Metrics,
    Version,
    Variables,
}

impl Http {
    pub(super) async fn answer(&self, request: Request<Incoming>, client: &Client) -> Response {
        // A metrics port sends no CORS headers: web pages have no reason to read it.
        let cors = self.gateway.as_ref().map(|_| self.cors.headers(request.headers()));
        let mut response = match *request.method() {
            Method::OPTIONS => StatusCode::OK.into_response(),
            _ => self.route(request, client).await,
        };
        response.headers_mut().extend(cors.unwrap_or_default());
        dated(response)
    }

    async fn route(&self, request: Request<Incoming>, client: &Client) -> Response {
        let (path, query) = (request.uri().path(), request.uri().query().unwrap_or_default());
        if let Some(gateway) =
            self.gateway.as_ref().filter(|_| gateway::method_path(path).is_some())
        {
            if self.expects_login_by_certificate(client).await {
                let what = "the gateway does not log in by a certificate's CommonName: use gRPC, \
                    or a certificate without one and a token\n";
                return (StatusCode::BAD_REQUEST, what).into_response();
            }
            let headers = request.headers();
            if gateway::is_websocket(headers) && !self.cors.allows_websocket(headers) {
                return (StatusCode::FORBIDDEN, "the page's origin is not in --cors\n")
                    .into_response();
            }
            return gateway.answer(request.map(Body::new), client).await;
        }
        let page = match path {
            "/metrics" => Endpoint::Metrics,
            "/version" => Endpoint::Version,
            "/debug/vars" => Endpoint::Variables,
            path => match Probe::at(path) {
                Some(probe) => Endpoint::Probe(probe),
                None => return (StatusCode::NOT_FOUND, "404 page not found\n").into_response(),
            },
        };
        if ![Method::GET, Method::HEAD].contains(request.method()) {
            let refusal =
                (StatusCode::METHOD_NOT_ALLOWED, [(ALLOW, "GET")], "Method Not Allowed\n");
            return refusal.into_response();
        }
        let answer = match page {
            Endpoint::Probe(probe) => Some(probe.answer(&self.api, &self.metrics, query).await),
            Endpoint::Metrics => self.scrape(compression::prefers_gzip(request.headers())).await,
            Endpoint::Version => Some(version()),
            Endpoint::Variables => self.variables().await,
        };
        let stopped = (StatusCode::SERVICE_UNAVAILABLE, "the member has stopped\n");
        answer.unwrap_or_else(|| stopped.into_response())
    }

    /// Whether the client's certificate would log it in over gRPC. As in etcd, the gateway refuses
    /// such a client rather than treat it as another user.
    async fn expects_login_by_certificate(&self, client: &Client) -> bool {
        client.user.is_named() && self.api.member_status().await.is_ok_and(|status| status.has_auth)
    }

    async fn scrape(&self, in_gzip: bool) -> Option<Response> {
        let status = self.api.member_status().await.ok()?;
        let kind = [(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")];
        let text = self.metrics.render(&status, self.quota_bytes);
        Some(match in_gzip {
            true => {
                let packed = compression::gzip(text.as_bytes());
                (kind, [(CONTENT_ENCODING, "gzip")], packed).into_response()
            }
            false => (kind, text).into_response(),
        })
    }

    /// `/debug/vars`: etcd's variables, without those about Go's runtime and the command line.
    async fn variables(&self) -> Option<Response> {
        let status = self.api.member_status().await.ok()?;
        let id = |id: Option<NodeId>| format!("{:x}", id.map_or(0, |id| id.0));
        let state = match status.role {
            Role::Leader => "StateLeader",
            Role::Candidate => "StateCandidate",
            Role::PreCandidate => "StatePreCandidate",
            Role::Follower => "StateFollower",
        };
        let variables = json!({
            "file_descriptor_limit": metrics::max_open_files(),
            "raft.status": {
                "id": id(Some(status.member)),
                "term": status.term.0,
                "commit": status.commit.0,
                "lead": id(status.leader),
                "raftState": state,
                "applied": status.applied.0,
            },
        });
        Some(json_response(StatusCode::OK, format!("{variables}\n")))
    }
}

fn version() -> Response {
    let version = ETCD_VERSION;
    let body = format!(
        "{{\"etcdserver\":\"{version}\",\"etcdcluster\":\"{version}\",\"storage\":\"{version}\"}}"
    );
    json_response(StatusCode::OK, body)
}

/// Answers of plain HTTP have a date. Those of gRPC have none, as in etcd.
fn dated(mut response: Response) -> Response {
    #[expect(clippy::disallowed_methods, clippy::disallowed_types, reason = "it is the real date")]
    let now = httpdate::fmt_http_date(std::time::SystemTime::now());
    response.headers_mut().insert(DATE, now.parse().expect("a date can stand in a header"));
    response
}
