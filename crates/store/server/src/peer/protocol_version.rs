//! The versions of the peer protocol. A member sends the range that it supports with each call and
//! each response, which allows rolling upgrades.
//!
//! | version | has |
//! | --- | --- |
//! | 1 | the frames of `peer.proto`; members of this version do not send the header |
//! | 2 | queries about a member's first start |
//! | 3 | comparisons and repairs of logs, as in the member's `LogMessage` and `RepairMessage` |

use std::fmt;

use tonic::Status;
use tonic::metadata::MetadataMap;

/// The header with the oldest and the newest version, as in `1-2`.
const HEADER: &str = "quorate-peer-protocol";

/// The versions that a member speaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Versions {
    oldest: u32,
    newest: u32,
}

impl Versions {
    pub(super) const OURS: Versions = Versions { oldest: 1, newest: 3 };

    /// Reads the versions from a call or a response.
    pub(super) fn of(metadata: &MetadataMap) -> Versions {
        let parse = || {
            let (oldest, newest) = metadata.get(HEADER)?.to_str().ok()?.split_once('-')?;
            Some(Versions { oldest: oldest.parse().ok()?, newest: newest.parse().ok()? })
        };
        parse().unwrap_or(Versions { oldest: 1, newest: 1 })
    }

    /// Adds our versions to a call or an answer.
    pub(super) fn add_ours(metadata: &mut MetadataMap) {
        let Versions { oldest, newest } = Versions::OURS;
        let value = format!("{oldest}-{newest}").parse().expect("digits can stand in a header");
        metadata.insert(HEADER, value);
    }

    /// Refuses a peer that has no version in common with this member.
    pub(super) fn check(self) -> Result<(), Status> {
        let ours = Versions::OURS;
        if self.oldest <= ours.newest && ours.oldest <= self.newest {
            return Ok(());
        }
        Err(Status::failed_precondition(format!(
            "one member speaks {self} and the other {ours}: upgrade all members to a release \
             between the two first"
        )))
    }

    pub(super) fn answers_first_starts(self) -> bool {
        self.newest >= 2
    }
}

impl fmt::Display for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Versions { oldest, newest } if oldest == newest => write!(f, "version {newest}"),
            Versions { oldest, newest } => write!(f, "versions {oldest} to {newest}"),
        }?;
        f.write_str(" of the peer protocol")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_is_refused_only_if_it_shares_no_version() {
        let mut metadata = MetadataMap::new();
        let silent = Versions::of(&metadata);
        assert!(silent.check().is_ok() && !silent.answers_first_starts());
        Versions::add_ours(&mut metadata);
        assert_eq!(Versions::of(&metadata), Versions::OURS);
        assert!(Versions { oldest: 2, newest: 7 }.check().is_ok());
        let refusal = Versions { oldest: 4, newest: 7 }.check().expect_err("it is too new");
        assert!(refusal.message().contains("versions 4 to 7"), "{refusal}");
    }
}
