//! Ends a gRPC call at the deadline that its client has set.

use std::convert::Infallible;
use std::time::Duration;

use hyper::{HeaderMap, Response};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::BoxFuture;

type Answer = BoxFuture<Response<Body>, Infallible>;

/// Replaces an answer that does not begin within the timeout by gRPC's refusal.
pub(super) fn within(timeout: Option<Duration>, answer: Answer) -> Answer {
    let Some(timeout) = timeout else { return answer };
    Box::pin(async move {
        let late = |_| Ok(Status::deadline_exceeded("context deadline exceeded").into_http());
        tokio::time::timeout(timeout, answer).await.unwrap_or_else(late)
    })
}

/// How long the client waits for an answer, if it says so: up to eight digits and a unit.
pub(super) fn timeout(headers: &HeaderMap) -> Option<Duration> {
    let (unit, digits) = headers.get("grpc-timeout")?.as_bytes().split_last()?;
    let count: u32 =
        str::from_utf8(digits).ok().filter(|digits| digits.len() <= 8)?.parse().ok()?;
    let unit = match unit {
        b'H' => Duration::from_secs(3_600),
        b'M' => Duration::from_secs(60),
        b'S' => Duration::from_secs(1),
        b'm' => Duration::from_millis(1),
        b'u' => Duration::from_micros(1),
        b'n' => Duration::from_nanos(1),
        _ => return None,
    };
    Some(unit * count)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_is_read_as_grpc_writes_it_and_any_other_text_is_none() {
        let read = |text: &str| {
            let mut headers = HeaderMap::new();
            headers.insert("grpc-timeout", text.parse().expect("it can stand in a header"));
            timeout(&headers)
        };
        assert_eq!(read("4999870u"), Some(Duration::from_micros(4_999_870)));
        assert_eq!(read("2M"), Some(Duration::from_secs(120)));
        assert_eq!(read("99999999H"), Some(Duration::from_secs(99_999_999 * 3_600)));
        for text in ["", "S", "5", "5s", "-1S", "123456789n"] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
