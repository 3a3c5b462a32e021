//! The members' names, URLs and versions, and the requests of etcd's Cluster service.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use quorate_proto::quoratepb as pb;
use quorate_raft::{Change, Configuration, NodeId};

use crate::error::Error;

/// The version of etcd's API that a cluster speaks: the oldest one of its members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Version {
    /// The major version: 3.
    pub major: u32,
    /// The minor version.
    pub minor: u32,
}

impl Version {
    /// The version that this program speaks.
    pub const OURS: Version = Version { major: 3, minor: 6 };
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.0", self.major, self.minor)
    }
}

impl FromStr for Version {
    type Err = ();

    fn from_str(text: &str) -> Result<Version, ()> {
        let (major, rest) = text.split_once('.').ok_or(())?;
        let minor = rest.split_once('.').map_or(rest, |(minor, _)| minor);
        let number = |digits: &str| digits.parse().map_err(|_| ());
        Ok(Version { major: number(major)?, minor: number(minor)? })
    }
}

/// A member's name, addresses and version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Attributes {
    /// Its name; empty until it has started for the first time.
    pub name: String,
    /// Where the other members reach it.
    pub peer_urls: Vec<String>,
    /// Where clients reach it.
    pub client_urls: Vec<String>,
    /// The newest API version that it supports.
    pub version: Option<Version>,
}

/// An entry of the replicated list of members.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct KnownMember {
    /// Its id.
    pub id: NodeId,
    /// Whether the member receives the log without voting.
    pub is_learner: bool,
    /// Its name, addresses and version.
    pub attributes: Attributes,
}

/// A request about the members. Each answer names all of them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum MembersRequest {
    /// Lists the members, linearizably.
    List,
    /// Adds a member.
    Add {
        /// Its id, which no member had before.
        id: NodeId,
        /// Its peer URLs.
        peer_urls: Vec<String>,
        /// Whether it joins as a learner.
        is_learner: bool,
    },
    /// Removes a member.
    Remove(NodeId),
    /// Gives a learner a vote.
    Promote(NodeId),
    /// Changes a member's peer URLs.
    Update {
        /// The member.
        id: NodeId,
        /// Its new peer URLs.
        peer_urls: Vec<String>,
    },
    /// Publishes a member's attributes. The peer URLs are ignored if it has some already.
    Publish {
        /// The member.
        id: NodeId,
        /// Its attributes.
        attributes: Attributes,
    },
    /// Sets the version of etcd's API that the cluster speaks. Only the leader proposes it.
    Speak(Version),
}

impl MembersRequest {
    /// # Errors
    /// If the peer URLs are missing or invalid.
    pub(crate) fn validate(&self) -> Result<(), Error> {
        match self {
            MembersRequest::Add { peer_urls, .. } | MembersRequest::Update { peer_urls, .. }
                if peer_urls.is_empty() || !peer_urls.iter().all(|url| is_url(url)) =>
            {
                Err(Error::BadUrls)
            }
            _ => Ok(()),
        }
    }
}

/// Whether `url` names a Unix socket, or a host and a port without a path.
fn is_url(url: &str) -> bool {
    if let Some(path) = url.strip_prefix("unix:").or_else(|| url.strip_prefix("unixs:")) {
        return !path.trim_start_matches('/').is_empty();
    }
    let rest = url.strip_prefix("http://").or_else(|| url.strip_prefix("https://"));
    let Some((host, port)) = rest.and_then(|rest| rest.rsplit_once(':')) else { return false };
    !host.is_empty() && !host.contains(['/', '?', '#', ' ']) && port.parse::<u16>().is_ok()
}

/// The replicated names and addresses of the members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Members {
    known: BTreeMap<NodeId, KnownMember>,
    version: Option<Version>,
}

impl Members {
    pub(crate) fn known(&self) -> impl Iterator<Item = &KnownMember> {
        self.known.values()
    }

    pub(crate) fn get(&self, id: NodeId) -> Option<&KnownMember> {
        self.known.get(&id)
    }

    pub(crate) fn version(&self) -> Option<Version> {
        self.version
    }

    /// Updates the list to a committed configuration.
    pub(crate) fn follow(&mut self, configuration: &Configuration, joining: Option<KnownMember>) {
        self.known.retain(|id, _| configuration.contains(*id));
        if let Some(joining) = joining {
            self.known.insert(joining.id, joining);
        }
        for id in configuration.members() {
            let unknown = KnownMember { id, is_learner: false, attributes: Attributes::default() };
            let member = self.known.entry(id).or_insert(unknown);
            member.is_learner = !configuration.is_voter(id);
        }
    }

    /// Applies a change of a member's attributes, or of the cluster version.
    pub(crate) fn apply(&mut self, request: &MembersRequest) -> Result<(), Error> {
        match request {
            MembersRequest::Update { id, peer_urls } => {
                let is_taken = self.is_taken(peer_urls, Some(*id));
                let known = self.get_mut(*id)?;
                if is_taken {
                    return Err(Error::PeerUrlsExist);
                }
                known.peer_urls.clone_from(peer_urls);
            }
            MembersRequest::Publish { id, attributes } => {
                let known = self.get_mut(*id)?;
                let peer_urls = std::mem::take(&mut known.peer_urls);
                *known = attributes.clone();
                if !peer_urls.is_empty() {
                    known.peer_urls = peer_urls;
                }
            }
            // The cluster version never decreases.
            MembersRequest::Speak(version) => self.version = self.version.max(Some(*version)),
            MembersRequest::List => {}
            MembersRequest::Add { .. } | MembersRequest::Remove(_) | MembersRequest::Promote(_) => {
                unreachable!("consensus changes who belongs to the cluster")
            }
        }
        Ok(())
    }

    fn get_mut(&mut self, id: NodeId) -> Result<&mut Attributes, Error> {
        let member = self.known.get_mut(&id).ok_or(Error::MemberNotFound)?;
        Ok(&mut member.attributes)
    }

    /// Whether another member is reached at one of these URLs.
    fn is_taken(&self, urls: &[String], by: Option<NodeId>) -> bool {
        let others = self.known.values().filter(|member| Some(member.id) != by);
        let mut taken = others.flat_map(|member| &member.attributes.peer_urls);
        taken.any(|url| urls.contains(url))
    }

    /// How many of these voters have ever started. A member that was added and never came up counts
    /// against every change: with a wrong address or two a cluster would have no quorum any more.
    fn started(&self, voters: &[NodeId]) -> usize {
        let known = voters.iter().filter_map(|id| self.known.get(id));
        known.filter(|member| !member.attributes.name.is_empty()).count()
    }

    /// Converts a request into Raft's change.
    ///
    /// # Errors
    /// If the change is invalid, or would leave no quorum of started members.
    pub(crate) fn check_change(
        &self,
        request: &MembersRequest,
        configuration: &Configuration,
        max_learners: usize,
        is_strict: bool,
    ) -> Result<Change, Error> {
        let voters = &configuration.voters;
        let if_quorum = |started: usize, voters: usize, change: Change| {
            (started > voters / 2 || !is_strict).then_some(change).ok_or(Error::NotEnoughStarted)
        };
        match request {
            MembersRequest::Add { id, peer_urls, is_learner } => {
                if configuration.contains(*id) {
                    return Err(Error::MemberExists);
                }
                if self.is_taken(peer_urls, None) {
                    return Err(Error::PeerUrlsExist);
                }
                if *is_learner {
                    let has_room = configuration.learners.len() < max_learners;
                    return has_room
                        .then_some(Change::AddLearner(*id))
                        .ok_or(Error::TooManyLearners);
                }
                let started = self.started(voters);
                if (started, voters.len()) == (1, 1) {
                    // Otherwise a single-member cluster could never grow.
                    return Ok(Change::AddVoter(*id));
                }
                if_quorum(started, voters.len() + 1, Change::AddVoter(*id))
            }
            MembersRequest::Remove(id) => {
                if !configuration.contains(*id) {
                    return Err(Error::MemberNotFound);
                }
                let others: Vec<_> = voters.iter().copied().filter(|voter| voter != id).collect();
                if others.len() == voters.len() {
                    // No quorum needs a learner.
                    return Ok(Change::Remove(*id));
                }
                if_quorum(self.started(&others), others.len(), Change::Remove(*id))
            }
            MembersRequest::Promote(id) => {
                if !configuration.contains(*id) {
                    return Err(Error::MemberNotFound);
                }
                if configuration.is_voter(*id) {
                    return Err(Error::NotLearner);
                }
                // The learner has the leader's log, so it has started.
                if_quorum(self.started(voters) + 1, voters.len() + 1, Change::AddVoter(*id))
            }
            _ => unreachable!("consensus has no part in it"),
        }
    }

    pub(crate) fn encode(&self) -> (Vec<pb::Member>, String) {
        (self.known.values().map(encode).collect(), words(self.version))
    }

    pub(crate) fn decode(members: Vec<pb::Member>, version: &str) -> Members {
        let known = members.into_iter().map(decode).map(|member| (member.id, member));
        Members { known: known.collect(), version: version.parse().ok() }
    }
}

pub(crate) fn encode(member: &KnownMember) -> pb::Member {
    let KnownMember { id: NodeId(id), is_learner, attributes } = member.clone();
    let Attributes { name, peer_urls, client_urls, version } = attributes;
    pb::Member { id, name, peer_urls, client_urls, version: words(version), is_learner }
}

pub(crate) fn decode(member: pb::Member) -> KnownMember {
    let pb::Member { id, name, peer_urls, client_urls, version, is_learner } = member;
    let version = version.parse().ok();
    let attributes = Attributes { name, peer_urls, client_urls, version };
    KnownMember { id: NodeId(id), is_learner, attributes }
}

/// Empty if there is none yet.
pub(crate) fn words(version: Option<Version>) -> String {
    version.map_or_else(String::new, |version| version.to_string())
}
