//! The gateway over a WebSocket, for clients such as browsers that cannot read and write one HTTP
//! request at the same time. The client's messages are the body of a call, and each answer is a
//! text message.

use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use futures_util::{SinkExt as _, StreamExt as _};
use hyper::header::{
    AUTHORIZATION, CONNECTION, COOKIE, HeaderName, HeaderValue, SEC_WEBSOCKET_ACCEPT,
    SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_PROTOCOL, SEC_WEBSOCKET_VERSION, UPGRADE,
};
use hyper::upgrade::Upgraded;
use hyper::{HeaderMap, Method, Request, StatusCode};
use hyper_util::rt::TokioIo;
use prost_reflect::MethodDescriptor;
use tokio::io::AsyncWriteExt as _;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};
use tonic::Status;

use super::requests::LINGER_TIMEOUT;
use super::whole_messages::WholeMessages;
use super::{Gateway, protobuf_to_json, refusal};
use crate::frontend::handler_trait::Client;
use crate::frontend::handler_trait::ClientConnection;

/// The library would reserve 128 KiB for each connection.
const READ_BUFFER_BYTES: usize = 4 << 10;

/// Whether a request asks for a WebSocket.
pub(crate) fn is_websocket(headers: &HeaderMap) -> bool {
    let has = |name, word: &str| items(headers, name, ',').any(|it| it.eq_ignore_ascii_case(word));
    has(CONNECTION, "upgrade") && has(UPGRADE, "websocket")
}

/// The items of a header that is a list.
fn items(headers: &HeaderMap, name: HeaderName, separator: char) -> impl Iterator<Item = &str> {
    let lines = headers.get_all(name).into_iter().filter_map(|line| line.to_str().ok());
    lines.flat_map(move |line| line.split(separator)).map(str::trim)
}

/// Answers the handshake, and leaves the call to the client's connection.
pub(super) fn accept(
    gateway: Gateway,
    method: MethodDescriptor,
    mut request: Request<Body>,
    client: &Client,
) -> Response {
    let upgraded = hyper::upgrade::on(&mut request);
    let (head, _) = request.into_parts();
    let mut headers = head.headers;
    let is_valid = head.method == Method::GET
        && items(&headers, SEC_WEBSOCKET_VERSION, ',').any(|version| version == "13");
    let Some(key) = headers.get(SEC_WEBSOCKET_KEY).filter(|_| is_valid) else {
        let what = "a WebSocket begins with GET, Sec-WebSocket-Key and Sec-WebSocket-Version: 13";
        return refusal(&Status::invalid_argument(what));
    };
    let accept = [(SEC_WEBSOCKET_ACCEPT, derive_accept_key(key.as_bytes()))];
    let switch = [(CONNECTION, "Upgrade"), (UPGRADE, "websocket")];
    let is_bearer = items(&headers, SEC_WEBSOCKET_PROTOCOL, ',').next() == Some("Bearer");
    let protocol = is_bearer.then_some([(SEC_WEBSOCKET_PROTOCOL, "Bearer")]);
    if let Some(token) = token(&headers) {
        headers.insert(AUTHORIZATION, token);
    }
    let connection = client.connection.clone();
    let work = async move {
        if let Ok(socket) = upgraded.await {
            serve(socket, &gateway, &method, &headers, connection).await;
        }
    };
    client.upgrade.set(Box::pin(work));
    (StatusCode::SWITCHING_PROTOCOLS, switch, accept, protocol, ()).into_response()
}

/// A browser cannot add headers to the handshake. So etcd takes the token from the cookie `token`,
/// or from the subprotocols `Bearer, TOKEN`.
fn token(headers: &HeaderMap) -> Option<HeaderValue> {
    let cookie = items(headers, COOKIE, ';').find_map(|cookie| cookie.strip_prefix("token="));
    let protocols = items(headers, SEC_WEBSOCKET_PROTOCOL, ',');
    cookie.or(protocols.skip_while(|protocol| *protocol != "Bearer").nth(1))?.parse().ok()
}

/// Makes one call, until it has ended or the client has left.
async fn serve(
    socket: Upgraded,
    gateway: &Gateway,
    method: &MethodDescriptor,
    headers: &HeaderMap,
    connection: ClientConnection,
) {
    let max_bytes = gateway.limits().max_bytes;
    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BUFFER_BYTES)
        .max_frame_size(Some(max_bytes))
        .max_message_size(Some(max_bytes));
    let (reader, writer) = tokio::io::split(TokioIo::new(socket));
    let reader = WholeMessages::new(reader, gateway.limits(), gateway.grpc.uploads.begin());
    let socket = tokio::io::join(reader, writer);
    let socket = WebSocketStream::from_raw_socket(socket, Role::Server, Some(config));
    let (mut sink, mut messages) = socket.await.split();
    let (pieces, body) = mpsc::channel::<Result<Bytes, Status>>(1);
    let count = if method.is_client_streaming() { usize::MAX } else { 1 };
    let body = Body::from_stream(ReceiverStream::new(body).take(count));
    // The library answers ping and close frames only while it is polled for messages.
    let read = async {
        while let Some(message) = messages.next().await {
            match message {
                Ok(message @ (Message::Text(_) | Message::Binary(_))) => {
                    // The call may take no further messages.
                    let _ = pieces.send(Ok(message.into_data())).await;
                }
                Ok(_) => {}
                Err(Error::Io(error)) => return error.downcast::<Status>().ok(),
                Err(_) => break,
            }
        }
        None
    };
    let write = async {
        let call = connection.call.clone();
        let mut answers = gateway.call(method, headers, body, connection).await;
        while let Some(answer) = answers.next().await {
            let text = to_text(method, answer);
            let _charge = call.as_ref().map(|call| call.hand_over(text.len() as u64));
            sink.send(text).await?;
        }
        Ok::<_, Error>(())
    };
    let refused = tokio::select! {
        refused = read => refused,
        _ = write => None,
    };
    let close = async {
        if let Some(refusal) = refused {
            sink.send(to_text(method, Err(refusal))).await?;
        }
        sink.close().await?;
        let socket = messages.reunite(sink).expect("they are one socket").into_inner();
        let (reader, mut writer) = socket.into_inner();
        writer.shutdown().await?;
        // Unread bytes would reset the connection, and the client might lose the last answers.
        Ok::<_, Error>(tokio::io::copy(&mut reader.into_inner(), &mut tokio::io::sink()).await?)
    };
    // An error concerns this client alone.
    let _ = tokio::time::timeout(LINGER_TIMEOUT, close).await;
}

fn to_text(method: &MethodDescriptor, answer: Result<String, Status>) -> Message {
    Message::text(match method.is_server_streaming() {
        true => protobuf_to_json::in_stream(answer),
        false => answer.unwrap_or_else(|status| protobuf_to_json::error(&status)),
    })
}
