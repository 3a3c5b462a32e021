//! Where the search for a free port begins, if ports are drawn as Linux does.
//!
//! For TCP, `bind` draws an odd port and `connect` counts through the even ones. So no connection takes
//! the port that a program has found by binding to 0, and has released for its server.
//!
//! Another `bind` to port 0 can take it. Once a test has taken and released `MIN_RELEASED` ports,
//! half of the runs favour those.

use quorate_world::{NodeId, NoiseSeed, Stream};

use super::socket::{Protocol, Socket, State};
use crate::conditions::FreePorts;

/// The range of ephemeral ports. The first is even.
pub(super) const FIRST_FREE_PORT: u16 = 32_768;
pub(super) const FREE_PORTS: u16 = 28_232;
/// Two draws are the same once in 14,116 runs, which nobody would call flaky. With a draw after this
/// many there are 15 pairs, and a repetition in more than one run in a thousand. Only then is one
/// provoked.
const MIN_RELEASED: usize = 5;
/// It bounds the work of a program that only ever binds.
const MAX_UNUSED: usize = 64;

#[derive(Clone, Debug, Default)]
pub(super) struct PortDraws {
    binds: u64,
    connects: u64,
    /// The ports that `bind` has drawn for TCP, since a program last connected or named a port.
    pub(super) unused: Vec<u16>,
}

impl PortDraws {
    /// `released` are those of the unused ports that are free again.
    pub(super) fn next(&mut self, setting: FreePorts, socket: &Socket, released: &[u16]) -> u16 {
        if socket.state == State::Connecting {
            self.unused.clear();
            self.connects += 1;
            let first = stream(setting, socket.node, 0).below(FREE_PORTS.into());
            return port_at(2 * (first + self.connects));
        }
        self.binds += 1;
        let chance = &mut stream(setting, socket.node, self.binds);
        let offset = chance.below(FREE_PORTS.into());
        if socket.protocol != Protocol::Tcp {
            return port_at(offset);
        }
        let repeats = setting.repeats && released.len() >= MIN_RELEASED && chance.below(2) == 0;
        let port = if repeats { *chance.pick(released) } else { port_at(offset | 1) };
        self.unused.insert(0, port);
        self.unused.truncate(MAX_UNUSED);
        port
    }
}

/// All ports of the same parity, beginning with this one.
pub(super) fn ports_from(first: u16) -> impl Iterator<Item = u16> {
    (0..FREE_PORTS).step_by(2).map(move |step| port_at((first - FIRST_FREE_PORT + step).into()))
}

fn port_at(offset: u64) -> u16 {
    FIRST_FREE_PORT + (offset % u64::from(FREE_PORTS)) as u16
}

fn stream(setting: FreePorts, node: NodeId, draw: u64) -> Stream {
    Stream::new(NoiseSeed(setting.seed.into()), "free port", node.0.into(), draw)
}
