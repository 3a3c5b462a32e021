//! Chooses the protocol of a live connection, and feeds it the units of each write.

use quorate_trace::capture::Side;

use super::boundaries::{Refusal, Relayed, Request};
use super::http1::Http1;
use super::http2::Http2;
use super::mysql::MySql;
use super::postgres::Postgres;
use super::protocol::{Output, Protocol};
use super::redis::Redis;
use super::turns::Turns;
use super::units::PartialUnit;
use crate::http::http2;
use crate::sql::{mysql, postgres};

/// Finds the requests and answers in a TCP connection. Its time is linear in the bytes, and its
/// memory is bounded. From the first bytes that it does not understand, it only tells turns apart.
#[derive(Clone, Debug)]
pub struct LiveConnection {
    port: u16,
    state: Option<State>,
    client: PartialUnit,
    server: PartialUnit,
    request_count: u64,
}

#[derive(Clone, Debug)]
enum State {
    Http1(Http1),
    Http2(Box<Http2>),
    Postgres(Postgres),
    MySql(MySql),
    Redis(Redis),
    Turns(Turns),
}

impl LiveConnection {
    /// `port` is the server's.
    pub fn new(port: u16) -> LiveConnection {
        LiveConnection {
            port,
            state: None,
            client: PartialUnit::default(),
            server: PartialUnit::default(),
            request_count: 0,
        }
    }

    /// Takes each write of either side. The first one chooses the protocol, so it has to be whole.
    pub fn feed(&mut self, from: Side, bytes: &[u8]) -> Relayed {
        self.feed_refusing(from, bytes, |_| None)
    }

    /// Like [`LiveConnection::feed`]. `refuse` is called once for each request that begins, in their
    /// order. Its result counts only for one that [can be refused](Request::can_be_refused).
    pub fn feed_refusing(
        &mut self,
        from: Side,
        mut bytes: &[u8],
        mut refuse: impl FnMut(&Request) -> Option<Refusal>,
    ) -> Relayed {
        let mut output = Output {
            from,
            relayed: Relayed::default(),
            unit_start: None,
            message_start: None,
            is_server_between_units: from == Side::Server || self.server.is_empty(),
            request_count: self.request_count,
            refuse: &mut refuse,
        };
        while !bytes.is_empty() {
            if self.advance(&mut bytes, &mut output).is_none() {
                self.state = Some(State::Turns(Turns::new(self.port)));
                self.client = PartialUnit::default();
                self.server = PartialUnit::default();
            } else if let Some(State::Http1(http1)) = &mut self.state
                && let Some(answer) = http1.upgraded.take()
            {
                self.state = Some(State::Http2(Box::new(Http2::after_upgrade(answer))));
            }
        }
        self.request_count = output.request_count;
        output.relayed.is_opaque = matches!(self.state, Some(State::Turns(_)));
        // One message may both begin and end several answers.
        output.relayed.boundaries.sort_by_key(|boundary| boundary.offset);
        output.relayed
    }

    /// Takes at most one unit. Returns nothing if the protocol cannot go on.
    fn advance(&mut self, bytes: &mut &[u8], output: &mut Output<'_>) -> Option<()> {
        let from = output.from;
        let state = self.state.get_or_insert_with(|| State::detect(self.port, from, bytes));
        let protocol = state.protocol();
        let partial = if from == Side::Client { &mut self.client } else { &mut self.server };
        let is_withheld = from == Side::Client && protocol.withholds();
        if partial.is_empty() || is_withheld {
            output.unit_start = Some(output.relayed.bytes.len());
        }
        let before = *bytes;
        let has_ended = partial.fill(protocol.next_unit(from), bytes);
        if !is_withheld {
            output.relayed.bytes.extend_from_slice(&before[..before.len() - bytes.len()]);
        }
        match from {
            _ if !has_ended? => Some(()),
            Side::Client => protocol.handle_client(&partial.finish(), output),
            Side::Server => protocol.handle_server(&partial.finish(), output),
        }
    }
}

impl State {
    fn detect(port: u16, from: Side, first: &[u8]) -> State {
        match from {
            Side::Client if http2::begins(first) => State::Http2(Box::default()),
            Side::Client if Http1::begins(first) => State::Http1(Http1::default()),
            Side::Client if postgres::begins(first) => State::Postgres(Postgres::default()),
            Side::Client if Redis::begins(first) => State::Redis(Redis::default()),
            Side::Server if mysql::begins(first) => State::MySql(MySql::default()),
            Side::Server if Http2::is_server_preface(first) => State::Http2(Box::default()),
            _ => State::Turns(Turns::new(port)),
        }
    }

    fn protocol(&mut self) -> &mut dyn Protocol {
        match self {
            State::Http1(it) => it,
            State::Http2(it) => &mut **it,
            State::Postgres(it) => it,
            State::MySql(it) => it,
            State::Redis(it) => it,
            State::Turns(it) => it,
        }
    }
}
