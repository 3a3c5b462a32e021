//! Shows the servers of a specification to the tie. Their numbers begin at 1, like their names.

use quorate_proof::tie::{self, Ballot, End, Observation, Promise, Refusal, Role, Tie};
use quorate_spec::atomic::{Group, Log, MAX_SERVERS};

#[derive(Clone)]
pub(crate) struct SpecCluster {
    pub(super) tie: Tie,
    groups: Vec<Group>,
    /// As the tie has seen them last.
    pub(crate) servers: [SpecServer; MAX_SERVERS],
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct SpecServer {
    pub(crate) ballot: Ballot,
    /// `None` if the ballot in memory is on the disk too.
    pub(crate) saved: Option<Ballot>,
    pub(crate) role: Role,
    pub(crate) log: Log,
    pub(crate) unsynced: usize,
    pub(crate) commit: usize,
    /// The number of its group, unless that is the latest in its log.
    pub(crate) group: Option<u8>,
}

pub(crate) fn ballot(term: u8, vote: Option<usize>) -> Ballot {
    Ballot { term: term.into(), vote: vote.map(|vote| vote + 1) }
}

impl AsRef<Tie> for SpecCluster {
    fn as_ref(&self) -> &Tie {
        &self.tie
    }
}

impl SpecCluster {
    pub(crate) fn new(groups: Vec<Group>) -> SpecCluster {
        let blank = SpecServer {
            ballot: Ballot::default(),
            saved: None,
            role: Role::Follower,
            log: Log::default(),
            unsynced: 0,
            commit: 0,
            group: None,
        };
        let tie = Tie::new(MAX_SERVERS + 1, from_one(groups[0]), End::default());
        SpecCluster { tie, groups, servers: [blank; MAX_SERVERS] }
    }

    /// Follows an event that changes a server in this way.
    pub(crate) fn show(
        &mut self,
        server: usize,
        sent: &[Promise],
        change: impl FnOnce(&mut SpecServer),
    ) -> Result<(), Refusal> {
        change(&mut self.servers[server]);
        let log = SpecLog { server: self.servers[server], groups: &self.groups };
        self.tie.follow(&log.observation(server), &log, sent)
    }

    /// Follows a crash that changes a server in this way.
    pub(crate) fn restart(
        &mut self,
        server: usize,
        change: impl FnOnce(&mut SpecServer),
    ) -> Result<(), Refusal> {
        change(&mut self.servers[server]);
        let log = SpecLog { server: self.servers[server], groups: &self.groups };
        self.tie.restart(&Observation { is_loyal: true, ..log.observation(server) }, &log, false)
    }
}

struct SpecLog<'a> {
    server: SpecServer,
    groups: &'a [Group],
}

impl SpecLog<'_> {
    fn observation(&self, server: usize) -> Observation {
        let SpecServer { ballot, saved, role, log, unsynced, commit, .. } = self.server;
        Observation {
            server: server + 1,
            ballot,
            role,
            end: End { term: log.last_term().into(), index: log.len() as u64 },
            commit: commit as u64,
            saved: saved.unwrap_or(ballot),
            saved_index: (log.len() - unsynced) as u64,
            is_loyal: false,
            may_time_out: true,
            doubt: None,
        }
    }
}

impl tie::Log for SpecLog<'_> {
    fn term(&self, index: u64) -> Option<u64> {
        // The acknowledgement of an empty log has index 0.
        let at = (index as usize).checked_sub(1)?;
        self.server.log.entries().nth(at).map(|entry| entry.term.into())
    }

    fn change(&self, index: u64) -> Option<tie::Group> {
        let brings = self.server.log.entry(index as usize - 1).brings;
        (brings != 0).then(|| from_one(self.groups[usize::from(brings)]))
    }

    fn group(&self) -> Option<tie::Group> {
        let number = self.server.group.unwrap_or(self.server.log.group().0);
        Some(from_one(self.groups[usize::from(number)]))
    }
}

fn from_one(group: Group) -> tie::Group {
    tie::Group { voters: u64::from(group.voters) << 1, outgoing: u64::from(group.outgoing) << 1 }
}
