//! CORS: the origins whose web pages may read plain HTTP responses.

use hyper::HeaderMap;
use hyper::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN, HOST,
    HeaderValue, ORIGIN,
};

/// The origins of `--cors`. As in etcd, an empty list or `*` allows any.
pub(crate) struct Cors(pub(crate) Vec<String>);

impl Cors {
    /// The headers for the answer to a request.
    pub(super) fn headers(&self, request: &HeaderMap) -> HeaderMap {
        let Some(origin) = self.allowed_origin(request) else { return HeaderMap::new() };
        let text = HeaderValue::from_static;
        HeaderMap::from_iter([
            (ACCESS_CONTROL_ALLOW_ORIGIN, origin),
            (ACCESS_CONTROL_ALLOW_METHODS, text("POST, GET, OPTIONS, PUT, DELETE")),
            (ACCESS_CONTROL_ALLOW_HEADERS, text("accept, content-type, authorization")),
        ])
    }

    /// Browsers leave it to the server to refuse a page's WebSocket. Other clients name no origin,
    /// or the server itself.
    pub(super) fn allows_websocket(&self, request: &HeaderMap) -> bool {
        let text = |name| request.get(name).map(|value| value.to_str().unwrap_or_default());
        let Some(origin) = text(ORIGIN) else { return true };
        let hosts = origin.split_once("://").zip(text(HOST));
        let is_own = hosts.is_some_and(|((_, host), own)| host.eq_ignore_ascii_case(own));
        is_own || self.allowed_origin(request).is_some()
    }

    fn allowed_origin(&self, request: &HeaderMap) -> Option<HeaderValue> {
        if self.0.is_empty() || self.0.iter().any(|origin| origin == "*") {
            return Some(HeaderValue::from_static("*"));
        }
        // Browsers send an origin in lower case, however the operator has written it.
        let is_listed =
            |origin: &[u8]| self.0.iter().any(|it| origin.eq_ignore_ascii_case(it.as_bytes()));
        request.get(ORIGIN).filter(|origin| is_listed(origin.as_bytes())).cloned()
    }
}
