//! Splits a request's body into JSON objects as it arrives, and converts them to gRPC messages.
//!
//! Each byte is scanned once and parsed once, so the time is linear in the body's size. An object's
//! size and the time that it takes to arrive are limited.

use std::time::Duration;

use axum::body::{Body, HttpBody as _};
use bytes::{Buf as _, Bytes};
use futures_util::stream;
use http_body_util::BodyExt as _;
use prost_reflect::MessageDescriptor;
use tokio::task::coop::consume_budget;
use tokio::time::timeout;
use tonic::Status;

use super::json_to_protobuf;
use crate::frontend::message_limits::MessageLimits;
use crate::frontend::upload_budget::Upload;

/// How long the rest of a refused body is still read. Closing a connection with unread bytes resets
/// it, and a client that is still sending would lose the refusal.
pub(super) const LINGER_TIMEOUT: Duration = Duration::from_secs(5);

/// The messages in a body.
pub(super) struct Requests {
    body: Body,
    kind: MessageDescriptor,
    limits: MessageLimits,
    /// The rest of the last chunk.
    unread: Bytes,
    upload: Upload,
    /// The number of bytes consumed since the last object of a stream.
    passed: usize,
}

impl Requests {
    pub(super) fn new(
        body: Body,
        kind: MessageDescriptor,
        limits: MessageLimits,
        upload: Upload,
    ) -> Requests {
        Requests { body, kind, limits, unread: Bytes::new(), upload, passed: 0 }
    }

    /// Reads the message of a unary request. As in etcd, an empty body stands for an empty message,
    /// and anything after the first object is ignored.
    pub(super) async fn only(mut self) -> Result<Body, Status> {
        let limits = self.limits;
        let read = async {
            self.check_size(usize::try_from(self.body.size_hint().lower()).unwrap_or(usize::MAX))?;
            let last = match self.peek().await? {
                Some(_) => self.read_object().await?,
                None => Bytes::from_static(b"{}"),
            };
            // The client may still stall, so the object stays within the budget.
            self.upload.push(&last)?;
            drop(last);
            self.skip_rest().await?;
            let object = self.upload.finish(Bytes::new())?;
            json_to_protobuf::to_message(&self.kind, &object)
        };
        let message = timeout(limits.timeout, read).await.map_err(|_| limits.too_slow())?;
        message.map(Body::from).inspect_err(|_| self.linger())
    }

    /// Reads the messages of a client stream. As in etcd, anything after the last object is
    /// ignored.
    pub(super) fn all(self) -> Body {
        Body::from_stream(stream::try_unfold((self, true), async |(mut requests, is_first)| {
            match requests.next(is_first).await {
                Ok(message) => Ok(message.map(|message| (message, (requests, false)))),
                Err(refusal) => {
                    requests.linger();
                    Err(refusal)
                }
            }
        }))
    }

    async fn next(&mut self, is_first: bool) -> Result<Option<Vec<u8>>, Status> {
        // Yields to other clients: one chunk of a body may hold a hundred thousand objects.
        consume_budget().await;
        self.passed = 0;
        match self.peek().await? {
            Some(byte) if byte == b'{' || is_first => {
                let limits = self.limits;
                let last = timeout(limits.timeout, self.read_object()).await;
                let object = self.upload.finish(last.map_err(|_| limits.too_slow())??)?;
                json_to_protobuf::to_message(&self.kind, &object).map(Some)
            }
            _ => self.skip_rest().await.map(|()| None),
        }
    }

    /// Skips white space, and returns the next byte.
    async fn peek(&mut self) -> Result<Option<u8>, Status> {
        loop {
            let blank = self.unread.len() - self.unread.trim_ascii_start().len();
            self.unread.advance(blank);
            self.passed += blank;
            if !self.unread.is_empty() || !self.fill().await? {
                return Ok(self.unread.first().copied());
            }
        }
    }

    /// Reads the object with which the unread bytes begin. Returns its last piece; the upload has the
    /// others.
    async fn read_object(&mut self) -> Result<Bytes, Status> {
        if let [byte, ..] = self.unread[..]
            && byte != b'{'
        {
            let byte = byte.escape_ascii();
            let what = format!("a request is a JSON object, and cannot begin with '{byte}'");
            return Err(Status::invalid_argument(what));
        }
        let mut nesting = Nesting::default();
        loop {
            if let Some(last) = self.unread.iter().position(|byte| nesting.ends(*byte)) {
                let length = last + 1;
                self.passed += length;
                self.check_size(self.passed)?;
                return Ok(self.unread.split_to(length));
            }
            self.upload.push(&self.unread)?;
            if !self.fill().await? {
                return Err(Status::invalid_argument("unexpected EOF"));
            }
        }
    }

    async fn skip_rest(&mut self) -> Result<(), Status> {
        while self.fill().await? {}
        Ok(())
    }

    /// Passes the unread bytes, and reads the next chunk of the body; false at its end.
    async fn fill(&mut self) -> Result<bool, Status> {
        self.passed += std::mem::take(&mut self.unread).len();
        self.check_size(self.passed)?;
        let Some(frame) = self.body.frame().await else { return Ok(false) };
        let frame = frame.map_err(|error| Status::from_error(error.into_inner()))?;
        self.unread = frame.into_data().unwrap_or_default();
        Ok(true)
    }

    fn check_size(&self, bytes: usize) -> Result<(), Status> {
        if bytes > self.limits.max_bytes { Err(too_large(self.limits.max_bytes)) } else { Ok(()) }
    }

    fn linger(self) {
        let mut body = self.body;
        let drain = async move {
            while let Some(Ok(_)) = body.frame().await {
                consume_budget().await;
            }
        };
        tokio::spawn(timeout(LINGER_TIMEOUT, drain));
    }
}

pub(super) fn too_large(max_bytes: usize) -> Status {
    Status::resource_exhausted(format!(
        "the request has more than {max_bytes} bytes of JSON; send less at once, or raise \
         --max-request-bytes"
    ))
}

/// Follows the braces and strings of a JSON object, to find its end. The parser checks the rest.
#[derive(Default)]
struct Nesting {
    depth: usize,
    in_string: bool,
    is_escaped: bool,
}

impl Nesting {
    /// Consumes a byte, and returns whether it ends the object.
    fn ends(&mut self, byte: u8) -> bool {
        match byte {
            _ if self.is_escaped => self.is_escaped = false,
            b'\\' if self.in_string => self.is_escaped = true,
            b'"' => self.in_string = !self.in_string,
            b'{' if !self.in_string => self.depth += 1,
            b'}' if !self.in_string => self.depth -= 1,
            _ => {}
        }
        self.depth == 0
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use futures_util::{Stream, StreamExt as _};
    use quorate_proto::etcdserverpb::AuthRoleAddRequest;
    use tonic::Code;

    use super::*;
    use crate::frontend::upload_budget::UploadBudget;
    use crate::net::codec::framed;
    use crate::proto_descriptors;

    const LIMITS: MessageLimits =
        MessageLimits { max_bytes: 40, timeout: Duration::from_millis(200) };

    fn pieces(text: &'static str, size: usize) -> impl Stream<Item = &'static [u8]> {
        stream::iter(text.as_bytes().chunks(size))
    }

    fn requests(pieces: impl Stream<Item = &'static [u8]> + Send + 'static) -> Requests {
        let kind =
            proto_descriptors::services().get_message_by_name("etcdserverpb.AuthRoleAddRequest");
        let body = Body::from_stream(pieces.map(Ok::<_, Infallible>));
        Requests::new(
            body,
            kind.expect("it is described"),
            LIMITS,
            UploadBudget::new(1 << 10, 0).begin(),
        )
    }

    async fn read(body: Result<Body, Status>) -> Result<Vec<u8>, Code> {
        let all = body.map_err(|status| status.code())?.collect().await;
        Ok(all.map_err(|error| Status::from_error(error.into()).code())?.to_bytes().into())
    }

    fn messages(names: &[&str]) -> Result<Vec<u8>, Code> {
        let message = |name: &&str| framed(&AuthRoleAddRequest { name: (*name).to_owned() });
        Ok(names.iter().flat_map(|name| message(name).expect("it is small")).collect())
    }

    #[tokio::test]
    async fn objects_are_told_apart_however_they_are_cut() {
        let text = r#" {"name":"}\"{\\"}{"x":{"y":[{}]},"name":"b"}
            {} rest {"name":"c"}"#;
        for size in 1..=text.len() {
            let all = requests(pieces(text, size)).all();
            assert_eq!(read(Ok(all)).await, messages(&[r#"}"{\"#, "b", ""]), "{size}");
            let only = requests(pieces(r#" {"name":"a"}{"name":"b"} rest"#, size)).only().await;
            assert_eq!(read(only).await, messages(&["a"]), "{size}");
        }
        assert_eq!(read(requests(pieces(" \n", 1)).only().await).await, messages(&[""]));
    }

    #[tokio::test]
    async fn an_endless_body_is_refused_whatever_it_repeats() {
        for (start, repeated) in [("", " "), ("{\"name\":\"", "a"), ("{", "{"), ("{}", "x")] {
            let endless = || requests(pieces(start, 1).chain(stream::repeat(repeated.as_bytes())));
            assert_eq!(read(endless().only().await).await, Err(Code::ResourceExhausted));
            assert_eq!(read(Ok(endless().all())).await, Err(Code::ResourceExhausted));
        }
    }

    #[tokio::test]
    async fn an_object_that_is_due_has_a_time_limit_and_a_pause_in_a_stream_has_none() {
        let open = |text| requests(pieces(text, 1).chain(stream::pending()));
        for text in ["", "{", "{}"] {
            assert_eq!(read(open(text).only().await).await, Err(Code::DeadlineExceeded));
        }
        assert_eq!(read(Ok(open("{}{").all())).await, Err(Code::DeadlineExceeded));
        assert!(timeout(2 * LIMITS.timeout, read(Ok(open("{}\n").all()))).await.is_err());
    }
}
