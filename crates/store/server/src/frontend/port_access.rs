//! Decides which requests a port accepts, before any service sees them.

use hyper::header::{CONTENT_TYPE, HOST, HeaderValue};
use hyper::http::uri::Authority;
use hyper::{Request, Response, StatusCode, Version};
use quorate_member::calls::urls::Host;
use tonic::body::Body;
use tonic::{Code, Status};

use super::gateway;
use crate::settings::{PortKind, Settings};

/// The rules of one port.
#[derive(Debug)]
pub(super) struct PortAccess {
    pub(super) serves: PortKind,
    pub(super) logs_in_by_certificate: bool,
    has_gateway: bool,
    host_whitelist: Vec<Host>,
}

impl PortAccess {
    pub(super) fn new(serves: PortKind, settings: &Settings) -> PortAccess {
        let takes_any =
            serves == PortKind::Metrics || settings.host_whitelist.iter().any(|it| it == "*");
        let hosts = settings.host_whitelist.iter().map(|host| Host::of(host));
        PortAccess {
            serves,
            logs_in_by_certificate: settings.client_certificates.client_cert_auth,
            has_gateway: settings.enable_grpc_gateway,
            host_whitelist: if takes_any { Vec::new() } else { hosts.collect() },
        }
    }

    /// The error response, if this port does not accept the request.
    pub(super) fn refusal<B>(&self, request: &Request<B>, is_tls: bool) -> Option<Response<Body>> {
        let not_here =
            |why| Some(refuse(request, (StatusCode::NOT_FOUND, Code::Unimplemented), why));
        match (self.serves, is_for_grpc(request)) {
            (PortKind::Http, true) => not_here("gRPC is served at --listen-client-urls"),
            (_, true) => None,
            (PortKind::Grpc, false) => not_here("HTTP is served at --listen-client-http-urls"),
            (PortKind::Peers, false) => not_here("this port is for the other members"),
            _ if !is_tls && !self.takes_host_of(request) => {
                // A page in a browser could otherwise reach the member by DNS rebinding.
                let codes = (StatusCode::MISDIRECTED_REQUEST, Code::PermissionDenied);
                Some(refuse(request, codes, "the request's host is not in --host-whitelist"))
            }
            _ if !self.has_gateway && gateway::method_path(request.uri().path()).is_some() => {
                not_here("404 page not found")
            }
            _ => None,
        }
    }

    fn takes_host_of<B>(&self, request: &Request<B>) -> bool {
        if self.host_whitelist.is_empty() {
            return true;
        }
        let header = || Authority::try_from(request.headers().get(HOST)?.as_bytes()).ok();
        request
            .uri()
            .authority()
            .cloned()
            .or_else(header)
            .is_some_and(|named| self.host_whitelist.contains(&Host::of(named.host())))
    }
}

/// Whether the path names a gRPC service, whose name has a dot. This ignores the headers, as
/// routing does: a client can put anything there.
fn is_for_grpc<B>(request: &Request<B>) -> bool {
    let mut service = request.uri().path().bytes().skip(1).take_while(|byte| *byte != b'/');
    request.version() == Version::HTTP_2 && service.any(|byte| byte == b'.')
}

/// A refusal in the protocol of the request.
pub(super) fn refuse<B>(
    request: &Request<B>,
    (status, code): (StatusCode, Code),
    why: &str,
) -> Response<Body> {
    if is_for_grpc(request) {
        return Status::new(code, why).into_http();
    }
    let mut response = Response::new(Body::new(format!("{why}\n")));
    *response.status_mut() = status;
    let text = HeaderValue::from_static("text/plain; charset=utf-8");
    response.headers_mut().insert(CONTENT_TYPE, text);
    response
}
