//! Groups of servers, their quorums, and the changes that a model allows.

use std::fmt;
use std::ops::Range;

use super::state::MAX_SERVERS;
use crate::quorum::{Tally, is_quorum};

/// A set of servers, a bit for each.
pub type Servers = u8;

/// The voters of a group. A quorum is a majority of them, and in a joint group also one of the old
/// voters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Group {
    /// The voters, in a joint group the new ones.
    pub voters: Servers,
    /// In a joint group, the old voters; otherwise none.
    pub outgoing: Servers,
}

/// A change of the group that leaders may propose, as the numbers of the old and the new group.
pub type Change = (u8, u8);

impl Group {
    /// A group of these voters.
    #[must_use]
    pub const fn of(voters: Servers) -> Group {
        Group { voters, outgoing: 0 }
    }

    /// Whether it is a joint group.
    #[must_use]
    pub const fn is_joint(self) -> bool {
        self.outgoing != 0
    }

    /// All its servers.
    #[must_use]
    pub const fn members(self) -> Servers {
        self.voters | self.outgoing
    }

    /// Whether these servers are a quorum.
    #[must_use]
    pub const fn has_quorum(self, servers: Servers) -> bool {
        let agreeing = servers as u64;
        is_quorum(
            Tally::of_bits(self.voters as u64, agreeing),
            Tally::of_bits(self.outgoing as u64, agreeing),
        )
    }

    /// The minimal quorums that include `server`: none of their other members can be left out.
    /// If `server` is not a voter, the others are a quorum without it.
    pub(super) fn quorums_with(self, server: usize) -> Vec<Servers> {
        let own = 1 << server;
        let spares_nobody = |quorum: Servers| {
            let others = (0..MAX_SERVERS).map(|other| 1 << other).filter(|other| *other != own);
            others.into_iter().all(|other| quorum & other == 0 || !self.has_quorum(quorum & !other))
        };
        (0..1 << MAX_SERVERS)
            .filter(|quorum| quorum & own != 0)
            .filter(|quorum| self.has_quorum(*quorum) && spares_nobody(*quorum))
            .collect()
    }
}

impl fmt::Display for Group {
    /// `n0 n1 n2`, in a joint group the new voters before the old ones: `n2 n3 n4 | n0 n1 n2`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |servers: Servers| {
            let names: Vec<String> = members(servers).map(|server| format!("n{server}")).collect();
            names.join(" ")
        };
        f.write_str(&list(self.voters))?;
        if self.is_joint() {
            write!(f, " | {}", list(self.outgoing))?;
        }
        Ok(())
    }
}

/// The numbers of the servers in a set.
pub(super) fn members(servers: Servers) -> impl Iterator<Item = usize> {
    (0..Servers::BITS as usize).filter(move |server| servers >> server & 1 == 1)
}

/// Runs of neighbouring servers that belong to the same groups in the same way, and so are
/// interchangeable.
pub(crate) fn interchangeable_runs(groups: &[Group], servers: usize) -> Vec<Range<usize>> {
    let roles = |server: usize| -> Vec<(bool, bool)> {
        let has = |servers: Servers| servers >> server & 1 == 1;
        groups.iter().map(|group| (has(group.voters), has(group.outgoing))).collect()
    };
    let mut runs: Vec<Range<usize>> = Vec::new();
    for server in 0..servers {
        match runs.last_mut() {
            Some(run) if roles(run.start) == roles(server) => run.end = server + 1,
            _ => runs.push(server..server + 1),
        }
    }
    runs.retain(|run| run.len() > 1);
    runs
}
