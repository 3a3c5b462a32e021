//! Answers the plainest gRPC calls for keys without tonic: one message that is not compressed, and has arrived
//! in one frame along with its headers. Nearly every call is one of them.
//!
//! tonic treats each call as a pair of streams, which costs more than the member's work on a put. It still gets
//! every other call, and so refuses whatever is wrong with a message in its own words.

use bytes::Bytes;
use http_body_util::StreamBody;
use hyper::body::{Body as HttpBody, Frame};
use hyper::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use hyper::{HeaderMap, Request, Response};
use prost::Message;
use quorate_proto::etcdserverpb as pb;
use tokio_stream::StreamExt;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::{Service, StdError};
use tonic::metadata::MetadataMap;

use super::codec::framed;
use super::messages::Messages;
use super::router::Answer;
use super::stubs::etcdserverpb::kv_server::KvServer;
use crate::api::kv::{KvService, Unary};

const ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");

/// The service for keys, and tonic's server around it.
pub(crate) struct Direct {
    pub(crate) service: KvService,
    pub(crate) server: KvServer<KvService>,
}

impl Direct {
    /// Answers a call of one of the service's methods.
    pub(super) fn answer<B>(&self, method: &str, mut request: Request<Messages<B>>) -> Answer
    where
        B: HttpBody<Data = Bytes, Error: Into<StdError>> + Send + Unpin + 'static,
    {
        let is_plain = !request.headers().contains_key(ENCODING);
        let message = is_plain.then(|| request.body_mut().peek()).flatten();
        let headers = request.headers_mut();
        let answer = message.and_then(|message| match method {
            "Range" => self.call::<pb::RangeRequest>(headers, message),
            "Put" => self.call::<pb::PutRequest>(headers, message),
            "Txn" => self.call::<pb::TxnRequest>(headers, message),
            "DeleteRange" => self.call::<pb::DeleteRangeRequest>(headers, message),
            _ => None,
        });
        answer.unwrap_or_else(|| self.server.clone().call(request.map(Body::new)))
    }

    /// Takes the headers and answers, unless the message cannot be decoded.
    fn call<U>(&self, headers: &mut HeaderMap, message: Bytes) -> Option<Answer>
    where
        U: Unary<Answer: Message> + Message + Default + 'static,
    {
        let message = U::decode(message).ok()?;
        let metadata = MetadataMap::from_headers(std::mem::take(headers));
        let asked = self.service.send(&metadata, message);
        Some(Box::pin(async move {
            let answer = match asked {
                Ok(asked) => asked.answer().await.map_err(Status::from),
                Err(refusal) => Err(refusal),
            };
            let answer = answer.and_then(|(header, body)| framed(&U::to_client(header, body)));
            Ok(answer.map_or_else(Status::into_http, respond))
        }))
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
