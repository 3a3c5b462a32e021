//! The members' names, URLs and versions, and the requests of etcd's Cluster service.

use std::fmt;
use std::str::FromStr;

use quorate_raft::NodeId;

use crate::api::error::Error;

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
