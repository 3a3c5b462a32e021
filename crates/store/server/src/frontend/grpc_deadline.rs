//! Ends a gRPC call at the deadline that its client has set.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use hyper::HeaderMap;
use hyper::body::{Body as HttpBody, Frame};
use tokio::time::{Instant, Sleep, sleep_until, timeout_at};
use tonic::Status;
use tonic::body::Body;

/// Parses the `grpc-timeout` header, if there is one. The error is its malformed value.
pub(super) fn timeout(headers: &HeaderMap) -> Result<Option<Duration>, String> {
    let Some(text) = headers.get("grpc-timeout").map(|text| text.as_bytes()) else {
        return Ok(None);
    };
    parse(text).map(Some).ok_or_else(|| String::from_utf8_lossy(text).into_owned())
}

/// Reads up to eight digits and a unit.
fn parse(text: &[u8]) -> Option<Duration> {
    let (unit, digits) = text.split_last()?;
    if digits.len() > 8 || !digits.iter().all(u8::is_ascii_digit) {
        return None;
    }
    let count: u32 = str::from_utf8(digits).ok()?.parse().ok()?;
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

pub(super) fn exceeded() -> Status {
    Status::deadline_exceeded("context deadline exceeded")
}

/// Gives up work that is not done by the deadline.
pub(super) async fn within<F: Future>(
    deadline: Option<Instant>,
    work: F,
) -> Result<F::Output, Status> {
    match deadline {
        Some(deadline) => timeout_at(deadline, work).await.map_err(|_| exceeded()),
        None => Ok(work.await),
    }
}

/// A stream of answers that ends at the deadline.
pub(super) struct DeadlineBody {
    /// `None` once the deadline has passed.
    answers: Option<Body>,
    deadline: Option<Pin<Box<Sleep>>>,
}

impl DeadlineBody {
    pub(super) fn new(answers: Body, deadline: Option<Instant>) -> DeadlineBody {
        DeadlineBody { answers: Some(answers), deadline: deadline.map(sleep_until).map(Box::pin) }
    }
}

impl HttpBody for DeadlineBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let DeadlineBody { answers: Some(answers), deadline } = &mut *self else {
            return Poll::Ready(None);
        };
        if !deadline.as_mut().is_some_and(|deadline| deadline.as_mut().poll(context).is_ready()) {
            return Pin::new(answers).poll_frame(context);
        }
        self.answers = None;
        let mut trailers = HeaderMap::new();
        Poll::Ready(Some(exceeded().add_header(&mut trailers).map(|()| Frame::trailers(trailers))))
    }

    fn is_end_stream(&self) -> bool {
        self.answers.as_ref().is_none_or(Body::is_end_stream)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_is_read_as_grpc_writes_it_and_any_other_text_is_none() {
        assert_eq!(parse(b"4999870u"), Some(Duration::from_micros(4_999_870)));
        assert_eq!(parse(b"2M"), Some(Duration::from_secs(120)));
        assert_eq!(parse(b"99999999H"), Some(Duration::from_secs(99_999_999 * 3_600)));
        for text in ["", "S", "5", "5s", "-1S", "+1S", "123456789n"] {
            assert_eq!(parse(text.as_bytes()), None, "{text}");
        }
    }
}
