//! Answers the plainest gRPC calls for keys without tonic: one message that is not compressed, and has arrived
//! in one frame along with its headers. Nearly every call is one of them. Members that identify callers by
//! certificates or signed tokens send no call this way.
//!
//! tonic treats each call as a pair of streams, which costs more than the member's work on a put. It still gets
//! every other call, and so refuses whatever is wrong with a message in its own words.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use http_body_util::{BodyStream, StreamBody};
use hyper::body::{Body as _, Frame, Incoming};
use hyper::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use hyper::{HeaderMap, Request, Response};
use prost::Message;
use quorate_proto::etcdserverpb as pb;
use tokio::time::Instant;
use tokio_stream::StreamExt;
use tonic::body::Body;
use tonic::codegen::{BoxFuture, Service};
use tonic::metadata::MetadataMap;
use tonic::{Code, Status};

use super::codec::{PREFIX, framed};
use super::http;
use super::stubs::etcdserverpb::kv_server::KvServer;
use crate::api::kv::{KvService, Unary};
use crate::metrics::Method;

const ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");

type Answer = BoxFuture<Response<Body>, Infallible>;
type Piece = Result<Frame<Bytes>, hyper::Error>;

/// The service for keys, and tonic's server around it.
pub(crate) struct Direct {
    pub(crate) service: KvService,
    pub(crate) server: KvServer<KvService>,
    /// The size of the largest message that the server takes.
    pub(crate) max_message: usize,
}

impl Direct {
    /// Answers and counts a call of a method that has one answer.
    pub(crate) fn answer(&self, method: Arc<Method>, request: Request<Incoming>) -> Answer {
        match method.name() {
            _ if request.headers().contains_key(ENCODING) => {
                self.by_tonic(method, request.map(Body::new))
            }
            "Range" => self.call::<pb::RangeRequest>(method, request),
            "Put" => self.call::<pb::PutRequest>(method, request),
            "Txn" => self.call::<pb::TxnRequest>(method, request),
            "DeleteRange" => self.call::<pb::DeleteRangeRequest>(method, request),
            _ => self.by_tonic(method, request.map(Body::new)),
        }
    }

    fn by_tonic(&self, method: Arc<Method>, request: Request<Body>) -> Answer {
        Box::pin(http::count_answer(method, self.server.clone().call(request)))
    }

    fn call<U>(&self, method: Arc<Method>, mut request: Request<Incoming>) -> Answer
    where
        U: Unary<Answer: Message> + Message + Default + 'static,
    {
        let arrived = [(); 2].map(|()| arrived_piece(request.body_mut()));
        let message = match &arrived {
            [Poll::Ready(Some(whole)), Poll::Ready(None)] => self.decode::<U>(whole),
            _ => None,
        };
        let Some(message) = message else {
            let taken = arrived.into_iter().filter_map(|piece| match piece {
                Poll::Ready(piece) => piece,
                Poll::Pending => None,
            });
            let whole =
                |rest| StreamBody::new(tokio_stream::iter(taken).chain(BodyStream::new(rest)));
            return self.by_tonic(method, request.map(whole).map(Body::new));
        };
        let begun = Instant::now();
        method.started();
        let metadata = MetadataMap::from_headers(std::mem::take(request.headers_mut()));
        let asked = self.service.send(&metadata, message);
        Box::pin(async move {
            let answer = match asked {
                Ok(asked) => asked.answer().await.map_err(Status::from),
                Err(refusal) => Err(refusal),
            };
            let answer = answer.and_then(|(header, body)| framed(&U::to_client(header, body)));
            method
                .handled(answer.as_ref().map_or_else(Status::code, |_| Code::Ok), begun.elapsed());
            Ok(answer.map_or_else(Status::into_http, respond))
        })
    }

    /// The message, if this piece of a request is exactly one that is plain and sound.
    fn decode<M: Message + Default>(&self, piece: &Piece) -> Option<M> {
        let bytes = piece.as_ref().ok()?.data_ref()?;
        let ([0, length @ ..], message) = bytes.split_first_chunk::<PREFIX>()? else { return None };
        let is_whole = u32::from_be_bytes(*length) as usize == message.len();
        if !is_whole || message.len() > self.max_message {
            return None;
        }
        M::decode(bytes.slice(PREFIX..)).ok()
    }
}

/// The next piece of a request, if it has arrived. Some clients end a request with an empty one, which is
/// passed over.
fn arrived_piece(body: &mut Incoming) -> Poll<Option<Piece>> {
    loop {
        match Pin::new(&mut *body).poll_frame(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(Some(Ok(frame))) if frame.data_ref().is_some_and(Bytes::is_empty) => {}
            piece => return piece,
        }
    }
}

/// The answer with this message, and the status behind it.
fn respond(message: Vec<u8>) -> Response<Body> {
    let status = one_header(Status::GRPC_STATUS, "0");
    let frames = [Frame::data(Bytes::from(message)), Frame::trailers(status)];
    let body = StreamBody::new(tokio_stream::iter(frames).map(Ok::<_, Status>));
    let mut response = Response::new(Body::new(body));
    *response.headers_mut() = one_header(CONTENT_TYPE, "application/grpc");
    response
}

fn one_header(name: HeaderName, value: &'static str) -> HeaderMap {
    let mut headers = HeaderMap::with_capacity(1);
    headers.insert(name, HeaderValue::from_static(value));
    headers
}
