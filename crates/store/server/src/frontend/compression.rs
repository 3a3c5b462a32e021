//! Compression with gzip, the only encoding that etcd knows: of the messages of all gRPC services,
//! and of the metrics. The services themselves see only plain messages.
//!
//! A call in gzip is answered in gzip, and other encodings are refused. An answer stays plain if
//! the client does not list gzip in `grpc-accept-encoding`, or if it is too large for the free
//! memory of lists. The metrics follow `Accept-Encoding`.

use std::io::{Read as _, Write as _};
use std::sync::Arc;

use bytes::Bytes;
use flate2::Compression;
use flate2::bufread::MultiGzDecoder;
use flate2::write::GzEncoder;
use futures_util::stream;
use http_body_util::{BodyExt as _, StreamBody};
use hyper::body::Frame;
use hyper::header::{ACCEPT_ENCODING, HeaderName, HeaderValue};
use hyper::{HeaderMap, Response};
use tonic::Status;
use tonic::body::Body;

use crate::api::large_range::{CHUNK_BYTES, ListBudget, Reservation};
use crate::net::codec::{PREFIX_BYTES, prefix};

const GRPC_ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");
const GRPC_ACCEPT_ENCODING: HeaderName = HeaderName::from_static("grpc-accept-encoding");
/// The first byte of a compressed message's prefix.
pub(super) const COMPRESSED_FLAG: u8 = 1;

/// Which messages of a call may be compressed.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Gzip {
    pub(super) requests: bool,
    pub(super) responses: bool,
}

impl Gzip {
    /// Removes the encoding from a call's headers. As in etcd, a call in gzip is answered in gzip,
    /// but here only if the client says that it can read that.
    pub(super) fn take_from(headers: &mut HeaderMap) -> Result<Gzip, Status> {
        match headers.remove(GRPC_ENCODING).as_ref().map(HeaderValue::as_bytes) {
            None | Some(b"" | b"identity") => Ok(Gzip::default()),
            Some(b"gzip") => {
                let responses = listed(headers, &GRPC_ACCEPT_ENCODING).any(|name| name == "gzip");
                Ok(Gzip { requests: true, responses })
            }
            Some(other) => Err(Status::unimplemented(format!(
                "grpc: Decompressor is not installed for grpc-encoding {:?}",
                String::from_utf8_lossy(other)
            ))),
        }
    }
}

/// The items of a header whose values are lists.
fn listed<'a>(
    headers: &'a HeaderMap,
    name: &HeaderName,
) -> impl Iterator<Item = &'a str> + use<'a> {
    let lists = headers.get_all(name).into_iter().filter_map(|list| list.to_str().ok());
    lists.flat_map(|list| list.split(',')).map(str::trim)
}

/// Turns a whole message of a client, with its prefix, into a plain one.
pub(super) fn decompress(message: Bytes, max_bytes: usize) -> Result<Bytes, Status> {
    if message[0] != COMPRESSED_FLAG {
        return Ok(message);
    }
    let mut plain = vec![0; PREFIX_BYTES];
    let length = MultiGzDecoder::new(&message[PREFIX_BYTES..])
        .take((max_bytes as u64).saturating_add(1))
        .read_to_end(&mut plain)
        .map_err(|why| {
            Status::internal(format!("grpc: failed to decompress the message: {why}"))
        })?;
    if length > max_bytes {
        return Err(Status::resource_exhausted(format!(
            "grpc: received message after decompression larger than max {max_bytes}"
        )));
    }
    plain[..PREFIX_BYTES].copy_from_slice(&prefix(length as u64)?);
    Ok(plain.into())
}

/// Compresses the messages of a response.
pub(super) fn compress(mut response: Response<Body>, lists: Arc<ListBudget>) -> Response<Body> {
    // A refusal has only headers.
    if response.headers().contains_key(Status::GRPC_STATUS) {
        return response;
    }
    response.headers_mut().insert(GRPC_ENCODING, HeaderValue::from_static("gzip"));
    response.map(|body| {
        let compressor = Compressor { body, lists, unread: Bytes::new(), plain_bytes: 0 };
        Body::new(StreamBody::new(stream::unfold(compressor, async |mut compressor| {
            let frame = match compressor.next().await {
                Ok(data) => Ok(Frame::data(data)),
                Err(end) => end?,
            };
            Some((frame, compressor))
        })))
    })
}

/// What a body has in place of further data: trailers, an error, or nothing.
type End = Option<Result<Frame<Bytes>, Status>>;

struct Compressor {
    body: Body,
    lists: Arc<ListBudget>,
    /// The rest of the body's last frame.
    unread: Bytes,
    /// How much is still to come of a message that is sent as it is.
    plain_bytes: usize,
}

impl Compressor {
    /// The next compressed message, or the next piece of a plain one.
    async fn next(&mut self) -> Result<Bytes, End> {
        if self.plain_bytes > 0 {
            let piece = self.read(self.plain_bytes).await?;
            self.plain_bytes -= piece.len();
            return Ok(piece);
        }
        let mut head = Vec::with_capacity(PREFIX_BYTES);
        while head.len() < PREFIX_BYTES {
            head.extend_from_slice(&self.read(PREFIX_BYTES - head.len()).await?);
        }
        let length = u32::from_be_bytes([head[1], head[2], head[3], head[4]]) as usize;
        // A message begins with its length, so it has to be compressed in full before it is sent.
        // gRPC lets each message be plain, and a large one stays so if the memory is not free.
        let is_large = length > CHUNK_BYTES;
        let mut reservation = is_large.then(|| self.lists.try_reserve(length as u64)).flatten();
        if length == 0 || (is_large && reservation.is_none()) {
            self.plain_bytes = length;
            return Ok(head.into());
        }
        let message = self.compressed(length).await?;
        if let Some(reservation) = &mut reservation {
            reservation.shrink_to(message.len() as u64);
        }
        Ok(Bytes::from_owner(ReservedMessage { message, _reservation: reservation }))
    }

    /// Makes a compressed message of the body's next bytes.
    async fn compressed(&mut self, mut missing: usize) -> Result<Vec<u8>, End> {
        let mut encoder = GzEncoder::new(vec![0; PREFIX_BYTES], Compression::fast());
        while missing > 0 {
            let piece = self.read(missing.min(CHUNK_BYTES)).await?;
            encoder.write_all(&piece).expect("memory takes it");
            missing -= piece.len();
            if missing > 0 {
                // The thread has other clients.
                tokio::task::yield_now().await;
            }
        }
        let mut message = encoder.finish().expect("memory takes it");
        let head = prefix((message.len() - PREFIX_BYTES) as u64).map_err(|why| Some(Err(why)))?;
        message[..PREFIX_BYTES].copy_from_slice(&head);
        message[0] = COMPRESSED_FLAG;
        message.shrink_to_fit();
        Ok(message)
    }

    /// At least one byte of the body.
    async fn read(&mut self, max_bytes: usize) -> Result<Bytes, End> {
        while self.unread.is_empty() {
            self.unread = match self.body.frame().await {
                Some(Ok(frame)) => frame.into_data().map_err(|trailers| Some(Ok(trailers)))?,
                end => return Err(end),
            };
        }
        Ok(self.unread.split_to(max_bytes.min(self.unread.len())))
    }
}

/// A message whose memory stays reserved until the connection has sent it.
struct ReservedMessage {
    message: Vec<u8>,
    _reservation: Option<Reservation>,
}

impl AsRef<[u8]> for ReservedMessage {
    fn as_ref(&self) -> &[u8] {
        &self.message
    }
}

/// Whether a plain HTTP request weighs gzip higher than no encoding. A tie goes to the latter, as
/// in etcd.
pub(super) fn prefers_gzip(headers: &HeaderMap) -> bool {
    let weight_of = |encoding: &str| {
        let weights = listed(headers, &ACCEPT_ENCODING).filter_map(|item| {
            let (name, weight) = item.split_once(';').unwrap_or((item, "q=1"));
            let weight = weight.trim().strip_prefix("q=")?.parse().ok()?;
            [encoding, "*"].contains(&name.trim()).then_some(weight)
        });
        weights.fold(0.0, f32::max)
    };
    weight_of("gzip") > weight_of("identity")
}

pub(super) fn gzip(plain: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(plain).and_then(|()| encoder.finish()).expect("memory takes it")
}
