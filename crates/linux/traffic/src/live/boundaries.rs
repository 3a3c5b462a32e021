//! What a live connection says about the bytes of one write.

use std::sync::Arc;

use super::statuses::Reply;

/// A request that a client has begun. Logins, pings and preparations of statements are none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// Counts the requests of its connection, from 0.
    pub number: u64,
    /// What it has in common with its repeats, such as `POST /orders/*`, `INSERT orders`,
    /// `BRPOP jobs`, `shop.Orders/Pay`, `TLS on port 443` or `bytes on port 5672`.
    pub shape: Arc<str>,
    /// Whether it is one of HTTP or gRPC whose head has come in one write.
    pub can_be_refused: bool,
}

/// A request has each at most once, and the first always. An answer may begin before its request
/// has ended, and neither a stream nor a body that lasts until the close need have an end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    RequestBegins,
    RequestEnds,
    AnswerBegins,
    AnswerEnds,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Boundary {
    /// How many of [`Relayed::bytes`] precede it. A beginning is known only once its head is whole,
    /// or in Redis the whole value. If that takes several writes, it is at 0 of the last one, before
    /// which the peer cannot act.
    pub offset: usize,
    pub stage: Stage,
    pub request: Request,
}

/// An answer that is given in the server's place, as by a proxy before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// 503, or `UNAVAILABLE` of gRPC.
    Unavailable,
    /// 429, or `RESOURCE_EXHAUSTED` of gRPC.
    TooManyRequests,
}

/// What becomes of one write.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Relayed {
    /// What the peer gets. It is just what was written, until a request of the connection is refused.
    pub bytes: Vec<u8>,
    /// Sorted by their offsets. A refused request has none.
    pub boundaries: Vec<Boundary>,
    /// The answers whose status has become known. A refused request has none.
    pub replies: Vec<Reply>,
    /// Whether no decoder understands the connection, so that no status will be known.
    pub is_opaque: bool,
    /// After a write of the client: what it gets back as if the server had written it now. This is
    /// not to be fed. A refusal that has to wait for its turn is in the `bytes` of a server's write.
    pub to_client: Vec<u8>,
    /// Whether the client is then to see the end of the stream, since it has asked for that in a
    /// refused request (HTTP/1.0, or `Connection: close`).
    pub closes: bool,
}
