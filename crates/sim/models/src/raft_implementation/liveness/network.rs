//! The networks of a fair run: all servers but one stay connected with each other.

use std::fmt;

/// A flapping server is cut off for this many election timeouts, and then connected for one. That
/// is long enough for it to stand, and for the others to replace it as their leader.
pub(super) const FLAP_TIMEOUTS: u32 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Network {
    Whole,
    /// This server has a fault.
    Faulty(u8, Fault),
}

/// What is wrong with the links of one server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Fault {
    /// To the others this is the same as a server that is down.
    CutOff,
    SendsOnly,
    ReceivesOnly,
    LinkedOnlyTo(u8),
    Flaps,
}

impl Network {
    /// All networks of this many servers, the simplest first.
    pub(super) fn all(servers: u8) -> Vec<Network> {
        let faults = [Fault::CutOff, Fault::SendsOnly, Fault::ReceivesOnly, Fault::Flaps];
        let mut all = vec![Network::Whole];
        for fault in faults.into_iter().chain((0..servers).map(Fault::LinkedOnlyTo)) {
            let faulty = (0..servers).filter(|server| fault != Fault::LinkedOnlyTo(*server));
            all.extend(faulty.map(|server| Network::Faulty(server, fault)));
        }
        all
    }

    /// Whether a message arrives that is sent after this many whole election timeouts.
    pub(super) fn delivers(self, from: u8, to: u8, timeouts: u32) -> bool {
        match self {
            Network::Faulty(server, fault) if server == from || server == to => match fault {
                Fault::CutOff => false,
                Fault::SendsOnly => server == from,
                Fault::ReceivesOnly => server == to,
                Fault::LinkedOnlyTo(peer) => peer == from || peer == to,
                Fault::Flaps => timeouts % (FLAP_TIMEOUTS + 1) == FLAP_TIMEOUTS,
            },
            _ => true,
        }
    }

    /// The senders and receivers for which it [delivers](Network::delivers) nothing.
    pub(super) fn cuts(self, servers: u8, timeouts: u32) -> Vec<(u32, u32)> {
        let links = (0..servers).flat_map(|from| (0..servers).map(move |to| (from, to)));
        let cut = links.filter(|&(from, to)| from != to && !self.delivers(from, to, timeouts));
        cut.map(|(from, to)| (from.into(), to.into())).collect()
    }

    /// Whether all messages between two servers arrive, in both directions and at all times.
    pub(super) fn links(self, one: u8, other: u8) -> bool {
        // A flapping server begins cut off.
        self.delivers(one, other, 0) && self.delivers(other, one, 0)
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Network::Faulty(server, fault) = *self else {
            return f.write_str("all stay connected");
        };
        write!(f, "n{server} ")?;
        match fault {
            Fault::CutOff => f.write_str("is cut off")?,
            Fault::SendsOnly => f.write_str("sends but receives nothing")?,
            Fault::ReceivesOnly => f.write_str("receives but sends nothing")?,
            Fault::LinkedOnlyTo(peer) => write!(f, "is linked only to n{peer}")?,
            Fault::Flaps => {
                write!(f, "is cut off for {FLAP_TIMEOUTS} timeouts in every {}", FLAP_TIMEOUTS + 1)?
            }
        }
        f.write_str(", and the others stay connected")
    }
}
